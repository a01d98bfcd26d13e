// KeyStoreCopy: a StoreCopy of a store of keys: the default store, a named one, a volume, a root or
// a shard. It adds what etcd's API and sharding need: watches, leases, members and backups.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/cluster/leader/auto_compaction.h"
#include "src/cluster/leader/duty_log.h"
#include "src/cluster/member/gather.h"
#include "src/cluster/member/snapshots/file_sets.h"
#include "src/cluster/member/store_copy.h"
#include "src/cluster/membership/cluster.h"
#include "src/store/lease/keeper.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/watch/watch_hub.h"

namespace cairn::member {

// A copy's losses and repairs. StoreCopy::damage tells only of damage to its state.
struct RepairStatus {
  size_t lost_entries = 0;  // whose data the log has lost
  bool rejoining = false;   // it has lost its promises, and no leader has readmitted it yet
  uint64_t states_hashed = 0;
};

class KeyStoreCopy : public StoreCopy {
 public:
  static KeyStoreCopy& Of(StoreCopy& copy) {
    const std::string& kind = copy.kind();
    DCHECK(
        placement::HasEtcdApi(kind) || kind == placement::kShardedKind || copy.record().is_shard(),
        "not a store of keys");
    return static_cast<KeyStoreCopy&>(copy);
  }

  virtual env::Duration election_timeout() const = 0;
  virtual mvcc::WatchHub& watch_hub() = 0;
  // Those of the default store are the cluster's members. Any other has the holders of its copies.
  virtual membership::Cluster& cluster() = 0;
  // The cluster is closed, and this copy has not got its users yet. It does not begin to serve.
  virtual bool LacksUsers() const = 0;
  virtual RepairStatus repair_status() const = 0;

  // ---- The leader's duties

  virtual lease::Lessor& lessor() = 0;
  virtual const lease::Keeper& keeper() const = 0;
  // While this is off, no lease ends here, and none is kept alive. Afterwards each lease gets its
  // time as from a new leader.
  virtual void TimeLeases(bool on) = 0;
  // The ends of leases and automatic compactions go through `log`. Null ends that.
  virtual void SetDutyLog(leader::DutyLog* log) = 0;
  virtual const leader::AutoCompaction& auto_compaction() const = 0;

  // ---- Backups

  virtual const FilesKind& files_kind() const = 0;
  // A path on the store's file system. Each start removes all folders whose paths begin with it.
  virtual std::string ScratchFolder(const std::string& name) const = 0;
  // Has the scrubber read the store's files soon, because a reader has found damage.
  virtual void CheckStore() const = 0;
  // Set if this group stands for a store whose data is in other groups. Backups then use it.
  virtual Gather& gather() = 0;

 protected:
  ~KeyStoreCopy() = default;
};

}  // namespace cairn::member
