#include "src/services/mount/wire/channel.h"

#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <cstring>
#include <utility>

namespace cairn::mount::wire {
namespace {

constexpr size_t kJoinedTextBytes = 64 << 10;
// Up to this size, a copy is cheaper than one more piece of a write.
constexpr size_t kCopiedDataBytes = 1024;
constexpr size_t kPiecesPerWrite = 256;

size_t SizeOf(std::span<const SharedBytes> data) {
  size_t size = 0;
  for (const SharedBytes& piece : data) size += piece.size();
  return size;
}

}  // namespace

Channel::Channel(env::Executor& executor, env::Network& network, const env::Address& address,
                 Handler& handler)
    : Channel(executor, network.Connect(address), handler, false) {}

Channel::Channel(env::Executor& executor, std::unique_ptr<env::Stream> accepted, Handler& handler)
    : Channel(executor, std::move(accepted), handler, true) {}

Channel::Channel(env::Executor& executor, std::unique_ptr<env::Stream> stream, Handler& handler,
                 bool accepted)
    : stream_(std::move(stream)),
      handler_(&handler),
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
  handler_->OnEnd(
      {StatusCode::kUnavailable, why.ok() ? "the peer has closed the connection" : why.message()});
}

// ---- Input ----

void Channel::SetReading(bool on) {
  if (!ended_) stream_->SetReading(on);
}

void Channel::OnData(std::string_view bytes) {
  if (ended_) return;
  bool destroyed = false;
  destroyed_ = &destroyed;
  while ((frame_ || ReadFields(bytes)) && ReadData(bytes)) {
    Frame frame = std::move(*frame_);
    frame_.reset();
    // It may have waited for a member that stood still, and would keep a dead mount's locks.
    if (std::holds_alternative<KeepAlive>(frame) && stream_->PeerHasClosed()) continue;
    handler_->OnFrame(std::move(frame), std::exchange(data_, {}));
    if (destroyed) return;
  }
  destroyed_ = nullptr;
  if (!bad_) return;
  ended_ = true;
  stream_->SetReading(false);
  handler_->OnEnd({StatusCode::kInvalidArgument, "the peer does not follow the mount protocol"});
}

bool Channel::Gather(size_t size, std::string_view& bytes) {
  if (partial_.size() >= size) return true;
  const std::string_view part = bytes.substr(0, size - partial_.size());
  partial_.append(part);
  bytes.remove_prefix(part.size());
  return partial_.size() == size;
}

bool Channel::ReadFields(std::string_view& bytes) {
  // A frame that came in one read is decoded where it is.
  const bool whole = partial_.empty() && bytes.size() >= kHeadBytes &&
                     bytes.size() - kHeadBytes >= DecodeHead(bytes).field_bytes;
  if (!whole && !Gather(kHeadBytes, bytes)) return false;
  const Head head = DecodeHead(whole ? bytes : std::string_view(partial_));
  bad_ = head.field_bytes > (awaits_greeting_ ? kMaxGreetingBytes : kMaxFieldBytes);
  const size_t size = kHeadBytes + head.field_bytes;
  if (bad_ || (!whole && !Gather(size, bytes))) return false;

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

bool Channel::ReadData(std::string_view& bytes) {
  const size_t size = std::min(bytes.size(), missing_.size());
  if (size > 0) std::memcpy(missing_.data(), bytes.data(), size);
  bytes.remove_prefix(size);
  missing_ = missing_.subspan(size);
  return missing_.empty();
}

// ---- Output ----

std::string& Channel::Text() {
  if (output_.empty() || !output_.back().data.empty() ||
      output_.back().text.size() > kJoinedTextBytes) {
    output_.emplace_back();
  }
  return output_.back().text;
}

void Channel::Send(const Frame& frame, std::span<const SharedBytes> data) {
  std::string& text = Text();
  const size_t before = text.size();
  Encode(frame, SizeOf(data), &text);
  unsent_bytes_ += text.size() - before;
  Attach(data);
}

void Channel::SendEncoded(std::string_view frame, std::span<const SharedBytes> data) {
  Text().append(frame);
  unsent_bytes_ += frame.size();
  Attach(data);
}

void Channel::Attach(std::span<const SharedBytes> data) {
  for (const SharedBytes& piece : data) {
    std::string& text = Text();
    if (piece.size() <= kCopiedDataBytes) {
      text.append(piece.view());
    } else {
      output_.back().data = piece;
    }
    unsent_bytes_ += piece.size();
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
  if (unsent_bytes_ == 0 && !ended_) handler_->OnDrained();
}

void Channel::Flush() {
  while (writable_ && !ended_ && unsent_bytes_ > 0) {
    absl::InlinedVector<std::string_view, 8> pieces;
    size_t size = 0;
    size_t skip = sent_of_first_;
    const auto add = [&](std::string_view piece) {
      const size_t skipped = std::min(skip, piece.size());
      skip -= skipped;
      if (skipped < piece.size()) size += pieces.emplace_back(piece.substr(skipped)).size();
    };
    for (const Output& output : output_) {
      if (pieces.size() >= kPiecesPerWrite) break;
      add(output.text);
      add(output.data.view());
    }
    const size_t taken = stream_->Write(pieces);
    writable_ = taken == size;
    DropSent(taken);
  }
}

void Channel::DropSent(size_t bytes) {
  unsent_bytes_ -= bytes;
  sent_of_first_ += bytes;
  while (!output_.empty()) {
    const size_t size = output_.front().text.size() + output_.front().data.size();
    if (sent_of_first_ < size) break;
    sent_of_first_ -= size;
    output_.pop_front();
  }
}

}  // namespace cairn::mount::wire
