#include "src/net/http/connection.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/net/http/client_end.h"
#include "src/net/http/http1_session.h"
#include "src/net/http/http2/http2_session.h"
#include "src/net/http/local_call.h"

namespace cairn::http {
namespace {

// How much to request from a session at a time, and how much a connection may write in one turn.
constexpr size_t kFillBytes = 128 << 10;
constexpr size_t kTurnBytes = 512 << 10;
// The first byte of a TLS connection. No request begins with it.
constexpr char kTlsHandshake = 0x16;
// The slowest fair pace, the time that a client has to begin, and the longest pause that it can earn.
constexpr env::Duration kTimePerByte = env::milliseconds(1);
constexpr env::Duration kTimeToBegin = env::seconds(1);
constexpr env::Duration kLongestPause = env::seconds(10);
// A socket reports room only when a third of its buffer is free, which may be megabytes. Trying to
// write shows sooner that a client reads. That must happen before the Room takes it for stalled.
constexpr env::Duration kRetryWriteAfter = env::seconds(1);

}  // namespace

ServerContext::ServerContext(const env::Env& e, const Options& o)
    : env(e),
      options(o),
      call_timers(e.executor, env::milliseconds(10)),
      connection_timers(e.executor, env::milliseconds(500)),
      http2(std::make_unique<Http2Shared>()) {}

ServerContext::~ServerContext() = default;

size_t ServerContext::CountedBytes() const {
  const size_t answers =
      std::min(stats.unsent_bytes + unseen_bytes, options.server_limit_bytes() / 4 * 3);
  return stats.budget_used - stats.unsent_bytes + answers;
}

bool ServerContext::Fits(size_t held, size_t bytes) const {
  const size_t most = options.server_limit_bytes();
  const size_t used = CountedBytes() + bytes;
  if (used > most || held + bytes > options.connection_budget_bytes) return false;
  // A connection may hold at most as much as is still free. So busy connections get equal shares,
  // and one more share stays free.
  return held == 0 || held + bytes <= most - used;
}

// Answers keep a quarter too, because calls must be answered before their requests free anything.
Room::Usage ServerContext::AnswerUsage() {
  if (update_unseen) update_unseen();
  const size_t credit = options.memory.credit();
  const size_t all = options.server_budget_bytes + credit;
  return {.unsent = stats.unsent_bytes + unseen_bytes,
          .limit = all - std::min(stats.budget_used - stats.unsent_bytes, all / 4 * 3),
          .client_limit = options.connection_budget_bytes + credit / 2};
}

bool ServerContext::HasRoomForConnection(size_t connections) {
  if (connections < options.max_connections) return true;
  if (!std::exchange(crowded, true)) {
    log::Warn("the connection limit is reached; idle or slow ones are closed, or else new ones",
              {{"connections", connections}});
  }
  return false;
}

// The warning is logged again only after there was some room.
void ServerContext::NoteConnections(size_t connections) {
  if (!crowded || connections >= options.max_connections * 9 / 10) return;
  crowded = false;
  log::Warn("there is room for connections again", {{"connections", connections}});
}

Result<std::unique_ptr<LocalCall>> ServerContext::StartLocal(const CallInfo& info,
                                                             LocalReceiver* receiver) {
  Method* method = router.FindMethod(info.path);
  if (method == nullptr) return Router::WhyMissing(info.path);
  return std::unique_ptr<LocalCall>(
      LocalSession::Start(env.executor, options, *method, info, receiver));
}

bool ClientMayHaveLeft(CallRef call) {
  const Session* session = call.session();
  if (session == nullptr || session->Cancelled(call)) return true;
  return session->connection() != nullptr && session->connection()->peer_has_closed();
}

Connection::Connection(ServerContext& server, std::unique_ptr<env::Stream> stream, std::string site)
    : server_(server),
      stream_(std::move(stream)),
      peer_(stream_->PeerName()),
      common_name_(stream_->PeerCommonName()),
      site_(std::move(site)),
      opened_(server.env.executor.Now()) {
  ++server_.stats.connections;
  ++server_.stats.connections_total;
  UpdateTimer();
  stream_->Start(this);
  if (server_.forwarding != nullptr) number_ = server_.forwarding->OnOpened(*this);
}

Connection::~Connection() {
  if (!closed_) Close();
  --server_.stats.connections;
}

void Connection::OnData(std::string_view bytes) {
  if (closed_) return;
  server_.stats.bytes_received += bytes.size();
  if (session_ == nullptr) {
    Detect(bytes);
  } else if (!session_->OnData(bytes)) {
    SetReading(false);
    MarkDirty();
  }
  Credit(bytes.size());
  UpdateTimer();
  if (server_.forwarding != nullptr && !closed_) server_.forwarding->OnRead(*this);
}

void Connection::Detect(std::string_view bytes) {
  std::string joined;
  if (!preface_.empty()) {
    joined = std::move(preface_);
    preface_.clear();
    joined.append(bytes);
    bytes = joined;
  }
  if (bytes.front() == kTlsHandshake) WarnOfTls();
  const size_t known = std::min(bytes.size(), h2::kPreface.size());
  if (bytes.substr(0, known) != h2::kPreface.substr(0, known)) {
    session_ = server_.exchanges != nullptr ? NewExchangeSession(*this)
                                            : std::make_unique<Http1Session>(*this);
  } else if (known < h2::kPreface.size()) {
    preface_ = bytes;
    return;
  } else if (server_.options.http2) {
    session_ = std::make_unique<Http2Session>(*this);
    bytes.remove_prefix(known);
  } else {
    return Close();
  }
  if (server_.draining) session_->StartDrain();
  if (!session_->OnData(bytes)) SetReading(false);
  MarkDirty();
}

void Connection::WarnOfTls() {
  const auto left_out = server_.tls_limit.Allow(server_.env.executor.Now());
  if (!left_out) return;
  log::Warn("a client speaks TLS to an address without it; it needs http://",
            {{"remote-addr", peer_}, {"left-out", *left_out}});
}

void Connection::OnWritable() { MarkDirty(); }

void Connection::OnClosed(const Status&) { Close(); }

void Connection::MarkDirty() {
  if (dirty_) return;
  dirty_ = true;
  server_.dirty.push_back(this);
  server_.request_flush();
}

void Connection::Flush(std::string& scratch) {
  dirty_ = false;
  if (closed_) return;
  size_t written = 0;
  while (!closed_) {
    if (!unwritten_.empty()) {
      const std::string_view rest = std::string_view(unwritten_).substr(unwritten_begin_);
      const size_t taken = stream_->Write({&rest, 1});
      CountSent(taken);
      ReleaseAnswer(taken);
      unwritten_begin_ += taken;
      if (taken > 0) write_progress_ = server_.env.executor.Now();
      if (taken < rest.size()) break;
      std::string().swap(unwritten_);
      unwritten_begin_ = 0;
      written += taken;
    }
    if (session_ == nullptr) break;
    if (written >= kTurnBytes) {  // let other connections write too
      server_.env.executor.Post([ref = session_->self()] {
        if (Session* session = ref.session()) session->WantFlush();
      });
      break;
    }
    scratch.clear();
    session_->Fill(scratch, kFillBytes);
    if (scratch.empty()) {
      const std::span<const std::string_view> pieces = session_->Lend(kTurnBytes);
      if (pieces.empty()) {
        if (session_->finished()) Close();
        break;
      }
      written += WriteLent(pieces);
      if (lent_unwritten_) break;
      continue;
    }
    const std::string_view piece = scratch;
    const size_t taken = stream_->Write({&piece, 1});
    CountSent(taken);
    written += taken;
    if (taken < piece.size()) {
      unwritten_.assign(piece.substr(taken));
      ChargeAnswer(unwritten_.size());
      write_progress_ = server_.env.executor.Now();
      break;
    }
  }
  if (closed_) return;
  UpdateReading();
  UpdateTimer();
  if (server_.forwarding != nullptr) server_.forwarding->OnChanged(*this);
}

size_t Connection::WriteLent(std::span<const std::string_view> pieces) {
  size_t wanted = 0;
  for (const std::string_view piece : pieces) wanted += piece.size();
  const size_t taken = stream_->Write(pieces);
  CountSent(taken);
  if (taken > 0 || !lent_unwritten_) write_progress_ = server_.env.executor.Now();
  lent_unwritten_ = taken < wanted;
  session_->OnWritten(taken);
  return taken;
}

void Connection::StartDrain() {
  if (closed_) return;
  if (session_ == nullptr) {
    Close();
    return;
  }
  session_->StartDrain();
  MarkDirty();
}

void Connection::Close() {
  if (closed_) return;
  closed_ = true;
  Disarm();
  if (session_ != nullptr) session_->OnConnectionClosed();
  session_.reset();
  stream_->SetReading(false);
  ReleaseAnswer(unsent_);
  Release(charged_);
  if (server_.forwarding != nullptr) server_.forwarding->OnClosed(*this);
  MarkDirty();  // the owner finds it there and destroys it
}

env::Time Connection::IdleSince() const {
  if (closed_ || unwritten()) return env::Time::Never();
  return session_ != nullptr ? session_->IdleSince() : opened_;
}

env::Time Connection::SlowSince() const {
  // Output that awaits the end of the turn has not been offered to the client yet.
  if (closed_ || dirty_ || due_ > server_.env.executor.Now()) return env::Time::Never();
  const bool awaited = unwritten() || (reading_ && session_ != nullptr && session_->AwaitsClient());
  return awaited ? due_ : env::Time::Never();
}

void Connection::ExpectClient() {
  due_ = std::max(due_, server_.env.executor.Now() + kTimeToBegin);
}

// The debt is limited too, so a client that speeds up is soon safe again.
void Connection::Credit(size_t bytes) {
  if (bytes == 0) return;
  const env::Time now = server_.env.executor.Now();
  const env::Duration earned = kTimePerByte * static_cast<int64_t>(bytes);
  due_ = std::min(std::max(due_, now - kLongestPause) + earned, now + kLongestPause);
}

void Connection::CountSent(size_t bytes) {
  server_.stats.bytes_sent += bytes;
  Credit(bytes);
}

bool Connection::TryCharge(size_t bytes) {
  if (!Fits(bytes)) {
    server_.options.memory.CountRefusal();
    return false;
  }
  Charge(bytes);
  return true;
}

void Connection::ChargeAnswer(size_t bytes) {
  Charge(bytes);
  unsent_ += bytes;
  server_.stats.unsent_bytes += bytes;
}

void Connection::ReleaseAnswer(size_t bytes) {
  if (bytes == 0) return;
  Release(bytes);
  unsent_ -= bytes;
  server_.stats.unsent_bytes -= bytes;
  server_.room.OnFreed();
}

bool Connection::MaybeCloseStalled(env::Duration time) {
  if (!unwritten() || server_.env.executor.Now() - write_progress_ < time) return false;
  NoteStalled();
  Close();
  return true;
}

void Connection::NoteStalled() {
  server_.options.memory.CountRefusal();
  const auto left_out = server_.stall_limit.Allow(server_.env.executor.Now());
  if (!left_out) return;
  log::Warn("ended calls that their client does not read, because others wait for the memory",
            {{"remote-addr", peer_}, {"left-out", *left_out}});
}

void Connection::Charge(size_t bytes) {
  charged_ += bytes;
  server_.stats.budget_used += bytes;
}

void Connection::Release(size_t bytes) {
  CHECK_LE(bytes, charged_);
  charged_ -= bytes;
  server_.stats.budget_used -= bytes;
}

void Connection::SetReading(bool on) {
  session_wants_reading_ = on;
  UpdateReading();
}

void Connection::UpdateReading() {
  if (closed_) return;
  // Do not read from a client that does not read its answers. Otherwise its requests would pile up
  // here.
  const bool on = session_wants_reading_ && !unwritten() && !held_;
  if (on == reading_) return;
  reading_ = on;
  if (on) ExpectClient();
  stream_->SetReading(on);
}

env::Time Connection::NextTimer() const {
  env::Time earliest =
      session_ != nullptr ? session_->NextTimer() : opened_ + server_.options.idle_request_timeout;
  if (unwritten()) {
    earliest = std::min({earliest, write_progress_ + server_.options.stalled_write_timeout,
                         server_.env.executor.Now() + kRetryWriteAfter});
  }
  return earliest;
}

void Connection::UpdateTimer() {
  if (closed_) return;
  // A timer that fires too early does nothing and is set again. So it only has to change if the new
  // time is earlier.
  const env::Time wanted = NextTimer();
  if (!armed() || wanted < at()) server_.connection_timers.Arm(*this, wanted);
}

void Connection::OnTimer() {
  const env::Time now = server_.env.executor.Now();
  const bool stalled =
      unwritten() && write_progress_ + server_.options.stalled_write_timeout <= now;
  const bool silent = session_ == nullptr && opened_ + server_.options.idle_request_timeout <= now;
  if (stalled || silent || (session_ != nullptr && !session_->OnTimer())) {
    Close();
    return;
  }
  if (unwritten()) MarkDirty();
  UpdateTimer();
}

}  // namespace cairn::http
