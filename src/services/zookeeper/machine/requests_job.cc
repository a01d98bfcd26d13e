#include "src/services/zookeeper/machine/requests_job.h"

#include <algorithm>
#include <iterator>
#include <span>

#include "src/services/zookeeper/tree/path.h"

namespace cairn::zookeeper {
namespace {

// Leaves room for all later revisions.
constexpr int64_t kMaxImportedZxid = int64_t{1} << 62;
// A small request can rewrite a large node, and nothing is flushed within an entry. So no request
// begins after this many bytes. It is part of the format.
constexpr uint64_t kMaxWrittenBytes = 8 << 20;

bool OnlyDeletesOrChecks(Op op) { return op == Op::kDelete || op == Op::kCheck; }

}  // namespace

bool IsWrite(Op op) {
  switch (op) {
    case Op::kDelete:
    case Op::kSetData:
    case Op::kSetAcl:
    case Op::kMulti:
    case Op::kCloseSession:
    case Op::kImportBegin:
    case Op::kImportNode:
    case Op::kImportEnd:
      return true;
    default:
      return IsCreation(op);
  }
}

bool AddsData(const Request& request) {
  const Op op = request.op;
  if (op == Op::kCloseSession || op == Op::kImportBegin || op == Op::kImportEnd) return false;
  if (op != Op::kMulti) return !OnlyDeletesOrChecks(op);
  for (JuteReader r(request.body);;) {
    const MultiHeader header = ReadMultiHeader(r);
    if (header.done || !r.ok()) return false;
    if (!OnlyDeletesOrChecks(header.op)) return true;
    ReadOperation(header.op, r);
  }
}

RequestsJob::RequestsJob(State& state, const RequestsCommand& command, Terms terms)
    : Job(state),
      command_(command),
      terms_(terms),
      author_{command.caller, command.session, command.time_ms, command.ttl_nodes,
              command.enforce_quota},
      frames_(command.frames) {
  constexpr size_t kUsualReplyBytes = 1000;
  if (terms.reply_wanted) reply_.reserve(kUsualReplyBytes);
}

bool RequestsJob::Step() {
  switch (stage_) {
    case Stage::kNext:
      BeginRequest();
      break;
    case Stage::kMulti:
      DoNextOfMulti();
      break;
    case Stage::kWriting:
      if (!state_.tree.WriteSome()) Answer(Error::kOk);
      break;
    case Stage::kClosing:
      if (state_.sessions.EndSome(command_.session)) return true;
      Answer(Error::kOk);
      return false;
  }
  if (stage_ != Stage::kNext) return true;
  return !frames_.rest().empty() && state_.tree.txn().totals().put_bytes < kMaxWrittenBytes;
}

// Reading a node of a large tree misses the processor's cache three times in a row.
void RequestsJob::PrefetchNodes() {
  constexpr size_t kLongestPath = 1024;
  auto& keys = state_.next_keys;
  JuteReader ahead = frames_;
  do {
    // Not every request begins with a path, but a wrong key does no harm.
    const std::string_view path = JuteReader(ReadRequest(ahead.String()).body).String();
    NodeKey(path.substr(0, kLongestPath), &keys[prefetched_++]);
  } while (prefetched_ < keys.size() && !ahead.rest().empty());
  if (prefetched_ > 1) state_.tree.txn().raw().Prefetch(std::span(keys).first(prefetched_));
}

void RequestsJob::BeginRequest() {
  if (prefetched_ == 0) PrefetchNodes();
  --prefetched_;
  const Request request = ReadRequest(frames_.String());
  xid_ = request.xid;
  body_ = JuteReader(request.body);
  result_.clear();
  state_.tree.BeginRequest();
  if (request.op == Op::kCloseSession) {
    stage_ = Stage::kClosing;
  } else if (request.op == Op::kImportBegin || request.op == Op::kImportEnd) {
    Abandon(DoImportControl(request.op));
  } else if (state_.numbers.importer != 0 && !imports()) {
    Abandon(Error::kNotReadOnly);
  } else if (request.op == Op::kMulti) {
    stage_ = Stage::kMulti;
    multi_ = {};
  } else {
    DoSingle(request.op);
  }
}

void RequestsJob::DoSingle(Op op) {
  const Operation operation = ReadOperation(op, body_);
  const Error error = body_.ok() ? Do(operation) : Error::kMarshalling;
  if (error != Error::kOk) return Abandon(error);
  if (terms_.reply_wanted) WriteResult(op);
  stage_ = Stage::kWriting;
}

Error RequestsJob::Do(const Operation& operation) {
  if (operation.op == Op::kImportNode && !imports()) return Error::kNotReadOnly;
  if (!state_.rights.MayDo(command_.caller, operation)) return Error::kNoAuth;
  if (terms_.no_space && !OnlyDeletesOrChecks(operation.op)) return Error::kSystemError;
  return state_.tree.Do(operation, author_);
}

void RequestsJob::WriteResult(Op op) {
  if (op == Op::kDelete || op == Op::kCheck || op == Op::kImportNode) return;
  const Draft::Entry& subject = state_.tree.subject();
  JuteWriter w(&result_);
  if (IsCreation(op)) w.String(subject.path());
  if (op != Op::kCreate) Write(w, subject.node().ToStat());
}

void RequestsJob::DoNextOfMulti() {
  JuteWriter w(&result_);
  const MultiHeader header = ReadMultiHeader(body_);
  if (header.done && body_.ok()) {
    if (multi_.error != Error::kOk) return FailMulti();
    Write(w, kMultiEnd);
    stage_ = Stage::kWriting;
    return;
  }
  const Operation operation = ReadOperation(header.op, body_);
  if (!body_.ok() || !IsAllowedInMulti(header.op)) return Abandon(Error::kMarshalling);
  ++multi_.operations;
  if (multi_.error == Error::kOk) multi_.error = Do(operation);
  if (multi_.error != Error::kOk) return;
  ++multi_.passed;
  if (!terms_.reply_wanted) return;
  // Clients know only two kinds of result for a creation: with a Stat and without.
  const bool with_stat = IsCreation(header.op) && header.op != Op::kCreate;
  Write(w, MultiHeader{with_stat ? Op::kCreate2 : header.op});
  WriteResult(header.op);
}

// The reply itself has no error. Each operation has one instead.
void RequestsJob::FailMulti() {
  result_.clear();
  JuteWriter w(&result_);
  for (size_t i = 0; i < multi_.passed; ++i) WriteErrorResult(w, Error::kOk);
  WriteErrorResult(w, multi_.error);
  for (size_t i = multi_.passed + 1; i < multi_.operations; ++i) {
    WriteErrorResult(w, Error::kRuntimeInconsistency);
  }
  Write(w, kMultiEnd);
  Abandon(Error::kOk);
}

Error RequestsJob::DoImportControl(Op op) {
  State::Numbers& numbers = state_.numbers;
  const int64_t zxid = body_.Long();
  if (!body_.ok()) return Error::kMarshalling;
  if (zxid < 0 || zxid > kMaxImportedZxid) return Error::kBadArguments;
  if (!state_.rights.MayWrite(command_.caller, kRootPath)) return Error::kNoAuth;
  if (!imports()) {
    // A client repeats the end if its reply was lost.
    if (op == Op::kImportEnd) return numbers.importer == 0 ? Error::kOk : Error::kNotReadOnly;
    const bool allowed = command_.only_super_imports
                             ? command_.caller.super
                             : state_.tree.Allows(kRootPath, command_.caller, kMayAdminister);
    if (!allowed) return Error::kNoAuth;
    const bool in_use = numbers.importer == 0 && numbers.tree.nodes > std::ssize(kFirstPaths);
    if (in_use) return Error::kNotEmpty;
  }
  numbers.importer = op == Op::kImportBegin ? command_.session : 0;
  numbers.tree.zxid_base = std::max(numbers.tree.zxid_base, zxid);
  return Error::kOk;
}

void RequestsJob::Abandon(Error error) {
  state_.tree.Abandon();
  Answer(error);
}

void RequestsJob::Answer(Error error) {
  stage_ = Stage::kNext;
  if (!terms_.reply_wanted) return;
  WriteReply(JuteWriter(&reply_), {xid_, state_.tree.last_zxid(), error}, result_);
}

}  // namespace cairn::zookeeper
