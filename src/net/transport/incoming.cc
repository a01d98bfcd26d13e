#include "src/net/transport/incoming.h"

#include <utility>

namespace cairn::transport {

Incoming::Incoming(env::Executor& executor, const Options& options,
                   std::unique_ptr<env::Stream> stream, Owner* owner)
    : executor_(executor),
      options_(options),
      owner_(owner),
      remote_name_(stream->PeerName()),
      stream_(std::move(stream)),
      frames_(options.max_frame_bytes) {}

void Incoming::Start() {
  timer_.After(options_.handshake_timeout,
               [this] { Break(Status(StatusCode::kDeadlineExceeded, "no hello in time")); });
  stream_->Start(this);
}

void Incoming::Accept(const Hello& hello, PeerStats* stats, const Answer& answer) {
  timer_.Cancel();
  remote_ = {hello.from, hello.formats.highest, hello.lineage};
  channel_ = static_cast<Channel>(hello.channel);
  stats_ = stats;
  answer_.PushRaw(EncodeAnswer(answer));
  answer_.WriteTo(*stream_);
}

void Incoming::Refuse(const Answer& answer) {
  answer_.PushRaw(EncodeAnswer(answer));
  answer_.WriteTo(*stream_);
}

void Incoming::Introduce(const Answer& answer, Frame introduction) {
  answer_.PushRaw(EncodeAnswer(answer));
  const size_t payload = PayloadBytes(introduction);
  const FrameHeader header =
      EncodeFrameHeader(FrameClass::kMessage, introduction, payload, /*number=*/0);
  answer_.PushFrame(header, std::move(introduction), payload);
  answer_.WriteTo(*stream_);
  introduced_ = true;
}

void Incoming::Close() {
  timer_.Cancel();
  stream_.reset();
}

void Incoming::OnData(std::string_view bytes) {
  if (introduced_) return;
  if (peer() == kNobody && !ReadHello(&bytes)) return;
  stats_->bytes_received += bytes.size();
  ReceivedFrame frame;
  while (!bytes.empty()) {
    const auto whole = frames_.Take(&bytes, &frame);
    if (!whole.ok()) return Break(whole.status());
    if (!*whole) return;
    if (frame.frame_class == FrameClass::kLineage) {
      remote_.lineage = codec::Parse<Lineage>(frame.payload.view());
      if (!remote_.lineage) return Break(Status(StatusCode::kDataLoss, "malformed lineage"));
      continue;
    }
    owner_->OnIncomingFrame(*this, std::move(frame));
    if (stream_ == nullptr) return;
  }
}

bool Incoming::ReadHello(std::string_view* bytes) {
  const auto whole = hello_.Take(bytes);
  if (!whole.ok()) {
    Break(whole.status());
    return false;
  }
  if (!*whole) return false;
  Hello hello;
  // A hello that is too short has no channel, and the owner refuses it for that.
  if (!hello_.DecodeHello(&hello)) hello.channel = UINT8_MAX;
  return owner_->OnHello(*this, hello);
}

void Incoming::OnWritable() { answer_.WriteTo(*stream_); }

void Incoming::OnClosed(const Status& why) {
  Break(why.ok() ? Status(StatusCode::kUnavailable, "closed by the other side") : why);
}

void Incoming::Break(const Status& why) {
  const Status reason = why;  // `why` may belong to the stream, which ends here
  Close();
  owner_->OnIncomingBroken(*this, reason);
}

}  // namespace cairn::transport
