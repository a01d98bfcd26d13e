#include "src/services/mount/wire/channel.h"

#include <utility>

namespace cairn::mount::wire {
namespace {

// Up to this size, a copy is cheaper than one more piece of a write.
constexpr size_t kCopiedDataBytes = 1024;

}  // namespace

size_t SizeOf(std::span<const SharedBytes> data) {
  size_t size = 0;
  for (const SharedBytes& piece : data) size += piece.size();
  return size;
}

void FrameStream::Send(const Frame& frame, std::span<const SharedBytes> data) {
  Add([&](std::string* text) { Encode(frame, SizeOf(data), text); }, data);
}

void FrameStream::SendEncoded(std::string_view frame, std::span<const SharedBytes> data) {
  Add([frame](std::string* text) { text->append(frame); }, data);
}

Channel::Channel(env::Executor& executor, env::Network& network, const env::Address& address,
                 Handler& handler)
    : Channel(executor, network.Connect(address), handler, false) {}

Channel::Channel(env::Executor& executor, std::unique_ptr<env::Stream> accepted, Handler& handler)
    : Channel(executor, std::move(accepted), handler, true) {}

Channel::Channel(env::Executor& executor, std::unique_ptr<env::Stream> stream, Handler& handler,
                 bool accepted)
    : stream_(std::move(stream)),
      handler_(handler),
      awaits_greeting_(accepted),
      writable_(accepted),
      flush_(executor, [this] { Flush(); }) {
  stream_->Start(this);
}

Channel::~Channel() {
  if (destroyed_ != nullptr) *destroyed_ = true;
}

void Channel::OnClosed(const Status& why) {
  if (std::exchange(ended_, true)) return;
  handler_.OnEnd({StatusCode::kUnavailable, why.reason(),
                  why.ok() ? "the peer has closed the connection" : why.message()});
}

// ---- Input ----

void Channel::SetReading(bool on) {
  if (!ended_) stream_->SetReading(on);
}

void Channel::OnData(std::string_view bytes) {
  if (ended_) return;
  bool destroyed = false;
  destroyed_ = &destroyed;
  while ((frame_ || ReadFields(bytes)) && framing::Fill(missing_, bytes)) {
    Frame frame = std::move(*frame_);
    frame_.reset();
    // It may have waited for a member that stood still, and would keep a dead mount's locks.
    if (std::holds_alternative<KeepAlive>(frame) && stream_->PeerHasClosed()) continue;
    handler_.OnFrame(std::move(frame), std::exchange(data_, {}));
    if (destroyed) return;
  }
  destroyed_ = nullptr;
  if (!bad_) return;
  ended_ = true;
  stream_->SetReading(false);
  handler_.OnEnd({StatusCode::kInvalidArgument, "the peer does not follow the mount protocol"});
}

bool Channel::ReadFields(std::string_view& bytes) {
  // A frame that came in one read is decoded where it is.
  const bool whole = partial_.empty() && bytes.size() >= kHeadBytes &&
                     bytes.size() - kHeadBytes >= DecodeHead(bytes).field_bytes;
  if (!whole && !framing::Gather(partial_, kHeadBytes, bytes)) return false;
  const Head head = DecodeHead(whole ? bytes : std::string_view(partial_));
  bad_ = head.field_bytes > (awaits_greeting_ ? kMaxGreetingBytes : kMaxFieldBytes);
  const size_t size = kHeadBytes + head.field_bytes;
  if (bad_ || (!whole && !framing::Gather(partial_, size, bytes))) return false;

  frame_ = Decode((whole ? bytes : std::string_view(partial_)).substr(kHeadBytes, head.field_bytes),
                  head.data_bytes);
  if (whole) bytes.remove_prefix(size);
  partial_.clear();
  bad_ = !frame_ || (awaits_greeting_ && !std::holds_alternative<Hello>(*frame_) &&
                     !std::holds_alternative<Join>(*frame_));
  if (bad_) return false;
  awaits_greeting_ = false;
  if (head.data_bytes > 0) {
    auto [memory, data] = BytesArena(0).Allocate(head.data_bytes);
    data_ = std::move(data);
    missing_ = {memory, head.data_bytes};
  }
  return true;
}

// ---- Output ----

void Channel::Add(absl::FunctionRef<void(std::string*)> encode, std::span<const SharedBytes> data) {
  output_.AddText(encode);
  for (const SharedBytes& piece : data) {
    if (piece.size() <= kCopiedDataBytes) {
      output_.AddText([&piece](std::string* text) { text->append(piece.view()); });
    } else {
      output_.AddData(piece);
    }
  }
  flush_.Request();
}

void Channel::OnConnected() {
  writable_ = true;
  Flush();
}

void Channel::OnWritable() {
  writable_ = true;
  Flush();
  if (output_.empty() && !ended_) handler_.OnDrained();
}

void Channel::Flush() {
  if (writable_ && !ended_) writable_ = output_.WriteTo(*stream_);
}

}  // namespace cairn::mount::wire
