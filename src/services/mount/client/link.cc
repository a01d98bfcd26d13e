#include "src/services/mount/client/link.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/services/mount/wire/side_channel.h"

namespace cairn::mount {
namespace {

constexpr int kTicksPerSilence = 4;
constexpr int kMostSilences = 4;
// Disks may be slow, so the data connection gets much longer.
constexpr int kStalledTicks = 30 * kTicksPerSilence;

}  // namespace

GatewaySession::GatewaySession(Context& context, env::Network& network, Events& events)
    : context_(context),
      network_(network),
      events_(events),
      gateways_(context.options.gateways),
      password_(context.options.password) {}

void GatewaySession::Start() {
  CHECK(!gateways_.empty());
  start_deadline_ = context_.executor.Now() + context_.options.start_timeout;
  Connect();
  Tick();
}

void GatewaySession::Leave() {
  leaving_ = true;
  lease_until_ = {};
  Send(wire::Goodbye{});
}

void GatewaySession::Close() {
  closed_ = true;
  lease_until_ = {};
  Disconnect();
}

void GatewaySession::GiveUpSite(const std::string& why) {
  if (closed_) return;
  Close();
  events_.OnDenied({.cause = wire::Farewell::Cause::kFenced, .message = why});
}

void GatewaySession::SetGateways(std::vector<env::Address> gateways) {
  CHECK(!gateways.empty());
  gateways_ = std::move(gateways);
}

void GatewaySession::Fail(const Status& why) {
  Close();
  events_.OnFailed(why);
}

bool GatewaySession::HasLease() const {
  if (MUTATION("mount-lease-ignored")) return lease_until_ != env::Time{};
  return context_.executor.BootTime() < lease_until_;
}

env::Duration GatewaySession::cache_timeout() const {
  return std::min<env::Duration>(lease_ / 10, env::seconds(1));
}

env::Duration GatewaySession::long_timeout() const {
  if (MUTATION("mount-kernel-outlasts-lease")) return lease_ / 2;
  return std::min(lease_ / 2, lease_until_ - context_.executor.BootTime() + cache_timeout());
}

// ---- Connections ----

// A gateway keeps room for the extra connections of each mount that could open them.
uint32_t GatewaySession::WantedVersion() const {
  const ClientOptions& options = context_.options;
  return options.side_loops.empty() && options.snapshot.empty() ? wire::kOldestProtocolVersion
                                                                : wire::kProtocolVersion;
}

void GatewaySession::Connect() {
  if (closed_ || control_ != nullptr) return;
  const ClientOptions& options = context_.options;
  silent_ticks_ = 0;
  address_ = rotation_.current();
  control_ = std::make_unique<wire::Channel>(context_.executor, network_, address_, receiver_);
  control_->Send(wire::Hello{.version = WantedVersion(),
                             .name = options.name,
                             .user = options.user,
                             .password = password_,
                             .host = options.host,
                             .read_only = options.read_only,
                             .identity = identity_,
                             .session = session_,
                             .path = options.path,
                             .root = root_,
                             .snapshot = options.snapshot,
                             .snapshot_number = context_.snapshot_inodes.mounted()});
}

void GatewaySession::Join(const wire::Welcome& welcome) {
  data_ = std::make_unique<wire::Channel>(context_.executor, network_, address_, receiver_);
  data_->Send(wire::Join{welcome.ticket});
  for (const SideLoop* loop : context_.options.side_loops) {
    if (extra_.size() == welcome.extra_connections) break;
    const auto open = [loop, address = address_](wire::FrameStream::Handler& handler) {
      return std::make_unique<wire::Channel>(loop->objects.side(), loop->network, address, handler);
    };
    extra_.push_back(std::make_unique<wire::SideChannel>(loop->objects, open, receiver_));
    extra_.back()->Send(wire::Join{welcome.ticket});
  }
}

wire::FrameStream& GatewaySession::ChooseConnection(size_t bytes) {
  if (extra_.empty() || bytes < context_.options.side_bytes) return *data_;
  return *extra_[next_extra_++ % extra_.size()];
}

void GatewaySession::Disconnect() {
  control_.reset();
  data_.reset();
  extra_.clear();
  keep_alive_ = 0;
  stalled_ticks_ = 0;
  open_reads_ = 0;
  unsent_reads_.clear();
}

void GatewaySession::TryNext(const Status& why, env::Duration pause) {
  const std::string problem = address_.text + ": " + why.message();
  errors_.Note(rotation_.index(), {why.code(), why.reason(), problem});
  if (started_ && !leaving_ && (rotation_.failed_rounds() == 0 || rotation_.failures() % 256 == 0))
    log::Warn("the mount tries another gateway", {{"problem", problem}});
  Disconnect();
  // A certificate that was revoked or has expired gets no Farewell.
  if (started_ && why.reason() == Reason::kTlsMismatch)
    OnDenial({.cause = wire::Farewell::Cause::kDenied, .message = problem});
  rotation_.FailOver();
  if (rotation_.round_ended()) pause = std::max(pause, context_.options.silence / 10);
  context_.After(pause, [this] { Connect(); });
}

void GatewaySession::Tick() {
  if (closed_) return;
  const env::Duration tick = context_.options.silence / kTicksPerSilence;
  context_.After(tick, [this] { Tick(); });
  if (!started_ && context_.executor.Now() >= start_deadline_) {
    if (IsRefusedByTls(errors_.Sum())) return Fail(errors_.Sum());
    const std::string problems = errors_.empty() ? address_.text + ": no answer" : errors_.Text();
    return Fail({StatusCode::kUnavailable,
                 "no member serves the file system (" + problems +
                     "); check that a majority of the members runs, with --listen-mount-urls"});
  }
  if (control_ == nullptr) return;

  const bool awaits_data = open_reads_ > 0 || (linked() && confirmed_ < last_change_);
  stalled_ticks_ = awaits_data ? stalled_ticks_ + 1 : 0;
  if (stalled_ticks_ > kStalledTicks)
    return TryNext({StatusCode::kDeadlineExceeded, "reads or writes make no progress"});
  if (!linked() || keep_alive_ != 0) {
    if (++silent_ticks_ < silences_allowed_ * kTicksPerSilence) return;
    // If all gateways are silent, the cluster may just be slow.
    if ((rotation_.failures() + 1) % gateways_.size() == 0)
      silences_allowed_ = std::min(2 * silences_allowed_, kMostSilences);
    return TryNext({StatusCode::kDeadlineExceeded, "no answer"});
  }
  if (awaits_data || !questions_.empty() || events_.IsWaiting() || !HasLease() ||
      context_.executor.BootTime() - keep_alive_sent_ + tick > lease_ / 5) {
    SendKeepAlive();
  }
}

void GatewaySession::SendKeepAlive() {
  keep_alive_ = ++last_call_;
  keep_alive_sent_ = context_.executor.BootTime();
  silent_ticks_ = 0;
  Send(wire::KeepAlive{keep_alive_});
}

void GatewaySession::EndSession(const std::string& why) {
  Disconnect();
  session_ = {};
  lease_until_ = {};
  questions_.clear();
  closed_ = leaving_;
  events_.OnSessionEnded(why);
  context_.After(context_.options.silence / 100, [this] { Connect(); });
}

// ---- Frames to the gateway ----

void GatewaySession::Send(const wire::Frame& frame) {
  if (linked()) control_->Send(frame);
}

void GatewaySession::SendChange(uint64_t number, std::string_view frame,
                                std::span<const SharedBytes> data) {
  if (!linked()) return;
  last_change_ = number;
  ChooseConnection(wire::SizeOf(data)).SendEncoded(frame, data);
}

void GatewaySession::AddQuestion(wire::Frame frame, OnAnswer on_answer) {
  if (linked()) SendQuestion(last_call_, frame);
  questions_.emplace(last_call_, OpenQuestion{std::move(frame), std::move(on_answer)});
}

void GatewaySession::SendQuestion(uint64_t call, const wire::Frame& frame) {
  const auto* read = std::get_if<wire::Read>(&frame);
  if (read == nullptr) return control_->Send(frame);
  if (open_reads_ == wire::kMaxOpenReads) return unsent_reads_.push_back(call);
  ++open_reads_;
  ChooseConnection(read->length).Send(frame);
}

// ---- Frames from the gateway ----

void GatewaySession::Receiver::OnFrame(wire::Frame&& frame, SharedBytes data) {
  if (!link.OnFrame(frame, data))
    link.TryNext({StatusCode::kInternal, "it does not follow the mount protocol"});
}

bool GatewaySession::OnFrame(wire::Frame& frame, SharedBytes& data) {
  if (const auto* farewell = std::get_if<wire::Farewell>(&frame)) {
    OnFarewell(*farewell);
  } else if (!linked()) {
    const auto* welcome = std::get_if<wire::Welcome>(&frame);
    return welcome != nullptr && OnWelcome(*welcome);
  } else if (const auto* alive = std::get_if<wire::Alive>(&frame)) {
    OnAlive(*alive);
  } else if (auto* granted = std::get_if<wire::Granted>(&frame)) {
    events_.OnGranted(std::move(*granted));
  } else if (const auto* revoke = std::get_if<wire::Revoke>(&frame)) {
    events_.OnRevoke(*revoke);
  } else if (const auto* flush = std::get_if<wire::Flush>(&frame)) {
    events_.OnFlush(flush->number);
  } else if (const auto* confirmed = std::get_if<wire::Confirmed>(&frame)) {
    silent_ticks_ = stalled_ticks_ = 0;
    confirmed_ = std::max(confirmed_, confirmed->number);
    return confirmed_ <= last_change_ && events_.OnConfirmed(confirmed_);
  } else {
    const auto call_of = [](const auto& answer) -> uint64_t {
      if constexpr (requires { answer.call; }) {
        return answer.call;
      } else {
        return 0;
      }
    };
    return OnAnswerTo(std::visit(call_of, frame), frame, data);
  }
  return true;
}

bool GatewaySession::OnAnswerTo(uint64_t call, wire::Frame& frame, SharedBytes& data) {
  auto question = questions_.extract(call);
  if (question.empty()) return false;
  if (!question.mapped().on_answer(frame, data)) {
    questions_.insert(std::move(question));
    return false;
  }
  if (!std::holds_alternative<wire::Data>(frame)) return true;
  if (std::erase(unsent_reads_, call) > 0) return false;
  stalled_ticks_ = 0;
  --open_reads_;
  if (!unsent_reads_.empty()) {
    const uint64_t next = unsent_reads_.front();
    unsent_reads_.pop_front();
    SendQuestion(next, questions_.at(next).frame);
  }
  return true;
}

bool GatewaySession::OnWelcome(const wire::Welcome& welcome) {
  const bool resumed = session_ != SessionId();
  if (welcome.session == SessionId() || welcome.lease_ms == 0) return false;
  if (resumed && (welcome.session != session_ || welcome.identity != identity_)) return false;
  if (resumed && welcome.read_only && !read_only_) {
    EndSession("the user may no longer write");
    return true;
  }
  ++context_.stats.links;
  denied_since_.reset();
  identity_ = welcome.identity;
  session_ = welcome.session;
  read_only_ = welcome.read_only;
  root_ = welcome.root;
  context_.snapshot_inodes.SetMounted(welcome.snapshot);
  squashed_ = welcome.squashed;
  lease_ = env::milliseconds(welcome.lease_ms);
  last_change_ = confirmed_ = welcome.applied;
  Join(welcome);
  SendKeepAlive();
  for (const auto& [call, question] : questions_) SendQuestion(call, question.frame);
  if (leaving_) Send(wire::Goodbye{});
  return events_.OnLinked(welcome.applied);
}

void GatewaySession::OnFarewell(const wire::Farewell& farewell) {
  using Cause = wire::Farewell::Cause;
  switch (farewell.cause) {
    case Cause::kElsewhere:
      return TryNext({StatusCode::kAborted, farewell.message});
    case Cause::kSessionEnded:
      return EndSession(farewell.message);
    case Cause::kNotFound:
      return Fail({StatusCode::kNotFound, farewell.message});
    case Cause::kDenied:
    case Cause::kFenced:
    case Cause::kVersion:
      if (started_ && farewell.cause != Cause::kVersion) OnDenial(farewell);
      if (started_)
        return TryNext({StatusCode::kAborted, farewell.message}, context_.options.silence);
      return Fail({farewell.cause == Cause::kDenied ? StatusCode::kPermissionDenied
                                                    : StatusCode::kFailedPrecondition,
                   farewell.message});
  }
}

void GatewaySession::OnDenial(const wire::Farewell& farewell) {
  const ClientOptions& options = context_.options;
  lease_until_ = std::min(lease_until_, context_.executor.BootTime());  // no call passes meanwhile
  if (options.new_password) password_ = options.new_password();
  if (!denied_since_) denied_since_ = context_.executor.Now();
  if (context_.executor.Now() - *denied_since_ >= options.denial_timeout)
    events_.OnDenied(farewell);
}

void GatewaySession::OnAlive(const wire::Alive& alive) {
  if (!alive.space.upgraded)
    return TryNext({StatusCode::kAborted,
                    "the file system has the format of release 0.3.0; upgrade all members first"},
                   context_.options.silence);
  space_ = alive.space;
  events_.OnPause(wire::PauseOf(space_));
  // The gateway is there, but the session may have taken locks to release. The next tick asks again.
  if (alive.call == 0 && !HasLease()) keep_alive_ = 0;
  if (alive.call == 0 || alive.call != keep_alive_) return;
  keep_alive_ = 0;
  if (leaving_) return;
  if (started_ && rotation_.failures() > 0)
    log::Info("the mount is served", {{"gateway", address_.text}});
  rotation_.ResetFailures();
  silences_allowed_ = 1;
  // The margin covers the kernel's timeouts, the drift of clocks, and a short pause before a reply.
  lease_until_ = keep_alive_sent_ + (lease_ - lease_ / 5);
  if (!HasLease()) return SendKeepAlive();
  started_ = true;
  events_.OnRenewed();
}

}  // namespace cairn::mount
