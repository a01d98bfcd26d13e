// A write whose keys have one owner is one command for that shard. Any other takes two phases.
#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <utility>

#include "src/services/etcd/api/calls/fence.h"
#include "src/services/etcd/api/calls/request_id.h"
#include "src/services/etcd/api/kv/validate.h"
#include "src/services/etcd/state/request_records.h"
#include "src/services/etcd/state/space_cost.h"
#include "src/services/etcd/state/txn/txn.h"
#include "src/services/frontend/etcd/metadata.h"
#include "src/services/sharding/gateway/kv_calls.h"
#include "src/services/sharding/gateway/replay.h"
#include "src/services/sharding/gateway/round.h"
#include "src/services/sharding/gateway/two_phase.h"
#include "src/services/sharding/order/gate_command.h"
#include "src/services/sharding/state/commands.h"

namespace cairn::sharding {
namespace {

bool HasRanges(const etcd::TxnRequest& txn) {
  const auto has_ranges = [](const etcd::RequestOp& op) {
    if (const auto* erase = std::get_if<etcd::DeleteRangeRequest>(&op))
      return !erase->range_end.empty();
    const auto* nested = std::get_if<std::unique_ptr<etcd::TxnRequest>>(&op);
    return nested != nullptr && HasRanges(**nested);
  };
  return std::ranges::any_of(txn.compare,
                             [](const auto& each) { return !each.range_end.empty(); }) ||
         std::ranges::any_of(txn.success, has_ranges) ||
         std::ranges::any_of(txn.failure, has_ranges);
}

class WriteCall final : public CallJob {
 public:
  WriteCall(Context& context, version::Version agreed, command::Kind kind,
            const http::CallInfo& info, std::string_view message, http::UnaryCall call)
      : CallJob(context, info, message, call), agreed_(agreed), kind_(kind) {}

  void Take(const http::CallInfo& info, http::UnaryCall call) {
    if (Status status = Accept(); !status.ok()) return Fail(status);
    const std::string& fence = info.metadata[etcd::kFence];
    // A fence is judged when the transaction is applied, so one that only reads goes that way too.
    if (!bare() && fence.empty() && etcd::IsReadOnly(txn_)) {
      Over();
      return TakeReadingTxn(context(), info, message(), call);
    }
    if (!fence.empty()) [[unlikely]] {
      Result<etcd::Fence> parsed = etcd::ParseFence(fence);
      if (!parsed.ok()) return Fail(parsed.status());
      conditions_.fence = *std::move(parsed);
    }
    Result<etcd::RequestId> id = etcd::RequestIdOf(info, kind_, message());
    if (!id.ok()) return Fail(id.status());
    conditions_.request = *std::move(id);
    if (message().size() > context().limits.max_request_bytes)
      return Fail(etcd::EtcdError(Reason::kRequestTooLarge));
    Start(info);
  }

 private:
  bool bare() const { return kind_ != command::Kind::kTxn; }

  Status Accept() {
    if (kind_ == command::Kind::kPut) {
      auto& put = only_.emplace<etcd::PutRequest>();
      Status status = etcd::Accept(message(), &put);
      keys_ = {put.key, {}};
      head_.space = etcd::SpaceCost(put);
      return status;
    }
    if (kind_ == command::Kind::kDeleteRange) {
      auto& erase = only_.emplace<etcd::DeleteRangeRequest>();
      Status status = etcd::Accept(message(), &erase);
      keys_ = {erase.key, erase.range_end};
      head_.ranges = !erase.range_end.empty();
      return status;
    }
    Status status = etcd::Accept(message(), context().limits.max_txn_ops, &txn_);
    if (status.ok()) head_ = {etcd::SpaceCost(txn_), HasRanges(txn_)};
    return status;
  }
  const etcd::TxnRequest& Txn() {
    if (bare() && txn_.success.empty()) txn_.success.push_back(std::move(only_));
    return txn_;
  }

  void Begin() override {
    conditions_.caller = identity().caller;
    if (identity().limited) [[unlikely]]
      return CheckLeases();
    // Without a user, a write passes only while authentication is off.
    leases_unchecked_ = identity().caller != nullptr && agreed_ >= kLeasesUncheckedVersion;
    Try();
  }
  // A shard sees only its own keys of a lease.
  void CheckLeases() {
    leases_unchecked_ = false;
    std::vector<int64_t> leases;
    etcd::EncodeCommand({}, kind_, message(), &context().buffer);
    LeasesOf(context().buffer, &leases);
    if (leases.empty()) return Try();
    round_.emplace(AskShards(context(), MayWriteKeysOf(leases, identity().caller, deadline())));
    round_->Start(
        Guard([this] { round_->result().ok() ? Try() : Fail(round_->result().status()); }));
  }
  void Try() override {
    const std::shared_ptr<const ShardList>& list = context().store.list();
    if (list != nullptr && list->version != refused_version_) [[likely]]
      return Send(*list);
    context().store.AskNow(deadline(), Guard([this](const Result<Now>& now) {
                             now.ok() ? Send(*now->list) : TryAgain(now.status());
                           }));
  }
  void Send(const ShardList& list) {
    version_ = list.version;
    const etcd::Guard guard = conditions_.guard();
    if (bare() && guard.fence_key.empty()) [[likely]] {
      const std::span<const Shard> owners = list.Owners(keys_);
      if (owners.size() == 1) return SendTo(owners.front().group, guard);
    }
    std::vector<Shard> shards = ShardsOf(list, Txn(), guard);
    if (shards.size() == 1) return SendTo(shards.front().group, guard);
    if (id_.attempt++ == 0) {
      id_.age = static_cast<uint64_t>(context().executor.UnixNanos());
      id_.nonce = context().executor.random().Next();
    }
    shards_.clear();
    for (const Shard& shard : shards) shards_.push_back(shard.group);
    two_phase_ =
        TwoPhase::Start(context(), {txn_, id_, std::move(shards), deadline(), leases_unchecked_},
                        guard, head_, Then<&WriteCall::OnDecided>(this));
  }
  void SendTo(GroupId shard, const etcd::Guard& guard) {
    shards_ = {shard};
    std::string& bytes = context().buffer;
    std::string head;
    WireWriter writer(&head);
    Write(writer, head_);
    if (leases_unchecked_) writer.U8(kLeasesUnchecked);
    etcd::EncodeCommand(guard, kind_, message(), &bytes);
    bytes.insert(0, head);
    context().calls.Call({shard, kWriteCall}, bytes, deadline(), Then<&WriteCall::OnReply>(this));
  }

  void NoteWritten(int64_t revision) {
    for (const GroupId shard : shards_)
      context().own_writes.Note(*context().store.list(), shard, revision);
  }
  void OnReply(const Result<std::string_view>& reply) {
    if (!reply.ok()) return OnDecided(reply.status());
    if (std::optional<LateAnswer> late = DecodeLateAnswer(*reply))
      return OnDecided(*std::move(late));
    const Headed answer = SplitHeader(*reply);
    NoteWritten(answer.revision);
    Reply(context().Answer(answer.revision, answer.rest), /*wrote=*/true);
  }
  void OnDecided(Result<LateAnswer> late) {
    if (!late.ok()) return OnFailure(late.status());
    NoteWritten(late->past.after);
    if (!Wanted()) return;
    repeated_ = late->repeated;
    two_phase_.reset();
    replay_ = Replay::Start(context(),
                            {.txn = Txn(),
                             .past = std::move(late->past),
                             .bare = bare(),
                             .caller = identity().caller,
                             .judged = !repeated_,
                             .deadline = Time() + context().limits.request_timeout,
                             .reserve = [this](size_t bytes) { return Reserve(bytes); }},
                            Then<&WriteCall::OnAnswer>(this));
  }
  void OnRoom() override {
    if (replay_ != nullptr) replay_->Resume();
  }
  void OnFailure(const Status& why) {
    if (why.outcome_unknown()) return Fail(why);
    if (why.reason() == Reason::kFenced) return Fail(etcd::LockIsLost(conditions_.fence));
    if (leases_unchecked_ && why.reason() == Reason::kPermissionDenied) return CheckLeases();
    // If the root refuses a commit for a seal, the shards will say so in the next try.
    if (RefusalOf(why) != Refusal::kYield) refused_version_ = version_;
    TryAgain(why);
  }
  // An error must not suggest that nothing happened.
  void OnAnswer(Result<std::unique_ptr<Gathered>> answer) {
    if (answer.ok()) return Reply(*std::move(answer), /*wrote=*/true);
    const Status why = answer.status();
    Fail(repeated_ ? etcd::AnswerIsLost(why)
                   : Status::OutcomeUnknown(
                         StatusCode::kUnavailable,
                         "cairn: the write has happened, but its answer cannot be read: " +
                             etcd::ToEtcdError(why).message()));
  }

  const version::Version agreed_;
  const command::Kind kind_;
  etcd::RequestOp only_;  // a put or a delete, until Txn takes it
  mvcc::KeyRange keys_;   // of that
  etcd::TxnRequest txn_;
  WriteHead head_;
  etcd::Conditions conditions_;
  int64_t version_ = 0, refused_version_ = -1;  // of the list: in this try, and one that may be old
  absl::InlinedVector<GroupId, 2> shards_;      // of this try
  TryId id_;
  bool leases_unchecked_ = false;  // see kLeasesUnchecked
  bool repeated_ = false;
  std::optional<Round> round_;
  std::shared_ptr<TwoPhase> two_phase_;
  std::shared_ptr<Replay> replay_;
};

}  // namespace

void TakeWrite(Context& context, const member::HostView& host, command::Kind kind,
               const http::CallInfo& info, std::string_view message, http::UnaryCall call) {
  Job::Make<WriteCall>(context, host.cluster().agreed, kind, info, message, call)->Take(info, call);
}

}  // namespace cairn::sharding
