// A user changes its own password. The member that proposes this has checked the old one.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/fields.h"
#include "src/store/auth/directory.h"
#include "src/store/command/command.h"

namespace cairn::auth {

// Only members propose it, to the default store, from format version 6 on.
inline constexpr command::Kind kOwnPassword{51};

struct OwnPassword {
  std::string user;
  // User::since of the password that was checked. So the change cannot undo an operator's reset that
  // has overtaken it, or reach a new user of that name.
  uint64_t since = 0;
  std::string hash;
};
void Fields(auto& io, Is<OwnPassword> auto& v) { io(v.user, v.since, v.hash); }

inline std::string OwnPasswordCommand(const OwnPassword& change) {
  return static_cast<char>(kOwnPassword) + codec::Encode(change);
}

inline Status ApplyOwnPassword(Directory& directory, mvcc::WriteTxn& txn, std::string_view body) {
  const auto change = codec::Parse<OwnPassword>(body);
  if (!change) return command::Malformed();
  const auto user = directory.users().find(change->user);
  if (user == directory.users().end() || user->second.since != change->since) {
    return {StatusCode::kFailedPrecondition, Reason::kOther,
            "the user or its password has changed meanwhile"};
  }
  return directory.ChangePassword(txn, change->user, change->hash);
}

}  // namespace cairn::auth
