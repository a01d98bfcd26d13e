// Maker: carries out one order for new files. Repairs, moves, coding and packing all use it.
//
// It goes through the extent in steps of up to 4 MiB for each file. A step reads its inputs once,
// computes the blocks of all new files from them, and sends those to their disks. Two steps are
// fetched while a third is written.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "src/env/routine.h"
#include "src/env/timer.h"
#include "src/objects/chain/fetcher.h"
#include "src/objects/chain/node_client.h"
#include "src/objects/disk/disk.h"
#include "src/objects/extent_fields.h"

namespace cairn::objects {

void Fields(auto& io, Is<MakeOrder> auto& v) {
  io(v.extent, v.to, v.from, v.live, v.manner.partial, v.manner.urgent, v.encodes, v.cover,
     v.ticket);
}

// What the makers of one loop share.
struct MakerParts {
  MakerParts(Port& own, ServedDisks& disks)
      : port(own), fetcher(own, &disks), memory(own, own.options.memory_bytes / 4) {}

  Port& port;
  Fetcher fetcher;
  // Nobody waits for it: the more makers run, the smaller are their steps.
  Budget memory;
  size_t running = 0;
};

class Maker {
 public:
  using OpenFile =
      absl::FunctionRef<std::unique_ptr<CopyWriter>(const Place&, CopyWriter::OnProgress)>;

  // Whether the order's parts fit together. The constructor needs that.
  static bool IsWellFormed(const MakeOrder& order);

  // It requests `changed` when it reaches its last step, and at its end.
  Maker(MakerParts& parts, MakeOrder order, env::TurnTask& changed);
  ~Maker();

  const MakeOrder& order() const { return order_; }
  // For what it has not asked for yet.
  void Renew(std::vector<Place> from, PullManner manner);

  // It then fetches its first steps, but writes nothing before AllowWrites.
  void Start(OpenFile open);
  void AllowWrites();
  bool started() const { return run_.has_value(); }
  bool is_at_last_step() const { return unasked_.empty() && steps_.size() <= 1; }
  // Null until it has ended.
  const MakeOutcome* outcome() const { return run_ && run_->done() ? &run_->result() : nullptr; }

 private:
  struct Output {
    uint32_t index;  // of the fragment; 0 for whole copies
    uint32_t first;
    SharedBytes blocks;
  };
  using Piece = env::Routine<Result<std::vector<Output>>>;
  struct Step {
    Budget::Loan memory;
    std::deque<Piece> pieces;  // each lies in one unit
  };
  struct File {
    std::unique_ptr<CopyWriter> writer;
    uint32_t sent = 0, done = 0;  // ends of blocks, or kPublished
  };

  env::Routine<MakeOutcome> Run();
  void BeginStep();
  Piece Copy(BlockRange blocks);
  Piece Encode(BlockRange columns);
  Fetcher::Reading ReadData(uint32_t index, BlockRange columns);
  bool Wants(uint32_t index) const;

  void Write(const Output& output);
  void OnWritten(size_t file, const Result<uint32_t>& end);
  env::Routine<> AwaitWrites();
  bool AllPublished() const;

  MakerParts& parts_;
  MakeOrder order_;
  env::TurnTask& changed_;
  const std::shared_ptr<const Layout> layout_;
  std::shared_ptr<const Chain> sources_;
  std::deque<BlockRange> unasked_;  // columns if it encodes, and otherwise blocks of the new file
  std::deque<Step> steps_;
  std::vector<File> files_;  // as in `order_.to`
  bool may_write_ = false;
  std::optional<MakeOutcome> failure_;  // of a write
  env::Task waiter_;
  env::TurnTask wake_;
  env::Timer hung_;
  std::optional<env::Routine<MakeOutcome>> run_;
};

}  // namespace cairn::objects
