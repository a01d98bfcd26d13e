// What the others' answers mean for a member that starts without data.
#include "src/program/server/first_start.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/services/common/config/flags.h"

namespace cairn::server::first_start_test {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

config::Config Make(const std::string& initial_cluster) {
  const std::vector<std::string> arguments = {"--name=m1",
                                              "--initial-advertise-peer-urls=http://10.0.0.1:1",
                                              "--initial-cluster=" + initial_cluster};
  auto values = config::ReadFlags(config::ProcessFlags(), arguments, {});
  EXPECT_TRUE(values.ok()) << values.status();
  auto config = config::MakeConfig(*values);
  EXPECT_TRUE(config.ok()) << config.status();
  return *config;
}

class FirstStartTest : public ::testing::Test {
 protected:
  // As a member answers that knows no names yet.
  membership::Introduction Told() const {
    membership::Introduction told{config_.cluster, config_.initial_cluster, config_.initial_cluster,
                                  /*begun=*/false};
    for (auto* list : {&told.first_members, &told.members}) {
      for (membership::Member& m : *list) m.name.clear();
    }
    return told;
  }
  static membership::Member& Find(membership::Introduction& told, const std::string& url) {
    for (membership::Member& m : told.members) {
      if (m.peer_urls.front() == url) return m;
    }
    ADD_FAILURE() << url;
    return told.members.front();
  }

  config::Config config_ = Make("m1=http://10.0.0.1:1,m2=http://10.0.0.2:1,m3=http://10.0.0.3:1");
};

TEST_F(FirstStartTest, TheClusterBeginsWhenAllLogsAreEmpty) {
  const auto begun = HaveOthersBegun(config_, Told());
  ASSERT_TRUE(begun.ok()) << begun.status();
  EXPECT_FALSE(*begun);
}

TEST_F(FirstStartTest, ALateFirstMemberIsNotRefused) {
  membership::Introduction told = Told();
  told.begun = true;
  const auto begun = HaveOthersBegun(config_, told);
  ASSERT_TRUE(begun.ok()) << begun.status();
  EXPECT_TRUE(*begun);
}

TEST_F(FirstStartTest, AMemberThatRanBeforeIsToldWhatToDo) {
  membership::Introduction told = Told();
  Find(told, "http://10.0.0.1:1").name = "m1";
  const Status why = HaveOthersBegun(config_, told).status();
  EXPECT_EQ(why.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(why.message(), AllOf(HasSubstr("has been started before"), HasSubstr("member remove"),
                                   HasSubstr("member add m1 --peer-urls=http://10.0.0.1:1")));
}

TEST_F(FirstStartTest, ARemovedMemberIsToldToo) {
  membership::Introduction told = Told();
  std::erase_if(told.members, [&](const auto& m) { return m.id == config_.self; });
  const Status why = HaveOthersBegun(config_, told).status();
  EXPECT_EQ(why.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(why.message(), HasSubstr("was removed"));
}

// Neither of two is a majority alone. If the other one is at work, this one has voted for it.
TEST_F(FirstStartTest, NeitherOfTwoBeginsWithoutTheOther) {
  config_ = Make("m1=http://10.0.0.1:1,m2=http://10.0.0.2:1");
  membership::Introduction told = Told();
  EXPECT_FALSE(*HaveOthersBegun(config_, told));
  told.begun = true;
  EXPECT_EQ(HaveOthersBegun(config_, told).status().code(), StatusCode::kFailedPrecondition);
}

TEST_F(FirstStartTest, NoNewClusterBeginsWithMembersOfAnother) {
  membership::Introduction told = Told();
  told.cluster = ClusterId(7);
  EXPECT_EQ(HaveOthersBegun(config_, told).status().code(), StatusCode::kInvalidArgument)
      << "one that has begun nothing may be the one that is wrong";
  told.begun = true;
  std::erase_if(told.members, [&](const auto& m) { return m.id == config_.self; });
  const Status why = HaveOthersBegun(config_, told).status();
  EXPECT_EQ(why.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(why.message(),
              AllOf(HasSubstr("belongs to cluster 7 already"), HasSubstr("member add m1"),
                    HasSubstr("--initial-cluster-state=existing")));
}

// Its members have their own id, and this one is listed from the beginning. So it cannot be added.
TEST_F(FirstStartTest, AMemberOfARestoredClusterIsToldHowToGetItsData) {
  membership::Introduction told = Told();
  told.cluster = ClusterId(7);
  told.begun = true;
  Status why = HaveOthersBegun(config_, told).status();
  EXPECT_EQ(why.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(why.message(), AllOf(HasSubstr("To join it, give --initial-cluster-state=existing"),
                                   Not(HasSubstr("member add"))));
  Find(told, "http://10.0.0.1:1").name = "m1";
  why = HaveOthersBegun(config_, told).status();
  EXPECT_EQ(why.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(why.message(),
              AllOf(HasSubstr("has been started before"), HasSubstr("member remove")));
}

}  // namespace
}  // namespace cairn::server::first_start_test
