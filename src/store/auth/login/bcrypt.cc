#include "src/store/auth/login/bcrypt.h"

#include <crypt.h>
#include <openssl/crypto.h>

#include <array>
#include <memory>

#include "src/base/check.h"
#include "src/store/auth/login/bcrypt_cost.h"

namespace cairn::auth {
namespace {

constexpr size_t kVariantAt = 2;  // the b of "$2b$"

}  // namespace

Status CheckNewPassword(std::string_view password) {
  if (password.size() > kMostPasswordBytes) {
    return {StatusCode::kInvalidArgument, Reason::kOther,
            "the password is longer than " + std::to_string(kMostPasswordBytes) + " bytes"};
  }
  if (password.find('\0') != std::string_view::npos) {
    return {StatusCode::kInvalidArgument, Reason::kOther, "the password contains a zero byte"};
  }
  return OkStatus();
}

std::string NewBcryptSetting(int cost, std::span<const char, kSaltBytes> salt) {
  std::array<char, CRYPT_GENSALT_OUTPUT_SIZE> setting;
  const char* const made = crypt_gensalt_rn("$2b$", static_cast<unsigned long>(cost), salt.data(),
                                            static_cast<int>(salt.size()), setting.data(),
                                            static_cast<int>(setting.size()));
  CHECK(made != nullptr, "a cost out of range");
  return made;
}

std::string Bcrypt(std::string_view password, std::string_view setting) {
  const int cost = BcryptCostOf(setting);
  if (cost < kLeastBcryptCost || cost > kMostBcryptCost) return "";
  // A C string would end there, and "a" would be as good as "a\0b".
  if (password.find('\0') != std::string_view::npos) return "";
  // libxcrypt changes some hashes with "$2a$" on purpose, to protect them from an old fault of its
  // own. Go writes "$2a$" and means what everybody else calls "$2b$".
  std::string as_2b(setting);
  as_2b[kVariantAt] = 'b';
  std::string known(password.substr(0, kMostPasswordBytes));
  const auto room = std::make_unique<crypt_data>();
  const char* const made = crypt_rn(known.c_str(), as_2b.c_str(), room.get(), sizeof(crypt_data));
  OPENSSL_cleanse(known.data(), known.size());
  if (made == nullptr) return "";
  std::string hash = made;
  hash[kVariantAt] = setting[kVariantAt];
  return hash;
}

}  // namespace cairn::auth
