#include "sim/users_run.h"

#include <fmt/format.h>

#include <limits>

#include "sim/administrator.h"
#include "sim/simulation.h"
#include "sim/users.h"

namespace cairn::sim {
namespace {

env::Duration TimeoutOfUsers(const RunOptions& options) {
  return options.world.network.connect_timeout + 2 * options.request_timeout +
         options.election * 20 + env::seconds(10);
}

class UsersRun final : public Simulation {
 public:
  explicit UsersRun(const RunOptions& options)
      : Simulation(options,
                   {.patience = TimeoutOfUsers(options), .seed_order = SeedOrder::kNemesisLast}) {}

 private:
  void SetUp() override {
    administrator_.Start();
    // A member without a leader cannot ask whether authentication is on, and then ignores tokens.
    const auto on = [this] {
      for (size_t i = 0; i < options_.members; ++i) {
        member::GroupMember* const member = cluster_.member(i);
        if (member == nullptr || !member->directory().enabled()) return false;
      }
      return administrator_.begun();
    };
    if (Must("authentication was not switched on", on)) users_.Start();
  }

  // Refusing everybody would keep all data safe. So in the end everybody gets all permissions, and
  // must be able to use them.
  void AfterFaults() override {
    administrator_.GrantEverything();
    if (!Must("the administrator got no answers",
              [this] { return administrator_.everything_granted(); })) {
      return;
    }
    users_.ResetProgress();
    if (!Must("a user with all permissions cannot read, write and watch",
              [this] { return users_.AllMadeProgress(); })) {
      return;
    }
    users_.Stop();
    if (!Must("a call was not answered", [this] { return users_.Idle(); })) return;
    Must("a member did not catch up", [this] { return cluster_.CaughtUp(); });
  }

  // The members count a token's age from its login with their wall clocks, and its last use with
  // their steady ones.
  TokenLife Life() {
    const int64_t life = options_.token_life.count();
    if (nemesis().HasInjected(Fault::kClockJump)) {  // nobody sets such a clock right again
      cluster_.excuses().Skip("checks of the life of tokens, after a clock has jumped");
      return {.least = 0, .most = std::numeric_limits<int64_t>::max()};
    }
    return {.least = life - life / 10, .most = life + life / 10};
  }

  void CheckHistory() override {
    const UsersLog log(cluster_.CommittedCommands());
    access_ = CheckAccess(users_.calls(), log, Life(), violations_);
    if (!violations_.empty()) return;
    if (access_.answered < 5) violations_.Report("vacuity", "hardly any user got an answer");
    if (cluster_.hashes().compared() == 0) {
      violations_.Report("vacuity", "no two states were compared");
    }
  }

  void Summarize(RunResult& result) override {
    result.with_users = true;
    result.access = access_;
    result.summary = fmt::format(
        "{:.1f} s, {} events, {} calls of users ({} answered, {} denied, {} with invalid tokens, "
        "{} "
        "with expired ones, {} with wrong passwords), {} events watched, {} watches ended, {} "
        "changes, {} entries, {} leaders",
        Seconds(result.virtual_time), result.events, users_.calls().size(), access_.answered,
        access_.denied, access_.invalid_tokens, access_.expired_tokens, access_.wrong_passwords,
        access_.events, access_.ended_watches, administrator_.changes(), result.entries,
        result.terms);
  }

  Administrator administrator_{world_, options_};
  Users users_{world_, administrator_, options_};
  AccessCounts access_;
};

}  // namespace

RunResult RunUsers(const RunOptions& options, bool log) { return UsersRun(options).Go(log); }

}  // namespace cairn::sim
