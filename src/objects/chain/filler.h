// Filler: makes new copies and fragments on one disk, from blocks that a backup has kept.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/env/timer.h"
#include "src/objects/chain/frames.h"
#include "src/objects/chain/node_client.h"
#include "src/objects/chain/served_disk.h"
#include "src/objects/extent_fields.h"

namespace cairn::objects {

inline constexpr uint32_t kMaxFillBlocks = 256;

// The calls Fill and FillBlocks (docs/reference/formats/wire.md#data-port).
struct FillCall {
  enum class Step : uint8_t { kAppend, kAppendLast, kPublish, kDiscard };

  DiskId disk;
  CopyId copy;
  uint64_t filling = 0;
  Step step = Step::kAppend;
  uint32_t number = 0;                  // of the append
  std::vector<BlockRange> blocks = {};  // of the file
  std::string data = {};                // Fill has them here, without checksums
  SharedBytes stored = {};              // FillBlocks has them behind its fields, as on the disk
};
void Fields(auto& io, Is<FillCall> auto& v) {
  io(v.disk, v.copy, v.filling, v.step, v.number, v.blocks, v.data);
  io.Check(v.step <= FillCall::Step::kDiscard);
}
// Nothing: the frame breaks the protocol.
std::optional<FillCall> ParseFillCall(FrameType type, std::string_view fields, SharedBytes blocks);

class Filler {
 public:
  // The last append gets all blocks that the file has. Aborted: begin again. Unavailable: repeat
  // the call. AlreadyExists: the file is published. It must not call the filler.
  using Answer = NodeClient::Answer<std::vector<BlockRange>>;

  Filler(env::Executor& executor, ServedDisk& disk) : executor_(executor), disk_(disk) {}

  // `done` may run inside this call. A few appends of one filling may be open at once.
  // `urgent` is as for ServedDisk::Receive.
  void Fill(const FillCall& call, Answer done, bool urgent = true);

 private:
  struct Waiting {
    uint32_t end;  // it is answered once the disk has got this far
    bool last;
    Answer done;
  };
  struct Filling {
    explicit Filling(env::Executor& executor) : abandoned(executor) {}

    uint64_t id = 0;
    uint32_t appends = 0, written = 0;
    bool complete = false, publishing = false;
    Status failure;  // that no call has been told yet
    std::vector<BlockRange> blocks;
    env::Time heard;
    std::deque<Waiting> waiting;
    env::Timer abandoned;
    std::unique_ptr<CopyWriter> writer;
  };

  Result<Filling*> FindOrBegin(const FillCall& call, bool urgent);
  static void Append(const FillCall& call, Filling& filling);
  void OnWritten(CopyId copy, const Result<uint32_t>& end);
  static void Confirm(Filling& filling);
  void End(CopyId copy, const Status& outcome);

  env::Executor& executor_;
  ServedDisk& disk_;
  std::map<CopyId, Filling> fillings_;
};

}  // namespace cairn::objects
