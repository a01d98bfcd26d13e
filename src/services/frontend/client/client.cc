#include "src/services/frontend/client/client.h"

#include <algorithm>
#include <map>
#include <utility>

#include "src/base/fixed_words.h"
#include "src/env/timer.h"
#include "src/net/http/client/client.h"
#include "src/services/frontend/command.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/etcd/login_messages.h"

namespace cairn::client {
namespace {

constexpr int kUnauthorized = 401;
// Any answer to it shows that the server lives, also an error.
constexpr char kProbePath[] = "/grpc.health.v1.Health/Check";

std::string HostOf(const membership::Url& endpoint) {
  if (endpoint.port.empty()) return "localhost";  // a path is not a valid host
  return endpoint.text.substr(endpoint.text.find("//") + 2);
}

// etcd has no codes of their own for these errors. The last one comes if somebody has switched
// authentication on since the login.
bool RefusesToken(const Status& status) {
  return status.code() == StatusCode::kUnauthenticated ||
         etcd::IsEtcdError(status, Reason::kOldAuthRevision) ||
         etcd::IsEtcdError(status, Reason::kUserEmpty);
}

}  // namespace

struct Client::Request {
  std::string path;
  std::string message;
  std::optional<Requests> streaming = {};
  OnMessage on_message = nullptr;
  OnReply done = nullptr;  // for a stream, with an empty message
  bool may_repeat = true;
};

// One connection. All its calls carry the same token.
class Client::Channel final : private http::UnaryReceiver {
 public:
  Channel(Dialer& dialer, const membership::Url& endpoint, const std::string& token)
      : executor_(dialer.env().executor),
        options_(dialer.options()),
        token_(token),
        grpc_(dialer.env(), dialer.DialGrpc(endpoint), GrpcOptions(endpoint, token, options_.store),
              nullptr) {}

  bool Takes(const std::string& token) const { return grpc_.open() && !silent_ && token == token_; }
  // A call counts until its callback has returned.
  bool idle() const { return calls_.empty(); }

  void Start(const Request& request, OnMessage on_message, Client::OnReply done) {
    const auto call = calls_.emplace(calls_.end());
    call->on_message = [this, next = std::move(on_message)](std::string_view message) mutable {
      heard_ = true;
      next(message);
    };
    call->done = [this, call, done = std::move(done)](Result<std::string> answer) mutable {
      answered_ = true;
      if (answer.status().code() == StatusCode::kDeadlineExceeded) silent_ = true;
      done(std::move(answer));
      calls_.erase(call);
    };
    if (!request.streaming) {
      grpc_.Unary(MethodOf(request.path), request.message, &*call, 0, Timeout());
      return;
    }
    call->stream = grpc_.OpenStream(MethodOf(request.path), &*call);
    grpc_.Send(call->stream, request.message);
    if (request.streaming == Requests::kClosed) grpc_.HalfClose(call->stream);
    if (!std::exchange(polling_, true)) PollLater();
  }

 private:
  struct Call final : http::UnaryReceiver, http::StreamReceiver {
    void OnMessage(std::string_view message) override { on_message(message); }
    void OnDone(const Status& status) override { OnReply(0, status, ""); }
    void OnReply(uint64_t, const Status& status, std::string_view message) override {
      Client::OnReply last = std::move(done);  // it destroys this call
      last(status.ok() ? Result<std::string>(std::string(message))
                       : frontend::WithClientFlags(WithReason(status)));
    }
    Client::OnMessage on_message;
    Client::OnReply done;
    http::ClientCallId stream;  // none for a unary call
  };

  http::ClientMethod MethodOf(const std::string& path) {
    const auto [method, is_new] = methods_.try_emplace(path);
    if (is_new) method->second = grpc_.AddMethod(path);
    return method->second;
  }
  env::Duration Timeout() const {
    return options_.command_timeout + (answered_ ? env::Duration(0) : options_.dial_timeout);
  }
  std::list<Call>::iterator FirstStream() {
    return std::ranges::find_if(calls_, [](const Call& call) { return call.stream.value != 0; });
  }

  // The connection to a stopped process stays open, and so would its streams.
  void PollLater() {
    heard_ = false;
    poll_.At(executor_.NowExact() + options_.command_timeout, [this] {
      polling_ = FirstStream() != calls_.end();
      if (!polling_) return;
      if (heard_) return PollLater();
      grpc_.Unary(MethodOf(kProbePath), "", this, 0, Timeout());
    });
  }
  // The answer to the probe.
  void OnReply(uint64_t, const Status& status, std::string_view) override {
    answered_ = true;
    if (status.code() != StatusCode::kDeadlineExceeded || heard_) return PollLater();
    silent_ = true;
    for (auto call = FirstStream(); call != calls_.end(); call = FirstStream()) {
      grpc_.Cancel(call->stream);
      call->OnDone({StatusCode::kDeadlineExceeded, "the server has stopped answering"});
    }
  }

  static http::ClientOptions GrpcOptions(const membership::Url& endpoint, const std::string& token,
                                         const std::string& store) {
    http::ClientOptions options;
    options.authority = HostOf(endpoint);
    if (!token.empty()) options.metadata = {{"token", token}};
    if (!store.empty()) options.metadata.emplace_back("cairn-store", store);
    return options;
  }

  env::Executor& executor_;
  const Options& options_;
  const std::string token_;
  bool answered_ = false;
  bool silent_ = false;   // a call has timed out, so the connection may be dead
  bool polling_ = false;  // poll_ runs, or a probe is under way
  bool heard_ = false;    // a stream has brought a message since the last poll
  env::Timer poll_{executor_};
  std::map<std::string, http::ClientMethod> methods_;
  std::list<Call> calls_;
  http::GrpcClient grpc_;
};

Client::Client(Dialer& dialer, membership::Url endpoint)
    : dialer_(dialer), endpoint_(std::move(endpoint)) {}

Client::~Client() = default;

void Client::Call(std::string path, std::string request, OnReply done) {
  Send(std::make_shared<Request>(
      Request{.path = std::move(path), .message = std::move(request), .done = std::move(done)}));
}

void Client::Stream(std::string path, std::string request, Requests requests, OnMessage on_message,
                    OnDone done) {
  Send(std::make_shared<Request>(Request{
      std::move(path), std::move(request), requests, std::move(on_message),
      [done = std::move(done)](const Result<std::string>& end) mutable { done(end.status()); }}));
}

void Client::Get(std::string path, HttpFetch::Done done) {
  SendGet(std::move(path), /*may_repeat=*/true, std::move(done));
}

void Client::Send(const std::shared_ptr<Request>& request) {
  LogIn([this, request](const Status& logged_in) {
    if (!logged_in.ok()) return request->done(logged_in);
    const auto on_message = [request](std::string_view message) {
      request->may_repeat = false;
      request->on_message(message);
    };
    const auto done = [this, request, token = *token_](Result<std::string> answer) {
      if (!RefusesToken(answer.status()) || !std::exchange(request->may_repeat, false)) {
        return request->done(std::move(answer));
      }
      Forget(token);
      Send(request);
    };
    ChannelWith(*token_).Start(*request, on_message, done);
  });
}

void Client::SendGet(std::string path, bool may_repeat, HttpFetch::Done done) {
  LogIn([this, path = std::move(path), may_repeat,
         done = std::move(done)](const Status& logged_in) mutable {
    if (!logged_in.ok()) return done(logged_in);
    const Options& options = dialer_.options();
    const HttpFetch::Request request{HostOf(endpoint_), path, *token_,
                                     options.dial_timeout + options.command_timeout};
    const auto get = gets_.emplace(gets_.end());
    auto on_answer = [this, get, request, may_repeat,
                      done = std::move(done)](Result<http::ClientAnswer> answer) mutable {
      gets_.erase(get);
      if (!answer.ok()) return done(frontend::WithClientFlags(answer.status()));
      if (answer->status != kUnauthorized || !may_repeat) return done(std::move(answer));
      Forget(request.token);
      SendGet(request.path, /*may_repeat=*/false, std::move(done));
    };
    *get = std::make_unique<HttpFetch>(dialer_.env().executor, dialer_.DialHttp(endpoint_), request,
                                       std::move(on_answer));
  });
}

void Client::LogIn(OnDone next) {
  const Options& options = dialer_.options();
  if (options.user.empty()) token_ = "";
  if (token_) return next(OkStatus());
  awaiting_login_.push_back(std::move(next));
  if (awaiting_login_.size() > 1) return;
  const Request request{.path = std::string(etcd::kLoginPath),
                        .message = etcd::LoginRequest(options.user, options.password)};
  ChannelWith("").Start(request, nullptr,
                        [this](const Result<std::string>& answer) { OnLoggedIn(answer); });
}

void Client::OnLoggedIn(const Result<std::string>& answer) {
  Status status = answer.status();
  // As with etcdctl, a user does no harm while authentication is off.
  if (etcd::IsEtcdError(status, Reason::kAuthNotEnabled)) status = OkStatus();
  if (status.ok()) token_ = answer.ok() ? etcd::TokenOfLogin(*answer) : "";
  for (OnDone& next : std::exchange(awaiting_login_, {})) next(status);
}

void Client::Forget(const std::string& refused_token) {
  if (token_ == refused_token) token_.reset();
}

Client::Channel& Client::ChannelWith(const std::string& token) {
  if (channels_.empty() || !channels_.back()->Takes(token)) {
    std::erase_if(channels_, [](const auto& channel) { return channel->idle(); });
    channels_.push_back(std::make_unique<Channel>(dialer_, endpoint_, token));
  }
  return *channels_.back();
}

}  // namespace cairn::client
