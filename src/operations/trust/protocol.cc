#include "src/operations/trust/protocol.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include "src/base/hex.h"
#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/net/tls/openssl.h"
#include "src/services/frontend/config/values.h"
#include "src/store/auth/login/digest.h"

namespace cairn::pki {
namespace {

constexpr std::string_view kTokenPrefix = "cairn1_";

}  // namespace

std::string Fingerprint(std::string_view bytes) {
  return std::string(auth::View(auth::HmacSha256("cairn join", bytes)));
}

std::string InvitationId(std::string_view hash) { return Hex(hash.substr(0, 6)); }

std::string FormatJoinToken(const JoinToken& token) {
  JoinToken flat = token;
  for (const std::string& host : token.others) flat.host += "," + host;
  return std::string(kTokenPrefix) + absl::WebSafeBase64Escape(codec::Encode(flat));
}

Result<JoinToken> ParseJoinToken(std::string_view text) {
  text = Trim(text);
  std::string bytes;
  if (text.starts_with(kTokenPrefix) &&
      absl::WebSafeBase64Unescape(std::string(text.substr(kTokenPrefix.size())), &bytes)) {
    JoinToken token = codec::Parse<JoinToken>(bytes).value_or(JoinToken());
    std::vector<std::string> hosts;
    for (const std::string_view host : Split(token.host, ',')) hosts.emplace_back(host);
    token.host = hosts.front();
    token.others.assign(hosts.begin() + 1, hosts.end());
    if (std::ranges::all_of(hosts, IsHost)) return token;
  }
  return Invalid("this is not a whole join token; `cairn invite` makes one");
}

Result<int64_t> ReadLifetime(std::string_view text) {
  const int64_t seconds = config::ParseDuration(text).value_or(env::Duration(0)) / env::seconds(1);
  if (seconds >= 10 && seconds <= int64_t{87'600} * 3600) return seconds;
  return Invalid("--certificate-lifetime must be from 10s to 87600h");
}

}  // namespace cairn::pki
