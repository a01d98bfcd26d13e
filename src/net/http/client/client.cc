#include "src/net/http/client/client.h"

#include <algorithm>

#include "src/base/check.h"
#include "src/net/http/grpc.h"

namespace cairn::http {
namespace {

// How much a server may send before we grant more credit, for one answer and for all together.
// Answers are passed on as they arrive, so this does not limit our memory. We grant more credit
// after half is used.
constexpr uint32_t kAnswerWindow = 16 << 20;
constexpr uint32_t kAllAnswersWindow = 1 << 30;
constexpr size_t kKeptBufferBytes = 64 << 10;
// The least that RFC 9113 recommends a server to allow.
constexpr uint32_t kStreamsBeforeSettings = 100;

void AppendWithPrefix(std::string_view message, std::string& to) {
  char prefix[kGrpcPrefixBytes];
  WriteGrpcPrefix(prefix, static_cast<uint32_t>(message.size()));
  to.append(prefix, sizeof prefix).append(message);
}

// Whether `data` starts with a complete message and its prefix.
bool HoldsMessage(std::string_view data) {
  return data.size() >= kGrpcPrefixBytes &&
         data.size() - kGrpcPrefixBytes >= ReadGrpcPrefix(data.data()).length;
}

Status StatusOfReset(uint32_t error) {
  const std::string what = "the server reset the stream, HTTP/2 error " + std::to_string(error);
  switch (error) {
    case 7:
      return Status(StatusCode::kUnavailable, what);  // REFUSED_STREAM: the server has done nothing
    case 8:
      return Status::OutcomeUnknown(StatusCode::kCancelled, what);
    case 11:
      return Status::OutcomeUnknown(StatusCode::kResourceExhausted, what);
    default:
      return Status::OutcomeUnknown(StatusCode::kInternal, what);
  }
}

RequestHeaderEncoder MakeEncoder(const ClientOptions& options, const env::Stream& stream) {
  std::vector<std::pair<std::string, std::string>> fields = {
      {"content-type", "application/grpc"}, {"te", "trailers"}, {"user-agent", options.user_agent}};
  fields.insert(fields.end(), options.metadata.begin(), options.metadata.end());
  std::string authority = options.authority.empty() ? stream.PeerName() : options.authority;
  if (authority.starts_with("unix:")) authority = "localhost";  // a path is not a valid authority
  return RequestHeaderEncoder(std::move(authority), fields);
}

}  // namespace

GrpcClient::GrpcClient(const env::Env& env, std::unique_ptr<env::Stream> stream,
                       ClientOptions options, ClosedHandler on_closed, bool connected)
    : env_(env),
      options_(std::move(options)),
      on_closed_(std::move(on_closed)),
      stream_(std::move(stream)),
      encoder_(MakeEncoder(options_, *stream_)),
      writer_(env.executor, kAnswerWindow, kAllAnswersWindow),
      timers_(env.executor, env::milliseconds(10)) {
  if (connected) writer_.WriteTo(stream_.get());
  stream_->Start(this);
}

GrpcClient::~GrpcClient() = default;

ClientMethod GrpcClient::AddMethod(std::string path) { return {encoder_.AddPath(std::move(path))}; }

// ---- Calls ----

uint32_t GrpcClient::NewCall(ClientMethod method, env::Duration timeout) {
  uint32_t index;
  if (free_calls_.empty()) {
    index = static_cast<uint32_t>(calls_.size());
    calls_.emplace_back();
  } else {
    index = free_calls_.back();
    free_calls_.pop_back();
  }
  Call& call = calls_[index];
  call.live = true;
  call.method = method;
  call.timeout = timeout;
  if (timeout > env::Duration(0)) {
    if (call.timer == nullptr) call.timer = std::make_unique<CallTimer>();
    call.timer->client = this;
    call.timer->call = index;
    timers_.Arm(*call.timer, env_.executor.Now() + timeout);
  }
  return index;
}

void GrpcClient::FreeCall(uint32_t index) {
  Call& call = calls_[index];
  if (call.stream != 0) {
    by_stream_.erase(call.stream);
    if (last_stream_ == call.stream) last_stream_ = 0;
  }
  if (call.timer != nullptr) call.timer->Disarm();
  ++call.generation;
  call.stream = 0;
  call.unary = nullptr;
  call.streaming = nullptr;
  call.received = 0;
  call.ended = call.headers_seen = call.live = call.blocked = false;
  call.unsent.clear();
  call.unsent_begin = 0;
  call.in.clear();
  if (call.in.capacity() > kKeptBufferBytes) call.in.shrink_to_fit();
  free_calls_.push_back(index);
  if (!waiting_.empty()) StartWaiting();
}

GrpcClient::Call* GrpcClient::Find(ClientCallId id) {
  const auto index = static_cast<uint32_t>(id.value);
  if (index >= calls_.size()) return nullptr;
  Call& call = calls_[index];
  return call.live && call.generation == id.value >> 32 ? &call : nullptr;
}

ClientCallId GrpcClient::Unary(ClientMethod method, std::string_view message,
                               UnaryReceiver* receiver, uint64_t tag, env::Duration timeout) {
  const uint32_t index = NewCall(method, timeout);
  Call& call = calls_[index];
  call.unary = receiver;
  call.tag = tag;
  call.ended = true;
  const ClientCallId id = IdOf(index);
  LaunchOrWait(index, message);
  return id;
}

ClientCallId GrpcClient::OpenStream(ClientMethod method, StreamReceiver* receiver) {
  const uint32_t index = NewCall(method, env::Duration(0));
  calls_[index].streaming = receiver;
  const ClientCallId id = IdOf(index);
  LaunchOrWait(index, {});
  return id;
}

bool GrpcClient::BelowStreamLimit() const {
  return by_stream_.size() < max_streams_.value_or(kStreamsBeforeSettings);
}

void GrpcClient::LaunchOrWait(uint32_t index, std::string_view message) {
  Call& call = calls_[index];
  if (!open()) {
    refused_.push_back(IdOf(index));
    if (refused_.size() == 1) {
      env_.executor.Post(lifetime_.Guard([this] { FailRefused(); }));
    }
    return;
  }
  if (BelowStreamLimit() && waiting_.empty()) {
    StartCall(index, message);
    return;
  }
  if (call.unary != nullptr) AppendWithPrefix(message, call.unsent);
  waiting_.push_back(IdOf(index));
}

void GrpcClient::FailRefused() {
  for (const ClientCallId id : std::exchange(refused_, {})) {
    if (Find(id) != nullptr) {
      EndCall(static_cast<uint32_t>(id.value),
              Status(StatusCode::kUnavailable, "the connection to the server is closed"));
    }
  }
}

void GrpcClient::StartWaiting() {
  while (!waiting_.empty() && BelowStreamLimit() && open()) {
    const ClientCallId id = waiting_.front();
    waiting_.pop_front();
    if (Find(id) != nullptr) StartCall(static_cast<uint32_t>(id.value), {});
  }
}

// `message` belongs to a unary call that is not in `unsent` yet.
void GrpcClient::StartCall(uint32_t index, std::string_view message) {
  Call& call = calls_[index];
  call.stream = next_stream_;
  next_stream_ += 2;
  if (next_stream_ > 0x7ffffff0u) goaway_ = true;  // no more stream ids
  call.send_window = initial_window_;
  by_stream_.emplace(call.stream, index);
  std::string timeout;
  if (call.timeout > env::Duration(0)) timeout = FormatGrpcTimeout(call.timeout);
  std::string& out = writer_.Output();
  const size_t begin = h2::BeginHeaders(out);
  encoder_.Append(call.method.index, timeout, out);
  h2::EndHeaders(begin, call.stream, /*end_stream=*/false, out);
  if (call.unary != nullptr && call.unsent.empty()) {
    const size_t size = kGrpcPrefixBytes + message.size();
    const auto need = static_cast<int64_t>(size);
    if (size <= max_frame_ && need <= connection_window_ && need <= call.send_window) {
      connection_window_ -= need;
      call.send_window -= need;
      return writer_.LastMessage(call.stream, message);
    }
    AppendWithPrefix(message, call.unsent);
  }
  if (!call.unsent.empty() || call.ended) SendData(call);
}

size_t GrpcClient::Send(ClientCallId id, std::string_view message) {
  Call* call = Find(id);
  if (call == nullptr || call->ended) return 0;
  AppendWithPrefix(message, call->unsent);
  if (call->stream != 0 && !call->blocked) SendData(*call);
  return call->unsent.size() - call->unsent_begin;
}

void GrpcClient::HalfClose(ClientCallId id) {
  Call* call = Find(id);
  if (call == nullptr || call->ended) return;
  call->ended = true;
  if (call->stream != 0 && !call->blocked) SendData(*call);
}

void GrpcClient::Cancel(ClientCallId id) {
  Call* call = Find(id);
  if (call == nullptr) return;
  if (call->stream != 0) writer_.Cancel(call->stream);
  FreeCall(static_cast<uint32_t>(id.value));
}

void GrpcClient::OnCallTimeout(uint32_t index) {
  Call& call = calls_[index];
  const bool sent = call.stream != 0;
  if (sent) writer_.Cancel(call.stream);
  EndCall(index, sent ? Status::OutcomeUnknown(StatusCode::kDeadlineExceeded,
                                               "no answer within the call's timeout")
                      : Status(StatusCode::kDeadlineExceeded,
                               "the call could not be sent within its timeout"));
}

// ---- Output ----

// Sends as much of `unsent` as the windows allow. If the call has ended, its last frame has
// END_STREAM.
void GrpcClient::SendData(Call& call) {
  for (;;) {
    const size_t rest = call.unsent.size() - call.unsent_begin;
    const int64_t window = std::min(connection_window_, call.send_window);
    if (rest > 0 && window <= 0) {
      if (!call.blocked) {
        call.blocked = true;
        blocked_.push_back(IdOf(static_cast<uint32_t>(&call - calls_.data())));
      }
      return;
    }
    if (rest == 0 && !call.ended) break;
    const size_t size = rest == 0 ? 0 : std::min({rest, max_frame_, static_cast<size_t>(window)});
    const bool last = size == rest;
    h2::AppendFrame(h2::Type::kData, last && call.ended ? h2::kEndStream : 0, call.stream,
                    std::string_view(call.unsent).substr(call.unsent_begin, size),
                    writer_.Output());
    call.unsent_begin += size;
    connection_window_ -= static_cast<int64_t>(size);
    call.send_window -= static_cast<int64_t>(size);
    if (last) break;
  }
  call.unsent.clear();
  call.unsent_begin = 0;
  if (call.unsent.capacity() > kKeptBufferBytes) call.unsent.shrink_to_fit();
}

void GrpcClient::SendBlocked() {
  for (size_t n = blocked_.size(); n > 0 && connection_window_ > 0; --n) {
    const ClientCallId id = blocked_.front();
    blocked_.pop_front();
    Call* call = Find(id);
    if (call == nullptr) continue;
    call->blocked = false;
    SendData(*call);
  }
}

void GrpcClient::OnWritable() {
  ++signs_of_life_;
  writer_.WriteTo(stream_.get());
}

// ---- Input ----

void GrpcClient::OnData(std::string_view bytes) {
  ++signs_of_life_;
  if (closed() || reader_.Read(bytes) == h2::Error::kNone) return;
  Fail(Status(StatusCode::kInternal, "the server's HTTP/2 is malformed"));
}

h2::Error GrpcClient::OnReset(uint32_t stream, uint32_t error) {
  const uint32_t index = CallOf(stream);
  if (index != kNoCall) EndCall(index, StatusOfReset(error));
  return h2::Error::kNone;
}

uint32_t GrpcClient::CallOf(uint32_t stream) {
  if (stream == last_stream_) return last_call_;
  const auto it = by_stream_.find(stream);
  if (it == by_stream_.end()) return kNoCall;
  last_stream_ = stream;
  last_call_ = it->second;
  return last_call_;
}

h2::Error GrpcClient::OnDataFrame(uint32_t stream, std::string_view data, size_t counted,
                                  bool end_stream) {
  received_ += counted;
  if (received_ >= kAllAnswersWindow / 2) writer_.WindowUpdate(0, std::exchange(received_, 0));
  const uint32_t index = CallOf(stream);
  if (index == kNoCall) return h2::Error::kNone;  // cancelled earlier
  Call& call = calls_[index];
  call.received += counted;
  if (call.received >= kAnswerWindow / 2 && !end_stream) {
    writer_.WindowUpdate(stream, std::exchange(call.received, 0));
  }
  const ClientCallId id = IdOf(index);
  if (call.unary != nullptr) {
    call.in.append(data);
    if (!CheckMessage(index, call.in)) return h2::Error::kNone;
  } else if (call.in.empty()) {
    DeliverMessages(index, data);  // without a copy
  } else {
    call.in.append(data);
    if (!CheckMessage(index, call.in)) return h2::Error::kNone;
    if (HoldsMessage(call.in)) {
      const std::string joined = std::exchange(call.in, {});
      DeliverMessages(index, joined);
    }
  }
  if (end_stream && Find(id) != nullptr) {
    EndCall(index, Status::OutcomeUnknown(StatusCode::kInternal,
                                          "the server ended the stream without a status"));
  }
  return h2::Error::kNone;
}

bool GrpcClient::CheckMessage(uint32_t index, std::string_view in) {
  if (in.size() < kGrpcPrefixBytes) return true;
  const GrpcPrefix prefix = ReadGrpcPrefix(in.data());
  Status wrong;
  if (prefix.flags != 0) {
    wrong = Status::OutcomeUnknown(StatusCode::kInternal, "the server sent a compressed message");
  } else if (prefix.length > options_.max_message_bytes) {
    const Status large = MessageTooLarge(prefix.length, options_.max_message_bytes);
    wrong = Status::OutcomeUnknown(large.code(), large.message());
  }
  if (wrong.ok()) return true;
  writer_.Cancel(calls_[index].stream);
  EndCall(index, wrong);
  return false;
}

void GrpcClient::DeliverMessages(uint32_t index, std::string_view data) {
  const ClientCallId id = IdOf(index);
  StreamReceiver* receiver = calls_[index].streaming;
  std::string_view rest = data;
  while (CheckMessage(index, rest)) {
    if (!HoldsMessage(rest)) {
      if (!rest.empty()) calls_[index].in.assign(rest);
      return;
    }
    const size_t size = kGrpcPrefixBytes + ReadGrpcPrefix(rest.data()).length;
    receiver->OnMessage(rest.substr(kGrpcPrefixBytes, size - kGrpcPrefixBytes));
    rest.remove_prefix(size);
    if (Find(id) == nullptr) return;
  }
}

h2::Error GrpcClient::OnHeaderBlock(uint32_t stream, std::string_view block, bool end_stream) {
  if (stream >= next_stream_) return h2::Error::kProtocol;
  // Decode it for a cancelled call too, to keep the HPACK table correct.
  const ResponseHeaders* headers = decoder_.Decode(block);
  if (headers == nullptr) return h2::Error::kCompression;
  const uint32_t index = CallOf(stream);
  if (index == kNoCall) return h2::Error::kNone;
  Call& call = calls_[index];
  if (end_stream) {
    FinishCall(index, *headers);
    return h2::Error::kNone;
  }
  if (headers->http_status >= 100 && headers->http_status < 200) return h2::Error::kNone;
  if (std::exchange(call.headers_seen, true))
    return h2::Error::kProtocol;  // trailers must end the stream
  if (headers->http_status != 200 || !headers->grpc || headers->compressed) {
    const Status status =
        headers->http_status != 200
            ? Status::OutcomeUnknown(
                  StatusCodeOfHttp(headers->http_status),
                  "the server answered with HTTP status " + std::to_string(headers->http_status))
            : Status::OutcomeUnknown(StatusCode::kUnknown, "the server's answer is not plain gRPC");
    writer_.Cancel(stream);
    EndCall(index, status);
  }
  return h2::Error::kNone;
}

void GrpcClient::FinishCall(uint32_t index, const ResponseHeaders& headers) {
  const Call& call = calls_[index];
  // The server answered before it had the whole request. The rest is not needed any more.
  if (!call.ended || !call.unsent.empty()) writer_.Cancel(call.stream);
  if (!headers.has_status) {
    const bool http_error = headers.http_status != 0 && headers.http_status != 200;
    EndCall(index, Status::OutcomeUnknown(
                       http_error ? StatusCodeOfHttp(headers.http_status) : StatusCode::kUnknown,
                       http_error ? "the server answered with HTTP status " +
                                        std::to_string(headers.http_status)
                                  : "the server's answer has no grpc-status"));
    return;
  }
  if (headers.status != StatusCode::kOk) {
    EndCall(index, Status(headers.status, headers.message));
    return;
  }
  const bool whole =
      call.unary != nullptr
          ? call.in.size() >= kGrpcPrefixBytes &&
                call.in.size() == kGrpcPrefixBytes + ReadGrpcPrefix(call.in.data()).length
          : call.in.empty();
  EndCall(index, whole ? OkStatus()
                       : Status::OutcomeUnknown(StatusCode::kInternal,
                                                "the server's answer is not one whole message"));
}

void GrpcClient::EndCall(uint32_t index, const Status& status) {
  Call& call = calls_[index];
  UnaryReceiver* unary = call.unary;
  StreamReceiver* streaming = call.streaming;
  const uint64_t tag = call.tag;
  if (unary == nullptr) {
    // `status` may be a part of the call, which FreeCall clears.
    const Status copy = status;
    FreeCall(index);
    streaming->OnDone(copy);
    return;
  }
  // Free the slot first, because the receiver may start another call. Keep the buffer until the
  // receiver has read the message.
  std::string message = std::move(call.in);
  call.in.clear();
  FreeCall(index);
  unary->OnReply(
      tag, status,
      status.ok() ? std::string_view(message).substr(kGrpcPrefixBytes) : std::string_view());
  message.clear();
  if (message.capacity() <= kKeptBufferBytes && calls_[index].in.empty())
    calls_[index].in.swap(message);
}

void GrpcClient::OnSetting(h2::Setting setting, uint32_t value) {
  switch (setting) {
    case h2::Setting::kHeaderTableSize:
      encoder_.SetTableLimit(value);
      break;
    case h2::Setting::kMaxConcurrentStreams:
      max_streams_ = value;
      break;
    case h2::Setting::kInitialWindowSize:
      for (Call& call : calls_) {
        if (call.stream != 0) call.send_window += int64_t{value} - initial_window_;
      }
      initial_window_ = value;
      break;
    case h2::Setting::kMaxFrameSize:
      max_frame_ = std::min<size_t>(value, 64 << 10);
      break;
    default:
      break;
  }
}

h2::Error GrpcClient::OnEndOfSettings(bool ack) {
  if (ack) return h2::Error::kNone;
  // A server that names no limit, as etcd does by default, has none (RFC 9113, 6.5.2).
  if (!max_streams_) max_streams_ = UINT32_MAX;
  h2::AppendFrame(h2::Type::kSettings, h2::kAck, 0, {}, writer_.Output());
  SendBlocked();
  StartWaiting();
  return h2::Error::kNone;
}

h2::Error GrpcClient::OnPing(std::string_view payload, bool ack) {
  if (!ack) h2::AppendFrame(h2::Type::kPing, h2::kAck, 0, payload, writer_.Output());
  return h2::Error::kNone;
}

h2::Error GrpcClient::OnWindowUpdate(uint32_t stream, uint32_t bytes) {
  if (stream == 0) {
    connection_window_ += bytes;
    if (connection_window_ > h2::kMaxWindow) return h2::Error::kFlowControl;
    SendBlocked();
    return h2::Error::kNone;
  }
  const uint32_t index = CallOf(stream);
  if (index == kNoCall) return h2::Error::kNone;
  Call& call = calls_[index];
  call.send_window += bytes;
  if (call.send_window > h2::kMaxWindow) return h2::Error::kFlowControl;
  if (call.blocked) SendBlocked();
  return h2::Error::kNone;
}

void GrpcClient::OnGoaway(uint32_t last_stream, uint32_t error, std::string_view text) {
  goaway_ = true;
  const Status status(StatusCode::kUnavailable,
                      "the server takes no more calls on this connection, HTTP/2 error " +
                          std::to_string(error) + " " + std::string(text.substr(0, 64)));
  for (uint32_t i = 0; i < calls_.size(); ++i) {
    // The server has not processed these calls and never will.
    if (calls_[i].live && (calls_[i].stream == 0 || calls_[i].stream > last_stream))
      EndCall(i, status);
  }
  waiting_.clear();
}

void GrpcClient::OnClosed(const Status& why) {
  if (closed()) return;
  Fail(Status(StatusCode::kUnavailable, why.reason(),
              why.ok() ? "the server closed the connection" : why.message()));
}

void GrpcClient::Fail(const Status& why) {
  writer_.WriteTo(nullptr);
  stream_.reset();
  waiting_.clear();
  const auto calls = static_cast<uint32_t>(calls_.size());
  for (uint32_t i = 0; i < calls; ++i) {
    if (!calls_[i].live) continue;
    const Status broken(StatusCode::kUnavailable, why.reason(), why.message());
    EndCall(i, calls_[i].stream != 0 ? Status::OutcomeUnknown(broken) : broken);
  }
  if (on_closed_) on_closed_(why);
}

}  // namespace cairn::http
