#include "src/services/s3/link/http_link.h"

#include <absl/strings/match.h>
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
  sent_ = false;
  options_.run_turn({});  // the clock, and the end of an idle connection
  if (options_.gives_up()) return Status(StatusCode::kCancelled, "interrupted");
  // Most proxies refuse a tunnel to any port but 443.
  if (proxy && !to.server.tls()) {
    head.insert(head.find(' ') + 1, "http://" + to.host);
    head.insert(head.size() - 2, proxy->login);
  }
  const bool may_take_long = head.starts_with("POST ") && !options_.foreign;
  reader_ = AnswerReader(head.starts_with("HEAD "), /*keep_body=*/true, /*takes_unsized=*/true);
  unsent_ = std::move(head);
  body_ = &body;
  read_ = 0;
  answered_ = false;
  failure_ = OkStatus();
  moved_ = Now();
  if (stream_ != nullptr && server_ == to.server) {
    OnWritable();
  } else {
    stream_.reset();
    connected_ = false;
    server_ = to.server;
    proxy_ = proxy;
    stream_ = dialer_->DialHttp(server_);
    stream_->Start(this);
  }
  AwaitAnswer(may_take_long ? kPostTimeout : kAnswerTimeout);
  body_ = nullptr;
  const std::string connection(reader_.answer().Header("connection").value_or(""));
  if (!reader_.done() || !sent_ || absl::EqualsIgnoreCase(connection, "close")) stream_.reset();
  if (answered_) return std::move(reader_.answer());
  if (!proxy_ || failure_.code() != StatusCode::kUnavailable) return failure_;
  return Status(failure_.code(), failure_.message() + " (through " + proxy_->url.text + ")");
}

void HttpLink::AwaitAnswer(env::Duration timeout) {
  while (failure_.ok() && !answered_) {
    if (IsUnsizedError()) timeout = kUnsizedErrorTimeout;
    const env::Time until = moved_ + (connected_ ? timeout : kConnectTimeout);
    if (options_.gives_up()) {
      failure_ = {StatusCode::kCancelled, "interrupted"};
    } else if (Now() >= until) {
      answered_ = IsUnsizedError();
      failure_ = {StatusCode::kUnavailable, "it does not answer"};
    } else {
      options_.run_turn(until - Now());
    }
  }
}

void HttpLink::OnConnected() {
  connected_ = true;
  OnWritable();
}

void HttpLink::OnWritable() {
  while (body_ != nullptr && failure_.ok() && !answered_) {
    if (read_ < body_->size && (unsent_.empty() || read_ == 0)) {
      const Result<std::string> piece = body_->read(read_);
      failure_ = piece.status();
      if (!piece.ok()) return;
      unsent_ += *piece;
      read_ += piece->size();
    }
    if (unsent_.empty()) return;
    const std::string_view bytes = unsent_;
    unsent_.erase(0, stream_->Write({&bytes, 1}));
    moved_ = Now();
    if (!unsent_.empty()) return;
    sent_ = read_ == body_->size;
  }
}

void HttpLink::OnData(std::string_view bytes) {
  moved_ = Now();
  if (answered_) return;
  reader_.Feed(bytes);
  answered_ = reader_.done();
  if (reader_.failed() || reader_.body_bytes() > kMaxAnswerBytes)
    failure_ = {StatusCode::kUnknown, "its answer is not HTTP, or too large"};
}

void HttpLink::OnClosed(const Status& why) {
  stream_.reset();
  if (answered_ || !failure_.ok()) return;
  answered_ = IsUnsizedError() || (reader_.unsized() && why.ok());
  std::string reason = why.ok() ? "it has closed the connection" : why.message();
  const bool distrusted =
      absl::StrReplaceAll({{"--trusted-ca-file", "AWS_CA_BUNDLE"}}, &reason) > 0;
  if (distrusted && options_.foreign && !dialer_->options().ca_file.empty())
    reason += "; if client.sh has set that to the cluster's own CA, unset it";
  failure_ = {StatusCode::kUnavailable, reason};
}

}  // namespace cairn::s3
