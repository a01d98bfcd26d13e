// Tests an applier whose store cannot read its files. The entry must be neither applied nor
// refused, whatever the error code, and no part of it may ever be flushed.
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "src/services/etcd/state/apply_harness.h"
#include "src/store/mvcc/files/failing_files_harness.h"

namespace cairn::etcd::failed_store_test {
namespace {

class FailedStore : public ::testing::Test {
 protected:
  // The keys "cold" and "warm" are in the files. The newest version of "warm" can be read without
  // them.
  FailedStore()
      : h_(1, {}, [this](std::unique_ptr<mvcc::SortedFiles> files) {
          return std::make_unique<mvcc::FailingFiles>(std::move(files), &files_error_);
        }) {
    EXPECT_TRUE(h_.Put(Put("cold", "1")).ok());
    h_.harness().FlushAll();
    h_.Restart();
    files_error_ = Status(StatusCode::kInternal, "the warm-up must not read them");
    h_.harness().world().RunFor(env::seconds(1));
    files_error_ = OkStatus();
    EXPECT_TRUE(h_.Put(Put("warm", "1")).ok());
    h_.harness().FlushAll();
    h_.applier().SetFailureObserver([this](const Status& why) {
      ++failures_;
      EXPECT_EQ(why, files_error_) << "the owner must know damage from a disk that fails";
    });
  }

  static etcdserverpb::PutRequest Put(std::string key, std::string value) {
    etcdserverpb::PutRequest put;
    put.set_key(std::move(key));
    put.set_value(std::move(value));
    return put;
  }
  template <class Request>
  Status Apply(command::Kind kind, const Request& request) {
    std::string command;
    command::Encode(kind, request.SerializeAsString(), &command);
    return h_.ApplyBytes(command).status();
  }

  void ExpectStoppedWithout(const Status& reply) {
    EXPECT_TRUE(reply.outcome_unknown()) << reply;
    EXPECT_EQ(reply.code(), StatusCode::kUnavailable);
    EXPECT_EQ(failures_, 1);
    const raft::EntryId before = h_.store().durable();
    EXPECT_EQ(h_.store().applied(), before) << "the entry does not count as applied";
    EXPECT_EQ(h_.applier().stats().refused, 0u);
    // Flushes that do not come from entries do not know about the failure.
    h_.applier().Flush();
    h_.harness().world().RunFor(env::seconds(1));
    EXPECT_EQ(h_.store().durable(), before);
    EXPECT_EQ(Apply(command::Kind::kPut, Put("later", "1")), reply);
    h_.applier().Skip(h_.harness().next());
    EXPECT_EQ(h_.store().applied(), before);
    EXPECT_EQ(failures_, 1);

    files_error_ = OkStatus();
    h_.Restart();
    EXPECT_EQ(h_.store().durable(), before);
    EXPECT_EQ(Value("warm"), "1");
    EXPECT_EQ(Value("cold"), "1");
  }
  std::string Value(std::string key) {
    etcdserverpb::RangeRequest range;
    range.set_key(std::move(key));
    const auto reply = h_.Range(range);
    return reply.ok() && reply->kvs_size() == 1 ? reply->kvs(0).value() : "?";
  }

  Status files_error_;
  int failures_ = 0;
  ApplyHarness h_;
};

TEST_F(FailedStore, AHalfDoneBatchLeavesNothing) {
  files_error_ = Status(StatusCode::kDataLoss, "a block is damaged");
  h_.applier().BeginBatch();
  EXPECT_EQ(Apply(command::Kind::kPut, Put("warm", "2")), OkStatus());
  const Status reply = Apply(command::Kind::kPut, Put("cold", "2"));
  h_.applier().EndBatch(h_.harness().next());
  ExpectStoppedWithout(reply);
}

TEST_F(FailedStore, AHalfDoneTransactionLeavesNothing) {
  files_error_ = Status(StatusCode::kDataLoss, "a block is damaged");
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_put() = Put("warm", "2");
  *txn.add_success()->mutable_request_put() = Put("cold", "2");
  ExpectStoppedWithout(Apply(command::Kind::kTxn, txn));
}

// These are the codes of refused requests.
class FailedStoreCodes : public FailedStore, public ::testing::WithParamInterface<StatusCode> {};

TEST_P(FailedStoreCodes, ReadingForAPutIsNoRefusal) {
  files_error_ = Status(GetParam(), "reading failed");
  etcdserverpb::PutRequest put = Put("cold", "");
  put.set_ignore_value(true);
  ExpectStoppedWithout(Apply(command::Kind::kPut, put));
}

TEST_P(FailedStoreCodes, ReadingForAConditionIsNoRefusal) {
  files_error_ = Status(GetParam(), "reading failed");
  etcdserverpb::TxnRequest txn;
  txn.add_compare()->set_key("cold");
  *txn.add_failure()->mutable_request_put() = Put("warm", "2");
  ExpectStoppedWithout(Apply(command::Kind::kTxn, txn));
}

TEST_P(FailedStoreCodes, ReadingForARangeInATransactionIsNoRefusal) {
  files_error_ = Status(GetParam(), "reading failed");
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_put() = Put("warm", "2");
  txn.add_success()->mutable_request_range()->set_key("cold");
  ExpectStoppedWithout(Apply(command::Kind::kTxn, txn));
}

INSTANTIATE_TEST_SUITE_P(All, FailedStoreCodes,
                         ::testing::Values(StatusCode::kOutOfRange, StatusCode::kInvalidArgument,
                                           StatusCode::kNotFound, StatusCode::kDataLoss));

}  // namespace
}  // namespace cairn::etcd::failed_store_test
