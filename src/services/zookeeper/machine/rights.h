// Rights: which subtrees the users of a closed cluster may read and write. ACLs apply as well.
#pragma once

#include <string>
#include <string_view>

#include "src/services/zookeeper/tree/caller.h"
#include "src/services/zookeeper/tree/operation.h"

namespace cairn::zookeeper {

class Rights {
 public:
  // `directory` is that of the store, and outlives this object.
  explicit Rights(const auth::Directory* directory = nullptr) : directory_(directory) {}

  bool closed() const { return directory_ != nullptr && directory_->cluster() != nullptr; }
  uint64_t generation() const { return directory_ != nullptr ? directory_->generation() : 0; }
  // Whether it has any right in the tree.
  bool IsUser(const auth::Caller& user) const { return closed() && users().CheckCaller(user).ok(); }
  // Nobody while the cluster is open, because older members know no users in commands.
  auth::Caller Root() const { return {std::string(closed() ? auth::kRoot : "")}; }

  // These are true while the cluster is open.
  bool Admits(const Caller& caller) const { return !closed() || IsUser(caller.user); }
  bool MayRead(const Caller& caller, std::string_view path) const;
  bool MayWrite(const Caller& caller, std::string_view path) const;
  bool MayDo(const Caller& caller, const Operation& operation) const;
  bool MayAdminister(const Caller& caller) const;
  // Whether a subtree of the user is below `path`. Clients ask whether such parents exist.
  bool LeadsToOwn(const Caller& caller, std::string_view path) const;

 private:
  const auth::Directory& users() const { return *directory_->cluster(); }
  // It ends with a slash, so a right for /app does not cover /apple. Valid until the next call.
  std::string_view KeyOf(std::string_view path) const;

  const auth::Directory* directory_;
  mutable std::string key_;
};

}  // namespace cairn::zookeeper
