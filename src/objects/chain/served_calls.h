// ServedCalls: the server's end of a connection that carries reads and orders.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string_view>

#include "src/base/lifetime.h"
#include "src/objects/chain/budget.h"
#include "src/objects/chain/call_handler.h"
#include "src/objects/chain/channel.h"
#include "src/objects/chain/puller.h"
#include "src/objects/chain/served_disk.h"

namespace cairn::objects {

// One for each disk of the node.
using Pullers = std::map<const Disk*, std::unique_ptr<Puller>>;

class ServedCalls {
 public:
  ServedCalls(ServedDisks& disks, Pullers& pullers, CallHandlers& handlers, Channel& channel)
      : disks_(disks), pullers_(pullers), handlers_(handlers), channel_(channel) {}

  // Returns false if the frame breaks the protocol.
  bool OnCall(const FrameHead& head, std::string_view fields, SharedBytes blocks = {});
  // Begins the waiting reads for which there is memory.
  void BeginReads();
  bool has_work() const { return !reads_.empty() || !busy_.empty() || handed_on_ > 0; }

 private:
  struct ReadCall {
    uint32_t call = 0;
    DiskId disk;
    CopyId copy;
    BlockRange blocks;
    bool for_repair = false;

    size_t bytes() const { return BytesOf(blocks.end - blocks.begin); }
  };

  bool OnRead(uint32_t call, std::string_view fields);
  bool OnList(uint32_t call, std::string_view fields);
  bool OnPunch(uint32_t call, std::string_view fields);
  bool OnDelete(uint32_t call, std::string_view fields);
  bool OnPull(uint32_t call, FrameType type, std::string_view fields);
  bool OnVerify(uint32_t call, std::string_view fields);
  bool OnFill(const FrameHead& head, std::string_view fields, SharedBytes blocks);
  void HandOn(const FrameHead& head, std::string_view fields);
  void BeginFirstRead(ServedDisk& disk, Budget::Loan loan);
  // If the result is null, the call has been answered. Otherwise Settle must answer it.
  ServedDisk* Admit(uint32_t call, DiskId disk);
  void Settle(uint32_t call, const Status& status, std::string_view result = {});
  Disk::OnStatus Settler(uint32_t call);
  NodeClient::Answer<std::vector<BlockRange>> RangesSettler(uint32_t call);
  void Answer(uint32_t call, const Status& status, std::string_view result = {});

  ServedDisks& disks_;
  Pullers& pullers_;
  CallHandlers& handlers_;
  Channel& channel_;
  std::deque<ReadCall> reads_;             // that wait for memory
  std::map<uint64_t, Budget::Loan> busy_;  // the reads that a disk has, by a number of ours
  uint64_t last_read_ = 0;
  size_t busy_bytes_ = 0;
  size_t orders_ = 0;
  size_t handed_on_ = 0;  // calls that a CallHandler has
  Budget::Ticket ticket_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects
