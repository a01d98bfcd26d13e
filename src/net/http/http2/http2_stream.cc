#include "src/net/http/http2/http2_stream.h"

#include <algorithm>

#include "src/base/check.h"

namespace cairn::http {

void SendQueue::Append(std::string_view prefix, std::span<const std::string_view> pieces,
                       size_t size) {
  bytes_ += size;
  const bool join = first_ < messages_.size() && messages_.back().raw &&
                    messages_.back().body.size() + size <= kJoinBytes;
  if (!join) {
    messages_.push_back({{}, /*raw=*/true});
    messages_.back().body.reserve(size);
  }
  std::string& body = messages_.back().body;
  body.append(prefix);
  for (const std::string_view piece : pieces) body.append(piece);
}

void SendQueue::Take(size_t size, std::string& out) {
  DCHECK(size <= bytes_);
  bytes_ -= size;
  while (size > 0) {
    Message& message = messages_[first_];
    const size_t prefix = message.raw ? 0 : kGrpcPrefixBytes;
    if (offset_ < prefix) {
      char bytes[kGrpcPrefixBytes];
      WriteGrpcPrefix(bytes, static_cast<uint32_t>(message.body.size()));
      const size_t n = std::min(size, prefix - offset_);
      out.append(bytes + offset_, n);
      offset_ += n;
      size -= n;
    }
    const size_t n = std::min(size, prefix + message.body.size() - offset_);
    if (n > 0) {
      out.append(message.body, offset_ - prefix, n);
      offset_ += n;
      size -= n;
    }
    if (offset_ == prefix + message.body.size()) {
      std::string().swap(message.body);
      ++first_;
      offset_ = 0;
    }
  }
  if (bytes_ == 0) {
    Clear();
  } else if (first_ > 64 && first_ * 2 > messages_.size()) {
    messages_.erase(messages_.begin(), messages_.begin() + static_cast<ptrdiff_t>(first_));
    first_ = 0;
  }
}

void SendQueue::Clear() {
  if (messages_.capacity() > 16) {
    std::vector<Message>().swap(messages_);
  } else {
    messages_.clear();
  }
  first_ = 0;
  offset_ = 0;
  bytes_ = 0;
}

void Http2Stream::OnTimer() { ref.session()->Expire(ref); }

void Http2Stream::Reset() {
  Disarm();
  ref = {};
  head.Reset();
  kind = Kind::kHeaders;
  method = nullptr;
  http_route = nullptr;
  head_charge = body_bytes = 0;
  dispatched = body_open = remote_closed = false;

  ClearString(in.bytes);
  in.charge = in.awaited_room = 0;
  in.uploading = false;
  place.Leave();
  handler.reset();
  maker.reset();

  answer.complete = answer.cancel_due = answer.wrote = false;
  answer.left = 0;
  answer.status = StatusCode::kOk;
  ClearString(answer.message);

  out.queue.Clear();
  out.headers_sent = out.headers_due = out.ended = out.tell_drained = false;
  ClearString(out.http_headers);
  wire = {};
  unlink();
}

void StreamTable::Add(std::unique_ptr<Http2Stream> stream, const SessionSlotHolder& session,
                      int32_t id) {
  auto index = static_cast<uint32_t>(slots_.size());
  if (free_.empty()) {
    slots_.emplace_back();
  } else {
    index = free_.back();
    free_.pop_back();
  }
  stream->ref = session.Ref(index, id);
  by_id_.push_back(stream->ref);
  slots_[index] = std::move(stream);
}

Http2Stream* StreamTable::WithId(uint32_t id) const {
  const auto wanted = static_cast<int32_t>(id);
  if (!by_id_.empty() && by_id_.back().stream() == wanted) return Find(by_id_.back());
  const auto it = std::ranges::lower_bound(by_id_, wanted, {}, &CallRef::stream);
  return it != by_id_.end() && it->stream() == wanted ? Find(*it) : nullptr;
}

std::unique_ptr<Http2Stream> StreamTable::Remove(uint32_t index) {
  constexpr size_t kKeptSlots = 256;
  std::unique_ptr<Http2Stream> stream = std::move(slots_[index]);
  free_.push_back(index);
  if (empty()) by_id_.clear();
  if (by_id_.size() > 2 * size() + 16) {
    std::erase_if(by_id_, [this](CallRef ref) { return Find(ref) == nullptr; });
  }
  if (empty() && slots_.size() > kKeptSlots) *this = StreamTable();
  return stream;
}

}  // namespace cairn::http
