#include "src/services/etcd/api/locks/election_service.h"

#include <memory>
#include <string>
#include <utility>

#include "proto/etcd/election.pb.h"
#include "proto/etcd/rpc.pb.h"
#include "src/base/check.h"
#include "src/services/etcd/api/locks/inner_call.h"

namespace cairn::etcd {
namespace {

// The codes and texts are etcd's. jetcd recognizes the first two by their texts.
Status NotLeader() { return {StatusCode::kUnknown, "election: not leader"}; }
Status NobodyLeads() { return {StatusCode::kUnknown, "election: no leader"}; }
Status NoLeaderKey() { return {StatusCode::kUnknown, R"("leader" field must be provided)"}; }

// Asks for the oldest key of an election.
std::string FindLeader(const std::string& name) {
  etcdserverpb::RangeRequest range;
  range.set_key(name + "/");
  range.set_range_end(name + "0");  // the character after '/'
  range.set_limit(1);
  range.set_sort_order(etcdserverpb::RangeRequest::ASCEND);
  range.set_sort_target(etcdserverpb::RangeRequest::CREATE);
  return range.SerializeAsString();
}

// A transaction that does something only if the client still leads.
etcdserverpb::TxnRequest IfLeader(const v3electionpb::LeaderKey& leader) {
  etcdserverpb::TxnRequest txn;
  auto* const compare = txn.add_compare();
  compare->set_target(etcdserverpb::Compare::CREATE);
  compare->set_key(leader.key());
  compare->set_create_revision(leader.rev());
  return txn;
}

std::string LeaderAnswer(etcdserverpb::ResponseHeader* header, mvccpb::KeyValue* kv) {
  v3electionpb::LeaderResponse response;
  response.mutable_header()->Swap(header);
  response.mutable_kv()->Swap(kv);
  return response.SerializeAsString();
}

}  // namespace

// Sends the leader's value, and then each change of it. When the leader has gone, it goes on with
// the next one. As in etcd, a leader that was replaced quickly may be skipped.
class ElectionService::Observer final : public http::StreamHandler, private http::LocalReceiver {
 public:
  Observer(InnerCalls calls, const http::CallInfo& info, http::StreamCall call)
      : server_(calls.server),
        callers_(calls.callers),
        origin_(info),
        call_(std::move(call)),
        told_(static_cast<int64_t>(Resumed(info.resumed).rest.Varint())),
        find_(calls.executor, [this] { Find(); }),
        inner_(calls) {}

  void OnMessage(std::string_view message) override {
    v3electionpb::LeaderRequest request;
    if (!Parse(message, &request)) return Finish(MalformedRequest());
    if (std::exchange(asked_, true)) return;
    name_ = request.name();
    find_.Request();
  }
  void OnHalfClose() override {
    if (!asked_) Finish(MalformedRequest());
  }
  void OnCancelled() override { over_ = true; }
  void OnDrained() override {
    if (watch_ != nullptr) watch_->Drained();
  }
  std::optional<http::Suspended> Suspend() override {
    over_ = true;
    http::Suspended suspended{BeginState(origin_.caller()), {}};
    WireWriter(&suspended.state).Varint(static_cast<uint64_t>(told_));
    v3electionpb::LeaderRequest request;
    request.set_name(name_);
    if (asked_) suspended.messages.push_back(request.SerializeAsString());
    return suspended;
  }

 private:
  void Tell(etcdserverpb::ResponseHeader* header, mvccpb::KeyValue* kv) {
    told_ = kv->mod_revision();
    call_.Send(LeaderAnswer(header, kv));
  }
  void FindAgain() {
    watches_ = false;
    find_.Request();
  }
  void Find() {
    watch_.reset();
    if (over_) return;
    inner_.Start(origin_, "/etcdserverpb.KV/Range", FindLeader(name_),
                 [this](const Result<std::string>& answer) { OnFound(answer); });
  }
  void OnFound(const Result<std::string>& answer) {
    if (over_) return;
    if (!answer.ok()) return Finish(answer.status());
    origin_.Identify(callers_);  // the stream may live longer than its token
    auto found = ParsedAnswer<etcdserverpb::RangeResponse>(*answer);
    etcdserverpb::WatchRequest watch;
    auto& create = *watch.mutable_create_request();
    create.set_start_revision(found.header().revision() + 1);
    const bool first = !std::exchange(polled_, true);
    has_leader_ = found.kvs_size() > 0;
    if (has_leader_) {
      create.set_key(found.kvs(0).key());
      if (!first || found.kvs(0).mod_revision() != told_)
        Tell(found.mutable_header(), found.mutable_kvs(0));
    } else {
      create.set_key(name_ + "/");
      create.set_range_end(name_ + "0");
    }
    auto local = server_.StartLocal(origin_.InfoFor("/etcdserverpb.Watch/Watch"), this);
    if (!local.ok()) return Finish(local.status());
    watch_ = *std::move(local);
    watches_ = true;
    watch_->Send(watch.SerializeAsString());
  }

  // ---- What the watch tells
  size_t OnMessage(std::string message) override {
    if (!watches_) return 0;
    auto response = ParsedAnswer<etcdserverpb::WatchResponse>(message);
    if (response.compact_revision() != 0) {
      FindAgain();
    } else if (response.canceled()) {
      Finish({StatusCode::kCancelled, response.cancel_reason()});
    }
    for (auto& event : *response.mutable_events()) {
      // Without a leader, the first key makes one. With one, its deletion ends it.
      if (has_leader_ == (event.type() == mvccpb::Event::DELETE)) {
        FindAgain();
        break;
      }
      if (!has_leader_) continue;
      etcdserverpb::ResponseHeader header = response.header();
      Tell(&header, event.mutable_kv());
    }
    return call_.unsent_bytes();
  }
  void OnBegin(uint64_t) override {}
  size_t OnPiece(std::string) override { return 0; }
  size_t unsent_bytes() const override { return call_.unsent_bytes(); }
  bool HasRoom(size_t bytes) override { return call_.HasRoom(bytes); }
  void OnDone(const Status& status) override { Finish(status); }

  void Finish(const Status& status) {
    if (!std::exchange(over_, true)) call_.Finish(status);
  }

  http::Routes& server_;
  const Callers& callers_;
  CallOrigin origin_;
  http::StreamCall call_;
  std::string name_;
  bool asked_ = false, polled_ = false, over_ = false;
  bool has_leader_ = false;  // the watch is on the leader's key, otherwise on all keys
  int64_t told_;  // the revision of the value that the client has, perhaps from another member
  env::TurnTask find_;
  InnerCall inner_;
  std::unique_ptr<http::LocalCall> watch_;
  bool watches_ = false;  // false: further messages of the watch are ignored
};

ElectionService::ElectionService(Methods& methods, InnerCalls inner_calls, LockClaims& claims)
    : inner_calls_(inner_calls), claims_(claims) {
  methods.HandleWithLeader("/v3electionpb.Election/Campaign", this, &ElectionService::Campaign);
  methods.HandleWithLeader("/v3electionpb.Election/Proclaim", this, &ElectionService::Proclaim);
  methods.HandleUnary("/v3electionpb.Election/Leader", this, &ElectionService::Leader);
  methods.HandleWithLeader("/v3electionpb.Election/Resign", this, &ElectionService::Resign);
  methods.HandleStream("/v3electionpb.Election/Observe", this, &ElectionService::Observe);
}

std::unique_ptr<http::StreamHandler> ElectionService::Observe(const http::CallInfo& info,
                                                              http::StreamCall call) {
  return std::make_unique<Observer>(inner_calls_, info, std::move(call));
}

void ElectionService::Campaign(const http::CallInfo& info, std::string_view message,
                               http::UnaryCall call) {
  v3electionpb::CampaignRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  ClaimRequest claim;
  claim.name = request.name();
  claim.value = request.value();
  claim.lease = request.lease();
  claim.lost = NotLeader();
  claim.answer = [name = request.name()](const Ownership& owned) {
    v3electionpb::CampaignResponse response;
    CHECK(response.mutable_header()->ParseFromString(owned.header), "our own header");
    auto& leader = *response.mutable_leader();
    leader.set_name(name);
    leader.set_key(owned.key);
    leader.set_rev(owned.revision);
    leader.set_lease(owned.lease);
    return response.SerializeAsString();
  };
  claims_.Start(info, std::move(claim), std::move(call));
}

void ElectionService::Proclaim(const http::CallInfo& info, std::string_view message,
                               http::UnaryCall call) {
  v3electionpb::ProclaimRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  if (!request.has_leader()) return call.Fail(NoLeaderKey());
  etcdserverpb::TxnRequest txn = IfLeader(request.leader());
  auto& put = *txn.add_success()->mutable_request_put();
  put.set_key(request.leader().key());
  put.set_value(request.value());
  put.set_lease(request.leader().lease());
  put.set_ignore_lease(request.leader().lease() == 0);
  Relay(inner_calls_, info, "/etcdserverpb.KV/Txn", txn.SerializeAsString(), std::move(call),
        [](const std::string& bytes) -> Result<std::string> {
          auto answer = ParsedAnswer<etcdserverpb::TxnResponse>(bytes);
          if (!answer.succeeded()) return NotLeader();
          v3electionpb::ProclaimResponse response;
          response.mutable_header()->Swap(answer.mutable_header());
          return response.SerializeAsString();
        });
}

void ElectionService::Leader(const http::CallInfo& info, std::string_view message,
                             http::UnaryCall call) {
  v3electionpb::LeaderRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  Relay(inner_calls_, info, "/etcdserverpb.KV/Range", FindLeader(request.name()), std::move(call),
        [](const std::string& bytes) -> Result<std::string> {
          auto found = ParsedAnswer<etcdserverpb::RangeResponse>(bytes);
          if (found.kvs_size() == 0) return NobodyLeads();
          return LeaderAnswer(found.mutable_header(), found.mutable_kvs(0));
        });
}

// Like etcd, this does not mind if somebody else leads by now.
void ElectionService::Resign(const http::CallInfo& info, std::string_view message,
                             http::UnaryCall call) {
  v3electionpb::ResignRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  if (!request.has_leader()) return call.Fail(NoLeaderKey());
  etcdserverpb::TxnRequest txn = IfLeader(request.leader());
  txn.add_success()->mutable_request_delete_range()->set_key(request.leader().key());
  Relay(inner_calls_, info, "/etcdserverpb.KV/Txn", txn.SerializeAsString(), std::move(call),
        [](const std::string& bytes) -> Result<std::string> {
          auto answer = ParsedAnswer<etcdserverpb::TxnResponse>(bytes);
          v3electionpb::ResignResponse response;
          response.mutable_header()->Swap(answer.mutable_header());
          return response.SerializeAsString();
        });
}

}  // namespace cairn::etcd
