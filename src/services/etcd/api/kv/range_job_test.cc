// Ranges that are answered in slices, over the real front end.
#include "src/services/etcd/api/kv/range_job.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "proto/etcd/rpc.pb.h"
#include "src/net/http/test_http2.h"
#include "src/services/etcd/api/api_harness.h"

namespace cairn::etcd::range_job_test {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;
using etcdserverpb::RangeStreamResponse;

constexpr int kKeys = 3000;
constexpr size_t kValueBytes = 1000;

RangeRequest Everything() {
  RangeRequest request;
  request.set_key("k");
  request.set_range_end("l");
  return request;
}

class RangeJobTest : public ::testing::Test {
 protected:
  void SetUp() override {
    api_.OnServer([&] {
      for (int i = 0; i < kKeys; ++i) Put(Key(i), Value(i));
    });
  }
  static std::string Key(int i) { return "k" + std::to_string(10'000 + i); }
  static std::string Value(int i) {
    return std::string(kValueBytes, static_cast<char>('a' + i % 26));
  }
  void Put(const std::string& key, const std::string& value) {
    mvcc::WriteTxn& txn = api_.store().Begin({Term(7), api_.store().applied().index.Next()});
    ASSERT_TRUE(txn.Put(key, value, 0).ok());
    txn.Commit();
  }
  static void ExpectEverything(const RangeResponse& response, bool descending = false) {
    EXPECT_EQ(response.count(), kKeys);
    EXPECT_FALSE(response.more());
    EXPECT_EQ(response.header().revision(), kKeys + 1);
    ASSERT_EQ(response.kvs_size(), kKeys);
    for (int i = 0; i < kKeys; ++i) {
      const int expected = descending ? kKeys - 1 - i : i;
      ASSERT_EQ(response.kvs(i).key(), Key(expected));
      ASSERT_EQ(response.kvs(i).value(), Value(expected));
    }
  }

  ApiHarness api_;
};

TEST_F(RangeJobTest, ALargeListComesWhole) {
  const auto response = api_.Call<RangeResponse>("/etcdserverpb.KV/Range", Everything());
  ASSERT_TRUE(response.ok()) << response.status();
  ExpectEverything(*response);
}

TEST_F(RangeJobTest, SortedItIsLookedUpKeyByKey) {
  RangeRequest request = Everything();
  request.set_sort_order(RangeRequest::DESCEND);
  request.set_sort_target(RangeRequest::MOD);
  const auto response = api_.Call<RangeResponse>("/etcdserverpb.KV/Range", request);
  ASSERT_TRUE(response.ok()) << response.status();
  ExpectEverything(*response, /*descending=*/true);
}

TEST_F(RangeJobTest, OverJsonToo) {
  const std::string answer =
      api_.Http("/v3/kv/range", "POST", R"({"key":"aw==","range_end":"bA==","serializable":true})");
  // Not matched as a whole, because a failure would print megabytes.
  EXPECT_NE(answer.find("Transfer-Encoding: chunked"), std::string::npos);
  EXPECT_NE(answer.find("\"count\":\"3000\""), std::string::npos);
  EXPECT_TRUE(answer.ends_with("}\r\n0\r\n\r\n"));
  EXPECT_GT(answer.size(), kKeys * kValueBytes * 4 / 3);
}

// Each read of this disk takes 8 ms, and nothing caches it.
TEST_F(RangeJobTest, AColdListHoldsUpNobody) {
  api_.OnServer([&] { api_.store().Flush(); });
  api_.world().RunFor(env::seconds(5));
  ASSERT_EQ(api_.store().durable(), api_.store().applied());
  api_.disk().Spin();
  const auto beside_others = [&](const std::string& path, const std::string& request) {
    const uint64_t list = api_.Begin(path, request);
    int others = 0;
    for (; api_.Answer(list) == nullptr && !HasFailure(); ++others) {
      const uint64_t other = api_.Begin("/etcdserverpb.Cluster/MemberList", "");
      EXPECT_TRUE(api_.world().RunUntil(api_.world().now() + env::milliseconds(7),
                                        [&] { return api_.Answer(other) != nullptr; }));
      api_.world().RunFor(env::milliseconds(3));
    }
    EXPECT_GT(others, 5) << "it was not read from the disk";
    return HasFailure() ? std::string() : api_.Answer(list)->value();
  };
  RangeRequest some = Everything();
  some.set_limit(300);  // more than is kept whole, so the files are read twice
  RangeResponse range;
  ASSERT_TRUE(
      range.ParseFromString(beside_others("/etcdserverpb.KV/Range", some.SerializeAsString())));
  ASSERT_EQ(range.kvs_size(), 300);
  EXPECT_EQ(range.kvs(299).value(), Value(299));
  EXPECT_EQ(range.count(), kKeys);

  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_range() = some;
  etcdserverpb::TxnResponse answer;
  ASSERT_TRUE(
      answer.ParseFromString(beside_others("/etcdserverpb.KV/Txn", txn.SerializeAsString())));
  ASSERT_EQ(answer.responses_size(), 1);
  EXPECT_EQ(answer.responses(0).response_range().kvs(299).value(), Value(299));
}

// The list is read at one revision while others write. Other calls are answered meanwhile.
TEST_F(RangeJobTest, OtherWorkGoesOnBetweenTheSlices) {
  std::vector<std::string> order;
  struct Receiver final : http::UnaryReceiver {
    explicit Receiver(std::vector<std::string>* to) : order(to) {}
    void OnReply(uint64_t, const Status& status, std::string_view message) override {
      EXPECT_TRUE(status.ok()) << status;
      order->emplace_back(message.size() > 1'000'000 ? "list" : "put");
      if (message.size() > 1'000'000) list = message;
    }
    std::vector<std::string>* order;
    std::string list;
  } receiver(&order);
  etcdserverpb::PutRequest put;
  put.set_key(Key(kKeys - 1));
  put.set_value("changed");
  api_.OnClient([&](http::GrpcClient& client) {
    client.Unary(client.AddMethod("/etcdserverpb.KV/Range"), Everything().SerializeAsString(),
                 &receiver, 1);
    for (int i = 0; i < 5; ++i) {
      client.Unary(client.AddMethod("/etcdserverpb.KV/Put"), put.SerializeAsString(), &receiver, 2);
    }
  });
  ASSERT_TRUE(api_.world().RunUntil(api_.world().now() + env::seconds(60),
                                    [&] { return order.size() == 6; }));
  EXPECT_EQ(order.back(), "list");
  RangeResponse response;
  ASSERT_TRUE(response.ParseFromString(receiver.list));
  ExpectEverything(response);
}

TEST_F(RangeJobTest, StreamedItIsTheSame) {
  ApiHarness::Stream stream;
  api_.Open("/etcdserverpb.KV/RangeStream", Everything().SerializeAsString(), &stream,
            /*half_close=*/true);
  ASSERT_TRUE(api_.world().RunUntil(api_.world().now() + env::seconds(60),
                                    [&] { return stream.done.has_value(); }));
  EXPECT_EQ(*stream.done, OkStatus());
  EXPECT_GT(stream.messages.size(), 10u);
  RangeStreamResponse merged;
  for (const std::string& message : stream.messages) {
    RangeStreamResponse piece;
    ASSERT_TRUE(piece.ParseFromString(message));
    EXPECT_EQ(piece.range_response().has_header(), &message == &stream.messages.back());
    merged.MergeFrom(piece);
  }
  ExpectEverything(merged.range_response());
}

// etcd's server does not wait until the client closes its half either.
TEST_F(RangeJobTest, AStreamIsAnsweredOnceItsRequestIsThere) {
  ApiHarness::Stream stream;
  api_.Open("/etcdserverpb.KV/RangeStream", Everything().SerializeAsString(), &stream);
  ASSERT_TRUE(api_.world().RunUntil(api_.world().now() + env::seconds(60),
                                    [&] { return stream.done.has_value(); }));
  EXPECT_EQ(*stream.done, OkStatus());
  EXPECT_GT(stream.messages.size(), 10u);
}

TEST(BudgetShare, IsGivenBackAtTheEnd) {
  const auto budget = std::make_shared<IndexBudget>(100);
  {
    BudgetShare first(budget), second(budget);
    EXPECT_TRUE(first.Take(60));
    EXPECT_FALSE(second.Take(41));
    EXPECT_TRUE(second.Take(40));
    EXPECT_TRUE(first.Take(10));
    EXPECT_TRUE(second.Take(90));
    EXPECT_FALSE(first.Take(11));
    EXPECT_EQ(budget->used, 100u);
  }
  EXPECT_EQ(budget->used, 0u);
}

// A client that opens no window for its stream prevents the removal of old versions. The server
// must give up at some point.
TEST_F(RangeJobTest, AReaderThatTakesNothingIsGivenUp) {
  namespace wire = http::testing;
  const std::string no_window =
      wire::Frame(wire::kSettings, 0, 0, std::string("\0\4", 2) + wire::U32(0));
  for (const char* method : {"/etcdserverpb.KV/Range", "/etcdserverpb.KV/RangeStream"}) {
    SCOPED_TRACE(method);
    api_.OpenRaw(wire::Hello() + no_window + wire::Headers(1, wire::GrpcFields(method)) +
                 wire::Frame(wire::kData, wire::kEndStream, 1,
                             wire::Message(Everything().SerializeAsString())));
    api_.world().RunFor(env::seconds(1));
    EXPECT_GT(api_.http_stats().unsent_bytes, 0u) << "the answer has begun";
    EXPECT_LT(api_.http_stats().unsent_bytes, size_t{128} << 10) << "at most one piece waits";

    api_.OnServer([&] { Put(Key(0), Value(0)); });
    etcdserverpb::CompactionRequest compact;
    compact.set_revision(api_.store().revision());
    compact.set_physical(true);
    const uint64_t compaction = api_.Begin("/etcdserverpb.KV/Compact", compact.SerializeAsString());
    api_.world().RunFor(env::seconds(50));
    EXPECT_EQ(api_.Answer(compaction), nullptr);
    ASSERT_TRUE(api_.world().RunUntil(api_.world().now() + env::seconds(100),
                                      [&] { return api_.Answer(compaction) != nullptr; }));
    EXPECT_TRUE(api_.Answer(compaction)->ok()) << api_.Answer(compaction)->status();
    EXPECT_LT(api_.http_stats().budget_used, size_t{10} << 10);
    wire::FrameReader frames;
    frames.Add(api_.raw_received());
    ASSERT_NE(frames.Find(wire::kRst, 1), nullptr);
    EXPECT_EQ(frames.Find(wire::kRst, 1)->payload, wire::U32(8));  // CANCEL
  }
}

// A slow reader gets its whole list.
TEST_F(RangeJobTest, AReaderThatPausesIsWaitedFor) {
  ApiHarness::Stream stream;
  api_.Open("/etcdserverpb.KV/RangeStream", Everything().SerializeAsString(), &stream,
            /*half_close=*/true);
  for (int i = 0; i < 3; ++i) {
    ASSERT_TRUE(api_.world().RunUntil(api_.world().now() + env::seconds(60), [&] {
      return stream.messages.size() > static_cast<size_t>(3 * i);
    }));
    api_.PauseClients();
    api_.world().RunFor(env::seconds(50));
    api_.ResumeClients();
  }
  ASSERT_TRUE(api_.world().RunUntil(api_.world().now() + env::seconds(60),
                                    [&] { return stream.done.has_value(); }));
  EXPECT_EQ(*stream.done, OkStatus());
}

// A read-only transaction over much data is answered in slices too.
TEST_F(RangeJobTest, ATransactionOfLargeRanges) {
  etcdserverpb::TxnRequest txn;
  auto* compare = txn.add_compare();
  compare->set_key("k");
  compare->set_range_end("l");
  compare->set_target(etcdserverpb::Compare::VERSION);
  compare->set_version(1);
  for (int i = 0; i < 2; ++i) *txn.add_success()->mutable_request_range() = Everything();
  const uint64_t call = api_.Begin("/etcdserverpb.KV/Txn", txn.SerializeAsString());
  // Others are served before it is finished.
  etcdserverpb::PutRequest put;
  put.set_key("other");
  const uint64_t other = api_.Begin("/etcdserverpb.KV/Put", put.SerializeAsString());
  ASSERT_TRUE(api_.world().RunUntil(api_.world().now() + env::seconds(60),
                                    [&] { return api_.Answer(other) != nullptr; }));
  EXPECT_EQ(api_.Answer(call), nullptr);
  ASSERT_TRUE(api_.world().RunUntil(api_.world().now() + env::seconds(60),
                                    [&] { return api_.Answer(call) != nullptr; }));
  ASSERT_TRUE(api_.Answer(call)->ok()) << api_.Answer(call)->status();
  etcdserverpb::TxnResponse response;
  ASSERT_TRUE(response.ParseFromString(**api_.Answer(call)));
  EXPECT_TRUE(response.succeeded());
  ASSERT_EQ(response.responses_size(), 2);
  for (const auto& part : response.responses()) ExpectEverything(part.response_range());
}

// The same for a transaction that also writes. Its entry is applied in one step, and the ranges are
// read afterwards. Each range shows the state at its place in the transaction.
TEST_F(RangeJobTest, ATransactionThatWritesAndReadsLargeRanges) {
  etcdserverpb::TxnRequest txn;
  const auto put = [&](const std::string& key) {
    txn.add_success()->mutable_request_put()->set_key(key);
  };
  for (const char* key : {"k-new", "k-newer"}) {
    *txn.add_success()->mutable_request_range() = Everything();
    put(key);
  }
  *txn.add_success()->mutable_request_range() = Everything();
  const uint64_t call = api_.Begin("/etcdserverpb.KV/Txn", txn.SerializeAsString());
  // Before the answer is made, others write and compact.
  etcdserverpb::DeleteRangeRequest erase;
  erase.set_key("k-new");
  etcdserverpb::CompactionRequest compact;
  compact.set_revision(kKeys + 3);
  const uint64_t others[] = {api_.Begin("/etcdserverpb.KV/DeleteRange", erase.SerializeAsString()),
                             api_.Begin("/etcdserverpb.KV/Compact", compact.SerializeAsString())};
  const auto wait_for = [&](uint64_t answer) {
    EXPECT_TRUE(api_.world().RunUntil(api_.world().now() + env::seconds(60),
                                      [&] { return api_.Answer(answer) != nullptr; }));
    EXPECT_TRUE(api_.Answer(answer)->ok()) << api_.Answer(answer)->status();
  };
  for (const uint64_t other : others) wait_for(other);
  EXPECT_EQ(api_.Answer(call), nullptr);
  wait_for(call);
  etcdserverpb::TxnResponse response;
  ASSERT_TRUE(response.ParseFromString(**api_.Answer(call)));
  EXPECT_EQ(response.header().revision(), kKeys + 2);
  ASSERT_EQ(response.responses_size(), 5);
  ExpectEverything(response.responses(0).response_range());
  for (const int more : {1, 2}) {
    const RangeResponse& range = response.responses(2 * more).response_range();
    EXPECT_EQ(range.header().revision(), kKeys + 2);
    EXPECT_EQ(range.count(), kKeys + more);
    ASSERT_EQ(range.kvs_size(), kKeys + more);
    EXPECT_EQ(range.kvs(0).key(), "k-new");
    EXPECT_EQ(range.kvs(1).key() == "k-newer", more == 2);
  }
}

// Deletes everything and asks for the previous versions, which are read after the entry.
class DeletionTest : public RangeJobTest {
 protected:
  void SetUp() override {
    RangeJobTest::SetUp();
    api_.OnServer([&] { api_.store().Flush(); });
    api_.world().RunFor(env::seconds(1));
    erase_.set_key("k");
    erase_.set_range_end("l");
    erase_.set_prev_kv(true);
  }
  // Returns when the keys are gone and the answer is not there yet.
  void BeginDeletion() {
    call_ = api_.Begin("/etcdserverpb.KV/DeleteRange", erase_.SerializeAsString());
    // The values are hidden as soon as possible.
    etcdserverpb::CompactionRequest compact;
    compact.set_revision(kKeys + 2);
    const uint64_t other = api_.Begin("/etcdserverpb.KV/Compact", compact.SerializeAsString());
    WaitFor(other);
    ASSERT_EQ(api_.store().stats().keys, 0);
    ASSERT_EQ(api_.Answer(call_), nullptr);
  }
  void WaitFor(uint64_t call) {
    ASSERT_TRUE(api_.world().RunUntil(api_.world().now() + env::seconds(60),
                                      [&] { return api_.Answer(call) != nullptr; }));
  }

  etcdserverpb::DeleteRangeRequest erase_;
  uint64_t call_ = 0;
};

TEST_F(DeletionTest, ShowsWhatIsCompactedMeanwhile) {
  BeginDeletion();
  api_.OnServer([&] { api_.store().RemoveHidden(); });
  WaitFor(call_);
  ASSERT_TRUE(api_.Answer(call_)->ok()) << api_.Answer(call_)->status();
  etcdserverpb::DeleteRangeResponse response;
  ASSERT_TRUE(response.ParseFromString(**api_.Answer(call_)));
  EXPECT_EQ(response.header().revision(), kKeys + 2);
  EXPECT_EQ(response.header().member_id(), kSelf.value);
  EXPECT_EQ(response.deleted(), kKeys);
  ASSERT_EQ(response.prev_kvs_size(), kKeys);
  for (int i = 0; i < kKeys; ++i) {
    ASSERT_EQ(response.prev_kvs(i).key(), Key(i));
    ASSERT_EQ(response.prev_kvs(i).value(), Value(i));
    ASSERT_EQ(response.prev_kvs(i).mod_revision(), i + 2);
  }
}

TEST_F(DeletionTest, EndsWithItsServer) {
  BeginDeletion();
  api_.KillServer();
  WaitFor(call_);
  EXPECT_FALSE(api_.Answer(call_)->ok());
}

// Otherwise the old versions would stay in the files.
TEST_F(DeletionTest, KeepsNothingForAClientThatHasGone) {
  namespace wire = http::testing;
  api_.OpenRaw(
      wire::Hello() + wire::Headers(1, wire::GrpcFields("/etcdserverpb.KV/DeleteRange")) +
      wire::Frame(wire::kData, wire::kEndStream, 1, wire::Message(erase_.SerializeAsString())));
  ASSERT_EQ(api_.store().stats().keys, 0);
  api_.CloseRaw();
  etcdserverpb::CompactionRequest compact;
  compact.set_revision(kKeys + 2);
  compact.set_physical(true);
  const uint64_t compaction = api_.Begin("/etcdserverpb.KV/Compact", compact.SerializeAsString());
  api_.world().RunFor(env::seconds(10));
  ASSERT_NE(api_.Answer(compaction), nullptr);
  EXPECT_TRUE(api_.Answer(compaction)->ok()) << api_.Answer(compaction)->status();
}

// Each burst wants several times the memory for answers.
TEST(Bursts, ReadsOfEachKindWaitTheirTurn) {
  http::Options little;
  little.server_budget_bytes = 2 << 20;
  little.connection_budget_bytes = 1 << 20;
  Limits limits;
  limits.answer_bytes = 3 << 20;
  ApiHarness api(limits, 1, false, false, little);
  api.OnServer([&] {
    mvcc::WriteTxn& txn = api.store().Begin({Term(7), api.store().applied().index.Next()});
    for (const char* key : {"k1", "k2"})
      ASSERT_TRUE(txn.Put(key, std::string(150'000, 'v'), 0).ok());
    txn.Commit();
  });
  const auto burst = [&](const char* method, const std::string& request, size_t bytes) {
    std::vector<uint64_t> calls(40);
    for (uint64_t& call : calls) call = api.Begin(method, request);
    size_t most = 0;
    for (const uint64_t call : calls) {
      ASSERT_TRUE(api.world().RunUntil(api.world().now() + env::seconds(60), [&] {
        most = std::max(most, api.http_stats().budget_used);
        return api.Answer(call) != nullptr;
      }));
      ASSERT_TRUE(api.Answer(call)->ok()) << api.Answer(call)->status();
      EXPECT_GT((*api.Answer(call))->size(), bytes);
    }
    EXPECT_LT(most, little.connection_budget_bytes);
  };
  RangeRequest one;
  one.set_key("k1");
  for (const RangeRequest& range : {one, Everything()}) {
    const size_t bytes = range.range_end().empty() ? 150'000 : 300'000;
    burst("/etcdserverpb.KV/Range", range.SerializeAsString(), bytes);
    etcdserverpb::TxnRequest txn;
    *txn.add_success()->mutable_request_range() = range;
    burst("/etcdserverpb.KV/Txn", txn.SerializeAsString(), bytes);
    txn.add_success()->mutable_request_put()->set_key("other");
    if (!range.range_end().empty()) burst("/etcdserverpb.KV/Txn", txn.SerializeAsString(), bytes);
  }
}

// If the answer does not fit into memory, the client must not conclude that nothing has happened.
TEST(LateAnswer, WhatHasHappenedIsNotDenied) {
  Limits limits;
  limits.answer_bytes = 100'000;
  ApiHarness api(limits);
  api.OnServer([&] {
    mvcc::WriteTxn& txn = api.store().Begin({Term(7), api.store().applied().index.Next()});
    ASSERT_TRUE(txn.Put("k1", std::string(200'000, 'v'), 0).ok());
    txn.Commit();
  });
  for (const bool writes : {false, true}) {
    etcdserverpb::TxnRequest txn;
    *txn.add_success()->mutable_request_range() = Everything();
    if (writes) txn.add_success()->mutable_request_put()->set_key("other");
    const int64_t before = api.store().revision();
    const auto reply = api.Call<etcdserverpb::TxnResponse>("/etcdserverpb.KV/Txn", txn);
    EXPECT_EQ(reply.status().code(),
              writes ? StatusCode::kUnavailable : StatusCode::kResourceExhausted)
        << reply.status();
    EXPECT_EQ(api.store().revision(), before + (writes ? 1 : 0));
  }
}

// A transaction of single keys with large values is also answered in slices.
TEST_F(RangeJobTest, ATransactionOfLargeValues) {
  const std::string value(300'000, 'v');
  api_.OnServer([&] { Put("large", value); });
  etcdserverpb::TxnRequest txn;
  for (int i = 0; i < 20; ++i) txn.add_success()->mutable_request_range()->set_key("large");
  const uint64_t call = api_.Begin("/etcdserverpb.KV/Txn", txn.SerializeAsString());
  size_t most_unsent = 0;
  ASSERT_TRUE(api_.world().RunUntil(api_.world().now() + env::seconds(60), [&] {
    most_unsent = std::max<size_t>(most_unsent, api_.http_stats().budget_used);
    return api_.Answer(call) != nullptr;
  }));
  EXPECT_LT(most_unsent, 4 * value.size());
  ASSERT_TRUE(api_.Answer(call)->ok()) << api_.Answer(call)->status();
  etcdserverpb::TxnResponse response;
  ASSERT_TRUE(response.ParseFromString(**api_.Answer(call)));
  ASSERT_EQ(response.responses_size(), 20);
  for (const auto& part : response.responses()) {
    ASSERT_EQ(part.response_range().kvs_size(), 1);
    EXPECT_TRUE(part.response_range().kvs(0).value() == value);
  }
}

TEST_F(RangeJobTest, StreamRefusals) {
  const auto refused = [&](const std::string& message) {
    ApiHarness::Stream stream;
    api_.Open("/etcdserverpb.KV/RangeStream", message, &stream, /*half_close=*/true);
    EXPECT_TRUE(api_.world().RunUntil(api_.world().now() + env::seconds(60),
                                      [&] { return stream.done.has_value(); }));
    return stream.done.value_or(OkStatus());
  };
  EXPECT_EQ(refused(""), Status(StatusCode::kInvalidArgument, "etcdserver: key is not provided"));
  EXPECT_EQ(refused("\x0a\x7f").code(), StatusCode::kInternal);
  RangeRequest request = Everything();
  request.set_revision(1'000'000);
  EXPECT_EQ(
      refused(request.SerializeAsString()),
      Status(StatusCode::kOutOfRange, "etcdserver: mvcc: required revision is a future revision"));
}

}  // namespace
}  // namespace cairn::etcd::range_job_test
