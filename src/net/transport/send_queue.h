// SendQueue: the data that one connection still has to send, written without copying it first.
#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "src/env/network.h"
#include "src/net/transport/wire.h"

namespace cairn::transport {

class SendQueue {
 public:
  // Queues raw bytes without a frame header, for the handshake.
  void PushRaw(std::string bytes);
  void PushFrame(const FrameHeader& header, Frame frame, size_t payload_bytes);
  // Writes as much as the stream accepts. True: nothing is left. False: the rest waits for
  // OnWritable.
  bool WriteTo(env::Stream& stream);

  size_t bytes() const { return bytes_; }
  size_t frames() const { return items_.size(); }
  void Clear();

 private:
  // The pieces in order: the header (empty for raw bytes), the frame's head, then the slices of its
  // body.
  struct Item {
    FrameHeader header;
    size_t header_bytes;
    Frame frame;

    size_t piece_count() const { return 2 + frame.body.size(); }
    std::string_view piece(size_t i) const {
      if (i == 0) return {header.data(), header_bytes};
      return i == 1 ? std::string_view(frame.head) : frame.body[i - 2].view();
    }
  };

  // Collects the next pieces in pieces_ and returns their total size.
  size_t Gather();
  void Consume(size_t taken);

  std::deque<Item> items_;
  // The progress of the first item: its first unfinished piece, and how much of that piece is
  // written. So a large frame that needs many writes is not walked from its start each time.
  size_t front_piece_ = 0;
  size_t front_offset_ = 0;
  size_t bytes_ = 0;
  std::vector<std::string_view> pieces_;
};

}  // namespace cairn::transport
