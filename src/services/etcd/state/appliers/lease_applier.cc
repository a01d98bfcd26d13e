#include "src/services/etcd/state/appliers/lease_applier.h"

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/base/mutation.h"
#include "src/cluster/apply/common_commands.h"
#include "src/services/etcd/state/answer.h"
#include "src/store/command/command.h"
#include "src/store/lease/entries.h"

namespace cairn::etcd {
namespace {

// Ends leases and deletes their keys, in slices.
class Removal final : public apply::LongWork {
 public:
  enum class Answer : uint8_t { kNothing, kHeader };
  // Deleting this many keys of a lease takes as long as one key that must be found first.
  static constexpr size_t kHeldForAKey = 2;
  Removal(lease::Lessor& lessor, lease::Lessor::Ending ending, Answer answer)
      : lessor_(lessor), ending_(std::move(ending)), answer_(answer) {}

  replica::StateMachine::Reply Go(apply::Context& context) override {
    const Result<bool> more =
        lessor_.EndSome(context.txn(), context.slice_keys * kHeldForAKey, &ending_);
    if (!more.ok()) {
      context.store_failure = more.status();
      return more.status();
    }
    if (*more) return std::nullopt;
    std::string answer;
    if (answer_ == Answer::kHeader && context.reply_wanted) {
      AppendHeader(HeaderOf(context), context.txn().revision(), &answer);
    }
    return answer;
  }

 private:
  lease::Lessor& lessor_;
  lease::Lessor::Ending ending_;
  const Answer answer_;
};

}  // namespace

Result<std::string> LeaseApplier::Apply(apply::Context& context, command::Kind kind,
                                        std::string_view body) {
  switch (kind) {
    case command::Kind::kLeaseGrant:
      return Grant(context, body);
    case command::Kind::kLeaseRevoke:
      return Revoke(context, body);
    case command::Kind::kLeaseExpire:
      return Expire(context, body);
    case command::Kind::kLeaseCheckpoint:
      return apply::EmptyReply(apply::ApplyLeaseCheckpoint(context, lessor_, body));
    default:
      return next_->Apply(context, kind, body);
  }
}

Result<std::string> LeaseApplier::Grant(apply::Context& context, std::string_view body) {
  etcdserverpb::LeaseGrantRequest request;
  if (!request.ParseFromArray(body.data(), static_cast<int>(body.size())))
    return command::Malformed();
  if (Status s = lessor_.Grant(context.txn(), request.id(), request.ttl()); !s.ok()) return s;
  ++context.stats.leases_granted;
  std::string answer;
  if (!context.reply_wanted) return answer;
  AppendHeader(HeaderOf(context), context.txn().revision(), &answer);
  ProtoWriter writer(&answer);
  writer.Int64(2, request.id());
  writer.Int64(3, lessor_.Find(request.id())->ttl);
  return answer;
}

Result<std::string> LeaseApplier::Revoke(apply::Context& context, std::string_view body) {
  etcdserverpb::LeaseRevokeRequest request;
  if (!request.ParseFromArray(body.data(), static_cast<int>(body.size())))
    return command::Malformed();
  if (!lessor_.Find(request.id()).has_value()) return lease::LeaseNotFound();
  return context.Do(std::make_unique<Removal>(
      lessor_, lease::Lessor::Ending{.ids = {request.id()}, .keys = {}}, Removal::Answer::kHeader));
}

Result<std::string> LeaseApplier::Expire(apply::Context& context, std::string_view body) {
  std::optional<lease::Expire> expire = lease::DecodeExpire(body);
  if (!expire.has_value()) return command::Malformed();
  if (expire->term != context.entry().term && !MUTATION("lease-expiry-of-any-term")) {
    return apply::OfAnotherTerm();
  }
  const LogIndex last =
      MUTATION("lease-ends-for-the-one-before") ? LogIndex(UINT64_MAX) : expire->decided_at;
  return context.Do(std::make_unique<Removal>(
      lessor_, lease::Lessor::Ending{.ids = std::move(expire->ids), .last = last, .keys = {}},
      Removal::Answer::kNothing));
}

}  // namespace cairn::etcd
