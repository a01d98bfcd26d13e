// bcrypt, the hash of passwords, as etcd uses it. A hash takes long by intention: about 80 ms at the
// default cost, and twice as long for each step more. So none of this may run on the loop.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "src/base/status.h"

namespace cairn::auth {

inline constexpr int kLeastBcryptCost = 4;
inline constexpr int kDefaultBcryptCost = 10;
// etcd allows 31, which takes more than a day. A member cannot stop before a hash is finished, so it
// accepts what takes some seconds.
inline constexpr int kMostBcryptCost = 16;

inline constexpr size_t kSaltBytes = 16;
// bcrypt ignores what follows.
inline constexpr size_t kMostPasswordBytes = 72;

// InvalidArgument: the password is longer than kMostPasswordBytes, which Go refuses too, or contains
// a zero byte, which would end it.
Status CheckNewPassword(std::string_view password);

// What Bcrypt needs for a new hash.
std::string NewBcryptSetting(int cost, std::span<const char, kSaltBytes> salt);

// Hashes a password with the cost and the salt of `setting`, which is a new setting or an earlier
// hash. The password is right if the result is that hash. Empty: `setting` is neither, or it costs
// more than kMostBcryptCost. Of a longer password only kMostPasswordBytes count, as in Go, because
// older versions of etcd accepted it for new users.
std::string Bcrypt(std::string_view password, std::string_view setting);

}  // namespace cairn::auth
