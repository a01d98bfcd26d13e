// Quota: decides whether a change has room.
//
// The gateway says which quotas are used up, but it learns late of bytes that this mount has freed.
// Another mount may pin a removed file for seconds. So freed bytes are a *credit* for a while.
#pragma once

#include <absl/container/inlined_vector.h>

#include <cstdint>
#include <map>

#include "src/services/mount/client/link.h"

namespace cairn::mount {

class Quota {
 public:
  // About what an inode and its name count.
  static constexpr uint64_t kRecordBytes = 384;

  Quota(const Context& context, const GatewaySession& link) : context_(context), link_(link) {}

  bool DisksAreFull() const;
  // Returns 0, ENOSPC or EDQUOT. `mapped`: the bytes are dirty pages. A refusal would lose them, so
  // they may exceed the limit by the size of a journal.
  int Check(const Inode& place, uint64_t bytes, bool mapped = false) const;
  void OnAdded(const Inode& place, uint64_t bytes);
  void OnFreed(const Inode& place, uint64_t bytes);
  // The inode has lost its last name.
  void OnRemoved(const Inode& inode, uint64_t bytes);
  void Sweep();

 private:
  struct Account {
    uint64_t credit = 0;
    uint64_t recent = 0;  // freed since credits last expired
    uint64_t excess = 0;  // added since the quota was used up
  };

  static absl::InlinedVector<Ino, 2> AccountsOf(const Inode& place);
  bool IsFull(Ino account) const;

  const Context& context_;
  const GatewaySession& link_;
  std::map<Ino, Account> accounts_;  // by subtree, or wire::kWholeFileSystem
  env::Time next_expiry_;
};

}  // namespace cairn::mount
