// A cluster that started with one member and grew to three, in simulated time. Its members help
// each other to restore what their disks have lost, as in any other cluster: one at a time, or all
// at once. A member that is alone again waits for nobody.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/cluster/member/trio_harness.h"

namespace cairn::member::grown_sim_test {
namespace {

using env::Duration;
using env::milliseconds;
using env::seconds;
using env::sim::CrashKind;

class GrownTest : public ::testing::Test, public TrioBase {
 protected:
  GrownTest() : TrioBase(1) { alone_[0] = true; }
  ~GrownTest() override { End(); }

  // A restarted member finds what it recorded in its folder.
  void Start(size_t i) {
    TrioBase::Start(i, [this, i](MemberOptions& o, env::sim::Process& process) {
      o.cluster = clusters_[i];
      o.members = {first_[0]};
      if (first_has_moved_ && i != 0) o.members[0].peer_urls = {"http://where.it.was:2380"};
      o.self_urls = first_[i].peer_urls;  // for members that have forgotten it
      o.listed = listed_;
      o.had_log = had_log_[i];
      o.alone_at_start = alone_[i];
      o.note_alone = [this, i](bool alone) { alone_[i] = alone; };
      o.restart = [&process] { process.Crash(CrashKind::kProcess); };
      o.removed = [&process] { process.Crash(CrashKind::kProcess); };
      o.replica.heartbeat_interval = milliseconds(50);
      o.replica.election_timeout = milliseconds(500);
      // The state is durable soon, and the log is cut after it.
      o.replica.flush_entries = 20;
      o.replica.least_cut_entries = 10;
      o.replica.max_entries_behind = 5;
      o.snapshots.ask_again = milliseconds(500);
      o.membership.strict_reconfig_check = false;  // no names are published here
    });
    world_.RunFor(Duration(0));
    if (members_[i] != nullptr) had_log_[i] = true;
  }
  void Restart(size_t i) {
    Kill(i);
    Start(i);
    ASSERT_TRUE(opened_[i].ok()) << opened_[i];
  }

  bool Done(size_t i, command::Kind kind, const google::protobuf::Message& request) {
    return ProposeAndWait(i, kind, request).ok();
  }
  // Makes one change at a time, and waits for a leader first.
  bool Change(command::Kind kind, const google::protobuf::Message& message) {
    for (int tries = 0; tries < 100; ++tries) {
      if (Done(0, kind, message)) return true;
      world_.RunFor(milliseconds(100));
    }
    return false;
  }
  size_t Leader() {
    size_t leader = 0;
    EXPECT_TRUE(Until([&] {
      for (leader = 0; leader < kMembers; ++leader) {
        if (members_[leader] != nullptr &&
            members_[leader]->replica().status().role == raft::Role::kLeader)
          return true;
      }
      return false;
    }));
    return leader;
  }
  Outcome AskToRemove(size_t by, size_t i) {
    etcdserverpb::MemberRemoveRequest remove;
    remove.set_id(first_[i].id.value);
    return Propose(by, command::Kind::kMemberRemove, remove);
  }
  void Put(size_t i, int times, const std::string& value = "") {
    for (int n = 0; n < times; ++n) {
      ASSERT_TRUE(Done(i, command::Kind::kPut, PutOf("k" + std::to_string(n), value)));
    }
  }
  void Join() {
    Start(0);
    for (const size_t i : {1, 2}) {
      etcdserverpb::Member member;
      member.set_id(first_[i].id.value);
      member.add_peerurls(first_[i].peer_urls.front());
      ASSERT_TRUE(Change(command::Kind::kMemberAdd, member));
      Start(i);
      ASSERT_TRUE(
          Until([&] { return members_[0]->replica().status().conf.voters.size() == i + 1; }));
    }
  }
  // Also cuts the log of each member.
  void Grow() {
    ASSERT_NO_FATAL_FAILURE(Join());
    Put(0, 100);
    ASSERT_TRUE(Until([&] {
      return Level() && std::ranges::all_of(members_, [](const auto& member) {
               return member->replica().status().first_index > LogIndex(20);
             });
    }));
  }
  // Whether all members run, are undamaged and have applied the same entries.
  bool Level() {
    for (size_t i = 0; i < kMembers; ++i) {
      if (hosts_[i]->process() == nullptr) Start(i);  // it restarted
      if (members_[i] == nullptr || !members_[i]->whole()) return false;
      if (members_[i]->store().applied() != members_[0]->store().applied()) return false;
    }
    return true;
  }
  bool BecomeLevel() {
    return Until([this] { return Level(); });
  }
  std::string Describe() {
    std::string out;
    for (size_t i = 0; i < kMembers; ++i) {
      out += "member " + std::to_string(i);
      if (members_[i] == nullptr) {
        out += " is down: " + opened_[i].ToString() + "\n";
        continue;
      }
      const raft::NodeStatus status = members_[i]->replica().status();
      out += ": role " + std::to_string(static_cast<int>(status.role)) + ", term " +
             std::to_string(status.term.value) + ", log from " +
             std::to_string(status.first_index.value) + " to " +
             std::to_string(status.stable_index.value) + ", committed " +
             std::to_string(status.commit_index.value) + ", applied " +
             std::to_string(members_[i]->store().applied().index.value) +
             (members_[i]->rejoining() ? ", asks to rejoin" : "") +
             (members_[i]->damage().ok() ? "" : ", damaged") + ", " +
             members_[i]->replica().health().ToString() + "\n";
    }
    return out;
  }
  void LoseAndRepair(size_t i, const std::string& folder) {
    SCOPED_TRACE("member " + std::to_string(i) + " loses " + folder);
    world_.RunFor(seconds(1));  // the disk now shows that the log was cut
    Kill(i);
    ASSERT_TRUE(hosts_[i]->disk().Lose(folder));
    Start(i);
    ASSERT_TRUE(opened_[i].ok()) << opened_[i];
    EXPECT_FALSE(members_[i]->whole());
    ASSERT_TRUE(BecomeLevel()) << Describe();
    Put(i, 30);
    ASSERT_TRUE(BecomeLevel());
  }

  // The member starts as if for the first time, in this cluster.
  void LoseAll(size_t i, ClusterId cluster, bool alone) {
    ASSERT_TRUE(hosts_[i]->disk().Lose("/data"));
    clusters_[i] = cluster;
    had_log_[i] = false;
    alone_[i] = alone;
  }
  void KillAll() {
    for (size_t i = 0; i < kMembers; ++i) Kill(i);
  }
  void LoseAllStores() {
    KillAll();
    for (size_t i = 0; i < kMembers; ++i) {
      ASSERT_TRUE(hosts_[i]->disk().Lose("/data/store"));
      Start(i);
      ASSERT_TRUE(opened_[i].ok()) << opened_[i];
    }
  }
  // Afterwards some of the new entries are only in the log.
  void PutUntilFlushed(size_t i) {
    const LogIndex flushed = members_[i]->store().durable().index;
    for (int n = 0; n < 100 && members_[i]->store().durable().index == flushed; ++n) Put(i, 1);
    ASSERT_TRUE(BecomeLevel());
  }
  // The member `liar` acknowledges the entry `lost`, which its disk does not hold.
  void LoseAnEntry(size_t* liar, LogIndex* lost) {
    *liar = members_[0]->replica().status().role == raft::Role::kLeader ? 1 : 0;
    ASSERT_NO_FATAL_FAILURE(PutUntilFlushed(*liar));
    world_.RunFor(seconds(1));
    hosts_[*liar]->disk().LoseNextWrite();
    Put(2, 1);
    *lost = members_[2]->replica().status().commit_index;
    const NodeId id = first_[*liar].id;
    ASSERT_TRUE(Until([&] {  // and the leader relies on it
      return std::ranges::any_of(members_, [&](const auto& member) {
        return std::ranges::any_of(
            member->replica().status().peers,
            [&](const raft::PeerStatus& p) { return p.id == id && p.match >= *lost; });
      });
    }));
  }
  void ExpectReadmitted(size_t i) {
    ASSERT_TRUE(Until([&] { return Level() && !members_[i]->rejoining(); })) << Describe();
    Put(i, 10);
    ASSERT_TRUE(BecomeLevel());
  }
  // Overwrites part of this text where the log's segments hold it.
  bool GarbleInLog(size_t i, const std::string& text) {
    for (const auto& [path, contents] : hosts_[i]->disk().Contents()) {
      const size_t at = path.ends_with(".wal") ? contents.find(text) : std::string::npos;
      if (at != std::string::npos) return hosts_[i]->disk().Garble(path, at + text.size() / 2, 9);
    }
    return false;
  }

  bool first_has_moved_ = false;
  std::vector<membership::Member> listed_;  // in --initial-cluster
  std::array<bool, kMembers> had_log_{};
  std::array<bool, kMembers> alone_{};
  std::array<ClusterId, kMembers> clusters_{cluster_, cluster_, cluster_};
};

// A joining member only learns the original addresses of the first members.
TEST_F(GrownTest, AFirstMemberThatHasMovedIsReachedWhereItSaysThatItIs) {
  first_has_moved_ = true;
  ASSERT_NO_FATAL_FAILURE(Grow());
  Put(1, 10);
}

// Nobody can report the new addresses, and no leader can record them. So the command line must name
// them.
TEST_F(GrownTest, MembersThatAllHaveMovedAreFoundWhereTheCommandLineNamesThem) {
  ASSERT_NO_FATAL_FAILURE(Join());
  std::vector<membership::Member> now = first_;
  for (size_t i = 0; i < kMembers; ++i) {
    now[i].name = "m" + std::to_string(i);
    etcdserverpb::Member named;
    named.set_id(now[i].id.value);
    named.set_name(now[i].name);
    ASSERT_TRUE(Done(0, command::Kind::kMemberAttributes, named));
    etcdserverpb::MemberUpdateRequest old_place;
    old_place.set_id(now[i].id.value);
    old_place.add_peerurls("http://where." + now[i].name + ".was:2380");
    ASSERT_TRUE(Done(0, command::Kind::kMemberUpdate, old_place));
  }
  for (size_t i = 0; i < kMembers; ++i) ASSERT_NO_FATAL_FAILURE(PutUntilFlushed(i));
  const auto begin = [&] {
    KillAll();
    for (size_t i = 0; i < kMembers; ++i) Start(i);
    return Until([&] {
      return std::ranges::any_of(members_, [](const auto& member) {
        return member != nullptr && member->replica().leader() != kNobody;
      });
    });
  };
  EXPECT_FALSE(begin());
  listed_ = now;
  ASSERT_TRUE(begin());
  Put(0, 10);
  ASSERT_TRUE(BecomeLevel());
}

TEST_F(GrownTest, ALostLogIsMadeGood) {
  ASSERT_NO_FATAL_FAILURE(Grow());
  for (size_t i = 0; i < kMembers; ++i) LoseAndRepair(i, "/data/wal");
}

TEST_F(GrownTest, ALostStoreIsMadeGood) {
  ASSERT_NO_FATAL_FAILURE(Grow());
  for (size_t i = 0; i < kMembers; ++i) LoseAndRepair(i, "/data/store");
}

TEST_F(GrownTest, AllThatWasLostIsMadeGood) {
  ASSERT_NO_FATAL_FAILURE(Grow());
  for (size_t i = 0; i < kMembers; ++i) {
    Kill(i);
    ASSERT_TRUE(hosts_[i]->disk().Lose("/data/store"));
    LoseAndRepair(i, "/data/wal");
  }
}

// No member holds everything, but each entry's data exists on some member.
TEST_F(GrownTest, MembersThatLostDifferentEntriesRepairEachOther) {
  ASSERT_NO_FATAL_FAILURE(Grow());
  // No member may flush the values below, and cut them from its log.
  const auto flushes_soon = [](const auto& member) {
    return member->store().applied().index.value > member->store().durable().index.value + 14;
  };
  for (int n = 0; n < 100 && std::ranges::any_of(members_, flushes_soon); ++n) {
    Put(0, 1);
    ASSERT_TRUE(BecomeLevel());
  }
  const LogIndex before = members_[0]->store().applied().index;
  std::array<std::string, kMembers> values;
  for (size_t i = 0; i < kMembers; ++i) {
    values[i].assign(5000, static_cast<char>('x' + i));
    Put(0, 1, values[i]);
  }
  ASSERT_TRUE(BecomeLevel());
  const uint64_t hash = *members_[0]->store().Hash();
  const LogIndex last = members_[0]->store().applied().index;
  KillAll();
  for (size_t i = 0; i < kMembers; ++i) {
    ASSERT_TRUE(GarbleInLog(i, values[i].substr(0, 200)));  // the log may change a sector's edges
    Start(i);
    ASSERT_TRUE(opened_[i].ok()) << opened_[i];
    EXPECT_LE(members_[i]->store().applied().index, before);
    EXPECT_EQ(members_[i]->lost_entries().size(), 1);
  }
  ASSERT_TRUE(Until([&] { return Level() && members_[0]->store().applied().index > last; }))
      << Describe();
  for (const auto& member : members_) EXPECT_EQ(*member->store().Hash(), hash);
  Put(1, 10);
  ASSERT_TRUE(BecomeLevel());
}

TEST_F(GrownTest, StoresThatAllMembersLostAreRebuiltFromTheLog) {
  ASSERT_NO_FATAL_FAILURE(Join());
  Put(0, 5);
  ASSERT_TRUE(BecomeLevel());
  ASSERT_EQ(members_[0]->replica().status().first_index, LogIndex(1));
  const uint64_t hash = *members_[0]->store().Hash();
  const LogIndex last = members_[0]->store().applied().index;
  ASSERT_NO_FATAL_FAILURE(LoseAllStores());
  ASSERT_TRUE(Until([&] { return Level() && members_[0]->store().applied().index >= last; }))
      << Describe();
  for (const auto& member : members_) EXPECT_EQ(*member->store().Hash(), hash);
  Put(1, 10);
  ASSERT_TRUE(BecomeLevel());
}

// Nobody has what was before the cut. It cannot be restored, and nothing may be invented.
TEST_F(GrownTest, StoresThatAllHaveLostBehindTheCutStopTheCluster) {
  ASSERT_NO_FATAL_FAILURE(Grow());
  const LogIndex last = members_[0]->replica().status().stable_index;
  world_.RunFor(seconds(1));  // the disks now show that the logs were cut
  ASSERT_NO_FATAL_FAILURE(LoseAllStores());
  EXPECT_FALSE(BecomeLevel()) << Describe();
  for (size_t i = 0; i < kMembers; ++i) {
    ASSERT_NE(members_[i], nullptr);
    EXPECT_NE(members_[i]->replica().status().role, raft::Role::kLeader);
    EXPECT_FALSE(members_[i]->damage().ok());
    EXPECT_FALSE(members_[i]->replica().health().ok());
    EXPECT_GE(members_[i]->replica().status().stable_index, last) << "the log stays as it is";
  }
}

// Its disk confirmed an entry that it does not hold. So any of the member's promises may be lost.
TEST_F(GrownTest, AMemberWhoseDiskLiedIsReadmitted) {
  ASSERT_NO_FATAL_FAILURE(Grow());
  size_t liar = 0;
  LogIndex lost;
  ASSERT_NO_FATAL_FAILURE(LoseAnEntry(&liar, &lost));
  ASSERT_NO_FATAL_FAILURE(Restart(liar));
  ASSERT_LT(members_[liar]->replica().status().stable_index, lost);
  EXPECT_FALSE(members_[liar]->rejoining()) << "only the leader knows";
  ASSERT_TRUE(Until([&] {
    if (hosts_[liar]->process() == nullptr) Start(liar);  // it restarted
    return members_[liar] != nullptr && members_[liar]->rejoining();
  })) << Describe();
  ExpectReadmitted(liar);
}

// Otherwise it would vote after the restart.
TEST_F(GrownTest, AMemberWhoseDiskLiedRecordsThatBeforeItRestarts) {
  ASSERT_NO_FATAL_FAILURE(Grow());
  size_t liar = 0;
  LogIndex lost;
  ASSERT_NO_FATAL_FAILURE(LoseAnEntry(&liar, &lost));
  ASSERT_NO_FATAL_FAILURE(Restart(liar));
  env::sim::Disk& disk = hosts_[liar]->disk();
  disk.faults().capacity_bytes = disk.used_bytes();
  ASSERT_TRUE(Until([&] {
    return members_[liar] == nullptr || !members_[liar]->replica().stopped().ok();
  })) << Describe();
  world_.RunFor(seconds(20));
  ASSERT_NE(hosts_[liar]->process(), nullptr);
  disk.faults() = {};
  ASSERT_TRUE(Until([&] { return hosts_[liar]->process() == nullptr; })) << Describe();
  Start(liar);
  ASSERT_TRUE(opened_[liar].ok()) << opened_[liar];
  EXPECT_TRUE(members_[liar]->rejoining());
  ExpectReadmitted(liar);
}

// Its state holds entries that its log lacks, so a start notices the loss immediately.
TEST_F(GrownTest, AMemberWhoseStateIsAheadOfItsLogRejoins) {
  ASSERT_NO_FATAL_FAILURE(Grow());
  size_t liar = 0;
  LogIndex lost;
  ASSERT_NO_FATAL_FAILURE(LoseAnEntry(&liar, &lost));
  ASSERT_TRUE(Until([&] { return members_[liar]->store().applied().index >= lost; }));
  hosts_[liar]->process()->Post([&] { members_[liar]->store().Flush(); });
  ASSERT_TRUE(Until([&] { return members_[liar]->store().durable().index >= lost; }));
  ASSERT_NO_FATAL_FAILURE(Restart(liar));
  EXPECT_TRUE(members_[liar]->rejoining());
  ExpectReadmitted(liar);
}

// The write went to another place in the log, perhaps over other data.
TEST_F(GrownTest, AWriteThatWentElsewhereIsMadeGood) {
  ASSERT_NO_FATAL_FAILURE(Grow());
  for (size_t i = 0; i < kMembers; ++i) {
    SCOPED_TRACE(i);
    Put(0, 5);
    ASSERT_TRUE(BecomeLevel());
    world_.RunFor(seconds(1));
    hosts_[i]->disk().MisdirectNextWrite();
    Put(0, 3);
    ASSERT_TRUE(BecomeLevel()) << Describe();
    const uint64_t hash = *members_[i == 0 ? 1 : 0]->store().Hash();
    ASSERT_NO_FATAL_FAILURE(Restart(i));
    ASSERT_TRUE(Until([&] { return Level() && *members_[i]->store().Hash() == hash; }))
        << Describe();
  }
  Put(1, 10);
  ASSERT_TRUE(BecomeLevel());
}

// The member has forgotten the only one that can help. There is no leader meanwhile. Its log is the
// newest, so it gives the other no vote (Raft, section 5.4.1), and without its state it does not
// campaign.
TEST_F(GrownTest, ALostStoreIsMadeGoodByWhomItHasForgotten) {
  ASSERT_NO_FATAL_FAILURE(Grow());
  etcdserverpb::MemberRemoveRequest remove;
  remove.set_id(first_[0].id.value);
  ASSERT_TRUE(Change(command::Kind::kMemberRemove, remove));
  const auto leads = [&](size_t i) {
    return members_[i] != nullptr && members_[i]->replica().status().role == raft::Role::kLeader;
  };
  ASSERT_TRUE(Until([&] { return members_[0] == nullptr && (leads(1) || leads(2)); }));
  const size_t first = leads(1) ? 1 : 2, other = 3 - first;
  Put(first, 100);
  ASSERT_TRUE(Until([&] {
    return members_[first]->replica().status().first_index > LogIndex(60) &&
           members_[other]->store().applied() == members_[first]->store().applied();
  }));
  // Its state must reach the beginning of the first one's log.
  const auto flushed = [&](size_t i) { return members_[i]->store().durable().index; };
  for (int n = 0; n < 100; ++n) {
    world_.RunFor(milliseconds(500));
    if (flushed(other) >= flushed(first)) break;
    Put(first, 1);
  }
  Kill(other);
  EXPECT_FALSE(Done(first, command::Kind::kPut, PutOf("kept by one alone")));
  Kill(first);
  ASSERT_TRUE(hosts_[first]->disk().Lose("/data/store"));
  Start(first);
  ASSERT_TRUE(opened_[first].ok()) << opened_[first];
  EXPECT_FALSE(members_[first]->whole());
  Start(other);
  ASSERT_TRUE(Until([&] {
    if (hosts_[first]->process() == nullptr) Start(first);  // it restarted
    return members_[first] != nullptr && members_[first]->whole() && (leads(1) || leads(2));
  })) << Describe();
  Put(first, 1);
}

// The removal of one member needs the vote of another, which dies. It may have died before, without
// anybody having noticed.
TEST_F(GrownTest, ARemovalThatCannotBeCommittedIsUndone) {
  ASSERT_NO_FATAL_FAILURE(Join());
  for (const Duration dead_for : {milliseconds(0), milliseconds(100), milliseconds(400)}) {
    SCOPED_TRACE(dead_for.count());
    Put(0, 5);
    ASSERT_TRUE(BecomeLevel());
    const size_t leader = Leader(), dies = (leader + 1) % 3, leaves = (leader + 2) % 3;
    if (dead_for.count() > 0) {
      Kill(dies);
      world_.RunFor(dead_for);
    }
    const Outcome outcome = AskToRemove(leader, leaves);
    ASSERT_TRUE(Until([&] { return !members_[leader]->replica().UnappliedConfs().empty(); }));
    if (dead_for.count() == 0) hosts_[dies]->Kill(CrashKind::kProcess);
    ASSERT_TRUE(Until([&] { return outcome->has_value(); }));
    EXPECT_THAT((*outcome)->message(), ::testing::HasSubstr("taken back"));
    Put(leader, 5);
    Put(leaves, 5);
    EXPECT_EQ(members_[leaves]->replica().status().conf.voters.size(), 3u);
    Start(dies);
  }
  // With all members present, the removal succeeds.
  ASSERT_TRUE(BecomeLevel());
  const size_t leader = Leader(), leaves = (leader + 1) % 3;
  const Outcome outcome = AskToRemove(leader, leaves);
  ASSERT_TRUE(Until([&] { return outcome->has_value() && members_[leaves] == nullptr; }));
  EXPECT_TRUE((*outcome)->ok()) << **outcome;
  Put(leader, 1);
}

// It began alone, so its flags name nobody to ask, and it begins another cluster.
TEST_F(GrownTest, AFirstMemberThatLostEverythingEndsWhenItIsFoundOut) {
  ASSERT_NO_FATAL_FAILURE(Join());
  KillAll();
  ASSERT_NO_FATAL_FAILURE(LoseAll(0, ClusterId(7), /*alone=*/true));
  Start(0);
  ASSERT_TRUE(Until([&] { return members_[0]->replica().leader() == first_[0].id; }));
  Start(1);
  EXPECT_TRUE(Until([&] { return members_[0] == nullptr; })) << Describe();
}

// It has added a member since. So it is not a founder that lost its data, but a cluster that
// clients use.
TEST_F(GrownTest, ANewClusterIgnoresOldMembersThatComeLater) {
  ASSERT_NO_FATAL_FAILURE(Join());
  KillAll();
  ASSERT_NO_FATAL_FAILURE(LoseAll(0, ClusterId(7), /*alone=*/true));
  ASSERT_NO_FATAL_FAILURE(LoseAll(2, ClusterId(7), /*alone=*/false));
  Start(0);
  etcdserverpb::Member member;
  member.set_id(first_[2].id.value);
  member.add_peerurls(first_[2].peer_urls.front());
  ASSERT_TRUE(Change(command::Kind::kMemberAdd, member));
  Start(2);
  const auto both = [&] { return members_[0]->replica().status().conf.voters.size() == 2; };
  ASSERT_TRUE(Until(both));
  world_.RunFor(seconds(60));
  Start(1);
  world_.RunFor(seconds(10));
  EXPECT_EQ(members_[1]->replica().leader(), kNobody);
  ASSERT_NE(members_[0], nullptr);
  EXPECT_TRUE(both());
  Put(0, 1);
}

TEST_F(GrownTest, TheLastMemberTellsTheRemovedOnesAndGoesOn) {
  ASSERT_NO_FATAL_FAILURE(Join());
  Kill(2);
  for (const size_t i : {2, 1}) {
    etcdserverpb::MemberRemoveRequest remove;
    remove.set_id(first_[i].id.value);
    ASSERT_TRUE(Change(command::Kind::kMemberRemove, remove));
  }
  KillAll();
  Start(0);
  ASSERT_TRUE(Until([&] { return members_[0]->replica().leader() == first_[0].id; }));
  Start(2);
  ASSERT_TRUE(Until([&] { return members_[2] == nullptr; })) << Describe();
  Put(0, 1);
}

// Nobody can restore the log of a member that is alone, so the log is left as it is.
TEST_F(GrownTest, TheLastMemberDoesNotWaitForOthers) {
  ASSERT_NO_FATAL_FAILURE(Grow());
  for (const size_t i : {1, 2}) {
    etcdserverpb::MemberRemoveRequest remove;
    remove.set_id(first_[i].id.value);
    ASSERT_TRUE(Change(command::Kind::kMemberRemove, remove));
  }
  ASSERT_TRUE(Until([&] { return members_[0]->replica().status().conf.voters.size() == 1; }));
  Kill(0);
  ASSERT_TRUE(hosts_[0]->disk().Lose("/data/wal/log"));
  Start(0);
  EXPECT_EQ(opened_[0].code(), StatusCode::kDataLoss) << opened_[0];
  EXPECT_NE(opened_[0].message().find("no other member"), std::string::npos) << opened_[0];
}

}  // namespace
}  // namespace cairn::member::grown_sim_test
