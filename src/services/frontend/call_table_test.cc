#include "src/services/frontend/call_table.h"

#include <gtest/gtest.h>

#include <optional>

#include "src/env/sim/loops.h"
#include "src/env/sim/world.h"

namespace cairn::frontend::call_table_test {

audit::Details DescribeEcho(const std::string& request, const std::string* answer) {
  return {.request = answer != nullptr ? *answer : request};
}
constexpr Call<std::string, std::string> kEcho{"/test/Echo", Permission::kRoot, DescribeEcho};

// The handler lives on a side loop, and says where it has run.
class CallTableOnTwoLoops : public testing::Test {
 protected:
  CallTableOnTwoLoops() {
    process_ = &world_.AddHost("m1").Start([this](env::sim::Process& process) {
      side_ = env::sim::SimLoops(process).NewLane(1);
      first_.emplace(process, [this] { return serves_; });
      other_.emplace(side(), &*first_);
      other_->Add(kEcho, [this](const Incoming<kEcho>& call) -> Result<std::string> {
        return call.request + (side().IsCurrent() ? " there" : " here");
      });
      first_->Include(*other_);
      side_->Start();
    });
    world_.RunFor(env::seconds(1));
  }

  env::Executor& side() { return side_->env().executor; }
  void Hear(env::Executor& expected, const std::string& what) {
    EXPECT_TRUE(expected.IsCurrent()) << what;
    heard_.push_back(what);
  }
  OpenCall::Send AnswerOn(env::Executor& loop) {
    return [this, &loop](const Result<std::string>& answer) {
      Hear(loop, answer.ok() ? *answer : answer.status().message());
    };
  }

  env::sim::World world_{1};
  env::sim::Process* process_ = nullptr;
  std::unique_ptr<env::SideLoop> side_;
  std::optional<CallTable> first_, other_;
  bool serves_ = true;
  std::vector<std::string> heard_;
};

TEST_F(CallTableOnTwoLoops, AClientsCallIsAuditedAndAnsweredOnTheFirstLoop) {
  process_->Post([this] {
    OpenCall call{.deadline = env::Time::Never(), .send = AnswerOn(*process_)};
    call.add_details = [this](const audit::Details& details) {
      Hear(*process_, "audit " + details.request);
    };
    first_->all().at(kEcho.path).run(std::string("hello"), call);
  });
  world_.RunFor(env::seconds(1));
  EXPECT_EQ(heard_, (std::vector<std::string>{"audit hello", "audit hello there", "hello there"}));
}

TEST_F(CallTableOnTwoLoops, AServiceHearsOnItsOwnLoop) {
  for (const bool serves : {true, false}) {
    serves_ = serves;
    side().Post([this] { other_->Invoke(kEcho.path, "hi", env::Time::Never(), AnswerOn(side())); });
    world_.RunFor(env::seconds(1));
  }
  EXPECT_EQ(heard_, (std::vector<std::string>{"hi there", "this member does not serve"}));
}

}  // namespace cairn::frontend::call_table_test
