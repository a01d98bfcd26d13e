#include "src/cluster/leader/auto_compactor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/replication/replica/replica_harness.h"
#include "src/store/command/command.h"
#include "src/store/mvcc/skips.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::leader::auto_compactor_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr NodeId kSelf{1};

// Records proposals and answers them as the test says.
class ProposalLog final : public replica::IdleReplica {
 public:
  explicit ProposalLog(env::Executor& executor) : executor_(executor) { leader_now = kSelf; }

  Status answer;
  std::vector<int64_t> revisions;  // of the compactions proposed

  void Propose(std::string_view command, env::Time, ProposeDone done) override {
    ASSERT_EQ(command::Kind{static_cast<uint8_t>(command[0])}, command::Kind::kCompact);
    etcdserverpb::CompactionRequest request;
    ASSERT_TRUE(request.ParseFromString(std::string(command.substr(1))));
    EXPECT_FALSE(request.physical());
    revisions.push_back(request.revision());
    executor_.Post([done = std::move(done), status = answer]() mutable {
      done(status.ok() ? Result<std::string>(std::string()) : Result<std::string>(status));
    });
  }

 private:
  env::Executor& executor_;
};

class AutoCompactorTest : public ::testing::Test {
 protected:
  // Puts a key in the middle of each minute. After m minutes, the store's revision is m + 1.
  void Start(const AutoCompaction& options) {
    env::sim::Process& process = *h_.host().process();
    replica_.emplace(process);
    compactor_.emplace(process, *replica_, h_.store(), "default", kSelf, options);
    h_.world().RunFor(env::seconds(1));  // so that each step below ends just after a whole minute
  }
  void RunMinutes(int minutes) {
    for (; minutes > 0; --minutes) {
      h_.world().RunFor(env::seconds(30));
      h_.Put("k", "v");
      h_.world().RunFor(env::seconds(30));
    }
  }
  std::vector<int64_t> Take() { return std::exchange(replica_->revisions, {}); }

  mvcc::StoreHarness h_{1};
  std::optional<ProposalLog> replica_;
  std::optional<AutoCompactor> compactor_;
};

TEST_F(AutoCompactorTest, PeriodicKeepsThePeriod) {
  Start({.period = env::seconds(10 * 60)});
  RunMinutes(9);
  EXPECT_THAT(Take(), IsEmpty()) << "not before a whole period";
  RunMinutes(2);
  EXPECT_THAT(Take(), ElementsAre(1)) << "the revision of the start";
  RunMinutes(10);
  EXPECT_THAT(Take(), ElementsAre(10)) << "once in a period, to the last note older than that";
  RunMinutes(10);
  EXPECT_THAT(Take(), ElementsAre(20));
}

TEST_F(AutoCompactorTest, ALongPeriodIsCompactedEachHour) {
  Start({.period = std::chrono::hours(3)});
  RunMinutes(179);
  EXPECT_THAT(Take(), IsEmpty());
  RunMinutes(2);
  EXPECT_THAT(Take(), ElementsAre(1));
  RunMinutes(120);
  EXPECT_THAT(Take(), ElementsAre(55, 115));
}

// This period is only a second shorter than eleven intervals between notes.
TEST_F(AutoCompactorTest, LateTicksDoNotShortenThePeriod) {
  Start({.period = env::seconds(11 * 360 - 1)});
  h_.world().RunFor(env::seconds(357));
  h_.Put("k", "v");
  h_.world().RunFor(env::seconds(7));
  h_.host().process()->Pause();
  h_.world().RunFor(env::seconds(11));
  h_.host().process()->Resume();
  h_.world().RunFor(env::seconds(4000));
  EXPECT_THAT(Take(), ElementsAre(1)) << "revision 1 was current less than a period before";
}

TEST_F(AutoCompactorTest, AFailedOneIsTriedAgainSoon) {
  Start({.period = env::seconds(10 * 60)});
  RunMinutes(1);
  replica_->answer = Status(StatusCode::kUnavailable, Reason::kTimedOut, "request timed out");
  RunMinutes(11);
  EXPECT_THAT(Take(), ElementsAre(1, 1, 2));
  replica_->answer = OkStatus();
  RunMinutes(11);
  EXPECT_THAT(Take(), ElementsAre(3, 13));
}

TEST_F(AutoCompactorTest, OnlyTheLeaderActsButEachNotes) {
  Start({.period = env::seconds(10 * 60)});
  replica_->leader_now = NodeId(2);
  RunMinutes(30);
  EXPECT_THAT(Take(), IsEmpty());
  replica_->leader_now = kSelf;
  RunMinutes(1);
  EXPECT_THAT(Take(), ElementsAre(21)) << "what is a period old, at once";
}

TEST_F(AutoCompactorTest, WithoutWritesNothingIsCompactedTwice) {
  Start({.period = env::seconds(60)});
  h_.world().RunFor(env::seconds(3600));
  EXPECT_THAT(Take(), ElementsAre(1));
}

TEST_F(AutoCompactorTest, RevisionsAreCountedEveryFiveMinutes) {
  Start({.keep_revisions = 7});
  RunMinutes(6);
  EXPECT_THAT(Take(), IsEmpty()) << "there are not more than 7";
  RunMinutes(5);
  EXPECT_THAT(Take(), ElementsAre(4)) << "10 minutes: revision 11";
  RunMinutes(5);
  EXPECT_THAT(Take(), ElementsAre(9));
  h_.world().RunFor(env::seconds(3600));
  EXPECT_THAT(Take(), ElementsAre(10)) << "16 puts: revision 17, once";
}

TEST_F(AutoCompactorTest, SkippedRevisionsAreNotCounted) {
  Start({.keep_revisions = 7});
  RunMinutes(8);
  const std::vector<mvcc::Skip> skips = {{9, 1000}};
  mvcc::WriteTxn& txn = h_.store().Begin(h_.next());
  txn.SetSystem(mvcc::kSkipsRecord, codec::Encode(codec::Rest(skips)));
  txn.SkipTo(1000);
  txn.Commit();
  RunMinutes(3);
  EXPECT_THAT(Take(), ElementsAre(4)) << "10 puts, as without the skip";
}

}  // namespace
}  // namespace cairn::leader::auto_compactor_test
