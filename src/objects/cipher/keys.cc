#include "src/objects/cipher/keys.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>
#include <openssl/err.h>
#include <openssl/evp.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "src/base/hex.h"
#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/base/wire.h"
#include "src/objects/cipher/key_stream.h"
#include "src/store/auth/login/digest.h"

namespace cairn::objects {
namespace {

constexpr size_t kMaxKeyFileBytes = 64 << 10;
constexpr int kMaxDataKeys = 4096;

// RFC 3394. Empty: the bytes were not wrapped with this key.
std::string ApplyKeyWrap(bool wraps, const MasterKey& master, std::string_view from) {
  const auth::Digest key = auth::HmacSha256(master.secret, "cairn key wrap");
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> context(
      EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
  CHECK(EVP_CipherInit(context.get(), EVP_aes_256_wrap(),
                       reinterpret_cast<const unsigned char*>(key.data()), nullptr,
                       wraps ? 1 : 0) == 1);
  std::string to(from.size() + 16, '\0');
  int made = 0;
  const int done = EVP_CipherUpdate(context.get(), reinterpret_cast<unsigned char*>(to.data()),
                                    &made, reinterpret_cast<const unsigned char*>(from.data()),
                                    static_cast<int>(from.size()));
  ERR_clear_error();  // TLS on this thread would find it
  to.resize(done == 1 && made > 0 ? static_cast<size_t>(made) : 0);
  return to;
}

Result<std::string> UnwrapSecrets(const pb::WrappedKeys& keys, const Result<MasterKeys>& masters) {
  if (keys.keys().empty()) return std::string();
  const auto refusal = [&](const std::string& why) {
    return Status(StatusCode::kPermissionDenied,
                  "objects and files are encrypted with the master key " + log::Hex(keys.master()) +
                      ", but " + why);
  };
  if (!masters.ok()) return refusal(masters.status().message());
  const auto master = std::ranges::find(*masters, keys.master(), &MasterKey::id);
  if (master == masters->end())
    return refusal("--master-key-file has only other keys; add it there");
  std::string secrets = ApplyKeyWrap(/*wraps=*/false, *master, keys.secrets());
  if (secrets.size() == static_cast<size_t>(keys.keys_size()) * kCipherKeyBytes) return secrets;
  return refusal("the record of their keys is damaged");
}

}  // namespace

Result<MasterKeys> ParseMasterKeys(std::string_view text) {
  const std::string remedy = "; `openssl rand -hex 32` makes one";
  MasterKeys keys;
  size_t number = 0;
  for (const std::string_view whole : Split(text, '\n')) {
    ++number;
    const std::string line(Trim(whole.substr(0, whole.find_first_of("#\r"))));
    if (line.empty()) continue;
    std::string secret = FromHex(line).value_or("");
    if ((secret.empty() && !absl::Base64Unescape(line, &secret)) ||
        secret.size() != kCipherKeyBytes)
      return Invalid("line " + std::to_string(number) +
                     " is not a key of 32 bytes in hex or base64" + remedy);
    const auth::Digest hash = auth::HmacSha256(secret, "cairn key id");
    keys.push_back({WireReader(auth::View(hash)).U64(), std::move(secret)});
  }
  if (keys.empty()) return Invalid("it has no key" + remedy);
  return keys;
}

Result<MasterKeys> ReadMasterKeys(env::FileSystem& files, const std::string& path) {
  if (path.empty()) return Invalid("--master-key-file is not given");
  const auto file = files.Open(path, env::OpenMode::kRead);
  std::string text(kMaxKeyFileBytes + 1, '\0');
  Result<size_t> size = file.ok() ? (*file)->ReadAt(0, text) : file.status();
  if (size.ok() && *size > kMaxKeyFileBytes) size = Invalid("it is larger than 64 KiB");
  Result<MasterKeys> keys = size.ok() ? ParseMasterKeys({text.data(), *size}) : size.status();
  if (keys.ok()) return keys;
  return Invalid("--master-key-file=" + Quoted(path) +
                 " cannot be used: " + keys.status().message());
}

uint64_t DataKeyOf(const pb::WrappedKeys& keys, uint64_t extent) {
  uint64_t id = 0;
  for (const pb::WrappedKeys::Key& key : keys.keys()) {
    if (key.first_extent() <= extent) id = key.id();
  }
  return id;
}

Result<pb::WrappedKeys> AddDataKey(pb::WrappedKeys present, const Result<MasterKeys>& masters,
                                   env::Executor& random) {
  const Result<DataKeys> keys = DataKeys::Unwrap(present, masters);
  if (!keys.ok()) return keys.status();
  if (!masters.ok()) return masters.status();
  return keys->Rewrap(std::move(present), masters->back(), random);
}

Result<pb::WrappedKeys> DataKeys::Rewrap(pb::WrappedKeys present, const MasterKey& master,
                                         env::Executor& random) const {
  std::string secrets;
  for (const pb::WrappedKeys::Key& key : present.keys()) {
    if (!Has(key.id())) return Status(StatusCode::kUnavailable, "a data key is not in memory");
    secrets += secrets_.at(key.id());
  }
  if (present.keys_size() >= kMaxDataKeys)
    return Invalid(absl::StrCat("a cluster can have at most ", kMaxDataKeys, " keys"));
  std::string secret(kCipherKeyBytes, '\0');
  random.FillSecret(secret);
  // No extent has so high a number, so no other stream has the key of an extent.
  present.add_keys()->set_id(random.random().Next() | uint64_t{1} << 63);
  present.set_master(master.id);
  present.set_secrets(ApplyKeyWrap(/*wraps=*/true, master, secrets + secret));
  CHECK(UnwrapSecrets(present, MasterKeys{master}).ok(), "all bytes depend on this record");
  return present;
}

Result<DataKeys> DataKeys::Unwrap(const pb::WrappedKeys& keys, const Result<MasterKeys>& masters) {
  const Result<std::string> secrets = UnwrapSecrets(keys, masters);
  if (!secrets.ok()) return secrets.status();
  DataKeys all;
  WireReader in(*secrets);
  for (const pb::WrappedKeys::Key& key : keys.keys()) {
    all.newest_ = key.id();
    all.secrets_[key.id()] = in.Bytes(kCipherKeyBytes);
  }
  return all;
}

std::string DataKeys::Derive(uint64_t id, ExtentId extent) const {
  std::string name;
  WireWriter(&name).U64(extent.number);
  WireWriter(&name).U64(extent.random);
  return std::string(auth::View(auth::HmacSha256(secrets_.at(id), name)));
}

void DataKeys::Apply(const Slice& place, std::string* bytes) const {
  ApplyKeyStream(Derive(place.extent.number, place.extent), place.offset, *bytes, bytes->data());
}

}  // namespace cairn::objects
