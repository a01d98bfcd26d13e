// KeptState: the state of a member that does not run, with the entries of its log applied. This
// happens in memory; nothing in the folder changes. `cairn recover` uses it to say what it will
// keep before it changes anything.
//
// Its calls block. The caller must have locked the folder.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/cluster/apply/applier.h"
#include "src/cluster/member/store_kind.h"
#include "src/cluster/membership/cluster.h"
#include "src/cluster/version/versions.h"
#include "src/env/env.h"
#include "src/operations/offline/offline.h"
#include "src/replication/wal/recovery.h"
#include "src/store/alarm/alarms.h"
#include "src/store/auth/directory.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/store.h"

namespace cairn::offline {

// Opens the files of a named store's copy, only to read them. If they are damaged, they are empty.
Result<std::unique_ptr<mvcc::SortedFiles>> OpenCopyFiles(env::Env env, const OfflineFolder& folder,
                                                         const Inspection& found, GroupId group);

class KeptState {
 public:
  using MakeMachine =
      std::function<Result<std::unique_ptr<apply::KindApplier>>(const member::MachineParts&)>;

  // Opens the state from its files. If they are damaged it begins empty, because the log holds
  // everything.
  static Result<std::unique_ptr<KeptState>> Open(env::Env env, const OfflineFolder& folder,
                                                 const Inspection& found);
  // The same for the copy of a named store. Destroy it before the loop runs again.
  static Result<std::unique_ptr<KeptState>> OpenCopy(env::Env env, const OfflineFolder& folder,
                                                     const Inspection& found, GroupId group,
                                                     const MakeMachine& make);

  // Applies the log's entries up to `last`; store().applied() says how far it came. It stops
  // earlier at an entry that cannot be read or is unknown to this program. It also stops when the
  // changes exceed a quarter of the folder's memory.
  void Apply(LogIndex last);
  // The same, but it says why it stopped earlier. `others_bytes`: what other states have taken of
  // that quarter.
  Status Apply(const wal::RecoveredLog& log, LogIndex last, uint64_t others_bytes);
  // Applies a command that is in no log.
  Status ApplyNext(std::string_view command);

  mvcc::Store& store() const { return *store_; }
  const membership::Cluster& cluster() const { return cluster_; }
  const lease::Lessor& lessor() const { return lessor_; }
  const version::Versions& versions() const { return versions_; }

 private:
  KeptState(env::Env env, const OfflineFolder& folder, const datadir::Identity& identity,
            GroupId group, std::unique_ptr<mvcc::Store> store);
  Status Load(NodeId self, const MakeMachine& make);
  void ApplyOne(const raft::Entry& entry);
  Status ApplyCommand(raft::EntryId id, std::string_view command);

  env::Env env_;
  const std::string log_folder_;
  const GroupId group_;
  const uint64_t most_bytes_;
  // Declared in order of use: each may use those above it.
  std::unique_ptr<mvcc::Store> store_;
  membership::Cluster cluster_;
  alarm::Alarms alarms_;
  auth::Directory directory_;
  lease::Lessor lessor_;
  version::Versions versions_;
  std::unique_ptr<apply::KindApplier> machine_;
  std::optional<apply::Applier> applier_;
};

}  // namespace cairn::offline
