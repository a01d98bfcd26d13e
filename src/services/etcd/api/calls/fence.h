// Fence: the lock that a client's write depends on. The write changes nothing once that lock is
// lost. docs/using/requests.md#locks-and-elections explains why.
//
// A client names it in the metadata `cairn-fence: KEY@REVISION`: the key that the lock's owner has,
// and a revision at which the owner had the lock. In KEY, `%` and two hexadecimal digits stand for a
// byte. KEY may contain '@', because REVISION follows the last one.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/status.h"

namespace cairn::etcd {

struct Fence {
  std::string key;  // empty: the write depends on no lock
  int64_t revision = 0;
};

// Reads the metadata. An empty text is no fence. Error: InvalidArgument.
Result<Fence> ParseFence(std::string_view text);
// The answer to a write whose lock is lost.
Status LockIsLost(const Fence& fence);

}  // namespace cairn::etcd
