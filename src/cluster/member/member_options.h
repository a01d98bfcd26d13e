// What a caller configures for a member: its process (HostOptions) and its Raft group
// (GroupOptions). Host and GroupMember derive everything else from these.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "src/cluster/apply/applier.h"
#include "src/cluster/leader/auto_compactor.h"
#include "src/cluster/leader/leader_members.h"
#include "src/cluster/leader/state_comparison.h"
#include "src/cluster/member/repair/scrubber.h"
#include "src/cluster/member/snapshots/file_sets.h"
#include "src/cluster/member/snapshots/snapshots.h"
#include "src/cluster/member/store_kind.h"
#include "src/cluster/membership/member.h"
#include "src/cluster/placement/store_map.h"
#include "src/cluster/version/versions.h"
#include "src/env/env.h"
#include "src/env/side_loop.h"
#include "src/net/transport/transport.h"
#include "src/replication/replica/replica.h"
#include "src/replication/wal/wal.h"
#include "src/store/lease/keeper.h"
#include "src/store/mvcc/store.h"
#include "src/store/mvcc/watch/watch_hub.h"

namespace cairn::member {

struct LogOptions {
  std::string directory;
  uint64_t segment_bytes = wal::Options().segment_bytes;
  size_t inline_sync_bytes = wal::Options().inline_sync_bytes;
};

struct LoopOptions {
  env::Loops* source = nullptr;  // only used while the Host opens
  size_t count = 1;              // of group loops; 1: all groups run on the main loop
};

// The member's identity and its operator's settings.
struct HostSettings {
  ClusterId cluster;
  NodeId self;
  std::string name;
  // The first members of the cluster. This one is among them, unless it was added later.
  std::vector<membership::Member> members;
  std::vector<membership::Member> listed;  // in --initial-cluster: see PeerAddresses
  std::vector<env::Address> listen_peers;
  std::vector<std::string> self_urls;  // where others reach this member, if the caller knows
  version::Range speaks;               // what this program supports: docs/operating/versions.md
  LogOptions wal;
  ScrubOptions scrub;
  LoopOptions loops;
};

// The data directory's record of earlier starts. HostHooks keeps it up to date.
struct StartFacts {
  // This member had a log before this start. If there is none now, it was lost.
  bool had_log = false;
  // As far as this member last knew, no other member votes, so none could tell it what it has lost.
  bool alone_at_start = false;
};

// The code that the process, or the simulator, gives to its Host. The first three run on the loops of
// the groups, and the others on the main loop.
struct HostHooks {
  // The kinds of store, by name. All members need all kinds, also those whose front end is switched
  // off here. The first group is of placement::kEtcdKind.
  std::map<std::string, StoreKind, std::less<>> kinds;
  // Changes the options of a group other than the first, whenever it opens. May be empty.
  std::function<void(const placement::StoreRecord&, GroupOptions&)> adjust;
  // replica::Options::refusal for the first group, the only one whose members clients can change.
  std::function<Status(const Status& why)> refusal = replica::Options().refusal;
  // Durably records which log belongs to this member. Runs before a log is begun.
  std::function<Status(uint64_t log_id)> note_log = [](uint64_t) { return OkStatus(); };
  // Records for later starts whether it is alone. Runs at each start, and when that changes.
  std::function<void(bool alone)> note_alone = [](bool) {};
  // Called right before the member listens for peers. Until then something else may hold the ports,
  // because it takes a while to make a new log.
  std::function<void()> free_ports = [] {};
  // The whole member must be closed and opened again. The shared log is damaged, or the first group
  // could not be opened again. Runs at most once.
  std::function<void()> restart = [] {};
  // This member was removed. It has stopped, and must not start again. Runs at most once, in its
  // own turn.
  std::function<void()> removed = [] {};
  // Puts another Sender in front of the transport. The simulator loses, delays and duplicates
  // messages there.
  std::function<std::unique_ptr<transport::Sender>(transport::Sender&)> interpose;
};

struct HostOptions : HostSettings, StartFacts, HostHooks {};

struct MembershipRules {
  bool strict_reconfig_check = leader::LeaderMembersOptions().strict_reconfig_check;
  env::Duration healthy_after = leader::LeaderMembersOptions().healthy_after;
  size_t max_learners = leader::LeaderMembersOptions().max_learners;
};

struct GroupOptions {
  std::string store_folder;
  FilesKind files;
  SnapshotOptions snapshots;
  MembershipRules membership;
  mvcc::StoreOptions store;
  size_t apply_slice_keys = apply::Applier::kSliceKeys;
  size_t apply_answer_bytes = apply::kMaxAnswerBytes;  // Applier::SetMostAnswerBytes
  mvcc::WatchHubOptions watch;
  replica::Settings replica;
  leader::AutoCompaction auto_compaction;
  env::Duration min_lease_checkpoint_period = lease::KeeperOptions().min_checkpoint_period;
  std::function<env::Time()> read_until;  // as in lease::KeeperOptions; runs on the main loop
  leader::ComparisonOptions comparison;
  bool times_leases = true;  // false: another group decides when its leases end
};

// The GroupOptions are those of the first group. The other groups begin with a copy of them.
struct MemberOptions : HostOptions, GroupOptions {};

}  // namespace cairn::member
