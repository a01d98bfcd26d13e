// Turns the survivor of a cluster that has permanently lost its majority into a cluster of its own,
// offline: `cairn recover`, and --force-new-cluster. See docs/operating/recovery.md.
//
// Every readable entry of its log is kept. An entry that was not known to be committed may have
// been, so it is committed now. Further entries then remove all other members, and the member
// starts as the only voter.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/membership/member.h"
#include "src/env/env.h"
#include "src/operations/offline/kept_site.h"
#include "src/operations/offline/lone_stores.h"
#include "src/operations/offline/offline.h"

namespace cairn::offline {

// The base is about the default store.
struct LoneMemberPlan : LogPlan {
  std::shared_ptr<FolderLock> lock;  // keeps the findings valid
  Inspection found;
  StoresPlan stores;
  KeptSite site;
  // What the member will serve: the state after entry `counted`. This is `keep`, unless applying
  // the log here would take too much memory.
  LogIndex counted;
  int64_t revision = 0, keys = 0;
  std::vector<membership::Member> others;  // to be removed; of some only the id may be known
  std::vector<NodeId> removed;         // some of them: the cluster itself had removed these before
  std::vector<std::string> peer_urls;  // where members that are added later will look for it
  bool unlisted = false;               // it had not yet received the entry that added it
  bool moves = false;  // new URLs were given: the folder may be a copy whose original still runs
  std::optional<raft::EntryId> witnessed;  // see src/cluster/witness/last_word.h
  bool alone_already = false;              // its configuration and its map of stores stay
};

// `peer_urls`: the member's new URLs; empty: they stay the same. Changes nothing (but see
// Inspection). FailedPrecondition: the member cannot be the survivor, and why. Other errors are
// those of LockFolder, Inspect and PlanStores, which also explains `skip_sharded`.
Result<LoneMemberPlan> PlanLoneMember(env::Env env, const OfflineFolder& folder,
                                      std::vector<std::string> peer_urls = {},
                                      bool skip_sharded = false);
// What the member holds, what will become of it, and what may be lost. For people.
std::string Describe(const LoneMemberPlan& plan);
// What an operator must know before adding members to the new cluster. For people.
std::string DescribePlace(const LoneMemberPlan& plan);

// Carries out the plan.
//
// `new_cluster`: take a new cluster id if other members know the old one, so that their messages
// are never accepted again. Otherwise the id stays, as with etcd's --force-new-cluster. The
// exception is a log that lost entries which may have added members: nobody could tell those that
// they were removed.
//
// `done` runs once, on the executor; the folder stays locked until then. Ok: the result was read
// again and is whole. After a crash during the call, plan and run it again. Until then,
// CheckNotRecovering may refuse a start.
//
// Keep the returned object until then: destroying it cancels the work.
[[nodiscard]] std::shared_ptr<void> MakeLoneMember(env::Env env, const OfflineFolder& folder,
                                                   const LoneMemberPlan& plan, bool new_cluster,
                                                   absl::AnyInvocable<void(const Status&)> done);

}  // namespace cairn::offline
