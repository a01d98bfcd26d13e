#include "src/services/zookeeper/machine/machine.h"

#include <utility>
#include <vector>

#include "src/base/mutation.h"
#include "src/base/probe.h"
#include "src/cluster/apply/skip.h"
#include "src/services/zookeeper/machine/requests_job.h"
#include "src/services/zookeeper/machine/skipped_zxids.h"
#include "src/services/zookeeper/tree/path.h"
#include "src/store/lease/entries.h"

namespace cairn::zookeeper {
namespace {

Status Refusal(std::string why) {
  return {StatusCode::kFailedPrecondition, Reason::kOther, std::move(why)};
}

// Ends sessions, each with a zxid of its own.
class ExpiryJob final : public Job {
 public:
  ExpiryJob(State& state, const lease::Lessor& lessor, lease::Expire expire)
      : Job(state), lessor_(lessor), expire_(std::move(expire)) {}

 private:
  bool Step() override {
    if (ending_ != 0) {
      if (!state_.sessions.EndSome(ending_)) ending_ = 0;
      return true;
    }
    if (next_ == expire_.ids.size()) return false;
    const int64_t id = expire_.ids[next_++];
    if (!lessor_.IsAbsent(id, expire_.decided_at)) ending_ = id;
    state_.tree.BeginRequest();
    return true;
  }

  const lease::Lessor& lessor_;
  const lease::Expire expire_;
  size_t next_ = 0;
  int64_t ending_ = 0;
};

class SweepJob final : public Job {
 public:
  SweepJob(State& state, SweepCommand command) : Job(state), command_(std::move(command)) {}

 private:
  bool Step() override {
    if (next_ > 0 && state_.tree.WriteSome()) return true;
    if (next_ == command_.items.size()) return false;
    const SweepCommand::Item& item = command_.items[next_++];
    state_.tree.BeginRequest();
    state_.tree.Sweep(item.path, item.mzxid, item.pzxid);
    return true;
  }

  const SweepCommand command_;
  size_t next_ = 0;
};

Result<std::string> SkipZxids(apply::Context& context, std::string_view body, int64_t last,
                              State& state) {
  const Result<int64_t> to = apply::ApplySkip(context, body, last, kSkippedZxidsRecord);
  if (!to.ok()) return to.status();
  state.tree.txn().Begin(context.txn());
  state.numbers.tree.zxid_base += *to - last;
  state.EndEntry(context);
  return std::string();
}

}  // namespace

Result<std::unique_ptr<Machine>> Machine::Open(mvcc::Store& store, lease::Lessor& lessor,
                                               alarm::Alarms& alarms) {
  std::unique_ptr<Machine> machine(new Machine(store, lessor, alarms));
  if (Status s = machine->state_.Load(store); !s.ok()) return s;
  store.ExpectReadsBeforeWrites();
  return machine;
}

Result<std::string> Machine::Apply(apply::Context& context, command::Kind kind,
                                   std::string_view body) {
  if (kind == apply::kSkipCommand) return SkipZxids(context, body, zxid(), state_);
  const auto own = static_cast<CommandKind>(kind);
  const bool expiry = kind == command::Kind::kLeaseExpire;
  if (!expiry && (own < CommandKind::kStart || own > CommandKind::kServer)) {
    return common_.Apply(context, kind, body);
  }
  if (corrupt()) return Refusal("the alarm CORRUPT is raised");
  if (!started() && own != CommandKind::kStart) return Refusal("the tree has not started");
  state_.tree.txn().Begin(context.txn());
  if (own == CommandKind::kRequests) return ApplyRequests(context, body);
  if (own == CommandKind::kSweep) return ApplySweep(context, body);
  return expiry ? ApplyExpiry(context, body) : ApplyShort(context, own, body);
}

Result<std::string> Machine::ApplyRequests(apply::Context& context, std::string_view body) {
  if (!Decode(body, &requests_)) return command::Malformed();
  const std::optional<SessionRecord> session = state_.sessions.Find(requests_.session);
  if (!session || (session->owner != requests_.owner && !MUTATION("zk-attach-without-tag"))) {
    state_.EndEntry(context);
    PROBE("zookeeper", "a write comes after its session has ended or moved");
    return Refusal("the session has ended or moved");
  }
  const RequestsJob::Terms terms{context.reply_wanted, alarms_.IsRaised(alarm::Type::kNoSpace)};
  return context.Do(std::make_unique<RequestsJob>(state_, requests_, terms));
}

Result<std::string> Machine::ApplyExpiry(apply::Context& context, std::string_view body) {
  std::optional<lease::Expire> expire = lease::DecodeExpire(body);
  if (!expire) return command::Malformed();
  if (expire->term != context.entry().term)
    return Refusal("a later leader has extended the session");
  return context.Do(std::make_unique<ExpiryJob>(state_, lessor_, *std::move(expire)));
}

Result<std::string> Machine::ApplySweep(apply::Context& context, std::string_view body) {
  SweepCommand command;
  if (!Decode(body, &command)) return command::Malformed();
  return context.Do(std::make_unique<SweepJob>(state_, std::move(command)));
}

Result<std::string> Machine::ApplyShort(apply::Context& context, CommandKind kind,
                                        std::string_view body) {
  state_.tree.BeginRequest();
  Result<std::string> reply = kind == CommandKind::kStart    ? ApplyStart(body)
                              : kind == CommandKind::kServer ? ApplyServer(body)
                                                             : ApplySession(kind, body);
  while (state_.tree.WriteSome()) {
  }
  state_.EndEntry(context);
  return reply;
}

Result<std::string> Machine::ApplyStart(std::string_view body) {
  StartCommand command;
  if (!Decode(body, &command)) return command::Malformed();
  if (started()) return std::string();
  state_.ensemble.secret = command.secret;
  state_.SaveEnsemble();
  state_.tree.MakeFirstNodes();
  return std::string();
}

Result<std::string> Machine::ApplySession(CommandKind kind, std::string_view body) {
  SessionCommand command;
  if (!Decode(body, &command)) return command::Malformed();
  if (kind == CommandKind::kAttach) {
    command.timeout_ms = state_.sessions.Attach(command);
  } else if (Status s = state_.sessions.Open(command); !s.ok()) {
    return s;
  }
  std::string reply;
  JuteWriter(&reply).Int(command.timeout_ms);
  return reply;
}

Result<std::string> Machine::ApplyServer(std::string_view body) {
  ServerCommand command;
  if (!Decode(body, &command)) return command::Malformed();
  if (!state_.ensemble.Apply(command)) return std::string();
  state_.ensemble.version = state_.tree.zxid();
  state_.SaveEnsemble();
  state_.tree.SetConfig(state_.ensemble.ConfigText(), command.time_ms);
  return std::string();
}

// A node that is created is hardly ever in the files, but its parent may be.
void Machine::Expect(command::Kind kind, std::string_view body) {
  if (!store_.expects()) return;
  if (static_cast<CommandKind>(kind) != CommandKind::kRequests || !Decode(body, &expected_)) return;
  std::string_view last;
  for (JuteReader frames(expected_.frames); !frames.rest().empty();) {
    const Request request = ReadRequest(frames.String());
    std::string_view path = JuteReader(request.body).String();
    if (request.op == Op::kMulti || !path.starts_with('/')) continue;
    if (IsCreation(request.op) || request.op == Op::kImportNode) path = ParentOf(path);
    if (std::exchange(last, path) != path) store_.Expect(NodeKey(path, &key_));
  }
}

void Machine::Committed() {
  const std::string over_quota = state_.tree.TakeOverQuota();
  if (observer_ != nullptr) {
    for (const SessionMove& move : state_.sessions.moves()) observer_->OnSessionMoved(move);
    observer_->OnChanges(state_.tree.changes());
    if (!over_quota.empty()) observer_->OnOverQuota(over_quota);
  }
  state_.sessions.moves().clear();
  state_.tree.changes().Clear();
}

}  // namespace cairn::zookeeper
