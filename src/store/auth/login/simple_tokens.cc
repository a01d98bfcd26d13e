#include "src/store/auth/login/simple_tokens.h"

#include <array>

#include "src/base/wire.h"
#include "src/store/auth/login/base64.h"
#include "src/store/auth/login/digest.h"

namespace cairn::auth {
namespace {

constexpr uint8_t kFormat = 1;
constexpr size_t kRandomBytes = 8;

}  // namespace

Result<std::string> SimpleTokens::Issue(const Caller& caller, uint64_t) {
  if (secret_.empty()) {
    return Status(StatusCode::kFailedPrecondition, Reason::kAuthNotEnabled,
                  "authentication is not enabled");
  }
  std::array<char, kRandomBytes> random;
  executor_.FillSecret(random);
  std::string bytes;
  WireWriter writer(&bytes);
  writer.U8(kFormat);
  writer.U64(static_cast<uint64_t>(executor_.UnixNanos()));
  writer.U64(caller.since);
  writer.Bytes({random.data(), random.size()});
  writer.Bytes(caller.name);
  writer.Bytes(View(HmacSha256(secret_, bytes)));
  return ToBase64(bytes);
}

std::optional<Claims> SimpleTokens::Read(std::string_view token) const {
  const std::optional<std::string> bytes = FromBase64(token);
  if (secret_.empty() || !bytes || bytes->size() < sizeof(Digest)) return std::nullopt;
  const std::string_view all = *bytes;
  const std::string_view body = all.substr(0, all.size() - sizeof(Digest));
  if (!SameSecret(View(HmacSha256(secret_, body)), all.substr(body.size()))) return std::nullopt;

  WireReader reader(body);
  const uint8_t format = reader.U8();
  const env::Duration issued(static_cast<int64_t>(reader.U64()));
  const uint64_t since = reader.U64();
  reader.Bytes(kRandomBytes);
  if (!reader.ok() || format != kFormat) return std::nullopt;
  // The clock of the member that issued it may be ahead of ours.
  const env::Duration now(executor_.UnixNanos());
  if (issued <= now - life_ || issued >= now + life_) return std::nullopt;
  return Claims{.user = std::string(reader.rest()),
                .since = since,
                .valid_for = life_,
                .renewed_by_use = true};
}

}  // namespace cairn::auth
