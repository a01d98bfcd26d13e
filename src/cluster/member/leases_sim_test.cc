// Three members as shipped, in simulated time. Clients at all members keep leases alive while
// leaders are killed, cut off and paused.
//
// A lease never ends before its TTL has passed since a client sent the last answered request. Once
// no fault is in the way, it ends soon after that.
#include <gtest/gtest.h>

#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "proto/etcd/rpc.pb.h"
#include "src/base/random.h"
#include "src/cluster/member/trio_harness.h"
#include "src/store/lease/query.h"

namespace cairn::member::leases_sim_test {
namespace {

using env::Duration;
using env::milliseconds;
using env::seconds;
using env::Time;

constexpr Duration kElection = milliseconds(500);

class LeaseWorld : private TrioBase {
 public:
  explicit LeaseWorld(uint64_t seed) : TrioBase(seed), random_(seed) {
    world_.SetObserver([this](env::sim::Host&) { Observe(); });
    for (size_t i = 0; i < kMembers; ++i) Start(i);
  }
  ~LeaseWorld() {
    world_.SetObserver(nullptr);
    End();
  }

  // What a client was promised, and what happened.
  struct Promise {
    int64_t ttl = 0;
    Time until;                // by the client's clock, counted from when it sent the request
    std::optional<Time> gone;  // when a member was first seen without the lease
    bool revoked = false;
  };

  void Start(size_t i) {
    TrioBase::Start(
        i,
        [](MemberOptions& o, env::sim::Process& process) {
          o.store.window_bytes = 8 << 10;
          o.replica.heartbeat_interval = milliseconds(50);
          o.replica.election_timeout = kElection;
          o.min_lease_checkpoint_period = milliseconds(1500);
          o.restart = [&process] { process.Crash(env::sim::CrashKind::kProcess); };
        },
        [this, i] { seen_[i].clear(); });
  }

  // ---- Clients: on the member's loop, like its front end ----
  void Grant(int64_t ttl) {
    etcdserverpb::LeaseGrantRequest request;
    request.set_id(++last_id_);
    request.set_ttl(ttl);
    const std::string command = Command(command::Kind::kLeaseGrant, request);
    const Time sent = world_.now();
    AtMember(random_.Below(kMembers), [=, this, id = last_id_](GroupMember& member, Time deadline) {
      member.replica().Propose(command, deadline, [=, this](const Result<std::string>& reply) {
        if (reply.ok()) promises_[id] = {ttl, sent + seconds(ttl), std::nullopt, false};
      });
    });
  }
  void PutUnder(int64_t id) {
    auto put = PutOf("of-" + std::to_string(id) + "-" + std::to_string(random_.Below(3)));
    put.set_lease(id);
    const std::string command = Command(command::Kind::kPut, put);
    AtMember(random_.Below(kMembers), [=](GroupMember& member, Time deadline) {
      member.replica().Propose(command, deadline, [](const Result<std::string>&) {});
    });
  }
  void KeepAlive(int64_t id) {
    const Time sent = world_.now();
    AtMember(random_.Below(kMembers), [=, this](GroupMember& member, Time deadline) {
      member.replica().AskLeader(
          lease::Encode({command::QueryKind::kKeepAlive, id}), deadline,
          [=, this](Result<std::string> answer) {
            if (!answer.ok()) return;
            const int64_t ttl = *lease::DecodeKeepAliveAnswer(*answer);
            Promise& promise = promises_.at(id);
            if (ttl == 0) {
              // A client that is told that its lease is gone must never see it again.
              if (!promise.gone.has_value()) promise.gone = world_.now();
              if (sent < promise.until && !promise.revoked && world_.now() < promise.until) {
                Fail(id, "was said to be gone");
              }
              return;
            }
            ++kept;
            if (promise.gone.has_value() && *promise.gone < sent) Fail(id, "came back");
            promise.until = std::max(promise.until, sent + seconds(ttl));
          });
    });
  }

  void Observe() {
    for (auto& [id, promise] : promises_) {
      for (size_t i = 0; i < kMembers; ++i) {
        const GroupMember* member = members_[i];
        if (member == nullptr || promise.gone.has_value()) continue;
        // A restarted member still has to apply old entries. If it has not had the lease yet, its
        // absence means nothing.
        if (member->lessor().Find(id).has_value()) {
          seen_[i].insert(id);
        } else if (seen_[i].contains(id)) {
          promise.gone = world_.now();
          ++ended;
          if (*promise.gone < promise.until && !promise.revoked) Fail(id, "ended");
        }
      }
    }
  }
  void Fail(int64_t id, const char* what) {
    if (!failure.empty()) return;
    const Promise& promise = promises_.at(id);
    failure = "lease " + std::to_string(id) + " of " + std::to_string(promise.ttl) + " s " + what +
              " " + std::to_string((promise.until - world_.now()) / milliseconds(1)) +
              " ms before its time, at " +
              std::to_string(world_.now().since_start / milliseconds(1)) + " ms";
  }

  std::optional<size_t> Leader() {
    for (size_t i = 0; i < kMembers; ++i) {
      if (members_[i] != nullptr && members_[i]->replica().leader() == first_[i].id) return i;
    }
    return std::nullopt;
  }

  // ---- Faults, mostly to the leader ----
  void Strike() {
    const size_t victim = random_.Chance(0.7) ? Leader().value_or(0) : random_.Below(kMembers);
    env::sim::Process* process = hosts_[victim]->process();
    const Duration length = milliseconds(200 + random_.Below(4000));
    switch (random_.Below(4)) {
      case 0:
        if (process == nullptr) return;
        hosts_[victim]->Kill(random_.Chance(0.5) ? env::sim::CrashKind::kProcess
                                                 : env::sim::CrashKind::kPower);
        world_.After(length, [this, victim] {
          if (hosts_[victim]->process() == nullptr) Start(victim);
        });
        break;
      case 1:
        if (process == nullptr || process->paused()) return;
        process->Pause();
        world_.After(length, [this, victim, serial = process->serial()] {
          env::sim::Process* now = hosts_[victim]->process();
          if (now != nullptr && now->serial() == serial) now->Resume();
        });
        break;
      default:
        for (size_t i = 0; i < kMembers; ++i) {
          if (i == victim) continue;
          world_.network().Block(*hosts_[victim], *hosts_[i]);
          if (random_.Chance(0.7)) world_.network().Block(*hosts_[i], *hosts_[victim]);
        }
        world_.After(length, [this] { world_.network().HealAll(); });
    }
    ++faults;
  }
  void Heal() {
    world_.network().HealAll();
    world_.RunFor(seconds(5));
    for (size_t i = 0; i < kMembers; ++i) {
      if (hosts_[i]->process() == nullptr) Start(i);
    }
  }

  template <class Work>
  void AtMember(size_t i, Work work) {
    env::sim::Process* process = hosts_[i]->process();
    if (process == nullptr) return;
    process->Post([this, i, process, work = std::move(work)] {
      if (members_[i] != nullptr) work(*members_[i], process->Now() + seconds(3));
    });
  }

  void Run(Duration safety) {
    world_.RunFor(seconds(2));
    const Time end = world_.now() + safety;
    Time next_fault = world_.now() + seconds(1);
    while (world_.now() < end && failure.empty()) {
      world_.RunFor(milliseconds(random_.Below(200)));
      size_t alive = 0;
      for (const auto& [id, promise] : promises_) alive += !promise.gone.has_value();
      if (alive < 12) Grant(static_cast<int64_t>(1 + random_.Below(8)));
      for (const auto& [id, promise] : promises_) {
        if (promise.gone.has_value()) continue;
        // Some leases are kept alive in time, some late, and some rarely.
        if (random_.Chance(id % 3 == 0 ? 0.3 : 0.03)) KeepAlive(id);
        if (random_.Chance(0.05)) PutUnder(id);
      }
      if (world_.now() >= next_fault) {
        Strike();
        next_fault = world_.now() + milliseconds(random_.Below(6000));
      }
    }
  }
  // Without faults every lease ends in time, with its keys, on all members.
  void Finish() {
    Heal();
    const Time end = world_.now() + seconds(8) + kElection * 20 + seconds(5);
    const bool all = world_.RunUntil(end, [&] {
      for (const auto& member : members_) {
        if (member == nullptr || member->lessor().count() > 0) return false;
      }
      return true;
    });
    EXPECT_TRUE(all) << "a lease stays";
    world_.RunFor(seconds(1));
    for (const auto& member : members_) {
      if (member == nullptr) continue;
      EXPECT_EQ(member->store().stats().keys, 0);
      EXPECT_EQ(member->lessor().Hash(), members_[0]->lessor().Hash());
      EXPECT_EQ(member->store().revision(), members_[0]->store().revision());
    }
  }

  std::string failure;
  size_t kept = 0, ended = 0, faults = 0;

 private:
  Random random_;
  int64_t last_id_ = 0;
  std::map<int64_t, Promise> promises_;
  std::array<std::set<int64_t>, kMembers> seen_;  // by each member since it last started
};

class Leases : public ::testing::TestWithParam<uint64_t> {};

TEST_P(Leases, NeverEarlyAndSoonAfterWhateverBecomesOfLeaders) {
  LeaseWorld world(GetParam());
  world.Run(seconds(90));
  ASSERT_EQ(world.failure, "") << "seed " << GetParam();
  world.Finish();
  EXPECT_EQ(world.failure, "") << "seed " << GetParam();
  EXPECT_GT(world.kept, 50u);
  EXPECT_GT(world.ended, 10u);
  EXPECT_GT(world.faults, 5u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, Leases, ::testing::Range<uint64_t>(1, 11));

}  // namespace
}  // namespace cairn::member::leases_sim_test
