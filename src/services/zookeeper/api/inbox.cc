#include "src/services/zookeeper/api/inbox.h"

namespace cairn::zookeeper {
namespace {

// Later frames count as if they had arrived with the last of these.
constexpr size_t kMaxArrivals = 16;

}  // namespace

bool Inbox::Add(std::string_view bytes, env::Time now) {
  if (begin_ > buffer_.size() / 2) {
    buffer_.erase(0, begin_);
    end_ -= std::exchange(begin_, 0);
  }
  buffer_.append(bytes);
  while (unframed().size() >= sizeof(int32_t)) {
    JuteReader r(unframed());
    const auto size = static_cast<uint32_t>(r.Int());
    if (size < kRequestHeaderBytes || size > max_frame_bytes_) return false;
    if (size > r.rest().size()) break;
    if (received_ > 0 && ReadRequest(r.rest()).op == Op::kPing) ++pings_;
    end_ += sizeof(int32_t) + size;
    if (arrivals_.empty() || (arrivals_.back().time != now && arrivals_.size() < kMaxArrivals)) {
      arrivals_.push_back({0, now});
    }
    arrivals_.back().received = ++received_;
  }
  return true;
}

void Inbox::Pop(size_t count) {
  popped_ += count;
  for (; count > 0; --count) begin_ += sizeof(int32_t) + front().size();
  while (!arrivals_.empty() && arrivals_.front().received <= popped_) arrivals_.pop_front();
  if (begin_ < buffer_.size()) return;
  begin_ = end_ = 0;
  Recycle(buffer_);
}

}  // namespace cairn::zookeeper
