#include "src/services/frontend/traffic/pass.h"

#include <gtest/gtest.h>

#include <deque>
#include <list>
#include <map>
#include <string>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"

namespace cairn::traffic::pass_test {

using env::milliseconds;
using env::seconds;

// Uploads that send one piece after another to a disk, which writes a piece in a millisecond.
class PassTest : public ::testing::Test {
 protected:
  struct Upload {
    Upload(PassTest& test, const std::string& user) : pass(test.loop_, &test.meter_, &test.turns_) {
      pass.SetUser(user);
    }
    Pass pass;
  };

  void Begin(const std::string& user, int count) {
    for (int i = 0; i < count; ++i) Send(uploads_.emplace_back(*this, user));
  }
  void Send(Upload& upload) {
    const auto write = [this, &upload] {
      disk_.push_back(&upload);
      upload.pass.SetBehind(true);
    };
    upload.pass.MayGo({.bytes = 1'000'000}, Work::kBulk) ? write() : upload.pass.Then(write);
  }
  std::map<std::string, int> Run(env::Duration time) {
    std::map<std::string, int> written;
    disk_timer_.Every(milliseconds(1), [&] {
      if (disk_.empty()) return;
      Upload& upload = *disk_.front();
      disk_.pop_front();
      ++written[upload.pass.user()];
      upload.pass.SetBehind(false);
      Send(upload);
    });
    world_.RunFor(time);
    disk_timer_.Cancel();
    return written;
  }

  env::sim::World world_{1};
  env::Executor& loop_ = world_.AddHost("m").Start([](env::sim::Process& p) { p.OnDeath([] {}); });
  Meter meter_;
  Turns turns_{loop_};
  std::list<Upload> uploads_;
  std::deque<Upload*> disk_;
  env::Timer disk_timer_{loop_};
};

TEST_F(PassTest, ALoneUserNeverWaitsForATurn) {
  Begin("anna", 32);
  Run(seconds(1));
  EXPECT_EQ(disk_.size(), 32U);
}

TEST_F(PassTest, UsersShareASaturatedDiskEquallyHoweverManyUploadsTheyHave) {
  Begin("anna", 32);
  Begin("bob", 1);
  Run(seconds(1));
  std::map<std::string, int> written = Run(seconds(5));
  EXPECT_NEAR(written["bob"], written["anna"], 250);
  EXPECT_GT(written["anna"] + written["bob"], 4000);  // the disk stays busy
  EXPECT_LE(disk_.size(), 2U);
}

TEST_F(PassTest, SlowClientsHoldNobodyUpAndTheShareGrowsBack) {
  Begin("anna", 32);
  Begin("bob", 1);
  Run(seconds(1));
  ASSERT_EQ(turns_.share(), Turns::kLeastShare);
  // The clients of the running uploads now send nothing, so the disk is idle.
  int begun = 0;
  for (Upload& upload : uploads_) {
    upload.pass.SetBehind(false);
    upload.pass.waits() ? upload.pass.Then([&begun] { ++begun; }) : void(++begun);
  }
  world_.RunFor(seconds(1));
  EXPECT_EQ(begun, 33);
  EXPECT_GT(turns_.share(), 4 * Turns::kLeastShare);
}

TEST_F(PassTest, AStuckDiskStopsNeitherRequestsNorOtherUploads) {
  Begin("anna", 3);
  Begin("bob", 1);
  Run(seconds(1));
  world_.RunFor(milliseconds(100));
  Pass& request = uploads_.emplace_back(*this, "anna").pass;
  EXPECT_TRUE(request.MayGo({.requests = 1}, Work::kRequest));
  world_.RunFor(3 * Turns::kLongestTurn);
  EXPECT_EQ(disk_.size(), 4U);
}

TEST_F(PassTest, ALimitHoldsOverAllUploadsOfItsUserAndEndsWithinASecond) {
  meter_.SetLimits({{"anna", {.bytes = 10'000'000}}});
  Begin("anna", 200);
  EXPECT_NEAR(Run(seconds(10))["anna"], 110, 2);
  meter_.SetLimits({});
  Run(milliseconds(1100));
  EXPECT_EQ(disk_.size(), 200U);
}

TEST_F(PassTest, APassThatEndsWhileItWaitsFreesItsPlace) {
  meter_.SetLimits({{"anna", {.requests = 1}}});
  while (!uploads_.emplace_back(*this, "anna").pass.QueueIsFull())
    uploads_.back().pass.MayGo({.requests = 1});
  uploads_.clear();
  world_.RunFor(seconds(1));
  EXPECT_TRUE(uploads_.emplace_back(*this, "anna").pass.MayGo({.requests = 1}));
}

}  // namespace cairn::traffic::pass_test
