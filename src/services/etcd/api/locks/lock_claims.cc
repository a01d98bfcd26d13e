#include "src/services/etcd/api/locks/lock_claims.h"

#include <algorithm>
#include <charconv>
#include <utility>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/base/check.h"
#include "src/base/proto.h"
#include "src/cluster/background/report.h"
#include "src/env/routine.h"
#include "src/services/etcd/api/locks/inner_call.h"

namespace cairn::etcd {
namespace {

// etcd's TTL for a lease that nobody keeps alive.
constexpr int64_t kOwnLeaseTtl = 60;
// The memory for a waiting call, in addition to its name and value.
constexpr size_t kClaimBytes = 1024;

std::string KeyOf(const std::string& name, int64_t lease) {
  char digits[17];  // an id may be negative
  const auto end = std::to_chars(std::begin(digits), std::end(digits), lease, /*base=*/16);
  return name + "/" + std::string(std::begin(digits), end.ptr);
}

}  // namespace

// Belongs to the client's call, and tells the claim when that ends.
class LockClaims::CallEnd final : public http::AnswerMaker {
 public:
  CallEnd(std::shared_ptr<LockClaims*> claims, uint64_t id) : claims_(std::move(claims)), id_(id) {}
  ~CallEnd() override;
  std::optional<http::Suspended> Suspend() override;

 private:
  const std::shared_ptr<LockClaims*> claims_;
  const uint64_t id_;
};

// One client's way to a lock. It outlives the client's call if there is a key to delete.
class LockClaims::Claim {
 public:
  Claim(LockClaims& owner, uint64_t id, const http::CallInfo& info, ClaimRequest request,
        http::UnaryCall call)
      : owner_(owner),
        id_(id),
        origin_(info),
        request_(std::move(request)),
        call_(call),
        share_(owner.budget_),
        inner_(owner.inner_calls_) {
    // The client may wait for longer than its token lives.
    origin_.DropRequestId();
    origin_.Identify(owner.inner_calls_.callers);
  }

  void Start() {
    run_.Start([this] { End(run_.result()); });
  }

  // The client's call has ended, and not by an answer from here. An inner call is still awaited.
  void OnCallEnded() {
    ended_ = true;
    if (waits())
      std::exchange(wake_, nullptr)(Status(StatusCode::kCancelled, "the client has gone"));
  }
  bool waits() const { return place_ != nullptr; }

  // The key stays, and the same lease finds it again. Destroys this object if it succeeds.
  std::optional<http::Suspended> Suspend() {
    if (!waits()) return std::nullopt;
    http::Suspended suspended{BeginState(origin_.caller()), {}};
    // A LockRequest is a CampaignRequest without a value.
    ProtoWriter writer(&suspended.messages.emplace_back());
    writer.Bytes(1, request_.name);
    writer.Int64(2, request_.lease);
    writer.Bytes(3, request_.value);
    Over();
    return suspended;
  }

  // Destroys this object. Ok: the client needs no further answer.
  void End(const Status& why) {
    if (!why.ok() && !ended_) call_.Fail(why);
    Over();
  }

 private:
  // The range of all contenders' keys. '0' is the character after '/'.
  std::string QueueBegin() const { return request_.name + "/"; }
  std::string QueueEnd() const { return request_.name + "0"; }

  env::Future<Result<std::string>> Ask(std::string_view path,
                                       const google::protobuf::MessageLite& request) {
    env::Future<Result<std::string>> answer;
    inner_.Start(origin_, path, request.SerializeAsString(), answer.Setter());
    return answer;
  }

  // The steps have their own routines, so that a waiting client keeps none of their messages.
  env::Routine<Status> Run() {
    if (!share_.Take(kClaimBytes + request_.name.size() + request_.value.size() + origin_.bytes()))
      co_return EtcdError(Reason::kTooManyRequests);
    Status status;
    if (!ended_ && !MayReadQueue()) status = co_await ReadQueue();
    if (status.ok() && !ended_ && request_.lease == 0) status = co_await Grant();
    if (!status.ok() || ended_) co_return status;
    status = co_await Put();
    if (!status.ok()) co_return status;
    if (ended_) co_return co_await Withdraw(status);
    if (!owner_.end_.ok()) co_return owner_.end_;

    const env::Future<Result<ClaimQueues::Turn>> queued = Join();
    const Result<ClaimQueues::Turn> turn = co_await queued;
    place_.reset();
    if (!turn.ok()) co_return co_await Withdraw(turn.status());
    Result<bool> owns = *turn == ClaimQueues::Turn::kAtOnce;
    if (*turn == ClaimQueues::Turn::kAfterWaiting) owns = co_await HasKey();
    if (owns.ok() && !*owns) co_return request_.lost;
    if (!owns.ok() || ended_ || call_.cancelled()) co_return co_await Withdraw(owns.status());
    call_.ReplyToWrite(
        request_.answer({header_.SerializeAsString(), key_, revision_, request_.lease}));
    co_return OkStatus();
  }

  // As in etcd, the client must be allowed to read all keys that it may have to wait for.
  bool MayReadQueue() const {
    const Callers& callers = owner_.inner_calls_.callers;
    const Result<CallerPtr> caller = callers.Of(origin_.InfoFor({}));
    return caller.ok() && callers.MayRead(*caller, {QueueBegin(), QueueEnd()}).ok();
  }
  // This member may not know yet that it is allowed. A linearizable read decides.
  env::Routine<Status> ReadQueue() {
    etcdserverpb::RangeRequest range;
    range.set_key(QueueBegin());
    range.set_range_end(QueueEnd());
    range.set_limit(1);
    range.set_keys_only(true);
    const Result<std::string> answer = co_await Ask("/etcdserverpb.KV/Range", range);
    co_return answer.status();
  }

  env::Routine<Status> Grant() {
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_ttl(kOwnLeaseTtl);
    const Result<std::string> answer = co_await Ask("/etcdserverpb.Lease/LeaseGrant", grant);
    if (answer.ok()) request_.lease = ParsedAnswer<etcdserverpb::LeaseGrantResponse>(*answer).id();
    co_return answer.status();
  }

  // Puts the key even if it exists. That marks it as this call's, so that an earlier call with the
  // same lease does not delete it any more, wherever that call was.
  env::Routine<Status> Put() {
    key_ = KeyOf(request_.name, request_.lease);
    etcdserverpb::PutRequest put;
    put.set_key(key_);
    put.set_value(request_.value);
    put.set_lease(request_.lease);
    put.set_prev_kv(true);
    const Result<std::string> answer = co_await Ask("/etcdserverpb.KV/Put", put);
    if (!answer.ok()) co_return answer.status();
    origin_.DropFence();  // the key is deleted even if that lock is lost
    const auto response = ParsedAnswer<etcdserverpb::PutResponse>(*answer);
    header_ = response.header();
    put_revision_ = response.header().revision();
    revision_ = response.has_prev_kv() ? response.prev_kv().create_revision() : put_revision_;
    co_return OkStatus();
  }

  env::Future<Result<ClaimQueues::Turn>> Join() {
    env::Future<Result<ClaimQueues::Turn>> queued;
    wake_ = queued.Setter();
    const auto done = [this](const Result<ClaimQueues::Turn>& turn, int64_t at) {
      // The owner before may have left after the put, and the new token must be higher than its.
      header_.set_revision(std::max(header_.revision(), at));
      std::exchange(wake_, nullptr)(turn);
    };
    place_ = owner_.await_turn_ ? owner_.await_turn_(origin_, QueueBegin(), key_, revision_, done)
                                : owner_.queues_.Join(QueueBegin(), key_, revision_, done);
    return queued;
  }

  // This member may be behind, and the lease may have ended meanwhile.
  env::Routine<Result<bool>> HasKey() {
    etcdserverpb::RangeRequest range;
    range.set_key(key_);
    range.set_keys_only(true);
    const Result<std::string> answer = co_await Ask("/etcdserverpb.KV/Range", range);
    if (!answer.ok()) co_return answer.status();
    const auto response = ParsedAnswer<etcdserverpb::RangeResponse>(*answer);
    header_ = response.header();
    co_return response.kvs_size() > 0 && response.kvs(0).create_revision() == revision_;
  }

  // Deletes the key, and then returns `why`. If the deletion fails, the end of the lease removes the
  // key.
  env::Routine<Status> Withdraw(Status why) {
    etcdserverpb::TxnRequest txn;
    auto* const compare = txn.add_compare();
    compare->set_target(etcdserverpb::Compare::MOD);
    compare->set_key(key_);
    compare->set_mod_revision(put_revision_);
    etcdserverpb::RequestOp* deletion = txn.add_success();
    if (revision_ != put_revision_) {
      // An earlier call made the key, and may have told the client that it owns the lock. That
      // cannot have happened while an older key exists.
      etcdserverpb::TxnRequest* const unless_first = deletion->mutable_request_txn();
      auto* const none_older = unless_first->add_compare();
      none_older->set_target(etcdserverpb::Compare::CREATE);
      none_older->set_result(etcdserverpb::Compare::GREATER);
      none_older->set_key(QueueBegin());
      none_older->set_range_end(QueueEnd());
      none_older->set_create_revision(revision_ - 1);
      deletion = unless_first->add_failure();
    }
    deletion->mutable_request_delete_range()->set_key(key_);
    const Result<std::string> answer = co_await Ask("/etcdserverpb.KV/Txn", txn);
    background::LogFailure("delete the key of an abandoned lock")(answer);
    co_return why;
  }
  // Destroys this object.
  void Over() { owner_.claims_.erase(id_); }

  LockClaims& owner_;
  const uint64_t id_;
  CallOrigin origin_;
  ClaimRequest request_;
  http::UnaryCall call_;
  bool ended_ = false;  // the client's call
  BudgetShare share_;

  std::string key_;
  etcdserverpb::ResponseHeader header_;      // of a revision at which the client owns the key
  int64_t put_revision_ = 0, revision_ = 0;  // of this call's put; of the key's creation
  std::shared_ptr<void> place_;              // while it waits for its turn
  std::function<void(const Result<ClaimQueues::Turn>&)> wake_;  // ends that wait
  InnerCall inner_;
  env::Routine<Status> run_ = Run();
};

LockClaims::CallEnd::~CallEnd() {
  if (*claims_ == nullptr) return;
  const auto claim = (*claims_)->claims_.find(id_);
  if (claim != (*claims_)->claims_.end()) claim->second->OnCallEnded();
}

std::optional<http::Suspended> LockClaims::CallEnd::Suspend() {
  if (*claims_ == nullptr) return std::nullopt;
  const auto claim = (*claims_)->claims_.find(id_);
  return claim == (*claims_)->claims_.end() ? std::nullopt : claim->second->Suspend();
}

LockClaims::LockClaims(InnerCalls inner_calls, mvcc::Store& store, mvcc::WatchHub& watch_hub,
                       const ThisMember& member, const ReadFailures& failures,
                       std::shared_ptr<frontend::SliceQueue> slices,
                       std::shared_ptr<IndexBudget> budget, AwaitTurn await_turn)
    : inner_calls_(inner_calls),
      member_(member),
      budget_(std::move(budget)),
      queues_(store, watch_hub, failures, std::move(slices), budget_),
      await_turn_(std::move(await_turn)) {}

LockClaims::~LockClaims() { *self_ = nullptr; }

void LockClaims::Start(const http::CallInfo& info, ClaimRequest request, http::UnaryCall call) {
  const uint64_t id = ++last_;
  const auto [claim, is_new] =
      claims_.emplace(id, std::make_unique<Claim>(*this, id, info, std::move(request), call));
  CHECK(is_new, "ids are not used twice");
  call.Attach(std::make_unique<CallEnd>(self_, id));
  claim->second->Start();
}

void LockClaims::OnReplicaChanged() {
  if (const Status health = member_.health(); !health.ok()) EndAll(Stopped(health));
}

void LockClaims::EndAll(const Status& why) {
  end_ = why;
  std::vector<uint64_t> ids;
  for (const auto& [id, claim] : claims_) ids.push_back(id);
  for (const uint64_t id : ids) {
    const auto claim = claims_.find(id);
    if (claim != claims_.end() && claim->second->waits()) claim->second->End(why);
  }
}

}  // namespace cairn::etcd
