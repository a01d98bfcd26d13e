#include "src/store/auth/login/key_files.h"

namespace cairn::auth {
namespace {

// Reads a file named in --auth-token. No name: an empty text.
Result<std::string> ReadKey(env::FileSystem& files, const std::string& option,
                            const std::string& path) {
  if (path.empty()) return std::string();
  auto text = env::ReadWholeFile(files, path);
  if (text.ok()) return text;
  return Status(StatusCode::kInvalidArgument,
                "--auth-token: " + option + ": " + text.status().message());
}

}  // namespace

Result<SigningKey> ReadSigningKey(env::FileSystem& files, const JwtOptions& jwt) {
  const auto public_key = ReadKey(files, "pub-key", jwt.public_key_file);
  if (!public_key.ok()) return public_key.status();
  const auto private_key = ReadKey(files, "priv-key", jwt.private_key_file);
  if (!private_key.ok()) return private_key.status();
  auto key = SigningKey::Make(jwt.sign_method, *public_key, *private_key);
  if (!key.ok()) {
    return Status(StatusCode::kInvalidArgument, "--auth-token: " + key.status().message());
  }
  return key;
}

}  // namespace cairn::auth
