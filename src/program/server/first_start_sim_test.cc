// Three members that begin with empty disks, in simulated time. They run as shipped, and first ask
// the questions of a process without data.
#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <optional>
#include <string>

#include "src/cluster/member/repair/lost_log.h"
#include "src/cluster/member/trio_harness.h"
#include "src/cluster/membership/url.h"
#include "src/program/server/first_start.h"

namespace cairn::server::first_start_sim_test {
namespace {

using env::Duration;
using env::milliseconds;
using env::seconds;

constexpr size_t kMembers = member::TrioBase::kMembers;

class Beginners : private member::TrioBase {
 public:
  explicit Beginners(uint64_t seed, bool needs_all = false)
      : TrioBase(seed), needs_all_(needs_all) {}
  ~Beginners() { End(); }
  using TrioBase::Cut;

  // Starts with what its disk holds. With an empty disk it asks the others first, as cli/main.cc
  // does.
  void Start(size_t i) {
    if (has_data_[i]) return Open(i);
    hosts_[i]->Start([this, i](env::sim::Process& process) {
      process.OnDeath([this, i] { first_starts_[i].reset(); });
      first_starts_[i] = std::make_unique<FirstStart>(
          process.env(), ConfigOf(i), [this, i, &process](const Result<Beginning>& found) {
            ASSERT_TRUE(found.ok()) << found.status();
            if (found->late) {
              ASSERT_TRUE(
                  member::NoteRejoin(process.env().files, "/data/wal", "the others have begun")
                      .ok());
            }
            has_data_[i] = true;
            rejoined_[i] = found->late;
            const auto listen = [&] {
              return process.env().network.Listen({"m" + std::to_string(i) + ":2380"}, [](auto) {});
            };
            EXPECT_FALSE(listen().ok()) << "others still reach this process";
            first_starts_[i].reset();
            EXPECT_TRUE(listen().ok());
            process.Crash(env::sim::CrashKind::kProcess);  // continues as the next process
          });
    });
  }
  // Runs until `done`, and starts the members that have their answer.
  bool Until(Duration bound, std::function<bool()> done) {
    return world_.RunUntil(world_.now() + bound, [&] {
      for (size_t i = 0; i < kMembers; ++i) {
        if (has_data_[i] && hosts_[i]->process() == nullptr && !down_[i]) Open(i);
      }
      return done();
    });
  }
  void RunFor(Duration time) {
    Until(time, [] { return false; });
  }
  void Kill(size_t i) {
    down_[i] = true;
    hosts_[i]->Kill(env::sim::CrashKind::kProcess);
  }
  void Revive(size_t i) {
    down_[i] = false;
    Start(i);
  }
  void LoseAll(size_t i) {
    EXPECT_TRUE(hosts_[i]->disk().Lose("/data"));
    has_data_[i] = false;
  }
  void Heal() { world_.network().HealAll(); }

  // The member that all running members accept as leader, if any.
  std::optional<size_t> Leader() {
    for (size_t i = 0; i < kMembers; ++i) {
      if (members_[i] == nullptr) continue;
      const raft::NodeStatus status = members_[i]->replica().status();
      if (status.role == raft::Role::kLeader && status.commit_index > LogIndex(0)) return i;
    }
    return std::nullopt;
  }
  bool AllWhole() {
    return std::ranges::all_of(members_, [](const auto& m) { return m != nullptr && m->whole(); });
  }
  bool rejoined(size_t i) const { return rejoined_[i]; }
  member::GroupMember* member(size_t i) { return members_[i]; }

  bool Put(size_t i) {
    const Outcome outcome = Propose(i, command::Kind::kPut, PutOf("one"), seconds(3));
    return Until(seconds(4), [&] { return outcome->has_value(); }) && (*outcome)->ok();
  }

 private:
  void Open(size_t i) {
    member::TrioBase::Start(i, [](member::MemberOptions&, env::sim::Process&) {});
    EXPECT_TRUE(opened_[i].ok()) << opened_[i];
  }
  config::Config ConfigOf(size_t i) {
    config::Config config;
    config.cluster = cluster_;
    config.self = first_[i].id;
    config.initial_cluster = first_;
    config.initial_cluster_needs_all = needs_all_;
    for (size_t j = 0; j < kMembers; ++j) config.initial_cluster[j].name = "m" + std::to_string(j);
    config.name = config.initial_cluster[i].name;
    config.advertise_peer_urls = {*membership::ParseUrl(first_[i].peer_urls.front())};
    config.listen_peer_urls = config.advertise_peer_urls;
    return config;
  }

  const bool needs_all_;
  std::array<std::unique_ptr<FirstStart>, kMembers> first_starts_;
  std::array<bool, kMembers> has_data_{}, rejoined_{}, down_{};
};

TEST(FirstStartSim, AMajorityWaitsIfAllAreNeeded) {
  Beginners trio(1, /*needs_all=*/true);
  trio.Start(0);
  trio.Start(1);
  EXPECT_FALSE(trio.Until(seconds(20), [&] { return trio.Leader().has_value(); }));
  trio.Start(2);
  EXPECT_TRUE(trio.Until(seconds(60), [&] { return trio.Leader() && trio.AllWhole(); }));
}

TEST(FirstStartSim, TheLastFounderEndsThePausesOfTheOthers) {
  Beginners trio(1, /*needs_all=*/true);
  trio.Start(0);
  trio.Start(1);
  trio.RunFor(milliseconds(10));
  trio.Start(2);
  EXPECT_TRUE(trio.Until(milliseconds(180), [&] { return trio.member(0) && trio.member(1); }));
}

TEST(FirstStartSim, ThreeThatStartAtAboutTheSameTimeBegin) {
  for (uint64_t seed = 1; seed < 20; ++seed) {
    Beginners trio(seed);
    for (size_t i = 0; i < kMembers; ++i) {
      trio.Start((i + seed) % kMembers);
      trio.RunFor(milliseconds(37 * seed));
    }
    ASSERT_TRUE(trio.Until(seconds(20), [&] { return trio.Leader() && trio.AllWhole(); })) << seed;
    EXPECT_TRUE(trio.Put(*trio.Leader()));
  }
}

TEST(FirstStartSim, AMajorityBeginsAndOneAloneWaits) {
  int said = 0;  // how often it logged that it waits
  Beginners trio(1);
  log::SetSink(
      [&said](log::Level, std::string_view message, std::span<const log::Field>) {
        said += message.find("begins once a majority") != std::string_view::npos ? 1 : 0;
      },
      log::Level::kWarn);
  trio.Start(0);
  trio.RunFor(seconds(160));
  EXPECT_EQ(trio.member(0), nullptr);
  EXPECT_EQ(said, 3) << "once a minute";
  trio.Start(2);
  ASSERT_TRUE(trio.Until(seconds(10), [&] { return trio.Leader().has_value(); }));
  EXPECT_FALSE(trio.rejoined(0) || trio.rejoined(2));
  EXPECT_TRUE(trio.Put(0));
  // A member that comes later cannot know that it has never run, so it is readmitted.
  trio.Start(1);
  ASSERT_TRUE(trio.Until(seconds(10), [&] { return trio.AllWhole(); }));
  EXPECT_TRUE(trio.rejoined(1));
}

// Two members acknowledged an entry, and one of them lost its directory. The third member's log
// lacks the entry. The last two are a majority, but must not elect a leader.
TEST(FirstStartSim, AMemberThatLostItsDataCannotElectOneThatLacksEntries) {
  for (uint64_t seed = 1; seed < 10; ++seed) {
    Beginners trio(seed);
    for (size_t i = 0; i < kMembers; ++i) trio.Start(i);
    ASSERT_TRUE(trio.Until(seconds(20), [&] { return trio.Leader() && trio.AllWhole(); }));
    const size_t holder = *trio.Leader();
    const size_t loser = (holder + 1 + seed % 2) % kMembers, lacks = 3 - holder - loser;
    ASSERT_TRUE(trio.Put(holder));
    trio.Cut(lacks);
    ASSERT_TRUE(trio.Put(holder));
    for (size_t i = 0; i < kMembers; ++i) trio.Kill(i);
    trio.Heal();
    trio.LoseAll(loser);
    trio.Revive(loser);
    trio.RunFor(seconds(10));  // nobody answers
    trio.Revive(lacks);
    EXPECT_FALSE(trio.Until(seconds(10), [&] { return trio.Leader().has_value(); }))
        << "what only one still holds is lost";
    trio.Revive(holder);
    ASSERT_TRUE(trio.Until(seconds(20), [&] { return trio.Leader() && trio.AllWhole(); }));
    ASSERT_TRUE(trio.Put(loser));
    EXPECT_EQ(trio.member(loser)->store().revision(), 4) << "three puts after revision 1";
  }
}

}  // namespace
}  // namespace cairn::server::first_start_sim_test
