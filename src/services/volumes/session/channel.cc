#include "src/services/volumes/session/channel.h"

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

#include "src/net/http/client/client.h"
#include "src/services/frontend/etcd/login_messages.h"

namespace cairn::volumes {
namespace {

constexpr size_t kLongestToken = 8 << 10;  // the headers of a call must fit into one frame
constexpr size_t kLongestReply = 16 << 20;
constexpr int kTicksOfSilence = 6;
// Tick ends the attempts.
constexpr RetryRule kSessionRetry{.timeout = RetryRule::kForever,
                                  .first_pause = env::milliseconds(5),
                                  .longest_pause = env::milliseconds(80)};

env::Duration TickLength(const SessionOptions& options) {
  return std::min(options.silence / kTicksOfSilence, options.timeout);
}

bool CountsAsUnanswered(const Channel::Question& question) {
  return !std::holds_alternative<Begin>(question.what);
}

}  // namespace

// Carries either a login or the session's stream. All calls of a connection have the same token.
class Channel::Connection final : private http::StreamReceiver, private http::UnaryReceiver {
 public:
  explicit Connection(Channel& channel)
      : channel_(&channel),
        grpc_(channel.env_, channel.env_.network.Connect(channel.rotation_.current()),
              GrpcOptions(channel), nullptr) {
    if (channel.token_) {
      stream_ = grpc_.OpenStream(grpc_.AddMethod(std::string(kSessionPath)), this);
    } else {
      grpc_.Unary(grpc_.AddMethod(std::string(etcd::kLoginPath)),
                  etcd::LoginRequest(channel.options_.user, channel.options_.password), this, 0);
    }
  }

  const http::GrpcClient& grpc() const { return grpc_; }
  bool streams() const { return stream_.value != 0; }
  void Send(std::string_view message) { grpc_.Send(stream_, message); }
  void Mute() { channel_ = nullptr; }

  bool has_served = false;

 private:
  static http::ClientOptions GrpcOptions(const Channel& channel) {
    http::ClientOptions options;
    options.max_message_bytes = kLongestReply;
    const std::string& volume = channel.options_.volume;
    if (!volume.empty()) options.metadata.emplace_back(kVolumeField, volume);
    if (!channel.token_.value_or("").empty()) {
      options.metadata.emplace_back(kTokenField, *channel.token_);
    }
    return options;
  }

  void OnMessage(std::string_view message) override {
    if (channel_ != nullptr) channel_->OnMessage(message);
  }
  void OnDone(const Status& status) override {
    if (channel_ != nullptr) channel_->OnEnd(status);
  }
  void OnReply(uint64_t, const Status& status, std::string_view message) override {
    if (channel_ != nullptr) channel_->OnLogin(status, message);
  }

  Channel* channel_;
  http::GrpcClient grpc_;
  http::ClientCallId stream_;
};

uint64_t NewRandomId(env::Executor& executor) {
  // Not from the executor's generator, which a forked or cloned process has too.
  std::array<char, sizeof(uint64_t)> bytes{};
  executor.FillSecret(bytes);
  return std::max<uint64_t>(std::bit_cast<uint64_t>(bytes), 1);
}

Channel::Channel(const env::Env& env, const SessionOptions& options, SessionStats& stats,
                 Owner& owner)
    : env_(env),
      options_(options),
      stats_(stats),
      owner_(owner),
      session_(NewRandomId(env.executor)),
      close_left_(env.executor, [this] { left_.clear(); }) {
  CHECK(!options.endpoints.empty());
  if (options.user.empty()) token_ = "";
}

Channel::~Channel() = default;

// ---- For the owner ----

void Channel::Ask(What what, std::string blocks) {
  if (!waits()) {
    progress_ = true;
    rotation_.ResetFailures();
    refusals_ = silences_ = 0;
    errors_ = {};
  }
  queued_ = false;
  questions_.push_back({std::move(what), std::move(blocks)});
  TickLater();
  if (connection_ == nullptr && !pause_.waiting()) Connect();
  SendUnsent();
}

void Channel::AbandonAll() {
  // The member still counts the others. A Begin may never get a reply.
  std::erase_if(questions_, [](const Question& q) { return q.tag == 0 || !CountsAsUnanswered(q); });
  for (Question& question : questions_) {
    question.wanted = false;
    std::string().swap(question.blocks);
  }
}

void Channel::set_holds_lock(bool holds) {
  holds_lock_ = holds;
  if (holds) last_sign_ = env_.executor.Now();
}

bool Channel::reconnects() const {
  return holds_lock_ && (!streams() || connection_->grpc().signs_of_life() == 0);
}

bool Channel::ShowLife() {
  if (!holds_lock_ || env_.executor.Now() < last_sign_ + options_.sign_of_life) return false;
  last_sign_ = env_.executor.Now();
  if (streams()) {
    Send(Alive{});
  } else if (connection_ == nullptr && !pause_.waiting()) {
    Connect();
  }
  return true;
}

void Channel::SendEnd() {
  holds_lock_ = false;
  if (streams()) Send(End{});
}

void Channel::StartOver() {
  Disconnect();
  pause_.Cancel();
  rotation_.Restart();
  refusals_ = silences_ = 0;
  errors_ = {};
  token_is_new_ = false;
  if (needs_stream()) Connect();
}

void Channel::ChangeIdentity() {
  AbandonAll();
  Disconnect();
  holds_lock_ = false;
  session_ = NewRandomId(env_.executor);
}

// ---- Sending ----

bool Channel::waits() const { return std::ranges::any_of(questions_, &Question::wanted); }

bool Channel::streams() const { return connection_ != nullptr && connection_->streams(); }

void Channel::Connect() {
  connection_ = std::make_unique<Connection>(*this);
  signs_ = UINT64_MAX;  // the tick that has begun does not count
  if (holds_lock_ && streams()) Send(Alive{});
  SendUnsent();
}

void Channel::Disconnect() {
  if (connection_ == nullptr) return;
  queued_ = false;
  connection_->Mute();
  left_.push_back(std::move(connection_));
  close_left_.Request();
  std::erase_if(questions_, [](const Question& question) { return !question.wanted; });
  for (Question& question : questions_) question.tag = 0;
}

void Channel::SendUnsent() {
  if (!streams()) return;
  size_t counted = 0;
  for (Question& question : questions_) {
    if (CountsAsUnanswered(question) && ++counted > kMaxUnanswered) return;
    if (question.tag != 0) continue;
    ++question.sends;
    question.tag = Send(question.what, question.blocks);
  }
}

uint64_t Channel::Send(const What& what, std::string_view blocks) {
  Encode(Request{session_, ++last_tag_, what}, &message_);
  message_ += blocks;
  connection_->Send(message_);
  ++stats_.requests;
  stats_.bytes_sent += message_.size();
  return last_tag_;
}

// ---- Receiving ----

void Channel::OnMessage(std::string_view message) {
  stats_.bytes_received += message.size();
  if (!Decode(message, &reply_)) {
    return Leave({StatusCode::kInternal, "the reply is malformed"}, Break::kRefusal);
  }
  ever_answered_ = true;
  const auto question = std::ranges::find(questions_, reply_.tag, &Question::tag);
  if (reply_.tag == 0 || question == questions_.end()) return;
  queued_ = reply_.outcome == Outcome::kQueued;
  if (reply_.outcome == Outcome::kWorking) return;
  if (question->wanted && reply_.outcome == Outcome::kUnavailable) {
    return Leave({StatusCode::kUnavailable, std::string(reply_.text)}, Break::kPassing);
  }
  if (question->wanted && reply_.outcome == Outcome::kLogIn) {
    return OnEnd({StatusCode::kUnauthenticated, std::string(reply_.text)});
  }
  progress_ = connection_->has_served = true;
  token_is_new_ = false;
  rotation_.ResetFailures();
  refusals_ = silences_ = 0;
  if (reply_.outcome == Outcome::kQueued) {
    if (question->wanted) owner_.OnQueued();
    return;
  }
  const Question answered = std::move(*question);
  questions_.erase(question);
  SendUnsent();
  if (answered.wanted) owner_.OnReply(answered, reply_);
}

void Channel::OnLogin(const Status& status, std::string_view answer) {
  if (status.code() == StatusCode::kInvalidArgument) {
    return Leave({StatusCode::kPermissionDenied,
                  "cannot log in as " + options_.user + ": " + status.message()},
                 Break::kFinal);
  }
  // A user does no harm while users are off.
  if (!status.ok() && status.code() != StatusCode::kFailedPrecondition) return OnEnd(status);
  std::string token = etcd::TokenOfLogin(answer);
  if (token.size() > kLongestToken) {
    return Leave({StatusCode::kInternal, "the token is too long"}, Break::kRefusal);
  }
  token_ = std::move(token);
  token_is_new_ = true;
  Disconnect();
  Connect();
}

void Channel::OnEnd(const Status& status) {
  const std::string& text = status.message();
  switch (status.code()) {
    case StatusCode::kUnauthenticated:
      if (options_.user.empty()) {
        return Leave({StatusCode::kPermissionDenied,
                      "give a user and a password, or a certificate of USER@" + options_.volume +
                          ": " + text},
                     Break::kFinal);
      }
      token_.reset();
      if (token_is_new_ || !streams()) {
        return Leave({StatusCode::kUnavailable, text}, Break::kPassing);
      }
      Disconnect();
      return Connect();
    case StatusCode::kNotFound:
    case StatusCode::kFailedPrecondition:
      return Leave({StatusCode::kNotFound, text}, Break::kRefusal);
    case StatusCode::kUnimplemented:
      return Leave({StatusCode::kUnimplemented, "this server has no volumes: " + text},
                   Break::kRefusal);
    case StatusCode::kInvalidArgument:
      return Leave({StatusCode::kInvalidArgument, text}, Break::kFinal);
    default:
      break;
  }
  // The member may have restarted since the last request. That is no reason to go elsewhere.
  if (connection_->has_served) {
    Disconnect();
    if (needs_stream()) Connect();
    return;
  }
  // Members that are down are waited for. Waiting would not mend a link with wrong settings of TLS.
  const bool wrong = !ever_answered_ && IsRefusedByTls(status);
  Leave({StatusCode::kUnavailable, status.reason(), status.ok() ? "the stream has ended" : text},
        wrong ? Break::kRefusal : Break::kPassing);
}

// ---- Failures ----

void Channel::Leave(const Status& why, Break kind) {
  const std::string& address = rotation_.current().text;
  const std::string_view host =
      std::string_view(address).substr(address.starts_with("tls:") ? 4 : 0);
  const bool named = why.message().find(host) != std::string::npos;
  const Status failure(why.code(), why.reason(),
                       named ? why.message() : std::string(host) + ": " + why.message());
  errors_.Note(rotation_.index(), failure);
  Disconnect();
  if (kind != Break::kFinal) rotation_.Advance();
  token_is_new_ = false;
  if (!needs_stream()) return;
  silences_ = kind == Break::kSilence ? silences_ + 1 : 0;
  refusals_ = kind == Break::kRefusal ? refusals_ + 1 : 0;
  if (kind == Break::kFinal) return owner_.OnFailure(failure);
  if (refusals_ >= options_.endpoints.size()) return owner_.OnFailure({why.code(), errors_.Text()});
  rotation_.CountFailure();
  const env::Duration pause = *kSessionRetry.PauseAfter(rotation_.failures(), rotation_.size());
  if (pause == env::Duration(0)) return Connect();
  pause_.After(pause, [this] {
    if (needs_stream()) Connect();
  });
}

void Channel::TickLater() {
  if (!tick_.waiting()) tick_.After(TickLength(options_), [this] { Tick(); });
}

void Channel::Tick() {
  if (!waits()) return;
  TickLater();
  const bool progress = std::exchange(progress_, false);
  waited_ = progress ? env::Duration(0) : waited_ + TickLength(options_);
  if (waited_ >= options_.timeout) {
    Disconnect();
    const auto millis = std::chrono::ceil<env::milliseconds>(options_.timeout).count();
    if (errors_.refused()) return owner_.OnFailure(errors_.Sum());
    return owner_.OnFailure(
        {StatusCode::kUnavailable, "no member has answered within " + std::to_string(millis) +
                                       " ms" + (errors_.empty() ? "" : "; " + errors_.Text())});
  }
  if (connection_ == nullptr) return;
  const uint64_t signs = connection_->grpc().signs_of_life();
  const bool heard = std::exchange(signs_, signs) != signs || progress;
  quiet_ = heard ? env::Duration(0) : quiet_ + TickLength(options_);
  // If all members seem silent, they or the line are slow. So is the check of a password.
  const bool slow = silences_ >= options_.endpoints.size() || (!streams() && signs > 0);
  if (quiet_ + TickLength(options_) / 2 >= options_.silence * (slow ? 3 : 1)) {
    return Leave({StatusCode::kUnavailable, "it is silent, or knows no leader"}, Break::kSilence);
  }
  ShowLife();
}

}  // namespace cairn::volumes
