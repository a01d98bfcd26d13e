#include "src/services/s3/gateway/transfers.h"

#include <algorithm>
#include <utility>

namespace cairn::s3 {

Transfers::Ticket::~Ticket() {
  if (admitted_) {
    transfers_.used_bytes_ -= bytes_;
    --transfers_.running_;
  } else if (done_) {
    transfers_.waiting_.erase(place_);
  }
  if (!transfers_.waiting_.empty()) transfers_.admit_.Request();
}

void Transfers::Ticket::Await(size_t bytes, absl::AnyInvocable<void(bool)> done) {
  CHECK(!admitted_ && !done_, "a ticket is used once");
  // Otherwise it would never fit.
  bytes_ = std::min(bytes, transfers_.memory_bytes_);
  done_ = std::move(done);
  const bool first = transfers_.waiting_.empty();
  place_ = transfers_.waiting_.insert(transfers_.waiting_.end(), this);
  if (first && transfers_.used_bytes_ + bytes_ <= transfers_.limit()) return EndWait(true);
  transfers_.share_.CountWait();
  timer_.After(transfers_.timeout_, [this] {
    transfers_.share_.CountRefusal();
    EndWait(false);
  });
}

void Transfers::Ticket::Resize(size_t bytes) {
  CHECK(admitted_, "only a share has a size");
  transfers_.used_bytes_ += bytes;
  transfers_.used_bytes_ -= std::exchange(bytes_, bytes);
  if (!transfers_.waiting_.empty()) transfers_.admit_.Request();
}

bool Transfers::Ticket::MaybeRefuse() const {
  if (transfers_.used_bytes_ <= transfers_.limit() + transfers_.memory_bytes_) return false;
  transfers_.share_.CountRefusal();
  return true;
}

void Transfers::Ticket::EndWait(bool admit) {
  transfers_.waiting_.erase(place_);
  timer_.Cancel();
  if (admit) {
    admitted_ = true;
    transfers_.used_bytes_ += bytes_;
    ++transfers_.running_;
  }
  std::exchange(done_, nullptr)(admit);
}

Transfers::Transfers(env::Executor& executor, size_t memory_bytes, MemoryPool::Share share,
                     env::Duration timeout)
    : executor_(executor), memory_bytes_(memory_bytes), share_(share), timeout_(timeout) {}

size_t Transfers::window() const {
  constexpr size_t kMostBytes = 1 << 20;
  return std::clamp(memory_bytes_ / std::max<size_t>(running_, 1), kStreamBytes, kMostBytes);
}

void Transfers::AdmitWaiting() {
  while (!waiting_.empty() && used_bytes_ + waiting_.front()->bytes_ <= limit()) {
    waiting_.front()->EndWait(true);
  }
}

}  // namespace cairn::s3
