#include "src/library/node/driver.h"

#include <utility>

#include "src/base/log.h"
#include "src/library/node/founding.h"
#include "src/library/node/session.h"

namespace cairn::node {
namespace {

Reply Failure(Outcome outcome, std::string error) { return {outcome, {}, std::move(error)}; }

// A transfer that is not decided in time may still come about.
Result<std::string> ResultOfTransfer(const Status& status, NodeId to) {
  if (status.ok()) return std::string();
  switch (status.reason()) {
    case Reason::kNotLeader:
      return Status(StatusCode::kAborted, "only the leader can hand leadership over");
    case Reason::kBadTransferee:
      return Status(
          StatusCode::kAborted,
          (to == kNobody ? "no voter can" : NameOf(to) + " cannot") + " take over leadership");
    case Reason::kTooManyRequests:
      return status;
    default:
      return Status::OutcomeUnknown(status);
  }
}

}  // namespace

Driver::Driver(env::Env env, Settings settings, StateMachine& machine)
    : env_(env),
      settings_(std::move(settings)),
      user_(machine, settings_.client_limits),
      tick_(env.executor),
      change_(env.executor) {}

Driver::~Driver() = default;

// ---- The node's life ----

Reply Driver::Start() {
  if (const Status opened = Open(); opened.ok()) {
    Tick();
  } else {
    health_ = ReplyForEnd(opened);
    founding_.reset();
    directory_.reset();
  }
  return health_;
}

Status Driver::Open() {
  auto directory = Directory::Open(env_.files, settings_.directory);
  if (!directory.ok()) return directory.status();
  directory_ = *std::move(directory);
  const auto found = directory_->ReadIdentity();
  if (!found.ok()) return found.status();
  if (!found->has_value()) {
    founding_ = std::make_unique<Founding>(env_, settings_, [this](const Identity& identity) {
      founding_.reset();  // frees the port
      if (Status s = BeginSession(identity, /*first=*/true); !s.ok()) End(s);
    });
    return founding_->Start();
  }
  const Identity& identity = **found;
  if (identity.self != settings_.self() || identity.charter.name != settings_.group) {
    return {StatusCode::kInvalidArgument,
            settings_.directory + " belongs to " + NameOf(identity.self) + " of the group '" +
                identity.charter.name + "': correct the id, the group or the directory"};
  }
  return BeginSession(identity, /*first=*/false);
}

Status Driver::BeginSession(const Identity& identity, bool first) {
  const auto changed = [this] { change_.Soon([this] { OnSessionChanged(); }); };
  auto session = std::make_unique<Session>(env_, settings_, *directory_, user_, identity, changed);
  if (Status s = session->Open(first); !s.ok()) return s;
  session_ = std::move(session);
  changed();
  return OkStatus();
}

void Driver::OnSessionChanged() {
  if (session_->replica().stopped().ok()) {
    AttemptWaiting();
    if (settings_.on_change) settings_.on_change(Info());
  } else if (Status s = FollowSession(); !s.ok()) {
    End(s);
  }
}

Status Driver::FollowSession() {
  const std::optional<Session::Sequel> sequel = session_->sequel();
  if (!sequel) return session_->replica().stopped();
  const Identity identity = session_->identity();
  session_.reset();  // from here on no worker uses the files
  if (!sequel->incoming.empty()) {
    if (Status s = directory_->Install(sequel->incoming, sequel->file); !s.ok()) return s;
  }
  return BeginSession(identity, /*first=*/false);
}

void Driver::Stop() {
  if (health_.ok()) End({StatusCode::kCancelled, "the node was stopped"});
}

void Driver::End(const Status& why) {
  health_ = ReplyForEnd(why);
  log::Write(health_.outcome == Outcome::kStopped ? log::Level::kInfo : log::Level::kError,
             "the node has stopped", {{"member", settings_.self()}, {"reason", health_.error}});
  if (session_) session_->replica().End(why);
  session_.reset();
  founding_.reset();
  directory_.reset();
  tick_.Cancel();
  change_.Cancel();
  AttemptWaiting();
  if (settings_.on_change) settings_.on_change(Info());
}

Reply Driver::ReplyForEnd(const Status& why) const {
  switch (why.code()) {
    case StatusCode::kCancelled:
      return Failure(Outcome::kStopped, why.message());
    case StatusCode::kInvalidArgument:
    case StatusCode::kUnimplemented:
      return Failure(Outcome::kInvalid, why.message());
    case StatusCode::kDataLoss:
      return Failure(Outcome::kDamaged,
                     why.message() + ". If the other voters are a majority, move " +
                         settings_.directory + " away and start again: they will send the state");
    default:
      return Failure(Outcome::kFailed, why.message());
  }
}

void Driver::Tick() {
  tick_.After(settings_.heartbeat(), [this] { Tick(); });
  if (session_) session_->Tick();
  AttemptWaiting();
}

NodeInfo Driver::Info() const {
  NodeInfo info = session_ ? session_->Info() : NodeInfo();
  info.health = health_;
  return info;
}

// ---- Calls ----

void Driver::Submit(Request request, Done done, env::Duration timeout) {
  if (timeout == env::Duration(0)) timeout = settings_.request_timeout;
  const env::Time deadline = env_.executor.Now() + timeout;
  Attempt(std::make_unique<Call>(Call{std::move(request), deadline, std::move(done)}));
}

void Driver::AttemptWaiting() {
  for (CallPtr& call : std::exchange(waiting_, {})) Attempt(std::move(call));
}

void Driver::Attempt(CallPtr call) {
  if (!health_.ok()) return call->done(Failure(Outcome::kStopped, health_.error));
  // An attempt just before the deadline would turn a clear refusal into an unknown outcome.
  const env::Duration margin = call->refusal.ok() ? env::Duration(0) : 2 * settings_.heartbeat();
  if (env_.executor.Now() + margin >= call->deadline) return call->done(ReplyForTimeout(*call));
  const bool serving = session_ && session_->replica().stopped().ok();
  const Read* read = std::get_if<Read>(&call->request);
  if (read != nullptr && read->stale && (serving || founding_)) {
    Result<std::string> answer = CallUser("the reader", read->reader);
    Settle(std::move(call), std::move(answer));
  } else if (serving && std::holds_alternative<TakeSnapshot>(call->request)) {
    AwaitSnapshot(std::move(call));
  } else if (serving && !session_->misplaced()) {
    PassToReplica(std::move(call));
  } else {
    waiting_.push_back(std::move(call));
  }
}

void Driver::PassToReplica(CallPtr call) {
  replica::Replica& replica = session_->replica();
  const Request& request = call->request;
  const env::Time deadline = call->deadline;
  auto settle = [this, owned = std::move(call)](Result<std::string> result) mutable {
    Settle(std::move(owned), std::move(result));
  };
  if (const auto* command = std::get_if<Command>(&request)) {
    // The user may have made up the client's id.
    if (Envelope::Decode(command->bytes).client != 0) {
      if (Status s = session_->AllowsClients(); !s.ok()) return settle(s);
    }
    replica.Propose(command->bytes, deadline, std::move(settle));
  } else if (std::holds_alternative<NewClient>(request)) {
    if (Status s = session_->AllowsClients(); !s.ok()) return settle(s);
    replica.Propose(Envelope::NewClient().Encode(), deadline, std::move(settle));
  } else if (const auto* change = std::get_if<Change>(&request)) {
    replica.ProposeConfChange(change->Encode(), deadline, std::move(settle));
  } else if (const auto* read = std::get_if<Read>(&request)) {
    replica.ReadIndex(deadline, [read, then = std::move(settle)](const Status& status) mutable {
      then(status.ok() ? CallUser("the reader", read->reader) : status);
    });
  } else {
    const NodeId to = std::get<Transfer>(request).to;
    replica.TransferLeadership(to, [to, then = std::move(settle)](const Status& status) mutable {
      then(ResultOfTransfer(status, to));
    });
  }
}

void Driver::AwaitSnapshot(CallPtr call) {
  Machine& machine = session_->machine();
  auto& wanted = std::get<TakeSnapshot>(call->request);
  if (!wanted.through) wanted = {machine.applied().index, machine.unsaved()};
  if (machine.durable().index >= *wanted.through) return call->done({});
  if (machine.unsaved() > wanted.unsaved_before) {
    return call->done(Failure(Outcome::kFailed, machine.why_unsaved().message()));
  }
  machine.Flush();
  call->deadline = env::Time::Never();  // it needs no other node
  waiting_.push_back(std::move(call));
}

void Driver::Settle(CallPtr call, Result<std::string> result) {
  if (result.ok()) return call->done({Outcome::kOk, *std::move(result)});
  const Status why = result.status();
  if (why.outcome_unknown()) {
    return call->done(Failure(Outcome::kUnknown, "the outcome is unknown: " + why.message()));
  }
  switch (why.code()) {
    case StatusCode::kUnavailable:
    case StatusCode::kFailedPrecondition:
      // It has had no effect and never will, so another attempt is safe. If the node has stopped or
      // the time is over, that attempt gives the answer.
      call->refusal = why;
      if (!health_.ok() || env_.executor.Now() >= call->deadline) return Attempt(std::move(call));
      return waiting_.push_back(std::move(call));
    case StatusCode::kAborted:
      return call->done(Failure(Outcome::kRefused, why.message()));
    case StatusCode::kResourceExhausted:
      return call->done(Failure(Outcome::kBusy, why.message()));
    default:
      return call->done(Failure(Outcome::kFailed, why.message()));
  }
}

Reply Driver::ReplyForTimeout(const Call& call) const {
  if (call.refusal.code() == StatusCode::kFailedPrecondition) {
    // A client takes kRefused as final, but this node may only lag behind its NewClient.
    const bool command = std::holds_alternative<Command>(call.request);
    return Failure(command ? Outcome::kUnavailable : Outcome::kRefused, call.refusal.message());
  }
  if (founding_) {
    return Failure(Outcome::kUnavailable,
                   "this node has no data yet, and waits for " + founding_->Obstacles());
  }
  if (!session_) return Failure(Outcome::kUnavailable, "the node is restarting");
  return Failure(Outcome::kUnavailable, session_->Obstacles());
}

}  // namespace cairn::node
