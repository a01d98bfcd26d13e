#include "src/services/etcd/api/watch/watch_output.h"

#include <utility>

namespace cairn::etcd {
namespace {

// The maximum size of the responses that wait until all fragments of an earlier one are sent.
constexpr size_t kMostHeldBack = 256 << 10;
// The longest time in one turn for sending the rest of such a response.
constexpr env::Duration kFragmentSlice = env::microseconds(200);

}  // namespace

bool WatchOutput::Say(int64_t revision, const WatchResponses::Plain& response) {
  std::string bytes = responses_.Encode(revision, response);
  if (rest_ == nullptr) {
    SayNow(std::move(bytes));
    return true;
  }
  held_back_bytes_ += bytes.size();
  held_back_.push_back(std::move(bytes));
  return held_back_bytes_ <= kMostHeldBack;
}

// Appends to the unsent data, as for events. If the client sends requests but reads nothing, this
// ends its stream.
void WatchOutput::SayNow(std::string bytes) {
  const std::string_view pieces[] = {bytes};
  if (!call_.TrySend(pieces)) call_.Send(std::move(bytes));
}

bool WatchOutput::SendEvents(const mvcc::WatchEvents& events) {
  const auto pieces = responses_.Encode(events, 0, events.events.size(), /*more=*/false);
  return call_.TrySend(pieces);
}

bool WatchOutput::SendProgress(int64_t watch_id, int64_t revision) {
  const std::string response = responses_.Encode(revision, {.watch_id = watch_id});
  const std::string_view pieces[] = {response};
  return call_.TrySend(pieces);
}

bool WatchOutput::SendFragments(const mvcc::WatchEvents& events, const mvcc::WatchFilter& filter,
                                size_t limit) {
  size_t end = 0;
  for (size_t begin = 0; begin < events.events.size(); begin = end) {
    end = WatchResponses::EndOfFragment(events, begin, limit);
    const auto pieces = responses_.Encode(events, begin, end, end < events.events.size());
    if (call_.TrySend(pieces)) continue;
    if (begin == 0) return false;
    rest_ = std::make_unique<FragmentReader>(store_, filter, events, begin, limit);
    fragment_bytes_ = limit;
    break;
  }
  return true;
}

Result<bool> WatchOutput::SendRest() {
  const env::Time until = executor_.NowExact() + kFragmentSlice;
  do {
    // Without room, the fragment would be read in vain.
    if (call_.unsent_bytes() > 0 && !call_.HasRoom(fragment_bytes_)) return false;
    const Result<bool> whole = rest_->Gather();
    if (!whole.ok()) {
      EndRest();
      return whole.status();
    }
    if (!*whole) continue;
    const mvcc::WatchEvents events = rest_->fragment();
    const auto pieces = responses_.Encode(events, 0, events.events.size(), rest_->more());
    if (!call_.TrySend(pieces)) {
      rest_->Drop();
      return false;
    }
    if (!rest_->more()) {
      EndRest();
      return true;
    }
    rest_->GoOn();
  } while (executor_.NowExact() < until);
  GoOnLater();
  return false;
}

void WatchOutput::DropRest() {
  EndRest();
  GoOnLater();
}

void WatchOutput::EndRest() {
  rest_.reset();
  held_back_bytes_ = 0;
  for (std::string& bytes : std::exchange(held_back_, {})) SayNow(std::move(bytes));
}

void WatchOutput::GoOnLater() {
  timer_.Soon([this] { go_on_(); });
}

void WatchOutput::Close() {
  timer_.Cancel();
  rest_.reset();
  std::vector<std::string>().swap(held_back_);
}

}  // namespace cairn::etcd
