// Alarms, the space quota, and how the endpoints show them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/services/etcd/api/api_harness.h"

namespace cairn::etcd::maintenance_test {
namespace {

using etcdserverpb::AlarmRequest;
using etcdserverpb::AlarmResponse;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr char kPut[] = "/etcdserverpb.KV/Put";
constexpr char kTxn[] = "/etcdserverpb.KV/Txn";
constexpr char kDelete[] = "/etcdserverpb.KV/DeleteRange";
constexpr char kStatus[] = "/etcdserverpb.Maintenance/Status";
constexpr char kAlarm[] = "/etcdserverpb.Maintenance/Alarm";
constexpr char kDefragment[] = "/etcdserverpb.Maintenance/Defragment";

const Status kNoSpace(StatusCode::kResourceExhausted, "etcdserver: mvcc: database space exceeded");

class MaintenanceTest : public ::testing::Test {
 protected:
  explicit MaintenanceTest(int64_t quota = frontend::kDefaultQuotaBytes) : h_(WithQuota(quota)) {}
  static Limits WithQuota(int64_t quota) {
    Limits limits;
    limits.quota_backend_bytes = quota;
    return limits;
  }
  Status Put(const std::string& key, size_t value_bytes) {
    etcdserverpb::PutRequest put;
    put.set_key(key);
    put.set_value(std::string(value_bytes, 'v'));
    return h_.Call<etcdserverpb::PutResponse>(kPut, put).status();
  }
  Result<AlarmResponse> Alarm(AlarmRequest::AlarmAction action, etcdserverpb::AlarmType type,
                              uint64_t member) {
    AlarmRequest request;
    request.set_action(action);
    request.set_alarm(type);
    request.set_memberid(member);
    return h_.Call<AlarmResponse>(kAlarm, request);
  }
  std::vector<std::string> Errors() {
    const auto status =
        h_.Call<etcdserverpb::StatusResponse>(kStatus, etcdserverpb::StatusRequest());
    EXPECT_TRUE(status.ok());
    return {status->errors().begin(), status->errors().end()};
  }
  ApiHarness h_;
};

TEST_F(MaintenanceTest, AlarmsAreRaisedShownAndDisarmed) {
  ASSERT_TRUE(Alarm(AlarmRequest::ACTIVATE, etcdserverpb::CORRUPT, 5).ok());
  const auto raised = Alarm(AlarmRequest::ACTIVATE, etcdserverpb::NOSPACE, kSelf.value);
  ASSERT_TRUE(raised.ok());
  EXPECT_EQ(raised->header().member_id(), kSelf.value);
  EXPECT_EQ(raised->header().raft_term(), 7u);
  EXPECT_EQ(h_.replica().proposals, 2);

  const auto all = Alarm(AlarmRequest::GET, etcdserverpb::NONE, 0);
  ASSERT_TRUE(all.ok());
  EXPECT_EQ(all->header().revision(), 1);
  ASSERT_EQ(all->alarms_size(), 2);
  EXPECT_EQ(all->alarms(0).memberid(), kSelf.value);
  EXPECT_EQ(all->alarms(1).alarm(), etcdserverpb::CORRUPT);
  EXPECT_EQ(Alarm(AlarmRequest::GET, etcdserverpb::CORRUPT, 0)->alarms_size(), 1);
  EXPECT_EQ(h_.replica().proposals, 2) << "to look at them needs no entry";
  EXPECT_EQ(h_.replica().reads, 4) << "but all that was acknowledged, as to change them";
  EXPECT_THAT(Errors(), ElementsAre("memberID:17 alarm:NOSPACE ", "memberID:5 alarm:CORRUPT "));

  EXPECT_THAT(h_.Http("/health"), StartsWith("HTTP/1.1 503"));
  EXPECT_THAT(h_.Http("/health"), HasSubstr("\"reason\":\"ALARM NOSPACE\""));
  EXPECT_THAT(h_.Http("/health?exclude=NOSPACE"), HasSubstr("\"reason\":\"ALARM CORRUPT\""));
  EXPECT_THAT(h_.Http("/health?exclude=NOSPACE&exclude=CORRUPT"), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(h_.Http("/readyz"), HasSubstr("[-]data_corruption failed: alarm activated: CORRUPT"));
  EXPECT_THAT(h_.Http("/livez"), StartsWith("HTTP/1.1 200"));

  EXPECT_EQ(Alarm(AlarmRequest::DEACTIVATE, etcdserverpb::CORRUPT, 5)->alarms_size(), 1);
  EXPECT_THAT(h_.Http("/readyz"), StartsWith("HTTP/1.1 200")) << "NOSPACE does not count there";
  EXPECT_EQ(Alarm(AlarmRequest::DEACTIVATE, etcdserverpb::NOSPACE, kSelf.value)->alarms_size(), 1);
  EXPECT_THAT(h_.Http("/health"), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(Errors(), ElementsAre());
}

TEST_F(MaintenanceTest, AlarmRequestsThatAreNone) {
  EXPECT_EQ(Alarm(AlarmRequest::AlarmAction(5), etcdserverpb::NOSPACE, 1).status().code(),
            StatusCode::kInvalidArgument);
  EXPECT_EQ(h_.CallBytes(kAlarm, "\xff").status().code(), StatusCode::kInternal);
  h_.replica().read_error = Status(StatusCode::kUnavailable, Reason::kTimedOut, "late");
  EXPECT_EQ(Alarm(AlarmRequest::GET, etcdserverpb::NONE, 0).status(),
            Status(StatusCode::kUnavailable, "etcdserver: request timed out"));
}

TEST_F(MaintenanceTest, DefragmentAnswersWhenAllIsInTheFilesAndNeedsNoLeader) {
  ASSERT_TRUE(Put("k", 10).ok());
  h_.replica().hold = true;
  h_.replica().leader_now = kNobody;
  EXPECT_EQ(*h_.CallBytes(kDefragment, ""), "");
  EXPECT_EQ(h_.store().durable(), h_.store().applied());
}

TEST_F(MaintenanceTest, LeadershipIsMovedByTheLeaderToAVoter) {
  const auto move = [&](NodeId to) {
    etcdserverpb::MoveLeaderRequest request;
    request.set_targetid(to.value);
    return h_.Call<etcdserverpb::MoveLeaderResponse>("/etcdserverpb.Maintenance/MoveLeader",
                                                     request);
  };
  const Status not_leader(StatusCode::kFailedPrecondition, "etcdserver: not leader");
  const Status bad(StatusCode::kFailedPrecondition, "etcdserver: bad leader transferee");
  EXPECT_EQ(move(NodeId(99)).status(), bad);
  EXPECT_EQ(h_.replica().transferred_to, kNobody);
  const auto moved = move(kOther);
  ASSERT_TRUE(moved.ok()) << moved.status();
  EXPECT_EQ(moved->header().member_id(), kSelf.value);
  EXPECT_EQ(h_.replica().transferred_to, kOther);
  h_.replica().transfer_error = Status(StatusCode::kUnavailable, Reason::kTimedOut, "late");
  EXPECT_EQ(move(kOther).status(),
            Status(StatusCode::kUnavailable, "etcdserver: request timed out"));
  h_.replica().leader_now = kOther;
  EXPECT_EQ(move(kOther).status(), not_leader);
  EXPECT_EQ(move(NodeId(99)).status(), not_leader) << "in this order, as etcd";
}

class CompactTest : public MaintenanceTest {
 protected:
  static constexpr char kCompact[] = "/etcdserverpb.KV/Compact";
  CompactTest() {
    for (int i = 0; i < 100; ++i) EXPECT_TRUE(Put("k", 100).ok());
  }
  Result<etcdserverpb::CompactionResponse> Compact(int64_t revision, bool physical) {
    etcdserverpb::CompactionRequest request;
    request.set_revision(revision);
    request.set_physical(physical);
    return h_.Call<etcdserverpb::CompactionResponse>(kCompact, request);
  }
};

TEST_F(CompactTest, PhysicalIsAnsweredWhenTheFilesAreClean) {
  const auto logical = Compact(50, false);
  ASSERT_TRUE(logical.ok()) << logical.status();
  EXPECT_EQ(logical->header().revision(), 101);
  EXPECT_EQ(h_.store().compacted_revision(), 50);
  EXPECT_LT(h_.store().removed_revision(), 50) << "nobody waits for that";
  const auto physical = Compact(80, true);
  ASSERT_TRUE(physical.ok()) << physical.status();
  EXPECT_EQ(physical->header().revision(), 101);
  EXPECT_GE(h_.store().removed_revision(), 80);
  EXPECT_EQ(
      Compact(80, true).status(),
      Status(StatusCode::kOutOfRange, "etcdserver: mvcc: required revision has been compacted"));
}

TEST_F(CompactTest, DefragmentGivesBackWhatACompactionHides) {
  ASSERT_TRUE(Compact(30, false).ok());
  h_.world().RunFor(env::seconds(30));
  EXPECT_EQ(h_.store().removed_revision(), 0) << "too little for a merge by itself";
  EXPECT_EQ(*h_.CallBytes(kDefragment, ""), "");
  EXPECT_EQ(h_.store().removed_revision(), 30);
  const uint64_t size = frontend::DataBytes(h_.store().stats());
  h_.world().RunFor(env::seconds(30));
  EXPECT_EQ(frontend::DataBytes(h_.store().stats()), size) << "clients compare it before and after";
}

TEST_F(CompactTest, AMemberThatStopsAnswersThoseWhoWait) {
  h_.OnServer([&] { h_.store().observers().removal.Remove(&h_.api()); });
  const uint64_t call = h_.Begin(kCompact, "\x08\x32\x10\x01");
  h_.world().RunFor(env::seconds(60));
  EXPECT_EQ(h_.store().compacted_revision(), 50);
  EXPECT_EQ(h_.Answer(call), nullptr) << "nobody has told that the files are clean";
  h_.OnServer([&] {
    h_.replica().health_now = Status(StatusCode::kInternal, "disk gone");
    h_.api().OnReplicaChanged();
  });
  h_.world().RunFor(env::seconds(1));
  ASSERT_NE(h_.Answer(call), nullptr);
  EXPECT_EQ(h_.Answer(call)->status(),
            Status(StatusCode::kUnavailable, "etcdserver: server stopped"));
}

class HashTest : public MaintenanceTest {
 protected:
  static constexpr char kHashKv[] = "/etcdserverpb.Maintenance/HashKV";
  Result<etcdserverpb::HashKVResponse> HashKv(int64_t revision) {
    etcdserverpb::HashKVRequest request;
    request.set_revision(revision);
    return h_.Call<etcdserverpb::HashKVResponse>(kHashKv, request);
  }
  Result<etcdserverpb::HashResponse> Hash() {
    return h_.Call<etcdserverpb::HashResponse>("/etcdserverpb.Maintenance/Hash",
                                               etcdserverpb::HashRequest());
  }
};

TEST_F(HashTest, OfARevisionStaysWhateverIsWrittenLater) {
  for (int i = 0; i < 500; ++i) ASSERT_TRUE(Put("k" + std::to_string(i % 100), 10 + i).ok());
  const auto now = HashKv(0);
  ASSERT_TRUE(now.ok()) << now.status();
  EXPECT_EQ(now->header().revision(), 501);
  EXPECT_EQ(now->header().member_id(), kSelf.value);
  EXPECT_EQ(now->hash_revision(), 501);
  EXPECT_EQ(now->compact_revision(), -1) << "as etcd says it";
  ASSERT_TRUE(Put("later", 1).ok());
  const auto then = HashKv(501);
  ASSERT_TRUE(then.ok());
  EXPECT_EQ(then->hash(), now->hash());
  EXPECT_EQ(then->header().revision(), 502);
  EXPECT_NE(HashKv(0)->hash(), now->hash());
  EXPECT_NE(HashKv(500)->hash(), now->hash());
  const auto all = Hash();
  ASSERT_TRUE(all.ok());
  EXPECT_EQ(all->header().revision(), 502);
  EXPECT_EQ(all->hash(), Hash()->hash());
  EXPECT_EQ(
      HashKv(503).status(),
      Status(StatusCode::kOutOfRange, "etcdserver: mvcc: required revision is a future revision"));
  EXPECT_THAT(h_.Http("/metrics"), HasSubstr("etcd_mvcc_hash_rev_duration_seconds_count 4\n"));
}

TEST_F(HashTest, AfterACompaction) {
  for (int i = 0; i < 50; ++i) ASSERT_TRUE(Put("k", 10 + i).ok());
  etcdserverpb::CompactionRequest compact;
  compact.set_revision(30);
  ASSERT_TRUE(h_.Call<etcdserverpb::CompactionResponse>("/etcdserverpb.KV/Compact", compact).ok());
  EXPECT_EQ(HashKv(29).status(), Status(StatusCode::kOutOfRange,
                                        "etcdserver: mvcc: required revision has been compacted"));
  const auto before = HashKv(40);
  ASSERT_TRUE(before.ok());
  EXPECT_EQ(before->compact_revision(), 30);
  h_.OnServer([&] { h_.store().RemoveHidden(); });
  ASSERT_TRUE(h_.world().RunUntil(h_.world().now() + env::seconds(60),
                                  [&] { return h_.store().removed_revision() >= 30; }));
  EXPECT_EQ(HashKv(40)->hash(), before->hash()) << "whatever is removed from the files";
}

TEST_F(HashTest, ManyWaitForEachOtherAndThoseThatAreGoneDoNotCount) {
  for (int i = 0; i < 300; ++i) ASSERT_TRUE(Put("k" + std::to_string(i), 100).ok());
  std::vector<uint64_t> calls;
  calls.reserve(20);
  for (int i = 0; i < 20; ++i) calls.push_back(h_.Begin(kHashKv, i % 2 == 0 ? "" : "\x08\x32"));
  ASSERT_TRUE(h_.world().RunUntil(h_.world().now() + env::seconds(60),
                                  [&] { return h_.Answer(calls.back()) != nullptr; }));
  for (const uint64_t call : calls) {
    ASSERT_NE(h_.Answer(call), nullptr) << "in order";
    EXPECT_TRUE(h_.Answer(call)->ok());
  }
  EXPECT_EQ(**h_.Answer(calls[0]), **h_.Answer(calls[18]));
  EXPECT_NE(**h_.Answer(calls[0]), **h_.Answer(calls[1]));
}

class QuotaTest : public MaintenanceTest {
 protected:
  static constexpr int64_t kQuota = 300'000;
  explicit QuotaTest(int64_t quota = kQuota) : MaintenanceTest(quota) {}
  // Each key takes about 5,100 bytes in the files. The flush skips versions that are already
  // compacted.
  void PutKeys(int keys) {
    for (int i = 0; i < keys; ++i) ASSERT_TRUE(Put("k" + std::to_string(i), 5000).ok()) << i;
    h_.OnServer([&] { h_.store().Flush(); });
    h_.world().RunFor(env::seconds(1));
  }
  // Like an automatic compaction, this does not wait for the files.
  void Compact() {
    etcdserverpb::CompactionRequest request;
    request.set_revision(h_.store().revision());
    ASSERT_TRUE(
        h_.Call<etcdserverpb::CompactionResponse>("/etcdserverpb.KV/Compact", request).ok());
  }
  uint64_t Bytes() { return frontend::DataBytes(h_.store().stats()); }
  // Puts `keys` keys of 500 bytes in one turn. They arrive through the log, as if other members had
  // accepted them.
  void PutElsewhere(int keys) {
    h_.OnServer([&] {
      for (int i = 0; i < keys; ++i) {
        etcdserverpb::PutRequest put;
        put.set_key("elsewhere" + std::to_string(put_elsewhere_++));
        put.set_value(std::string(500, 'v'));
        std::string command;
        command::Encode(command::Kind::kPut, put.SerializeAsString(), &command);
        h_.replica().Propose(command, env::Time::Never(), [](const Result<std::string>&) {});
      }
    });
  }
  int put_elsewhere_ = 0;
};

// 10,000 puts a second until three times the quota is written.
TEST_F(QuotaTest, ItHoldsForWhatOtherMembersTake) {
  while (put_elsewhere_ * 500 < 3 * kQuota) PutElsewhere(10);
  EXPECT_THAT(Errors(), ElementsAre("memberID:17 alarm:NOSPACE "));
  EXPECT_GT(Bytes(), static_cast<uint64_t>(kQuota / 2));
  EXPECT_LT(Bytes(), static_cast<uint64_t>(kQuota / 8 * 9));

  // Nothing was deleted, so the first put applied raises the alarm again.
  ASSERT_TRUE(Alarm(AlarmRequest::DEACTIVATE, etcdserverpb::NOSPACE, kSelf.value).ok());
  EXPECT_THAT(Errors(), ElementsAre());
  PutElsewhere(1);
  EXPECT_THAT(Errors(), ElementsAre("memberID:17 alarm:NOSPACE "));
}

TEST_F(QuotaTest, BeyondItWritesAreRefusedUntilDisarmed) {
  int puts = 0;
  while (Put("k" + std::to_string(puts), 5000).ok()) ++puts;
  EXPECT_GT(puts, 20);
  EXPECT_LT(puts, 60);
  EXPECT_LT(frontend::DataBytes(h_.store().stats()), static_cast<uint64_t>(kQuota));
  const int proposals = h_.replica().proposals;
  EXPECT_EQ(Put("k", 5000), kNoSpace);
  EXPECT_EQ(h_.replica().proposals, proposals) << "the alarm is raised: nothing to raise";
  EXPECT_THAT(Errors(), ElementsAre("memberID:17 alarm:NOSPACE "));
  // A small value would fit, but the alarm is still raised.
  EXPECT_EQ(Put("k", 1), kNoSpace);
  EXPECT_EQ(h_.replica().proposals, proposals + 1);
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_ttl(10);
  EXPECT_EQ(
      h_.Call<etcdserverpb::LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", grant).status(),
      kNoSpace);

  etcdserverpb::TxnRequest txn;
  auto* put = txn.add_failure()->mutable_request_txn()->add_success()->mutable_request_put();
  put->set_key("k");
  EXPECT_EQ(h_.Call<etcdserverpb::TxnResponse>(kTxn, txn).status(), kNoSpace);
  etcdserverpb::DeleteRangeRequest erase;
  erase.set_key("k0");
  EXPECT_EQ(h_.Call<etcdserverpb::DeleteRangeResponse>(kDelete, erase)->deleted(), 1);

  ASSERT_TRUE(Alarm(AlarmRequest::DEACTIVATE, etcdserverpb::NOSPACE, kSelf.value).ok());
  EXPECT_TRUE(Put("k", 1).ok());
  EXPECT_EQ(Put("k", 10'000), kNoSpace);
  EXPECT_THAT(Errors(), ElementsAre("memberID:17 alarm:NOSPACE "));
}

// Two thirds of the quota are in use. The files may grow to twice that, which does not fit.
TEST_F(QuotaTest, WhatWasCompactedIsRemovedBeforeAnythingIsRefused) {
  PutKeys(39);
  for (int i = 0; i < 200; ++i) {
    ASSERT_TRUE(Put("k" + std::to_string(i % 39), 5000).ok()) << i;
    if (i % 8 == 0) Compact();
    h_.world().RunFor(env::seconds(1));
  }
  EXPECT_THAT(Errors(), ElementsAre());
}

// For instance, a read at an old revision can prevent the removal for a long time.
TEST_F(QuotaTest, WhileRoomIsMadeTheDataMayExceedItByAnEighth) {
  PutKeys(30);
  PutKeys(25);
  std::unique_ptr<mvcc::ChangesHold> hold;
  h_.OnServer([&] { hold = h_.store().HoldChanges(2); });
  Compact();
  int puts = 0;
  while (Put("k" + std::to_string(puts % 30), 5000).ok()) ++puts;
  EXPECT_GT(Bytes(), static_cast<uint64_t>(kQuota));
  EXPECT_LT(Bytes(), static_cast<uint64_t>(kQuota / 8 * 9));
  EXPECT_THAT(Errors(), ElementsAre("memberID:17 alarm:NOSPACE "));

  h_.OnServer([&] { hold.reset(); });
  h_.world().RunFor(env::seconds(30));
  EXPECT_LT(Bytes(), static_cast<uint64_t>(kQuota));
  ASSERT_TRUE(Alarm(AlarmRequest::DEACTIVATE, etcdserverpb::NOSPACE, kSelf.value).ok());
  EXPECT_TRUE(Put("k", 5000).ok());
}

// Other members accept the requests, or there are no more requests.
TEST_F(QuotaTest, AMemberThatIsNotAskedMakesRoomToo) {
  PutKeys(30);
  PutKeys(20);
  Compact();
  h_.world().RunFor(env::seconds(60));
  EXPECT_EQ(h_.store().removed_revision(), h_.store().compacted_revision());
  EXPECT_LT(Bytes(), 170'000u);
}

// Each merge would rewrite all data to remove one version.
TEST_F(QuotaTest, DataThatIsNeededIsNotMergedAgainAndAgain) {
  PutKeys(48);
  int merges = 0;
  int64_t removed = 0;
  for (int i = 0; i < 20; ++i) {
    ASSERT_TRUE(Put("k1", 500).ok());
    Compact();
    h_.world().RunFor(env::seconds(60));
    merges += std::exchange(removed, h_.store().removed_revision()) != removed ? 1 : 0;
  }
  EXPECT_LE(merges, 1);
}

TEST_F(QuotaTest, RefusedEvenIfTheAlarmCannotBeRaised) {
  h_.replica().propose_error = Status(StatusCode::kUnavailable, Reason::kTimedOut, "late");
  EXPECT_EQ(Put("k", kQuota), kNoSpace);
  EXPECT_EQ(h_.replica().proposals, 1);
  h_.replica().propose_error = OkStatus();
  EXPECT_TRUE(Put("k", 1).ok());
}

TEST_F(QuotaTest, TheStatusShowsIt) {
  const auto status = h_.Call<etcdserverpb::StatusResponse>(kStatus, etcdserverpb::StatusRequest());
  EXPECT_EQ(status->dbsizequota(), kQuota);
  EXPECT_THAT(h_.Http("/metrics"), HasSubstr("etcd_server_quota_backend_bytes 300000\n"));
}

class NoQuotaTest : public QuotaTest {
 protected:
  NoQuotaTest() : QuotaTest(-1) {}
};

TEST_F(NoQuotaTest, BelowZeroThereIsNone) {
  EXPECT_TRUE(Put("k", 1'000'000).ok());
  EXPECT_TRUE(Put("k", 1'000'000).ok());
}

}  // namespace
}  // namespace cairn::etcd::maintenance_test
