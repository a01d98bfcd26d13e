// Filler: makes new copies on one disk, from blocks that a backup has kept.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "src/library/node/timer.h"
#include "src/objects/chain/node_client.h"
#include "src/objects/disk/disk.h"
#include "src/objects/extent_fields.h"

namespace cairn::objects {

inline constexpr uint32_t kMaxFillBlocks = 256;

// The fields of the call Fill (docs/reference/formats/wire.md#data-port).
struct FillCall {
  enum class Step : uint8_t { kAppend, kAppendLast, kPublish, kDiscard };

  DiskId disk;
  CopyId copy;
  uint64_t filling = 0;
  Step step = Step::kAppend;
  uint32_t number = 0;  // of the append
  std::vector<BlockRange> blocks = {};
  std::string_view data = {};  // without checksums
};
void Fields(auto& io, Is<FillCall> auto& v) {
  io(v.disk, v.copy, v.filling, v.step, v.number, v.blocks, v.data);
  io.Check(v.step <= FillCall::Step::kDiscard);
}

class Filler {
 public:
  // The last append gets all blocks that the copy has. Aborted: begin again. Unavailable: repeat
  // the call. AlreadyExists: the copy is published. It must not call the filler.
  using Answer = NodeClient::Answer<std::vector<BlockRange>>;

  Filler(env::Executor& executor, Disk& disk) : executor_(executor), disk_(disk) {}

  // `done` may run inside this call.
  void Fill(const FillCall& call, Answer done);

 private:
  struct Filling {
    explicit Filling(env::Executor& executor) : abandoned(executor) {}

    uint64_t id = 0;
    uint32_t appends = 0;
    FillCall::Step step = FillCall::Step::kAppend;
    std::vector<BlockRange> blocks;
    env::Time heard;
    Answer waiting;
    node::Timer abandoned;
    std::unique_ptr<CopyWriter> writer;
  };

  Result<Filling*> FindOrBegin(const FillCall& call);
  void OnWritten(CopyId copy, const Result<uint32_t>& end);
  static void Confirm(Filling& filling);
  void End(CopyId copy, const Status& outcome);

  env::Executor& executor_;
  Disk& disk_;
  std::map<CopyId, Filling> fillings_;
};

}  // namespace cairn::objects
