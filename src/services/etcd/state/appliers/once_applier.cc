#include "src/services/etcd/state/appliers/once_applier.h"

#include <functional>
#include <optional>
#include <utility>

#include "src/base/wire.h"
#include "src/cluster/apply/after_work.h"
#include "src/services/etcd/state/answer.h"

namespace cairn::etcd {
namespace {

class Forgetting final : public apply::LongWork {
 public:
  Forgetting(RequestRecords& records, uint64_t last) : records_(records), last_(last) {}
  replica::StateMachine::Reply Go(apply::Context& context) override {
    if (records_.Forget(context.txn(), last_, context.slice_keys)) return std::nullopt;
    return std::string();
  }

 private:
  RequestRecords& records_;
  const uint64_t last_;
};

std::string_view LowestKeyOf(const GuardedCommand& command) {
  if (PutRequest put; command.kind == command::Kind::kPut && Parse(command.body, &put)) {
    return put.key;
  }
  DeleteRangeRequest erase;
  if (command.kind == command::Kind::kDeleteRange && Parse(command.body, &erase)) return erase.key;
  TxnRequest txn;
  const bool is_txn = command.kind == command::Kind::kTxn &&
                      Parse(command.body, kNoOperationLimit, &txn) == ParseOutcome::kOk;
  return is_txn ? LowestKey(txn) : std::string_view();
}

// The header differs from member to member. It is the first field of every answer.
std::string_view WithoutHeader(std::string_view answer) {
  WireReader reader(answer);
  reader.U8();
  reader.String();
  return reader.rest();
}

}  // namespace

Result<std::string> OnceApplier::Apply(apply::Context& context, command::Kind kind,
                                       std::string_view body) {
  if (kind == kForgetRequests) {
    WireReader reader(body);
    const uint64_t last = reader.Varint();
    if (!reader.done()) return command::Malformed();
    return context.Do(std::make_unique<Forgetting>(records_, last));
  }
  const std::optional<GuardedCommand> command = DecodeCommand(kind, body);
  if (!command.has_value()) return command::Malformed();
  command_ = *command;
  const Result<std::optional<RequestRecords::Record>> found = records_.Find(command_.guard);
  if (!found.ok()) return found.status();
  if (found->has_value()) return Repeat(context, **found);

  reply_wanted_ = std::exchange(context.reply_wanted, true);
  past_ = {.before = context.revision(), .after = 0, .path = {}};
  collected_ = &past_;
  const std::string_view inner = WithoutRequestId(body);
  return apply::AfterWork(
      context,
      chain_.Apply(context, command::Kind{static_cast<uint8_t>(inner[0])}, inner.substr(1)),
      std::bind_front(&OnceApplier::Record, this));
}

Result<std::string> OnceApplier::Record(apply::Context& context, Result<std::string> reply) {
  collected_ = nullptr;
  context.reply_wanted = reply_wanted_;
  const bool applied = reply.ok() || reply.status().outcome_unknown();
  if (!applied || !context.store_failure.ok()) return reply;
  past_.after = context.revision();
  RequestRecords::Record record{LowestKeyOf(command_), std::move(past_), std::nullopt};
  if (reply.ok() && late_ == nullptr) {
    const std::string_view answer = WithoutHeader(*reply);
    if (answer.size() <= RequestRecords::kMostAnswerBytes) record.answer = answer;
  }
  records_.Add(context.txn(), command_.guard, record);
  if (reply_wanted_) return reply;
  late_.reset();
  return std::string();
}

Result<std::string> OnceApplier::Repeat(apply::Context& context,
                                        const RequestRecords::Record& record) {
  std::string answer;
  if (!context.reply_wanted) return answer;
  if (record.answer.has_value()) {
    AppendHeader(HeaderOf(context), record.past.after, &answer);
    return answer.append(*record.answer);
  }
  if (Status s = chain_.Judge(command_); !s.ok()) return AnswerIsLost(s);
  if (command_.kind == command::Kind::kPut) return RepeatPut(context, record.past);
  if (command_.kind != command::Kind::kTxn && command_.kind != command::Kind::kDeleteRange) {
    return AnswerIsLost(AnswerTooLarge());
  }
  late_ = std::make_unique<LateTxn>();
  late_->header = HeaderOf(context);
  late_->kind = command_.kind;
  late_->request = command_.body;
  late_->path = record.past.path;
  late_->revision_before = record.past.before;
  late_->past = record.past;
  return answer;
}

// Only the previous version makes its answer long.
Result<std::string> OnceApplier::RepeatPut(apply::Context& context, const Past& past) const {
  if (Status s = context.store().CheckRevision(past.before); !s.ok()) return AnswerIsLost(s);
  std::string answer;
  AppendHeader(HeaderOf(context), past.after, &answer);
  context.store_failure =
      context.store()
          .Range({.keys = {LowestKeyOf(command_), {}}, .revision = past.before},
                 [&](const mvcc::KeyValue& kv) { AppendKeyValue(2, kv, &answer); })
          .status();
  return answer;
}

}  // namespace cairn::etcd
