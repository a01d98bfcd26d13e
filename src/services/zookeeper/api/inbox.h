// Inbox: the bytes that a client has sent, as a queue of frames. A frame stays until it is
// answered.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "src/base/ring.h"
#include "src/env/time.h"
#include "src/services/zookeeper/wire/protocol.h"

namespace cairn::zookeeper {

// Empties a buffer. Only a small one keeps its memory, because most connections are idle.
inline void Recycle(std::string& buffer) {
  constexpr size_t kKeptBytes = 8 << 10;
  buffer.clear();
  if (buffer.capacity() > kKeptBytes) buffer.shrink_to_fit();
}

class Inbox {
 public:
  explicit Inbox(size_t max_frame_bytes) : max_frame_bytes_(max_frame_bytes) {}

  // False: the frame at unframed() is too long or too short. All views become invalid.
  bool Add(std::string_view bytes, env::Time now);
  // Drops the first frames. All views become invalid.
  void Pop(size_t count);

  // Gives back memory that it does not need now. All views become invalid.
  void Shrink() {
    if (buffer_.capacity() > 4 * buffer_.size()) buffer_.shrink_to_fit();
  }

  // The whole frames with their lengths, and the bytes behind them.
  std::string_view frames() const { return {buffer_.data() + begin_, end_ - begin_}; }
  std::string_view unframed() const { return std::string_view(buffer_).substr(end_); }
  // The size that the frame at unframed() will have. 0: its length has not arrived.
  size_t arriving_bytes() const {
    if (unframed().size() < sizeof(int32_t)) return 0;
    return sizeof(int32_t) + static_cast<uint32_t>(JuteReader(unframed()).Int());
  }
  bool empty() const { return begin_ == end_; }
  // The first frame without its length, and when it arrived.
  std::string_view front() const { return JuteReader(frames()).String(); }
  env::Time arrival() const { return arrivals_.front().time; }

  // Frames since the connection began.
  uint64_t received() const { return received_; }
  uint64_t popped() const { return popped_; }
  // The pings that have arrived since the last call. They need not wait for earlier requests.
  size_t TakePings() { return std::exchange(pings_, 0); }
  size_t bytes() const { return buffer_.capacity(); }

 private:
  struct Arrival {
    uint64_t received = 0;
    env::Time time;
  };

  const size_t max_frame_bytes_;
  std::string buffer_;
  size_t begin_ = 0, end_ = 0;
  uint64_t received_ = 0, popped_ = 0;
  size_t pings_ = 0;
  Ring<Arrival> arrivals_;
};

}  // namespace cairn::zookeeper
