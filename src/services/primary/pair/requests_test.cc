#include "src/services/primary/pair/requests.h"

#include <gtest/gtest.h>

#include "src/env/sim/process.h"

namespace cairn::primary::requests_test {
namespace {

class RequestsTest : public ::testing::Test {
 protected:
  void Add(std::string key, bool passed_on = false) {
    requests_.Add({.key = std::move(key),
                   .input = "line",
                   .passed_on = passed_on,
                   .done = [this](const Reply& reply) { outcomes_.push_back(reply.outcome); }});
  }

  env::sim::World world_{1};
  env::sim::Process& process_ = world_.AddHost("a").Start([](env::sim::Process&) {});
  const PairOptions options_{.max_open_requests = 2};
  Requests requests_{process_, options_, [] {}};
  std::vector<Outcome> outcomes_;
};

TEST_F(RequestsTest, OnlyAKeyAllowsAnotherTryAfterADoubt) {
  Add("");
  requests_.Return(requests_.Take(), /*in_doubt=*/false);
  requests_.Return(requests_.Take(), /*in_doubt=*/true);
  EXPECT_EQ(requests_.Take(), nullptr);
  Add("key");
  requests_.Return(requests_.Take(), /*in_doubt=*/true);
  // The refusal of this try says nothing about the first one.
  requests_.Finish(*requests_.Take(), {Outcome::kTooMany});
  EXPECT_EQ(outcomes_, (std::vector{Outcome::kUnknown, Outcome::kUnknown}));
}

TEST_F(RequestsTest, ABackupTriesAgainItself) {
  for (const bool in_doubt : {false, true}) {
    Add("key", /*passed_on=*/true);
    requests_.Return(requests_.Take(), in_doubt);
  }
  EXPECT_EQ(outcomes_, (std::vector{Outcome::kNotPrimary, Outcome::kUnknown}));
}

TEST_F(RequestsTest, NumberAndTimeAreLimited) {
  for (int i = 0; i < 3; ++i) Add("");
  const RequestPtr taken = requests_.Take();
  world_.RunFor(env::seconds(60));
  requests_.Finish(*taken, {Outcome::kAnswered});
  EXPECT_EQ(outcomes_, (std::vector{Outcome::kTooMany, Outcome::kUnknown, Outcome::kUnavailable}));
  EXPECT_EQ(requests_.Take(), nullptr);
  EXPECT_EQ(requests_.open(), 0u);
}

TEST_F(RequestsTest, OneThatHasWaitedDoesNotRunIfItsClientHasLeft) {
  const auto add = [this](bool left) {
    requests_.Add({.done = [this](const Reply& reply) { outcomes_.push_back(reply.outcome); },
                   .client_may_have_left = [left] { return left; }});
  };
  add(true);
  requests_.Finish(*requests_.Take(), {Outcome::kAnswered});
  add(true);
  add(false);
  world_.RunFor(env::seconds(2));
  requests_.Finish(*requests_.Take(), {Outcome::kAnswered});
  EXPECT_EQ(outcomes_,
            (std::vector{Outcome::kAnswered, Outcome::kUnavailable, Outcome::kAnswered}));
}

// Half of the requests can be served. In the order of their arrival, each would just miss its client.
TEST_F(RequestsTest, AnOverloadedCopyStillAnswersImpatientClients) {
  const PairOptions roomy;
  Requests requests(process_, roomy, [] {});
  int in_time = 0;
  env::Time newest_run;
  for (int step = 0; step < 1000; ++step) {
    const RequestPtr running = requests.Take();
    for (int i = 0; i < 2; ++i) {
      const env::Time came = world_.now();
      const auto left = [this, came] { return world_.now() - came >= env::milliseconds(500); };
      const auto done = [&, came, left, counts = step >= 500](const Reply& reply) {
        if (reply.outcome != Outcome::kAnswered) return;
        in_time += counts && !left() ? 1 : 0;
        EXPECT_FALSE(left() && came < newest_run) << "it may undo a newer request";
        newest_run = std::max(newest_run, came);
      };
      requests.Add({.done = done, .client_may_have_left = left});
      world_.RunFor(env::milliseconds(5));
    }
    if (running != nullptr) requests.Finish(*running, {Outcome::kAnswered});
  }
  EXPECT_GT(in_time, 490);
}

TEST_F(RequestsTest, PatientClientsKeepTheirOrder) {
  for (const char* key : {"first", "second"}) Add(key);
  world_.RunFor(env::seconds(5));
  EXPECT_EQ(requests_.Take()->key, "first");
}

TEST(Objections, NoLinePassesForTwoOrForTheSaveLine) {
  using namespace std::string_view_literals;
  for (const auto line :
       {"a\nb"sv, "a\rb"sv, "a\u2028b"sv, "SAVE\0x"sv, "SAVE"sv, " SAVE\t"sv, "\xff"sv})
    EXPECT_TRUE(ObjectionTo(line, "SAVE")) << line;
  for (const auto line : {""sv, "SAVE me"sv, "gr\u00fc\u00df\tdich"sv})
    EXPECT_FALSE(ObjectionTo(line, "SAVE")) << line;
  EXPECT_FALSE(ObjectionTo("", ""));
}

}  // namespace
}  // namespace cairn::primary::requests_test
