#include "src/services/etcd/api/watch/waiting_watches.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "src/services/frontend/etcd/errors.h"

namespace cairn::etcd {
namespace {

// The limit for all waiting requests, and what each counts in addition to its bytes.
constexpr size_t kMostHeld = 64 << 20;
constexpr size_t kHeldBytes = 64;
// When the member has caught up, this many streams continue in one turn.
constexpr int kHeldStreams = 256;
constexpr env::Duration kHeldWatchPollInterval = env::milliseconds(20);

}  // namespace

bool WaitingWatches::Hold(uint64_t stream, std::string_view message) {
  const auto refused = refused_.empty() ? refused_.end() : refused_.find(stream);
  const bool in_order = refused == refused_.end() && (held_.empty() || !held_.contains(stream));
  if (in_order && catch_up_.done()) [[likely]]
    return false;
  if (!TakeRoom(stream, message)) return true;
  if (refused != refused_.end()) {
    refused->second.requests.emplace_back(message);
    return true;
  }
  held_[stream].emplace_back(message);
  if (!timer_.waiting()) {
    timer_.After(kHeldWatchPollInterval, [this] { TakeHeld(); });
  }
  return true;
}

bool WaitingWatches::TakeRoom(uint64_t stream, std::string_view message) {
  const size_t most = std::min(kMostHeld, limits_.watch_bytes);
  if (bytes_ + message.size() + kHeldBytes > most) {
    const Status starting(StatusCode::kUnavailable, "etcdserver: server is starting");
    find_(stream)->End(catch_up_.done() ? EtcdError(Reason::kTooManyRequests) : starting);
    return false;
  }
  bytes_ += message.size() + kHeldBytes;
  return true;
}

void WaitingWatches::GiveRoom(const std::vector<std::string>& messages) {
  for (const std::string& message : messages) bytes_ -= message.size() + kHeldBytes;
}

void WaitingWatches::Drop(uint64_t stream) {
  if (const auto held = held_.extract(stream); !held.empty()) GiveRoom(held.mapped());
  if (const auto refused = refused_.extract(stream); !refused.empty()) {
    GiveRoom(refused.mapped().requests);
  }
}

void WaitingWatches::TakeHeld() {
  const bool caught_up = catch_up_.done();
  for (int n = 0; caught_up && n < kHeldStreams && !held_.empty(); ++n) {
    const auto held = held_.extract(held_.begin());
    GiveRoom(held.mapped());
    for (const std::string& message : held.mapped()) {
      // An earlier request may have ended the stream, or its client may have gone.
      Stream* const stream = find_(held.key());
      if (stream != nullptr && !Hold(held.key(), message)) stream->Take(message, /*finally=*/false);
    }
  }
  if (held_.empty()) return;
  const env::Duration wait = caught_up ? env::Duration(0) : kHeldWatchPollInterval;
  timer_.After(wait, [this] { TakeHeld(); });
}

void WaitingWatches::Reconsider(uint64_t stream, std::string_view message) {
  if (!TakeRoom(stream, message)) return;
  refused_[stream].requests.emplace_back(message);
  AskForRefused(stream);
}

void WaitingWatches::AskForRefused(uint64_t stream) {
  Refused& refused = refused_.at(stream);
  refused.asked_for = refused.requests.size();
  // If there is no leader to ask, what this member knows decides.
  methods_.CatchUp(executor_.Now() + limits_.request_timeout,
                   lifetime_.Guard([this, stream](const Status&) { TakeRefused(stream); }));
}

void WaitingWatches::TakeRefused(uint64_t stream) {
  const auto refused = refused_.find(stream);
  if (refused == refused_.end()) return;  // the stream has ended
  std::vector<std::string> later = std::move(refused->second.requests);
  const auto middle = later.begin() + static_cast<ptrdiff_t>(refused->second.asked_for);
  const std::vector<std::string> ready(std::make_move_iterator(later.begin()),
                                       std::make_move_iterator(middle));
  later.erase(later.begin(), middle);
  GiveRoom(ready);
  refused->second.requests = std::move(later);
  for (const std::string& message : ready) {
    Stream* const open = find_(stream);
    if (open == nullptr) return;
    open->Take(message, /*finally=*/true);
  }
  const auto left = refused_.find(stream);
  if (left == refused_.end()) return;
  if (left->second.requests.empty()) {
    refused_.erase(left);
  } else {
    AskForRefused(stream);
  }
}

}  // namespace cairn::etcd
