// ServedCalls: the server's end of a connection that carries reads and orders. ServedOrders: carries
// out the orders, each on its proper loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/lifetime.h"
#include "src/objects/chain/budget.h"
#include "src/objects/chain/call_handler.h"
#include "src/objects/chain/channel.h"
#include "src/objects/chain/loop_mail.h"
#include "src/objects/chain/puller.h"
#include "src/objects/chain/served_disk.h"

namespace cairn::objects {

// One for each disk of the node.
using Pullers = std::map<DiskId, std::unique_ptr<Puller>>;

// Each loop has one. An order for a puller runs on the loop that its extent chooses. So the repair of
// one disk uses all loops, and a repeated order meets the earlier one. All others run on the home loop.
class ServedOrders {
 public:
  // Gets the fields of the answer, or nothing if the order is malformed. It runs on the caller's loop,
  // perhaps inside the call. But it travels with the order, so any thread may destroy it.
  using Done = absl::AnyInvocable<void(std::optional<std::string>)>;

  ServedOrders(LoopMail& mail, ServedDisks& disks, Pullers& pullers)
      : mail_(mail), disks_(disks), pullers_(pullers) {}

  // Those of all loops, as in LoopMail::Link.
  void Link(std::vector<ServedOrders*> all) { all_ = std::move(all); }
  // Empty: this type is no order.
  std::optional<size_t> LoopOf(FrameType type, std::string_view fields) const;
  void RunOn(size_t loop, FrameType type, std::string_view fields, SharedBytes blocks, Done done);
  // Fails the open orders for that disk.
  void OnRemoved(DiskId disk);

 private:
  struct OpenOrder {
    Done done;
    DiskId disk = {};
  };

  // These return false if the order is malformed.
  bool OnOrder(uint64_t call, FrameType type, std::string_view fields, SharedBytes blocks);
  bool OnList(uint64_t call, std::string_view fields);
  bool OnPunch(uint64_t call, std::string_view fields);
  bool OnDelete(uint64_t call, std::string_view fields);
  bool OnPull(uint64_t call, FrameType type, std::string_view fields);
  bool OnMake(uint64_t call, std::string_view fields);
  bool OnExpect(uint64_t call, std::string_view fields);
  bool OnVerify(uint64_t call, std::string_view fields);
  bool OnFill(uint64_t call, FrameType type, std::string_view fields, SharedBytes blocks);
  // If the result is null, the call has been answered. Otherwise Settle must answer it.
  ServedDisk* Admit(uint64_t call, DiskId disk);
  HomeDisk* AdmitAtHome(uint64_t call, DiskId disk);
  void Settle(uint64_t call, const Status& status, std::string_view result = {});
  Disk::OnStatus Settler(uint64_t call);
  NodeClient::Answer<std::vector<BlockRange>> RangesSettler(uint64_t call);
  void End(uint64_t call, std::optional<std::string> answer);

  LoopMail& mail_;
  ServedDisks& disks_;
  Pullers& pullers_;
  std::vector<ServedOrders*> all_;  // only their own loops may use the others
  std::map<uint64_t, OpenOrder> open_;
  uint64_t last_call_ = 0;
  Lifetime lifetime_;
};

class ServedCalls {
 public:
  ServedCalls(ServedDisks& disks, ServedOrders& orders, CallHandlers& handlers, Channel& channel)
      : disks_(disks), orders_(orders), handlers_(handlers), channel_(channel) {}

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
  void Order(size_t loop, const FrameHead& head, std::string_view fields, SharedBytes blocks);
  void HandOn(const FrameHead& head, std::string_view fields);
  void BeginFirstRead(ServedDisk& disk, Budget::Loan loan);
  void Answer(uint32_t call, const Status& status, std::string_view result = {});

  ServedDisks& disks_;
  ServedOrders& orders_;
  CallHandlers& handlers_;
  Channel& channel_;
  std::deque<ReadCall> reads_;             // that wait for memory
  std::map<uint64_t, Budget::Loan> busy_;  // the reads that a disk has, by a number of ours
  uint64_t last_read_ = 0;
  size_t busy_bytes_ = 0;
  size_t open_orders_ = 0;
  size_t handed_on_ = 0;  // calls that a CallHandler has
  Budget::Ticket ticket_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects
