#include "src/services/zookeeper/api/connection.h"

#include <algorithm>
#include <utility>

#include "src/services/zookeeper/api/wall_clock.h"

namespace cairn::zookeeper {
namespace {

// Reading stops while this many bytes of requests wait; the second limit is for short memory.
constexpr size_t kWaitingRequestBytes = 1 << 20, kLeastWaitingBytes = 4 << 10;
// A connection that has no session by then is closed.
constexpr env::Duration kHandshakeTimeout = env::seconds(10);

}  // namespace

Connection::Connection(Owner& owner, ConnectionContext& all, uint64_t id,
                       std::unique_ptr<env::Stream> stream)
    : owner_(owner),
      all_(all),
      id_(id),
      stream_(std::move(stream)),
      peer_(stream_->PeerName()),
      accepted_(all.executor.Now()),
      facts_{.peer = peer_,
             .encrypted = stream_->IsEncrypted(),
             .established_ms = UnixMillis(all.executor)},
      inbox_(all.options.max_frame_bytes) {}

void Connection::OnData(std::string_view bytes) {
  if (!open()) return;
  moved_bytes_ += bytes.size();
  const uint64_t before = inbox_.received();
  if (!inbox_.Add(bytes, all_.executor.Now())) return OnUnframed();
  facts_.traffic.received += inbox_.received() - before;
  all_.traffic.received += inbox_.received() - before;
  if (conversation_ == nullptr && !inbox_.empty()) {
    conversation_ = owner_.Converse(*this);
    if (conversation_ == nullptr) return Close();
  }
  if (conversation_ != nullptr) conversation_->OnHeard();
  UpdateReading();
  Send();
}

// Read as a length, four letters are larger than any frame.
void Connection::OnUnframed() {
  const std::string_view word = inbox_.unframed().substr(0, sizeof(int32_t));
  const auto is_letter = [](char c) { return c >= 'a' && c <= 'z'; };
  if (inbox_.received() > 0 || !std::ranges::all_of(word, is_letter)) {
    owner_.OnFrameTooLarge(*this);
    return Close();
  }
  output_ = owner_.AnswerWord(word);
  // Tools such as nc end their side right behind the word. Reading that would close the stream.
  reading_ = false;
  stream_->SetReading(false);
  Finish();
}

void Connection::OnWritable() {
  blocked_since_.reset();
  if (open() && conversation_ != nullptr) conversation_->OnHeard();
  Wake();
}

void Connection::OnTick() {
  if (blocked_since_) RetryWrite();
  if (stage_ == Stage::kClosed) return;
  CountStall();
  const env::Time now = all_.executor.Now();
  if (facts_.session == 0) {
    if (now - accepted_ > (lingers() ? kTick : kHandshakeTimeout)) Close();
    return;
  }
  if (blocked_since_ && now - *blocked_since_ > env::milliseconds(facts_.timeout_ms)) {
    return Close();
  }
  // Its pings wait unread in the socket, and that is not the client's fault.
  if (open() && !reading_ && !blocked_since_) conversation_->OnHeard();
  conversation_->OnTick();
  inbox_.Shrink();
  if (output_.empty()) output_.shrink_to_fit();
  Account();
}

// A socket reports room only when a third of its buffer is free, which may be megabytes. A slow reader
// would look stalled until then.
void Connection::RetryWrite() {
  const std::optional<env::Time> since = std::exchange(blocked_since_, std::nullopt);
  const size_t before = moved_bytes_;
  SendAndListen();
  if (moved_bytes_ == before) {
    blocked_since_ = since;
  } else if (open() && conversation_ != nullptr) {
    conversation_->OnHeard();
  }
}

void Connection::CountStall() {
  if (moved_bytes_ < kSmallBytes && (!output_.empty() || receives_admitted())) {
    ++stalled_ticks_;
  } else {
    stalled_ticks_ = 0;
    moved_bytes_ = 0;
  }
}

void Connection::Send() {
  Wake();
  Account();
  all_.highest_limit = std::max(all_.highest_limit, all_.limit());
  if (all_.bytes > all_.highest_limit) owner_.OnMemoryExceeded();
}

bool Connection::MaybeTakeRoom(Place& place) const {
  return std::exchange(place.called, false) ||
         (place.queue.waiting.empty() && !all_.IsFull(place.queue));
}

void Connection::AwaitRoom(Place& place) {
  if (std::exchange(place.waits, true)) return;
  place.queue.waiting.push_back(id_);
  all_.options.memory.CountWait();
}

void Connection::OnRoom(const MemoryQueue& queue) {
  Place& place = &queue == &all_.requests ? requests_ : replies_;
  place.waits = false;
  place.called = true;
  &place == &requests_ ? UpdateReading() : conversation_->Work();
  place.called = false;
  Account();
}

void Connection::Wake() {
  if (!std::exchange(woken_, true)) owner_.OnWoken(*this);
}

void Connection::WorkLater() {
  if (std::exchange(work_posted_, true)) return;
  all_.executor.Post([this, alive = std::weak_ptr(conversation_)] {
    if (alive.expired()) return;
    work_posted_ = false;
    conversation_->Work();
  });
}

void Connection::Account() {
  const size_t bytes =
      inbox_.bytes() + output_.capacity() + (conversation_ ? conversation_->bytes() : 0);
  charged_.Set(closed() ? 0 : bytes);
  replies_.charged.Set(closed() ? 0 : output_.size() + reserved_reply_bytes_);
  const size_t input = inbox_.frames().size() + (receives_admitted() ? inbox_.arriving_bytes() : 0);
  requests_.charged.Set(open() && inbox_.popped() < admitted_frames_ ? input : 0);
}

void Connection::Answered(size_t count) {
  const env::Duration latency = all_.executor.Now() - inbox_.arrival();
  facts_.traffic.AddAnswers(count, latency);
  all_.traffic.AddAnswers(count, latency);
  facts_.last_reply_ms =
      facts_.established_ms + (all_.executor.Now() - accepted_) / env::milliseconds(1);
  inbox_.Pop(count);
}

void Connection::CountUnasked() {
  ++facts_.traffic.sent;
  ++all_.traffic.sent;
}

void Connection::Finish() {
  if (open()) stage_ = Stage::kFinishing;
  Send();
}

void Connection::Close() {
  stage_ = Stage::kClosed;
  written_ = 0;
  Recycle(output_);
  Account();
  Wake();
}

void Connection::Fail() {
  ++all_.traffic.failed;
  Close();
}

void Connection::EndTurn() {
  SendAndListen();
  woken_ = false;
}

void Connection::SendAndListen() {
  if (stage_ == Stage::kClosed) return;
  const bool was_congested = congested();
  Flush();
  if (stage_ == Stage::kFinishing && output_.empty() && !lingers()) return Close();
  if (was_congested && !congested()) WorkLater();
  UpdateReading();
  Account();
}

void Connection::UpdateReading() {
  if (!open()) return;
  const size_t most = all_.bytes > all_.limit() / 2 ? kLeastWaitingBytes : kWaitingRequestBytes;
  const bool wanted = receives_admitted() || (inbox_.frames().size() < most && MaybeAdmitRequest());
  if (std::exchange(reading_, wanted) != wanted) stream_->SetReading(wanted);
}

bool Connection::MaybeAdmitRequest() {
  // A peer that has not even connected as a client must not reserve room with a mere length.
  if (conversation_ == nullptr || inbox_.arriving_bytes() <= kSmallBytes) return true;
  if (!MaybeTakeRoom(requests_)) {
    AwaitRoom(requests_);
    return false;
  }
  admitted_frames_ = inbox_.received() + 1;
  return true;
}

void Connection::Flush() {
  if (output_.empty() || blocked_since_ || (conversation_ && !conversation_->MaySend())) return;
  const std::string_view rest = std::string_view(output_).substr(written_);
  const size_t taken = stream_->Write({&rest, 1});
  written_ += taken;
  moved_bytes_ += taken;
  if (written_ == output_.size()) {
    written_ = 0;
    return Recycle(output_);
  }
  blocked_since_ = all_.executor.Now();
  if (written_ > output_.size() / 2) output_.erase(0, std::exchange(written_, 0));
}

}  // namespace cairn::zookeeper
