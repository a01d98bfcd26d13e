#include "src/services/etcd/api/watch/watch_service.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/services/etcd/api/api_harness.h"
#include "src/services/frontend/process_stats.h"

namespace cairn::etcd::watch_service_test {
namespace {

using etcdserverpb::WatchCreateRequest;
using etcdserverpb::WatchRequest;
using etcdserverpb::WatchResponse;
using ::testing::HasSubstr;

constexpr char kWatch[] = "/etcdserverpb.Watch/Watch";
constexpr char kPut[] = "/etcdserverpb.KV/Put";

class WatchServiceTest : public ::testing::Test {
 protected:
  explicit WatchServiceTest(const Limits& limits = {}, const http::Options& http = {})
      : h_(limits, 1, false, false, http) {}

  static WatchRequest Create(std::string key, std::string range_end = {}) {
    WatchRequest request;
    request.mutable_create_request()->set_key(std::move(key));
    request.mutable_create_request()->set_range_end(std::move(range_end));
    return request;
  }
  void Open(const WatchRequest& request,
            const std::vector<std::pair<std::string, std::string>>& meta = {}) {
    h_.Open(kWatch, request.SerializeAsString(), &stream_, false, meta);
  }
  void Send(const WatchRequest& request) { h_.Send(request.SerializeAsString(), &stream_); }
  // Returns the next response. Fails if none arrives.
  WatchResponse Next() {
    EXPECT_TRUE(h_.world().RunUntil(h_.world().now() + env::seconds(5), [&] {
      return stream_.messages.size() > read_;
    })) << "no response";
    WatchResponse response;
    if (stream_.messages.size() > read_) {
      EXPECT_TRUE(response.ParseFromString(stream_.messages[read_++]));
    }
    return response;
  }
  void ExpectNothing(env::Duration time = env::seconds(1)) {
    h_.world().RunFor(time);
    EXPECT_EQ(stream_.messages.size(), read_);
    read_ = stream_.messages.size();
  }
  int64_t Put(std::string key, std::string value) {
    etcdserverpb::PutRequest put;
    put.set_key(std::move(key));
    put.set_value(std::move(value));
    const auto reply = h_.Call<etcdserverpb::PutResponse>(kPut, put);
    EXPECT_TRUE(reply.ok()) << reply.status();
    return reply.ok() ? reply->header().revision() : 0;
  }
  // Writes directly to the store, which is faster and allows large transactions.
  void Write(std::vector<std::pair<std::string, std::string>> puts) {
    h_.OnServer([&] {
      mvcc::WriteTxn& txn = h_.store().Begin({Term(7), h_.store().applied().index.Next()});
      for (const auto& [key, value] : puts) ASSERT_TRUE(txn.Put(key, value, 0).ok());
      txn.Commit();
    });
  }
  // Writes 9 MB in one transaction, to keys from "a" on.
  void WriteMuchAtOnce() {
    std::vector<std::pair<std::string, std::string>> puts;
    puts.reserve(60);
    for (int i = 0; i < 60; ++i)
      puts.emplace_back("a" + std::to_string(i), std::string(150'000, 'x'));
    Write(std::move(puts));
  }

  ApiHarness h_;
  ApiHarness::Stream stream_;
  size_t read_ = 0;
};

TEST_F(WatchServiceTest, CreatedThenEventsWithHeaders) {
  Put("k", "before");
  Open(Create("k"));
  WatchResponse response = Next();
  EXPECT_TRUE(response.created());
  EXPECT_FALSE(response.canceled());
  EXPECT_EQ(response.watch_id(), 0);
  EXPECT_EQ(response.header().revision(), 2);
  EXPECT_EQ(response.header().cluster_id(), kCluster.value);
  EXPECT_EQ(response.header().member_id(), kSelf.value);
  EXPECT_EQ(response.header().raft_term(), 7u);
  EXPECT_EQ(response.events_size(), 0);

  Put("k", "v");
  response = Next();
  EXPECT_FALSE(response.created());
  EXPECT_EQ(response.header().revision(), 3);
  EXPECT_EQ(response.header().raft_term(), 7u);
  ASSERT_EQ(response.events_size(), 1);
  EXPECT_EQ(response.events(0).ShortDebugString(),
            "kv { key: \"k\" create_revision: 2 mod_revision: 3 version: 2 value: \"v\" }");

  etcdserverpb::DeleteRangeRequest erase;
  erase.set_key("k");
  ASSERT_TRUE(
      h_.Call<etcdserverpb::DeleteRangeResponse>("/etcdserverpb.KV/DeleteRange", erase).ok());
  response = Next();
  ASSERT_EQ(response.events_size(), 1);
  EXPECT_EQ(response.events(0).ShortDebugString(),
            "type: DELETE kv { key: \"k\" mod_revision: 4 }");
}

TEST_F(WatchServiceTest, FieldsOfTheRequest) {
  Put("k1", "old");
  Put("k1", "v");
  WatchRequest request = Create("k", "l");
  WatchCreateRequest& create = *request.mutable_create_request();
  create.set_start_revision(3);
  create.set_prev_kv(true);
  create.set_watch_id(42);
  create.add_filters(WatchCreateRequest::NODELETE);
  Open(request);
  EXPECT_EQ(Next().watch_id(), 42);
  const WatchResponse response = Next();
  EXPECT_EQ(response.watch_id(), 42);
  ASSERT_EQ(response.events_size(), 1);
  EXPECT_EQ(response.events(0).prev_kv().value(), "old");
}

TEST_F(WatchServiceTest, WhatEtcdRefuses) {
  Open(Create("a"));
  Next();
  WatchRequest request = Create("b", "a");
  Send(request);
  WatchResponse response = Next();
  EXPECT_TRUE(response.created() && response.canceled());
  EXPECT_EQ(response.watch_id(), -1);
  EXPECT_EQ(response.cancel_reason(), "mvcc: watcher range is empty");

  request = Create("a");
  request.mutable_create_request()->set_watch_id(9);
  Send(request);
  EXPECT_EQ(Next().watch_id(), 9);
  Send(request);
  response = Next();
  EXPECT_TRUE(response.created() && response.canceled());
  EXPECT_EQ(response.watch_id(), -1);
  EXPECT_EQ(response.cancel_reason(), "mvcc: duplicate watch ID provided on the WatchStream");

  request = Create("a");
  request.mutable_create_request()->set_start_revision(-1);
  Send(request);
  response = Next();
  EXPECT_TRUE(response.created() && response.canceled());
  EXPECT_EQ(response.watch_id(), -1);
  EXPECT_EQ(response.cancel_reason(), "etcdserver: mvcc: required revision has been compacted");
  EXPECT_FALSE(stream_.done.has_value());
}

TEST_F(WatchServiceTest, Cancel) {
  Open(Create("a"));
  Next();
  WatchRequest cancel;
  cancel.mutable_cancel_request()->set_watch_id(0);
  Send(cancel);
  const WatchResponse response = Next();
  EXPECT_TRUE(response.canceled());
  EXPECT_FALSE(response.created());
  EXPECT_EQ(response.watch_id(), 0);
  EXPECT_EQ(response.header().revision(), 1);
  Send(cancel);  // there is no such watch
  Put("a", "1");
  ExpectNothing();
}

TEST_F(WatchServiceTest, ACompactedStart) {
  for (int i = 2; i <= 5; ++i) Put("a", std::to_string(i));
  h_.OnServer([&] {
    mvcc::WriteTxn& txn = h_.store().Begin({Term(7), h_.store().applied().index.Next()});
    ASSERT_TRUE(txn.Compact(4).ok());
    txn.Commit();
  });
  WatchRequest request = Create("a");
  request.mutable_create_request()->set_start_revision(2);
  Open(request);
  WatchResponse response = Next();
  EXPECT_TRUE(response.created());
  EXPECT_FALSE(response.canceled());
  response = Next();
  EXPECT_TRUE(response.canceled());
  EXPECT_EQ(response.watch_id(), 0);
  EXPECT_EQ(response.compact_revision(), 4);
  EXPECT_EQ(response.header().revision(), 5);
}

TEST_F(WatchServiceTest, ProgressAskedFor) {
  Open(Create("a"));
  Next();
  Put("x", "");
  WatchRequest ask;
  ask.mutable_progress_request();
  Send(ask);
  const WatchResponse response = Next();
  EXPECT_EQ(response.watch_id(), -1);
  EXPECT_EQ(response.events_size(), 0);
  EXPECT_FALSE(response.created() || response.canceled());
  EXPECT_EQ(response.header().revision(), 2);
}

TEST_F(WatchServiceTest, HalfCloseEndsNothing) {
  Open(Create("a"));
  Next();
  h_.OnClients([&] { stream_.client->HalfClose(stream_.call); });
  Put("a", "1");
  EXPECT_EQ(Next().events_size(), 1);
}

TEST_F(WatchServiceTest, MalformedRequestsEndTheStream) {
  Open(Create("a"));
  Next();
  Send({});  // an empty request is ignored
  h_.Send("\xff\xff", &stream_);
  ASSERT_TRUE(h_.world().RunUntil(h_.world().now() + env::seconds(5),
                                  [&] { return stream_.done.has_value(); }));
  EXPECT_EQ(stream_.done->code(), StatusCode::kInternal);
  h_.world().RunFor(env::milliseconds(10));
  EXPECT_EQ(h_.watch_hub().stats().watches, 0u);
}

TEST_F(WatchServiceTest, AStreamThatIsLeftLeavesNothing) {
  Open(Create("a"));
  Next();
  h_.OnClients([&] { stream_.client->Cancel(stream_.call); });
  h_.world().RunFor(env::seconds(1));
  EXPECT_EQ(h_.watch_hub().stats().streams, 0u);
  EXPECT_EQ(h_.watch_hub().stats().watches, 0u);
}

TEST_F(WatchServiceTest, StreamsThatWantALeaderEndWhenThereIsNoneForLong) {
  Open(Create("a"), {{"hasleader", "true"}});
  Next();
  ApiHarness::Stream other;
  h_.Open(kWatch, Create("a").SerializeAsString(), &other);
  h_.world().RunFor(env::milliseconds(100));
  h_.OnServer([&] {
    h_.replica().leader_now = kNobody;
    h_.api().OnReplicaChanged();
  });
  h_.world().RunFor(env::milliseconds(2900));
  EXPECT_FALSE(stream_.done.has_value());
  h_.world().RunFor(env::milliseconds(300));
  ASSERT_TRUE(stream_.done.has_value());
  EXPECT_EQ(stream_.done->code(), StatusCode::kUnavailable);
  EXPECT_EQ(stream_.done->message(), "etcdserver: no leader");
  EXPECT_FALSE(other.done.has_value());
  // A new stream is refused immediately.
  ApiHarness::Stream late;
  h_.Open(kWatch, Create("a").SerializeAsString(), &late, false, {{"hasleader", "true"}});
  h_.world().RunFor(env::milliseconds(100));
  ASSERT_TRUE(late.done.has_value());
  EXPECT_EQ(late.done->message(), "etcdserver: no leader");
}

TEST_F(WatchServiceTest, ALeaderThatComesBackInTimeEndsNothing) {
  Open(Create("a"), {{"hasleader", "true"}});
  Next();
  const auto leader = [&](NodeId now) {
    h_.OnServer([&] {
      h_.replica().leader_now = now;
      h_.api().OnReplicaChanged();
    });
  };
  for (int i = 0; i < 3; ++i) {
    leader(kNobody);
    h_.world().RunFor(env::seconds(2));
    leader(kOther);
    h_.world().RunFor(env::seconds(2));
  }
  EXPECT_FALSE(stream_.done.has_value());
}

TEST_F(WatchServiceTest, AMemberThatStopsEndsItsStreams) {
  Open(Create("a"));
  Next();
  h_.OnServer([&] {
    h_.replica().health_now = {StatusCode::kDataLoss, "the disk has failed"};
    h_.api().OnReplicaChanged();
  });
  h_.world().RunFor(env::milliseconds(100));
  ASSERT_TRUE(stream_.done.has_value());
  EXPECT_EQ(stream_.done->code(), StatusCode::kUnavailable);
  EXPECT_THAT(stream_.done->message(), HasSubstr("the disk has failed"));
}

TEST_F(WatchServiceTest, Metrics) {
  Open(Create("a"));
  Next();
  Put("a", "1");
  Next();
  const std::string page = h_.Http("/metrics");
  EXPECT_THAT(page, HasSubstr("\netcd_debugging_mvcc_watcher_total 1\n"));
  EXPECT_THAT(page, HasSubstr("\netcd_debugging_mvcc_watch_stream_total 1\n"));
  EXPECT_THAT(page, HasSubstr("\netcd_debugging_mvcc_slow_watcher_total 0\n"));
  EXPECT_THAT(page, HasSubstr("\netcd_debugging_mvcc_events_total 1\n"));
}

TEST_F(WatchServiceTest, AClientThatDoesNotReadIsBoundedAndGoesOnWhereItStopped) {
  Open(Create("a", "b"));
  Next();
  h_.PauseClients();
  const std::string large(100'000, 'x');
  for (int i = 0; i < 200; ++i) Write({{"a" + std::to_string(i), large}});
  EXPECT_EQ(h_.watch_hub().stats().behind, 1u);
  EXPECT_LT(h_.http_stats().budget_used, 4u << 20);
  h_.ResumeClients();
  int seen = 0;
  while (seen < 200 && !HasFailure()) {
    const WatchResponse response = Next();
    for (const auto& event : response.events()) {
      EXPECT_EQ(event.kv().key(), "a" + std::to_string(seen));
      EXPECT_EQ(event.kv().mod_revision(), 2 + seen);
      ++seen;
    }
  }
  h_.world().RunFor(env::seconds(1));
  EXPECT_EQ(h_.watch_hub().stats().behind, 0u);
}

// Creates watches on a stream while it catches up, at every stage of filling and draining.
TEST_F(WatchServiceTest, WatchesCreatedWhileAStreamDrainsDoNotSilenceIt) {
  Open(Create("a", "b"));
  Next();
  h_.PauseClients();
  constexpr int kPuts = 300;
  const std::string large(100'000, 'x');
  for (int i = 0; i < kPuts; ++i) Write({{"a" + std::to_string(i), large}});
  h_.ResumeClients();
  int seen = 0, created = 0;
  for (int step = 0; step < 20'000 && seen < kPuts; ++step) {
    if (step < 5'000) Send(Create("b" + std::to_string(step)));
    h_.world().RunFor(env::microseconds(100));
    for (; read_ < stream_.messages.size(); ++read_) {
      WatchResponse response;
      ASSERT_TRUE(response.ParseFromString(stream_.messages[read_]));
      created += response.created() ? 1 : 0;
      for (const auto& event : response.events()) {
        ASSERT_EQ(event.kv().mod_revision(), 2 + seen);
        ++seen;
      }
    }
  }
  EXPECT_EQ(seen, kPuts) << "the stream is silent";
  EXPECT_GT(created, 10);
}

// Together the streams have more unsent data than their connection may hold. Some must pause
// although nothing of their own is unsent, but none is ended.
TEST_F(WatchServiceTest, StreamsThatShareABudgetAllGetEverything) {
  constexpr int kStreams = 36, kPuts = 5;
  std::vector<ApiHarness::Stream> streams(kStreams);
  for (ApiHarness::Stream& stream : streams) {
    h_.Open(kWatch, Create("a").SerializeAsString(), &stream);
  }
  h_.world().RunFor(env::seconds(1));
  h_.PauseClients();
  const std::string large(500'000, 'x');
  for (int i = 0; i < kPuts; ++i) Write({{"a", large}});
  EXPECT_EQ(h_.watch_hub().stats().behind, uint64_t{kStreams});
  EXPECT_LT(h_.watch_hub().stats().events, uint64_t{kStreams} * 4);
  EXPECT_LE(h_.http_stats().budget_used, 64u << 20);
  h_.ResumeClients();
  const auto complete = [&] {
    return std::all_of(streams.begin(), streams.end(), [](const ApiHarness::Stream& stream) {
      return stream.done.has_value() || stream.messages.size() > kPuts;
    });
  };
  EXPECT_TRUE(h_.world().RunUntil(h_.world().now() + env::seconds(60), complete));
  for (const ApiHarness::Stream& stream : streams) {
    EXPECT_FALSE(stream.done.has_value());
    ASSERT_EQ(stream.messages.size(), size_t{kPuts} + 1);
    for (int i = 0; i < kPuts; ++i) {
      WatchResponse response;
      ASSERT_TRUE(response.ParseFromString(stream.messages[static_cast<size_t>(i) + 1]));
      ASSERT_EQ(response.events_size(), 1);
      EXPECT_EQ(response.events(0).kv().mod_revision(), i + 2);
    }
  }
}

class LittleMemoryTest : public WatchServiceTest {
 protected:
  static http::Options Little() {
    http::Options options;
    options.server_budget_bytes = 10 << 20;
    options.connection_budget_bytes = options.server_budget_bytes / 2;
    return options;
  }
  LittleMemoryTest() : WatchServiceTest({}, Little()) {}
};

TEST_F(LittleMemoryTest, AWatchIsCancelledWhereItsChangesNeverFindRoom) {
  Open(Create("a", "b"));
  Next();
  Send(Create("b"));
  Next();
  WriteMuchAtOnce();
  const WatchResponse response = Next();
  EXPECT_TRUE(response.canceled());
  EXPECT_EQ(response.watch_id(), 0);
  EXPECT_THAT(response.cancel_reason(), HasSubstr("ask for fragments"));
  Put("b", "the other one goes on");
  EXPECT_EQ(Next().events_size(), 1);
}

class SmallLimitsTest : public WatchServiceTest {
 protected:
  static Limits Small() {
    Limits limits;
    limits.max_request_bytes = 1000;
    limits.watch_progress_interval = env::seconds(10);
    limits.watch_bytes = 100'000;
    return limits;
  }
  SmallLimitsTest() : WatchServiceTest(Small()) {}
};

TEST_F(SmallLimitsTest, WatchesTakeNoMoreMemoryThanThereIsForThem) {
  const WatchRequest create = Create(std::string(40'000, 'k'));
  Open(create);
  Send(create);
  for (int i = 0; i < 2; ++i) EXPECT_FALSE(Next().canceled());
  Send(create);
  const WatchResponse refused = Next();
  EXPECT_TRUE(refused.canceled());
  EXPECT_THAT(refused.cancel_reason(), HasSubstr("all watches together take the memory"));
  WatchRequest cancel;
  cancel.mutable_cancel_request()->set_watch_id(0);
  Send(cancel);
  EXPECT_TRUE(Next().canceled());
  Send(create);
  EXPECT_FALSE(Next().canceled());
}

TEST_F(SmallLimitsTest, PeriodicProgress) {
  WatchRequest request = Create("a");
  request.mutable_create_request()->set_progress_notify(true);
  Open(request);
  Next();
  Send(Create("a"));  // without progress notifications
  Next();
  h_.world().RunFor(env::seconds(9));
  ExpectNothing(env::milliseconds(900));
  h_.world().RunFor(env::milliseconds(1200));
  WatchResponse response = Next();
  EXPECT_EQ(response.watch_id(), 0);
  EXPECT_EQ(response.header().revision(), 1);
  EXPECT_EQ(response.events_size(), 0);
  ExpectNothing(env::seconds(5));
  Write({{"a", "1"}});
  Next();
  Next();
  h_.world().RunFor(env::seconds(7));  // the last interval had events, so it needs no notification
  ExpectNothing(env::milliseconds(10));
}

TEST_F(SmallLimitsTest, FragmentsAreCutAtTheLimitAndOneRevisionIsWholeWithout) {
  WatchRequest request = Create("a", "b");
  request.mutable_create_request()->set_fragment(true);
  Open(request);
  Next();
  Send(Create("a", "b"));
  Next();
  const std::string large(150'000, 'x');
  std::vector<std::pair<std::string, std::string>> puts;
  puts.reserve(8);
  for (int i = 0; i < 8; ++i) puts.emplace_back("a" + std::to_string(i), large);
  Write(puts);
  int fragments = 0, events = 0;
  bool whole = false, last = false;
  while (!whole || !last) {
    const WatchResponse response = Next();
    if (HasFailure()) return;
    EXPECT_EQ(response.header().revision(), 2);
    if (response.watch_id() == 1) {
      EXPECT_EQ(response.events_size(), 8);
      EXPECT_FALSE(response.fragment());
      whole = true;
      continue;
    }
    EXPECT_FALSE(last);
    EXPECT_LT(response.ByteSizeLong(), 1000u + (512 << 10));
    for (const auto& event : response.events()) {
      EXPECT_EQ(event.kv().key(), "a" + std::to_string(events++));
    }
    ++fragments;
    last = !response.fragment();
  }
  EXPECT_EQ(events, 8);
  EXPECT_EQ(fragments, 3);
}

// Clients join consecutive fragments.
TEST_F(SmallLimitsTest, NothingComesBetweenFragments) {
  WatchRequest request = Create("a", "b");
  request.mutable_create_request()->set_fragment(true);
  Open(request);
  Next();
  constexpr int kEvents = 60;
  std::vector<std::pair<std::string, std::string>> puts;
  puts.reserve(kEvents);
  for (int i = 0; i < kEvents; ++i) {
    puts.emplace_back("a" + std::to_string(1000 + i), std::string(150'000, 'x'));
  }
  h_.PauseClients();
  Write(puts);
  h_.ResumeClients();
  constexpr int kWatches = 200;
  for (int i = 0; i < kWatches; ++i) {
    Send(Create("c"));
    h_.world().RunFor(env::microseconds(200));
  }
  int events = 0, created = 0, behind = 0;
  bool inside = false;
  while (events < kEvents || created < kWatches) {
    const WatchResponse response = Next();
    if (HasFailure()) return;
    EXPECT_FALSE(inside && response.created()) << "after " << events << " events";
    if (response.created()) {
      EXPECT_EQ(response.watch_id(), ++created);
      behind += events == kEvents ? 1 : 0;
      continue;
    }
    EXPECT_EQ(response.header().revision(), 2);
    for (const auto& event : response.events()) {
      ASSERT_EQ(event.kv().key(), "a" + std::to_string(1000 + events++));
    }
    inside = response.fragment();
  }
  EXPECT_FALSE(inside);
  EXPECT_GT(behind, 0);
}

// Data that clients do not read takes no memory, however many clients there are. When they read
// again, they get everything: all events of the transaction that they asked for, with previous
// values.
TEST_F(SmallLimitsTest, FragmentsOfClientsThatDoNotReadTakeNoMemory) {
  constexpr int kStreams = 16, kEvents = 200;
  const std::string large(50'000, 'x');
  for (int i = 0; i < kEvents; i += 2) Write({{"a" + std::to_string(1000 + i), "old"}});
  const int64_t before = h_.store().revision();
  std::vector<ApiHarness::Stream> streams(kStreams);
  for (int i = 0; i < kStreams; ++i) {
    WatchRequest request = Create("a", i % 2 == 0 ? "b" : std::string("\0", 1));
    request.mutable_create_request()->set_fragment(true);
    request.mutable_create_request()->set_prev_kv(true);
    request.mutable_create_request()->add_filters(WatchCreateRequest::NODELETE);
    h_.Open(kWatch, request.SerializeAsString(), &streams[static_cast<size_t>(i)], false,
            {{"client", std::to_string(i)}});
  }
  h_.world().RunFor(env::milliseconds(100));
  h_.PauseClients();
  const uint64_t resident = frontend::ReadProcessStats().resident_bytes;
  std::vector<std::pair<std::string, std::string>> puts;
  puts.reserve(kEvents);
  for (int i = 0; i < kEvents; ++i) puts.emplace_back("a" + std::to_string(1000 + i), large);
  h_.OnServer([&] {
    mvcc::WriteTxn& txn = h_.store().Begin({Term(7), h_.store().applied().index.Next()});
    for (const auto& [key, value] : puts) {
      ASSERT_TRUE(txn.Put(key, value, 0).ok());
      ASSERT_TRUE(txn.Put("x", value, 0).ok());  // outside the range that half of the streams watch
      ASSERT_TRUE(txn.Put("az", "", 0).ok());
      ASSERT_TRUE(txn.DeleteRange({"az", {}}).ok());
    }
    txn.Commit();
  });
  h_.world().RunFor(env::seconds(1));
  EXPECT_LT(h_.http_stats().budget_used, uint64_t{kStreams} * (5 << 19));
  EXPECT_LT(frontend::ReadProcessStats().resident_bytes, resident + (200 << 20));
  EXPECT_EQ(h_.watch_hub().stats().behind, 0u);  // the hub has delivered everything
  h_.ResumeClients();
  h_.world().RunFor(env::seconds(30));
  for (int i = 0; i < kStreams; ++i) {
    int seen = 0;
    bool last = false;
    for (const std::string& message : streams[static_cast<size_t>(i)].messages) {
      WatchResponse response;
      ASSERT_TRUE(response.ParseFromString(message));
      for (const auto& event : response.events()) {
        ASSERT_EQ(event.type(), mvccpb::Event::PUT);
        if (event.kv().key() == "x" || event.kv().key() == "az") continue;
        ASSERT_EQ(event.kv().key(), "a" + std::to_string(1000 + seen));
        ASSERT_EQ(event.kv().mod_revision(), before + 1);
        ASSERT_EQ(event.prev_kv().value(), seen % 2 == 0 ? "old" : "");
        ++seen;
      }
      if (response.events_size() > 0) last = !response.fragment();
    }
    EXPECT_EQ(seen, kEvents);
    EXPECT_TRUE(last);
  }
}

TEST_F(SmallLimitsTest, WhatIsLeftOfFragmentsAndCompactedEndsTheWatch) {
  WatchRequest request = Create("a", "b");
  request.mutable_create_request()->set_fragment(true);
  Open(request);
  Next();
  h_.PauseClients();
  WriteMuchAtOnce();
  Write({{"b", "1"}});
  h_.OnServer([&] {
    mvcc::WriteTxn& txn = h_.store().Begin({Term(7), h_.store().applied().index.Next()});
    ASSERT_TRUE(txn.Compact(3).ok());
    txn.Commit();
  });
  h_.ResumeClients();
  WatchResponse response;
  do {
    response = Next();
    if (HasFailure()) return;
  } while (response.events_size() > 0);
  EXPECT_TRUE(response.canceled());
  EXPECT_EQ(response.compact_revision(), 3);
  EXPECT_EQ(h_.watch_hub().stats().watches, 0u);
}

// The rest of its response is not sent. A newer watch with the same id is not affected when that
// rest is compacted.
TEST_F(SmallLimitsTest, AWatchCancelledWithinItsFragmentsIsOver) {
  WatchRequest request = Create("a", "b");
  request.mutable_create_request()->set_watch_id(5);
  request.mutable_create_request()->set_fragment(true);
  Open(request);
  Next();
  h_.PauseClients();
  WriteMuchAtOnce();
  Write({{"b", "1"}});
  h_.ResumeClients();
  WatchRequest cancel;
  cancel.mutable_cancel_request()->set_watch_id(5);
  const auto until = [&](size_t watches) {
    return h_.world().RunUntil(h_.world().now() + env::seconds(1),
                               [&] { return h_.watch_hub().stats().watches == watches; });
  };
  Send(cancel);
  ASSERT_TRUE(until(0));
  Send(request);
  ASSERT_TRUE(until(1));
  h_.OnServer([&] {
    mvcc::WriteTxn& txn = h_.store().Begin({Term(7), h_.store().applied().index.Next()});
    ASSERT_TRUE(txn.Compact(3).ok());
    txn.Commit();
  });
  int events = 0;
  WatchResponse response;
  do {
    response = Next();
    if (HasFailure()) return;
    events += response.events_size();
  } while (response.events_size() > 0);
  EXPECT_LT(events, 60);
  EXPECT_TRUE(response.canceled());
  EXPECT_EQ(response.compact_revision(), 0);
  EXPECT_TRUE(Next().created());
  ExpectNothing(env::seconds(1));
  Write({{"a", "2"}});
  response = Next();
  EXPECT_EQ(response.watch_id(), 5);
  EXPECT_EQ(response.events_size(), 1);
  EXPECT_EQ(h_.watch_hub().stats().watches, 1u);
}

}  // namespace
}  // namespace cairn::etcd::watch_service_test
