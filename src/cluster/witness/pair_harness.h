// For tests: two members with data (0 and 1) and a witness (2) as shipped, in a simulated world.
// Clients at both members write and read all the time, and every answer is checked.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "src/cluster/member/trio_harness.h"
#include "src/cluster/witness/witness.h"

namespace cairn::witness {

class Pair : public member::TrioBase {
 public:
  static constexpr size_t kWitness = 2;
  using TrioBase::Cut;
  using TrioBase::first_;
  using TrioBase::hosts_;
  using TrioBase::Kill;
  using TrioBase::processes_;
  using TrioBase::ProposeAndWait;
  using TrioBase::Until;
  using TrioBase::world_;

  explicit Pair(uint64_t seed, replica::Settings settings = {})
      : TrioBase(seed), settings_(std::move(settings)) {
    Heal();
  }
  ~Pair() { End(); }

  // For a test that destroys the data on purpose.
  void StopClients() { histories_.clear(); }

  // Null while it is down.
  Witness* witness() { return witness_.get(); }
  bool witness_removed() const { return witness_removed_; }
  // The witness's next start finds this folder as its log.
  void UseWitnessLog(const std::string& name) { witness_log_ = "/data/" + name; }

  // Starts or resumes a machine.
  void Revive(size_t i) {
    if (env::sim::Process* process = hosts_[i]->process()) {
      if (process->paused()) process->Resume();
      return;
    }
    if (i == kWitness) return StartWitness();
    Start(i, [this, i](member::MemberOptions& options, env::sim::Process& process) {
      options.replica = settings_;
      options.speaks.highest = version::kSeventh;
      options.membership.strict_reconfig_check = false;
      options.comparison.first_after = options.comparison.interval = env::seconds(20);
      options.restart = [] { ADD_FAILURE() << "nothing damages a member with data here"; };
      process.Post([this, i, &process] { RunClient(i, process); });
    });
  }
  void Heal() {
    world_.network().HealAll();
    for (size_t i = 0; i < kMembers; ++i) Revive(i);
  }

  // Of a running member. Null if it has no open copy.
  member::GroupMember* Copy(size_t i, GroupId group) {
    return processes_[i] == nullptr ? nullptr : processes_[i]->Find(group);
  }
  std::optional<size_t> Leader(GroupId group = kFirstGroup) {
    for (size_t i = 0; i < kWitness; ++i) {
      member::GroupMember* copy = Copy(i, group);
      if (copy != nullptr && copy->replica().leader() == first_[i].id) return i;
    }
    return std::nullopt;
  }

  // Waits until each group has acknowledged a write that began after this call.
  bool Writes(env::Duration bound) {
    const uint64_t begun = last_key_;
    return Until(bound, [&] {
      return std::ranges::all_of(histories_, [&](auto& h) { return h.second.newest_key > begun; });
    });
  }
  // Waits until each group has two copies and the witness's vote, so it can spare any machine.
  bool BecomesWhole() {
    for (int i = 0; i < 600; ++i) {
      world_.RunFor(env::milliseconds(100));
      if (IsWhole() && Writes(env::seconds(1)) && IsWhole()) return true;
    }
    return false;
  }

  GroupId CreateStore(size_t i, const std::string& name) {
    const GroupId group = Administer(i, [&](member::StoreAdmin& admin, env::Time by, auto done) {
      admin.Create({.name = name}, by, done);
    });
    histories_.try_emplace(group);
    return group;
  }
  void RemoveStore(size_t i, const std::string& name) {
    histories_.erase(processes_[i]->stores().Find(name)->group);
    Administer(i, [&](member::StoreAdmin& admin, env::Time by, auto done) {
      admin.Remove(name, by, done);
    });
  }

  // Both members hold every acknowledged write, at its revision. Returns how many there are.
  size_t ExpectNothingLost() {
    size_t count = 0;
    const std::map<GroupId, History> histories = histories_;
    for (const auto& [group, history] : histories) {
      for (size_t i = 0; i < kWitness; ++i) ExpectHolds(i, group, history);
      count += history.acknowledged.size();
    }
    return count;
  }

 private:
  struct History {
    std::map<int64_t, std::string> acknowledged;  // keys by revision
    uint64_t newest_key = 0;                      // among them
    std::map<Term, NodeId> leaders;
    int64_t revision() const { return acknowledged.empty() ? 0 : acknowledged.rbegin()->first; }
  };

  void StartWitness() {
    hosts_[kWitness]->Start([this](env::sim::Process& process) {
      process.OnDeath([this] { witness_.reset(); });
      Options options;
      options.cluster = cluster_;
      options.name = "w";
      options.highest_version = version::kSeventh;
      options.replica = {settings_};
      options.replica.self = first_[kWitness].id;
      options.members = first_;
      options.listen = {{"m2:2380"}};
      options.log_folder = witness_log_;
      options.segment_bytes = 32 << 10;
      options.restart = [&process] { process.Crash(env::sim::CrashKind::kProcess); };
      options.removed = [this] { witness_removed_ = true; };
      auto opened = Witness::Open(process.env(), std::move(options));
      if (opened.ok()) witness_ = std::move(*opened);
      EXPECT_TRUE(witness_ != nullptr || !process.alive()) << opened.status();
    });
  }

  bool IsWhole() {
    if (witness_ == nullptr) return false;
    return std::ranges::all_of(histories_, [this](const auto& history) {
      const std::optional<size_t> leader = Leader(history.first);
      if (!leader) return false;
      const raft::NodeStatus status = Copy(*leader, history.first)->replica().status();
      const auto works = [](const raft::PeerStatus& p) { return p.caught_up && p.recent_active; };
      return status.data_copies == 2 && status.conf.voters.size() == kMembers &&
             status.conf.witnesses.size() == 1 && std::ranges::all_of(status.peers, works) &&
             witness_->status().groups >= histories_.size();
    });
  }

  template <class Change>
  GroupId Administer(size_t i, const Change& change) {
    std::optional<Result<placement::StoreRecord>> outcome;
    env::sim::Process* process = hosts_[i]->process();
    process->Post([&] {
      change(processes_[i]->admin(), process->Now() + env::seconds(10),
             [&](Result<placement::StoreRecord> record) { outcome = std::move(record); });
    });
    Until([&] { return outcome.has_value(); });
    CHECK(outcome && outcome->ok());
    return (*outcome)->group;
  }

  void RunClient(size_t i, env::sim::Process& process) {
    process.Schedule(process.Now() + env::sim::Upto(process.random(), env::milliseconds(400)),
                     [this, i, &process] { RunClient(i, process); });
    for (auto& [group, history] : histories_) {
      member::GroupMember* copy = Copy(i, group);
      if (copy == nullptr) continue;
      if (const NodeId leader = copy->replica().leader(); leader != kNobody) {
        EXPECT_NE(leader, first_[kWitness].id);
        EXPECT_EQ(history.leaders.emplace(copy->replica().term(), leader).first->second, leader);
      }
      PutAndRead(*copy, history.revision(), process);
    }
  }

  // Two writers would give out a revision twice, or one that is not above `known`.
  void PutAndRead(member::GroupMember& copy, int64_t known, env::sim::Process& process) {
    const uint64_t key = ++last_key_;
    const env::Time deadline = process.Now() + env::seconds(3);
    copy.replica().Propose(
        Command(command::Kind::kPut, PutOf(std::to_string(key))), deadline,
        [this, group = copy.id(), key, known, &process](const Result<std::string>& answer) {
          if (!answer.ok() || !process.alive() || !histories_.contains(group)) return;
          etcdserverpb::PutResponse response;
          ASSERT_TRUE(response.ParseFromString(*answer));
          const int64_t revision = response.header().revision();
          History& history = histories_[group];
          EXPECT_GT(revision, known);
          EXPECT_TRUE(history.acknowledged.emplace(revision, std::to_string(key)).second);
          history.newest_key = std::max(history.newest_key, key);
        });
    copy.replica().ReadIndex(deadline, [&copy, known](const Status& read) {
      EXPECT_TRUE(!read.ok() || copy.store().revision() >= known) << "a stale read";
    });
  }

  void ExpectHolds(size_t i, GroupId group, const History& history) {
    ASSERT_TRUE(Until([&] {
      return Copy(i, group) != nullptr && Copy(i, group)->store().revision() >= history.revision();
    }));
    std::map<int64_t, std::string> held;
    mvcc::RangeSpec spec;
    spec.keys = {"0", "a"};
    const auto take = [&](const mvcc::KeyValue& kv) { held[kv.mod_revision] = kv.key; };
    hosts_[i]->process()->SetInspecting(true);
    EXPECT_TRUE(Copy(i, group)->store().Range(spec, take).ok());
    hosts_[i]->process()->SetInspecting(false);
    EXPECT_TRUE(std::ranges::includes(held, history.acknowledged)) << "a write is lost on " << i;
  }

  const replica::Settings settings_;
  std::unique_ptr<Witness> witness_;
  std::string witness_log_ = "/data/wal";
  bool witness_removed_ = false;
  std::map<GroupId, History> histories_ = {{kFirstGroup, {}}};
  uint64_t last_key_ = 0;
};

}  // namespace cairn::witness
