#include "src/net/http/exchange.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/check.h"
#include "src/base/ring.h"
#include "src/net/http/connection.h"
#include "src/net/http/http1_session.h"

namespace cairn::http {
namespace {

// An answer that comes before the body's end keeps the connection only if at most this much is
// left. With more, clients stop sending when they see the answer.
constexpr uint64_t kDroppedAndKeptBytes = 256 << 10;
// A refused client that goes on sending has at most this long to read the reason.
constexpr env::Duration kLongestLinger = env::seconds(30);
// An idle connection keeps no larger buffer.
constexpr size_t kKeptInputBytes = 16 << 10;
// As many as one sendmsg takes.
constexpr size_t kMostLentPieces = 1024;
// While memory is short. The connection tries to write at least once in this time.
constexpr env::Duration kUnreadAnswerTimeout = env::seconds(3);

// All its output goes through `pieces_`, and none through `out_`.
class ExchangeSession final : public Http1Session {
 public:
  explicit ExchangeSession(Connection& connection) : Http1Session(connection, &head_) {}

  static ExchangeSession* Of(CallRef ref) {
    auto* session = static_cast<ExchangeSession*>(ref.session());
    return session != nullptr && session->Current(ref) ? session : nullptr;
  }

  bool OnData(std::string_view bytes) override;
  void Fill(std::string& out, size_t limit) override;
  std::span<const std::string_view> Lend(size_t limit) override;
  void OnWritten(size_t bytes) override;
  bool OnTimer() override;
  size_t Backlog() const override { return unsent_; }

  void ReadBody();
  void PauseBody();
  // `body` is the whole body or empty.
  void BeginAnswer(int status, const AnswerFields& fields, uint64_t length, std::string_view body);
  size_t SendBody(std::span<const SharedBytes> pieces);

 private:
  enum class Flow : uint8_t { kUnasked, kFlowing, kPaused };

  // The next request waits until little is unsent, so a client that does not read costs little.
  bool Parses() const override {
    if (serving()) return body_open() && flow_ != Flow::kUnasked;
    return body_open() || unsent_ <= kPipelineBytes;
  }
  bool HoldsBack() const override { return serving() && body_open() && flow_ != Flow::kFlowing; }
  void ContinueUpload() override;
  void Refuse(int status) override;
  void SendAnswerStart() override {
    Queue(SharedBytes::Static(kAnswerStart));
    start_sent_ = true;
  }

  void StartExchange();
  void EndEmptyBody();
  bool AwaitsInvitation() const {
    return parser_->expects_continue && parser_->version >= 11 && !parser_->continued;
  }
  void Invite();
  // Decides what becomes of a body that the service has not read.
  void GiveUpBody();
  void Queue(SharedBytes piece);

  RawHead head_;
  RawRequest raw_;
  Flow flow_ = Flow::kUnasked;
  bool empty_body_ = false;   // the maker has not heard of its end yet
  uint64_t answer_left_ = 0;  // of the length
  Ring<SharedBytes> pieces_;
  size_t unsent_ = 0;  // in pieces_; charged
  std::vector<std::string_view> lent_;
  std::string text_;  // kept for its memory
};

bool ExchangeSession::OnData(std::string_view bytes) {
  const env::Time now = server_.env.executor.Now();
  if (closing_ && linger_until_ > now) {
    linger_until_ = std::min(now + kLinger, last_progress_ + kLongestLinger);
  }
  Http1Session::OnData(bytes);
  // The parser has no limit for the line that begins a chunk.
  if (body_open() && Parses() && input_.size() > server_.options.max_header_bytes) Refuse(400);
  return true;
}

// Otherwise clients that do not read would use up the budget, and all others would be refused.
bool ExchangeSession::OnTimer() {
  const bool unread = !serving() && connection_.unwritten() &&
                      server_.env.executor.Now() - last_progress_ >= kUnreadAnswerTimeout;
  if (!unread || server_.stats.budget_used <= server_.options.server_budget_bytes / 2)
    return Http1Session::OnTimer();
  server_.exchanges->OnAnswerDropped();
  return false;
}

void ExchangeSession::ContinueUpload() {
  if (request_ == Request::kArriving) return StartExchange();
  const std::string_view piece = std::exchange(parser_->upload_piece, {});
  const bool last = parser_->is_done();
  if (last) {
    request_ = Request::kEnded;
    serving_since_ = server_.env.executor.Now();
    if (!serving()) return EndAnswer();
  }
  if (maker_ != nullptr && flow_ != Flow::kUnasked && (last || !piece.empty())) {
    maker_->OnUpload(piece, last);
  }
}

void ExchangeSession::StartExchange() {
  // An answer that is complete but unsent has no maker that could count it.
  if (server_.stats.budget_used > server_.options.server_budget_bytes) return Refuse(503);
  AwaitAnswer();
  ++server_.stats.requests;
  empty_body_ = parser_->is_done();
  request_ = empty_body_ ? Request::kEnded : Request::kOpenBody;
  flow_ = Flow::kUnasked;
  keep_alive_ = parser_->keep_alive() && !server_.draining;
  raw_ = {.method = parser_->verb,
          .target = parser_->Target(),
          .fields = head_.Fields(),
          .chunked = parser_->chunked(),
          .encrypted = connection_.encrypted(),
          .peer = connection_.peer()};
  if (const auto length = parser_->content_length()) raw_.length = *length;
  server_.exchanges->OnRequest(raw_, Exchange(CurrentRef()));
  EndEmptyBody();
}

void ExchangeSession::EndEmptyBody() {
  if (maker_ == nullptr || flow_ == Flow::kUnasked || !std::exchange(empty_body_, false)) return;
  maker_->OnUpload({}, /*last=*/true);
}

void ExchangeSession::Invite() {
  if (!AwaitsInvitation() || streaming()) return;
  parser_->continued = true;
  Queue(SharedBytes::Static(kContinue));
}

void ExchangeSession::ReadBody() {
  if (std::exchange(flow_, Flow::kFlowing) == Flow::kFlowing) return;
  Invite();
  last_progress_ = server_.env.executor.Now();  // the client was waiting for us
  connection_.MarkDirty();                      // Fill goes on
}

void ExchangeSession::PauseBody() {
  if (flow_ != Flow::kFlowing) return;
  flow_ = Flow::kPaused;
  UpdateReading();
}

void ExchangeSession::GiveUpBody() {
  if (!body_open()) {
    // Without the invitation, botocore takes the next answer on this connection for this one.
    if (keep_alive_) Invite();
  } else if (AwaitsInvitation()) {
    // The next bytes may be the body or another request.
    keep_alive_ = false;
    AbandonBody();
  } else if (parser_->content_length_remaining().value_or(UINT64_MAX) > kDroppedAndKeptBytes) {
    keep_alive_ = false;
  }
}

void ExchangeSession::BeginAnswer(int status, const AnswerFields& fields, uint64_t length,
                                  std::string_view body) {
  if (streaming()) return;
  GiveUpBody();
  const bool has_length = status != 204 && status != 304;
  const bool has_body = has_length && parser_->verb != "HEAD";
  text_.clear();
  AppendStatusAndDate(status, text_);
  text_ += fields.text();
  answer_ = Answer::kWithLength;
  if (length == Exchange::kEndless) {
    keep_alive_ = false;
    answer_ = parser_->version >= 11 ? Answer::kInChunks : Answer::kUntilClose;
    if (answer_ == Answer::kInChunks) text_ += "\r\nTransfer-Encoding: chunked";
  } else if (has_length) {
    text_ += "\r\nContent-Length: ";
    text_ += std::to_string(length);
  }
  AppendConnection(text_);
  text_ += "\r\n\r\n";
  Queue(SharedBytes::Copy(text_));
  if (has_body) Queue(SharedBytes::Copy(body));
  answer_left_ = has_body ? length - body.size() : 0;
  if (answer_left_ == 0) EndAnswer();
}

size_t ExchangeSession::SendBody(std::span<const SharedBytes> pieces) {
  CHECK(streaming(), "Send needs Begin");
  for (const SharedBytes& piece : pieces) {
    CHECK_LE(piece.size(), answer_left_);
    answer_left_ -= piece.size();
    const bool framed = answer_ == Answer::kInChunks && !piece.empty();
    if (framed) Queue(SharedBytes::Copy(absl::StrCat(absl::Hex(piece.size()), "\r\n")));
    Queue(piece);
    if (framed) Queue(SharedBytes::Static("\r\n"));
  }
  if (answer_left_ == 0) EndAnswer();
  return unsent_;
}

void ExchangeSession::Queue(SharedBytes piece) {
  if (piece.empty()) return;
  connection_.Charge(piece.size());
  unsent_ += piece.size();
  pieces_.push_back(std::move(piece));
  connection_.MarkDirty();
}

void ExchangeSession::Refuse(int status) {
  const bool answered = streaming() || DropsUpload();
  answer_ = Answer::kNone;
  maker_.reset();
  request_ = Request::kEnded;
  keep_alive_ = false;
  linger_until_ = server_.env.executor.Now() + kLinger;
  if (!answered) {
    AwaitAnswer();
    server_.exchanges->OnRefused(status, Exchange(CurrentRef()));
  }
  EndAnswer();
}

void ExchangeSession::Fill(std::string& /*out*/, size_t /*limit*/) {
  EndEmptyBody();
  if (!input_.empty()) ParseInput();
  if (input_.empty() && input_.capacity() > kKeptInputBytes) std::string().swap(input_);
  UpdateReading();
}

std::span<const std::string_view> ExchangeSession::Lend(size_t limit) {
  lent_.clear();
  const size_t most = std::min(pieces_.size(), kMostLentPieces);
  for (size_t bytes = 0; lent_.size() < most && bytes < limit; bytes += lent_.back().size()) {
    lent_.push_back(pieces_[lent_.size()].view());
  }
  return lent_;
}

void ExchangeSession::OnWritten(size_t bytes) {
  if (bytes == 0) return;
  connection_.Release(bytes);
  unsent_ -= bytes;
  while (bytes > 0 && bytes >= pieces_.front().size()) {
    bytes -= pieces_.front().size();
    pieces_.pop_front();
  }
  if (bytes > 0) pieces_.front() = pieces_.front().Slice(bytes, pieces_.front().size() - bytes);
  if (!serving()) last_progress_ = server_.env.executor.Now();
  TellDrainedLater();
}

bool IsTokenCharacter(char c) {
  return absl::ascii_isalnum(c) ||
         std::string_view("-_.!#$%&'*+^`|~").find(c) != std::string_view::npos;
}

}  // namespace

AnswerFields& AnswerFields::Add(std::string_view name, std::string_view value) {
  if (text_.empty()) text_.reserve(512);  // enough for most answers
  text_ += "\r\n";
  const size_t name_at = text_.size();
  text_ += name;
  for (char& c : std::span(text_).subspan(name_at)) {
    if (!IsTokenCharacter(c)) c = '-';
  }
  text_ += ": ";
  const size_t value_at = text_.size();
  text_ += value;
  for (char& c : std::span(text_).subspan(value_at)) {
    if (absl::ascii_iscntrl(c) && c != '\t') c = ' ';
  }
  return *this;
}

AnswerFields& AnswerFields::Add(std::string_view name, uint64_t value) {
  return Add(name, std::to_string(value));
}

void Exchange::Attach(std::unique_ptr<AnswerMaker> maker) {
  if (ExchangeSession* s = ExchangeSession::Of(ref_)) s->Attach(ref_, std::move(maker));
}
void Exchange::ReadBody() {
  if (ExchangeSession* s = ExchangeSession::Of(ref_)) s->ReadBody();
}
void Exchange::PauseBody() {
  if (ExchangeSession* s = ExchangeSession::Of(ref_)) s->PauseBody();
}
void Exchange::Reply(int status, const AnswerFields& fields, std::string_view body) {
  if (ExchangeSession* s = ExchangeSession::Of(ref_)) {
    s->BeginAnswer(status, fields, body.size(), body);
  }
}
void Exchange::Begin(int status, const AnswerFields& fields, uint64_t length) {
  if (ExchangeSession* s = ExchangeSession::Of(ref_)) s->BeginAnswer(status, fields, length, {});
}
size_t Exchange::Send(std::span<const SharedBytes> pieces) {
  ExchangeSession* s = ExchangeSession::Of(ref_);
  return s == nullptr ? 0 : s->SendBody(pieces);
}
void Exchange::Break() {
  if (ExchangeSession* s = ExchangeSession::Of(ref_)) s->HttpBreak(ref_);
}
bool Exchange::ClientMayHaveLeft() const {
  const ExchangeSession* s = ExchangeSession::Of(ref_);
  return s != nullptr && s->ClientMayHaveLeft();
}
void Exchange::IfClientWaits(env::Task then) {
  if (ExchangeSession* s = ExchangeSession::Of(ref_)) s->IfClientWaits(std::move(then));
}
bool Exchange::ended() const { return ExchangeSession::Of(ref_) == nullptr; }

std::unique_ptr<Session> NewExchangeSession(Connection& connection) {
  return std::make_unique<ExchangeSession>(connection);
}

std::unique_ptr<Server> NewExchangeServer(const env::Env& env, Options options,
                                          ExchangeHandler* handler) {
  options.http2 = false;
  ServerContext* context = nullptr;
  std::unique_ptr<Server> server = NewServer(env, options, &context);
  context->exchanges = handler;
  return server;
}

}  // namespace cairn::http
