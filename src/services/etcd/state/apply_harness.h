// For tests: an Applier with a real store. Requests are generated protobuf messages.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "proto/etcd/rpc.pb.h"
#include "src/cluster/apply/applier.h"
#include "src/services/etcd/state/machine.h"
#include "src/services/etcd/state/txn/txn_answer.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::etcd {

inline constexpr ClusterId kCluster{0xc1};
inline constexpr NodeId kMember{0x11};

class ApplyHarness {
 public:
  // Small, so that the tests cover work in several slices.
  static constexpr size_t kSliceKeys = 3;

  explicit ApplyHarness(uint64_t seed = 1, mvcc::StoreOptions options = {},
                        mvcc::StoreHarness::WrapFiles wrap = nullptr)
      : store_(seed, options, std::move(wrap)) {
    Start();
  }

  mvcc::Store& store() { return store_.store(); }
  mvcc::StoreHarness& harness() { return store_; }
  apply::Applier& applier() { return *applier_; }
  Machine& machine() { return *machine_; }
  membership::Cluster& cluster() { return *cluster_; }
  alarm::Alarms& alarms() { return *alarms_; }
  auth::Directory& directory() { return *directory_; }
  lease::Lessor& lessor() { return *lessor_; }
  version::Versions& versions() { return *versions_; }

  Result<std::string> ApplyBytes(std::string_view command, bool reply_wanted = true) {
    return InOneGo(store_.next(), command, reply_wanted);
  }
  template <class Response, class Request>
  Result<Response> Apply(command::Kind kind, const Request& request) {
    std::string command;
    command::Encode(kind, request.SerializeAsString(), &command);
    const raft::EntryId entry = store_.next();
    const Result<std::string> reply = InOneGo(entry, command, true);
    EXPECT_EQ(store().applied(), entry);
    if (!reply.ok()) return reply.status();
    return Parsed<Response>(*reply);
  }
  Result<etcdserverpb::PutResponse> Put(const etcdserverpb::PutRequest& r) {
    return Apply<etcdserverpb::PutResponse>(command::Kind::kPut, r);
  }
  Result<etcdserverpb::DeleteRangeResponse> DeleteRange(const etcdserverpb::DeleteRangeRequest& r) {
    return Apply<etcdserverpb::DeleteRangeResponse>(command::Kind::kDeleteRange, r);
  }
  Result<etcdserverpb::TxnResponse> Txn(const etcdserverpb::TxnRequest& r) {
    return Apply<etcdserverpb::TxnResponse>(command::Kind::kTxn, r);
  }
  Result<etcdserverpb::RangeResponse> Range(const etcdserverpb::RangeRequest& request) {
    const std::string bytes = request.SerializeAsString();
    RangeRequest parsed;
    EXPECT_TRUE(Parse(bytes, &parsed));
    StoreView view(store());
    std::string reply = "untouched";
    const Status status = AppendRange(view, parsed, {kCluster, kMember, Term(1)}, &reply).status();
    if (!status.ok()) {
      EXPECT_EQ(reply, "untouched");
      return status;
    }
    return Parsed<etcdserverpb::RangeResponse>(reply.substr(9));
  }

  // Takes effect at the next Restart.
  void set_speaks(version::Range speaks) { speaks_ = speaks; }

  void Restart() {
    applier_.reset();
    machine_.reset();
    versions_.reset();
    lessor_.reset();
    directory_.reset();
    alarms_.reset();
    cluster_.reset();
    store_.Restart();
    Start();
  }

  template <class Response>
  static Response Parsed(const std::string& bytes) {
    Response response;
    EXPECT_TRUE(response.ParseFromString(bytes)) << ::testing::PrintToString(bytes);
    // Our own encoder must write the same bytes as the generated class.
    EXPECT_EQ(response.SerializeAsString(), bytes);
    return response;
  }

 private:
  Result<std::string> InOneGo(raft::EntryId entry, std::string_view command, bool reply_wanted) {
    apply::Applier::Reply reply = applier_->Apply(entry, command, reply_wanted);
    while (!reply.has_value()) reply = applier_->Continue();
    if (const auto late = machine_->TakeLateTxn(); late != nullptr && reply->ok()) {
      return AnswerInOneGo(store(), *store_.host().process(), std::move(*late));
    }
    return *std::move(reply);
  }
  void Start() {
    cluster_ = std::make_unique<membership::Cluster>(
        kCluster, store(),
        std::vector<membership::Member>{{kMember, "m", {"http://localhost:2380"}, {}, false}});
    alarms_ = std::make_unique<alarm::Alarms>(store());
    directory_ = std::make_unique<auth::Directory>(store());
    lessor_ = std::make_unique<lease::Lessor>(store());
    EXPECT_TRUE(lessor_->Load().ok());
    versions_ = std::make_unique<version::Versions>(store(), speaks_);
    machine_ =
        std::make_unique<Machine>(store(), *cluster_, *alarms_, *directory_, *lessor_, *versions_);
    applier_ = std::make_unique<apply::Applier>(store(), *cluster_, *machine_, kMember, kSliceKeys);
  }

  mvcc::StoreHarness store_;
  std::unique_ptr<membership::Cluster> cluster_;
  std::unique_ptr<alarm::Alarms> alarms_;
  std::unique_ptr<auth::Directory> directory_;
  std::unique_ptr<lease::Lessor> lessor_;
  version::Range speaks_{version::kFirst, version::kFirst};
  std::unique_ptr<version::Versions> versions_;
  std::unique_ptr<Machine> machine_;
  std::unique_ptr<apply::Applier> applier_;
};

}  // namespace cairn::etcd
