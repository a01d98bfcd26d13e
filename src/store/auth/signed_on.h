// Users that come from an identity provider (docs/operating/sign-on.md). Each is a user of the
// directory, so every service judges it like any other. It exists until its last sign-on ends.
//
// Such a user has `no_password`, and a random secret in place of a hash. No other command can make
// that pair. Members derive its temporary passwords and access keys from the secret, so all of
// these end with the user.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/store/auth/directory.h"
#include "src/store/command/command.h"

namespace cairn::auth {

// Only members propose these, to the default store, from format version 6 on.
inline constexpr command::Kind kSignOn{44};
inline constexpr command::Kind kEndSignOns{45};

// Each change of the users copies them into the log of every store.
inline constexpr size_t kMostSignedOn = 2000;
inline constexpr std::string_view kSignedOnMark = "$sign-on$";
// It follows the provider's name in that of a user.
inline constexpr char kProviderSeparator = '~';

// Empty unless `user` has come from a provider.
inline std::string_view SignOnSecret(const User* user) {
  if (user == nullptr || !user->no_password || !user->password_hash.starts_with(kSignedOnMark))
    return {};
  return std::string_view(user->password_hash).substr(kSignedOnMark.size());
}

// Times are milliseconds since 1970.
struct SignOnTerms {
  std::string subject;  // a hash of the issuer and the claim `sub`
  uint64_t issued = 0;  // of the token, by the provider's clock
  uint64_t until = 0;
};

struct SignOn {
  std::string user;
  SignOnTerms terms;
  std::vector<std::string> roles;  // those that do not exist are skipped
  std::string secret;              // for a user that is new
};

std::string SignOnCommand(const SignOn& sign_on);
std::string EndSignOnsCommand(uint64_t reached);
// When the next user is due for removal. Nothing: nobody has signed on.
std::optional<uint64_t> FirstEndOfSignOn(const mvcc::Store& store);

// Adds or renews the user, and replaces its roles. Returns its secret, or an empty text if it is
// left without a role.
Result<std::string> ApplySignOn(Directory& directory, const mvcc::Store& store, mvcc::WriteTxn& txn,
                                std::string_view body);
Status ApplyEndOfSignOns(Directory& directory, const mvcc::Store& store, mvcc::WriteTxn& txn,
                         std::string_view body);

}  // namespace cairn::auth
