// Ready nodes in a simulated world, and an oracle that checks all that they apply and answer.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <istream>
#include <iterator>
#include <map>
#include <ostream>
#include <set>

#include "src/base/checksum.h"
#include "src/base/log.h"
#include "src/env/sim/process.h"
#include "src/library/node/driver.h"

namespace cairn::node {

// The state is the text of all commands so far. So every node must hold a prefix of one history.
struct Oracle {
  void OnState(const std::string& state) {
    ASSERT_TRUE(history.starts_with(state) || state.starts_with(history)) << "two histories";
    if (state.size() <= history.size()) return;
    const std::string command = state.substr(history.size());
    EXPECT_TRUE(ends.emplace(command, state.size()).second) << command << " is applied twice";
    EXPECT_FALSE(failed.contains(command)) << command << " is applied after it has failed";
    history = state;
  }

  void OnReply(const std::string& command, const Reply& reply) {
    ++outcomes[reply.outcome];
    if (reply.ok()) {
      EXPECT_EQ(reply.value, std::to_string(ends[command]));
      seen = std::max(seen, ends[command]);
    } else if (reply.outcome != Outcome::kUnknown) {
      EXPECT_FALSE(ends.contains(command)) << command << " has failed after it was applied";
      failed.insert(command);
    }
  }

  std::string history;
  std::map<std::string, size_t> ends;  // of the commands in `history`
  std::set<std::string> failed;
  size_t seen = 0;                       // clients know of this much of `history`
  std::map<uint64_t, uint64_t> leaders;  // by term
  std::map<Outcome, int> outcomes;
};

// One run of a node.
struct Life final : StateMachine {
  Life(Oracle& the_oracle, env::sim::Process& its_process)
      : oracle(the_oracle), process(its_process) {}

  std::string Apply(uint64_t, std::string_view command) override {
    state += command;
    if (process.alive()) oracle.OnState(state);
    return std::to_string(state.size());
  }
  std::string Snapshot() override { return state; }
  void Restore(std::string_view snapshot) override {
    EXPECT_GE(snapshot.size(), state.size()) << "the state goes back in time";
    state = snapshot;
    ++restores;
  }

  // The same state, with snapshots as streams.
  struct Streams final : StreamingStateMachine {
    explicit Streams(Life& its_life) : life(its_life) {}
    std::string Apply(uint64_t index, std::string_view command) override {
      return life.Apply(index, command);
    }
    Saver Freeze() override {
      EXPECT_TRUE(frozen.expired());
      auto size = std::make_shared<size_t>(life.state.size());
      frozen = size;
      return [this, size](std::ostream& to) { to << life.state.substr(0, *size); };
    }
    void Load(std::istream& from) override {
      EXPECT_TRUE(frozen.expired());
      life.Restore(std::string(std::istreambuf_iterator<char>(from), {}));
    }

    Life& life;
    std::weak_ptr<size_t> frozen;
  };

  Oracle& oracle;
  env::sim::Process& process;
  Streams streams{*this};
  std::string state;
  int restores = 0;
  int unanswered = 0;
  std::unique_ptr<Driver> driver;
};

class Group {
 public:
  static constexpr auto kElection = env::milliseconds(300);
  static std::string AddressOf(uint64_t id) { return "n" + std::to_string(id) + ":7000"; }

  explicit Group(uint64_t seed, uint64_t founders = 3) : world(seed) {
    log::SetSink([](auto...) {}, log::Level::kError);
    settings.directory = "/data";
    settings.election_timeout = kElection;
    settings.request_timeout = 5 * kElection;
    settings.snapshot_after_bytes = 4 << 10;
    settings.segment_bytes = 64 << 10;
    settings.on_change = [this](const NodeInfo& info) {
      if (info.leader == 0) return;
      EXPECT_EQ(oracle.leaders.emplace(info.term, info.leader).first->second, info.leader);
    };
    while (size() < founders) AddHost();
  }

  uint64_t size() const { return world.hosts().size(); }
  uint64_t AddHost() {
    world.AddHost("n" + std::to_string(size() + 1));
    settings.members[size()] = AddressOf(size());
    return size();
  }
  env::sim::Host& host(uint64_t id) { return *world.hosts()[id - 1]; }
  bool Runs(uint64_t id) const { return lives.contains(id); }
  NodeInfo Info(uint64_t id) const { return Runs(id) ? lives.at(id).driver->Info() : NodeInfo(); }

  void Start(uint64_t id) { StartAs(id, id); }
  void StartAs(uint64_t at, uint64_t id) {
    settings.id = id;
    StartWith(at, settings, oracle);
  }
  // A host is only a disk and a power switch. The node may listen at any address.
  void StartWith(uint64_t at, const Settings& own, Oracle& judge) {
    if (host(at).process() != nullptr) return;
    host(at).Start([this, at, own, &judge](env::sim::Process& process) {
      Life& life = lives.try_emplace(at, judge, process).first->second;
      process.OnDeath([this, at] { lives.erase(at); });
      StateMachine& machine = at % 2 == 0 ? static_cast<StateMachine&>(life.streams) : life;
      life.driver = std::make_unique<Driver>(process.env(), own, machine);
      (void)life.driver->Start();  // Info tells
    });
    Await([&] { return Runs(at); });
  }
  void StartAll() {
    for (uint64_t id = 1; id <= size(); ++id) Start(id);
  }
  void Kill(uint64_t id) { host(id).Kill(env::sim::CrashKind::kPower); }
  void Wipe(uint64_t id) {
    Kill(id);
    host(id).disk().Lose("/data");
  }
  void Isolate(uint64_t id) {
    for (const auto& other : world.hosts()) {
      world.network().Block(host(id), *other);
      world.network().Block(*other, host(id));
    }
  }

  void Submit(uint64_t id, Request request, Node::Done done = {}, env::Duration timeout = {}) {
    if (!Runs(id)) return;
    Life& life = lives.at(id);
    ++life.unanswered;
    life.process.Post([&life, timeout, what = std::move(request), then = std::move(done)] {
      life.driver->Submit(
          what,
          [&life, then](const Reply& reply) {
            --life.unanswered;
            if (life.process.alive() && then) then(reply);
          },
          timeout);
    });
  }
  Reply Call(uint64_t id, Request request, env::Duration timeout = {}) {
    auto answer = std::make_shared<std::optional<Reply>>();
    Submit(
        id, std::move(request), [answer](const Reply& reply) { *answer = reply; }, timeout);
    EXPECT_TRUE(Await([&] { return answer->has_value(); }));
    return answer->value_or(Reply{Outcome::kUnknown});
  }

  std::string NewCommand() { return "<" + std::to_string(++commands_) + ">"; }
  void BeginWrite(uint64_t id) {
    const std::string command = NewCommand();
    Submit(id, Command{command}, [this, command](const Reply& r) { oracle.OnReply(command, r); });
  }
  Reply Write(uint64_t id) {
    const std::string command = NewCommand();
    Reply reply = Call(id, Command{command});
    oracle.OnReply(command, reply);
    return reply;
  }
  Read CheckedRead(uint64_t id) {
    return {[this, id, least = oracle.seen] {
      const Life& life = lives.at(id);
      if (life.process.alive()) {
        EXPECT_GE(life.state.size(), least) << "a stale read";
        oracle.seen = std::max(oracle.seen, life.state.size());
      }
      return std::string();
    }};
  }

  bool Await(absl::FunctionRef<bool()> condition) {
    const env::Time end = world.now() + env::seconds(60);
    while (!condition() && world.now() < end) world.RunFor(env::milliseconds(2));
    return condition();
  }
  // Waits until all members follow one leader, hold the whole history and have answered all calls.
  // Returns that leader, or 0.
  uint64_t Settle() {
    uint64_t leader = 0;
    const auto follows = [&](const MemberInfo& m) {
      const NodeInfo info = Info(m.id);
      return info.leader == leader && info.voting == m.voter &&
             lives.at(m.id).state == oracle.history && lives.at(m.id).unanswered == 0;
    };
    const bool settled = Await([&] {
      leader = oracle.leaders.empty() ? 0 : oracle.leaders.rbegin()->second;
      const NodeInfo info = Info(leader);
      return leader != 0 && info.leader == leader && std::ranges::all_of(info.members, follows);
    });
    return settled ? leader : 0;
  }

  Settings settings;  // for the next start
  Oracle oracle;
  Oracle other_oracle;  // for a second group in the same world
  std::map<uint64_t, Life> lives;
  env::sim::World world;  // last, because its end ends the lives

 private:
  int commands_ = 0;
};

inline Change Add(uint64_t id) {
  return {Change::Kind::kAddLearner, NodeId(id), Group::AddressOf(id)};
}
inline Change Promote(uint64_t id) { return {Change::Kind::kPromote, NodeId(id)}; }
inline Change Remove(uint64_t id) { return {Change::Kind::kRemove, NodeId(id)}; }
inline Change Move(uint64_t id, std::string to) {
  return {Change::Kind::kMove, NodeId(id), std::move(to)};
}

inline void ExpectFailure(const Reply& reply, Outcome outcome, const std::string& text) {
  EXPECT_EQ(reply.outcome, outcome) << reply.error;
  EXPECT_PRED_FORMAT2(testing::IsSubstring, text, reply.error);
}

inline void WriteSealed(Group& group, uint64_t id, const std::string& path, std::string bytes) {
  WireWriter(&bytes).U64(Checksum(bytes));
  env::sim::Process& process = group.lives.at(id).process;
  process.Post([&] { EXPECT_TRUE(env::ReplaceFile(process.env().files, path, bytes).ok()); });
  group.world.RunFor(Group::kElection);
}

// Three nodes, of which node 1 leads.
struct Trio : Group {
  explicit Trio(uint64_t seed = 1) : Group(seed) {
    StartAll();
    EXPECT_TRUE(Call(Settle(), Transfer{NodeId(1)}).ok());
    EXPECT_TRUE(Write(2).ok());
    EXPECT_EQ(Settle(), 1u);
  }

  // Writes until the leader's log has lost all that it holds now.
  void OutgrowTheLog() {
    const uint64_t last = Info(1).commit_index;
    EXPECT_TRUE(Await([&] {
      BeginWrite(1);
      return Info(1).first_index > last + 10;
    }));
    world.RunFor(kElection);
  }

  std::vector<std::string> Snapshots(uint64_t id) {
    std::vector<std::string> paths = host(id).disk().Paths();
    std::erase_if(paths, [](const auto& path) { return !path.starts_with("/data/snapshots/"); });
    return paths;
  }
};

// Where the charter begins in the file of the identity.
inline constexpr size_t kCharterAt = 21;

inline Charter CharterOf(Group& group, uint64_t at) {
  const std::string bytes = group.host(at).disk().Contents().at("/data/node");
  WireReader from(std::string_view(bytes).substr(kCharterAt));
  return Charter::Read(from);
}

// Gives a running node the identity that version 0.2 wrote. Restart it afterwards.
inline void WriteSharedId(Group& group, uint64_t at) {
  Charter charter = CharterOf(group, at);
  charter.cluster = charter.SharedId();
  std::string bytes = group.host(at).disk().Contents().at("/data/node").substr(0, kCharterAt);
  WireWriter to(&bytes);
  charter.Put(to);
  WriteSealed(group, at, "/data/node", bytes);
}

// Makes it a group that version 0.2 has founded, and stops it.
inline void ShareTheId(Group& group) {
  ASSERT_NE(group.Settle(), 0u);
  for (uint64_t id = 1; id <= group.size(); ++id) WriteSharedId(group, id);
  for (uint64_t id = 1; id <= group.size(); ++id) group.Kill(id);
}

}  // namespace cairn::node
