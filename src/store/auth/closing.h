// etcd's `auth enable` and `auth disable` in the default store. In etcd they concern all data behind
// the port, so here they also close and open the cluster. All of this needs format version 7.
#pragma once

#include <string_view>

#include "src/store/auth/directory.h"
#include "src/store/auth/records.h"
#include "src/store/command/command.h"

namespace cairn::auth {

// May follow the secret of kAuthEnable. If that command switches authentication on, it also closes.
inline constexpr char kAndClose = 2;
// The value of kClosedKey after that. `cairn user close` leaves an empty one, which kAuthDisable
// does not undo.
inline constexpr std::string_view kClosedByEnable = "\x01";
// An empty record of a restore from etcd's snapshot. Such a cluster begins in a version that cannot
// close it, so the entry that agrees on a newer one does that.
inline constexpr std::string_view kFromEtcdKey = "auth/from-etcd";

// Like command::Kind::kClusterUsers, for the store `files`. That also takes removed users out of
// its policies.
inline constexpr command::Kind kClusterUsersOfFiles{54};

// Call it while authentication is on, and the cluster open. That fails only if etcd's snapshot had no
// root. The cluster then stays as it is, and the status says what is open.
inline void CloseByEnable(Directory& directory, mvcc::WriteTxn& txn) {
  if (directory.SetClosed(txn, true).ok()) txn.SetSystem(kClosedKey, kClosedByEnable);
}

inline bool IsClosedByEnable(const Directory& directory, const mvcc::Store& store) {
  return directory.closed() && store.System(kClosedKey) == kClosedByEnable;
}

}  // namespace cairn::auth
