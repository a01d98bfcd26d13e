#include "src/services/s3/link/http_link.h"

#include <absl/strings/str_replace.h>

#include <utility>

namespace cairn::s3 {
namespace {

constexpr env::Duration kConnectTimeout = env::seconds(5);
constexpr env::Duration kAnswerTimeout = env::seconds(20);
constexpr env::Duration kPostTimeout = env::seconds(300);  // a gateway may read all of the input
// Load balancers send errors without a length, and some then keep the connection open.
constexpr env::Duration kUnsizedErrorTimeout = env::seconds(1);
constexpr uint64_t kMaxAnswerBytes = 64 << 20;

}  // namespace

Status HttpLink::Trust(const std::string& ca_file) {
  client::Options dialing;
  dialing.ca_file = ca_file;
  auto dialer = client::Dialer::Create({env_.executor, env_.files, *this}, std::move(dialing));
  if (!dialer.ok()) return dialer.status();
  dialer_ = *std::move(dialer);
  return OkStatus();
}

std::unique_ptr<env::Stream> HttpLink::Connect(const env::Address& address) {
  if (!proxy_) return env_.network.Connect(address);
  if (server_.tls()) return TunnelTo(address, *proxy_, env_.network);
  return env_.network.Connect(proxy_->url.ToAddress());
}

Result<ClientAnswer> HttpLink::Send(const client::WebUrl& to, const std::optional<Proxy>& proxy,
                                    std::string head, const RequestBody& body) {
  begun_ = false;
  options_.run_turn({});  // the clock, and the end of an idle connection
  if (options_.gives_up()) return Status(StatusCode::kCancelled, "interrupted");
  // Most proxies refuse a tunnel to any port but 443.
  if (proxy && !to.server.tls()) {
    head.insert(head.find(' ') + 1, "http://" + to.host);
    head.insert(head.size() - 2, proxy->login);
  }
  const bool may_take_long = head.starts_with("POST ") && !options_.foreign;
  const http::AnswerOptions reading{.head_request = head.starts_with("HEAD "),
                                    .takes_unsized = true,
                                    .max_body_bytes = kMaxAnswerBytes};
  const auto read_body = [this, &body](uint64_t offset) {
    Result<std::string> piece = body.read(offset);
    if (piece.ok()) return *std::move(piece);
    outcome_ = piece.status();
    return std::string();
  };
  std::unique_ptr<env::Stream> stream;
  if (!client_.is_open() || server_ != to.server) {
    client_.Close();
    server_ = to.server;
    proxy_ = proxy;
    stream = dialer_->DialHttp(server_);
  }
  begun_ = true;
  outcome_.reset();
  client_.Send(std::move(stream), {std::move(head), reading, body.size, read_body},
               [this](const Status& end) {
                 if (!outcome_) outcome_ = Explain(end);
               });
  Status outcome = AwaitAnswer(may_take_long ? kPostTimeout : kAnswerTimeout);
  if (outcome.ok()) return std::move(client_.reader().answer());
  client_.Close();
  if (outcome.code() != StatusCode::kUnavailable) return outcome;
  if (IsUnsizedError()) return std::move(client_.reader().answer());
  if (!proxy_) return outcome;
  return Status(outcome.code(), outcome.reason(),
                outcome.message() + " (through " + proxy_->url.text + ")");
}

Status HttpLink::AwaitAnswer(env::Duration timeout) {
  while (!outcome_) {
    if (IsUnsizedError()) timeout = kUnsizedErrorTimeout;
    const env::Time until = client_.moved() + (client_.connected() ? timeout : kConnectTimeout);
    if (options_.gives_up()) return {StatusCode::kCancelled, "interrupted"};
    if (Now() >= until) return {StatusCode::kUnavailable, "it does not answer"};
    options_.run_turn(until - Now());
  }
  return *outcome_;
}

Status HttpLink::Explain(const Status& outcome) const {
  if (outcome.ok()) return outcome;
  if (outcome.code() != StatusCode::kUnavailable)
    return {StatusCode::kUnknown, "its answer is not HTTP, or too large"};
  std::string reason = outcome.message();
  absl::StrReplaceAll({{"--trusted-ca-file", "AWS_CA_BUNDLE"}}, &reason);
  if (outcome.reason() == Reason::kUnknownCa && options_.foreign &&
      !dialer_->options().ca_file.empty())
    reason += "; if client.sh has set that to the cluster's own CA, unset it";
  return {StatusCode::kUnavailable, outcome.reason(), reason};
}

}  // namespace cairn::s3
