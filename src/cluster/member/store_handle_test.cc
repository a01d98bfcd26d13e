#include "src/cluster/member/store_handle.h"

#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

#include "src/cluster/member/trio_harness.h"

namespace cairn::member::store_handle_test {
namespace {

using Done = StoreHandle::Done<std::string>;

// The parameter is the number of group loops. The calls come from the main loop.
class StoreHandleTest : public testing::TestWithParam<size_t>, public TrioBase {
 protected:
  StoreHandleTest() : TrioBase(1) {
    for (size_t i = 0; i < kMembers; ++i)
      Start(i, [](MemberOptions& o, env::sim::Process&) { o.loops.count = GetParam(); });
    world_.RunFor(env::seconds(5));
  }
  ~StoreHandleTest() override { End(); }

  // Runs `call` on member `i`, and waits until well after its deadline.
  Result<std::string> Ask(size_t i, const std::function<void(HostLoop&, env::Time, Done)>& call) {
    std::vector<Result<std::string>> answers;
    hosts_[i]->process()->Post([&] {
      auto& main = static_cast<HostLoop&>(processes_[i]->On(env::kMainLoop));
      call(main, main.executor().Now() + env::seconds(3),
           [&](const Result<std::string>& answer) { answers.push_back(answer); });
      EXPECT_TRUE(answers.empty()) << "it has answered inside the call";
    });
    world_.RunFor(env::seconds(5));
    EXPECT_EQ(answers.size(), 1U);
    return answers.at(0);
  }
  Result<std::string> CountKeys(size_t i, GroupId group = kFirstGroup) {
    const auto count = [](StoreCopy& copy) { return std::to_string(copy.store().stats().keys); };
    return Ask(i, [&](HostLoop& host, env::Time deadline, const Done& done) {
      StoreHandle(host, group).Read(deadline, count, done);
    });
  }
};

TEST_P(StoreHandleTest, AReadSeesAWriteOrFails) {
  const auto put = [](HostLoop& host, env::Time deadline, const Done& done) {
    StoreHandle(host, kFirstGroup)
        .Propose(Command(command::Kind::kPut, PutOf("a")), deadline, done);
  };
  EXPECT_EQ(Ask(0, put).status(), OkStatus());
  EXPECT_EQ(*CountKeys(1), "1");
  Cut(1);
  EXPECT_FALSE(CountKeys(1).ok());
}

TEST_P(StoreHandleTest, WithoutACopyNothingIsDone) {
  const Status refused = CountKeys(0, GroupId(77)).status();
  EXPECT_EQ(refused.code(), StatusCode::kUnavailable);
  EXPECT_FALSE(refused.outcome_unknown());
}

TEST_P(StoreHandleTest, TheOutcomeIsUnknownIfTheCopyClosesDuringTheWork) {
  const auto call = [](HostLoop& host, env::Time deadline, const Done& done) {
    const auto slow = [](StoreCopy& copy, const Done& back) {
      env::Executor& executor = copy.env().executor;
      executor.Schedule(executor.Now() + env::seconds(2), [back] { back(std::string()); });
    };
    StoreHandle(host, kFirstGroup).Post<std::string>(deadline, slow, done);
    host.Reopen(kFirstGroup);
  };
  EXPECT_TRUE(Ask(0, call).status().outcome_unknown());
}

INSTANTIATE_TEST_SUITE_P(Loops, StoreHandleTest, testing::Values(1, 4));

}  // namespace
}  // namespace cairn::member::store_handle_test
