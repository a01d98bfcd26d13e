// BlockMover: does all that touches the bytes of a backup or a refill: fetching, checksums, parity and
// TLS. It knows no records, and lives on a side loop. So no store's loop waits for it.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "src/env/routine.h"
#include "src/env/timer.h"
#include "src/objects/backup/block_calls.h"
#include "src/objects/chain/fetcher.h"
#include "src/objects/chain/filler.h"
#include "src/objects/stripe.h"

namespace cairn::objects {

using BlockRuns = std::map<uint32_t, SharedBytes>;  // by their first block
std::vector<BlockRange> RangesIn(const BlockRuns& runs);

// The files that one attempt of a refill makes.
struct FillTarget {
  Scheme scheme() const { return Fragment::Of(files.at(0).generation).scheme; }

  ExtentId extent;
  uint64_t filling = 0;
  std::vector<Place> files = {};  // a whole copy, or all fragments in their order
};

// A step without bytes, at all files. kAppend takes them for this attempt: then Aborted means that
// another is at work.
env::Routine<Status> OrderFill(Caller& caller, env::Executor& executor, const FillTarget& target,
                               FillCall::Step step);

// One call of a refill.
struct FillPortion {
  FillTarget target;
  uint32_t number = 0;
  bool last = false;
  std::vector<BlockRange> blocks = {};
  std::string_view data = {};          // 4,088 bytes for each
  std::vector<Place> kept_at = {};     // or else these copies have them
  std::vector<BlockRange> given = {};  // after the last: the extent's blocks that the files have
};

class BlockMover {
 public:
  explicit BlockMover(Port& port);
  ~BlockMover();

  // `narrows`: it also finds the good blocks beside bad ones. An error: some copy has not answered.
  env::Routine<Status> Fetch(const Chain& sources, const std::vector<BlockRange>& wanted,
                             bool narrows, BlockRuns* runs);
  // Errors are as for Filler. The portions of a stripe must all come to one mover, after OrderFill
  // has taken the files.
  env::Routine<Status> Append(FillPortion& portion);

 private:
  class StripeFill;

  env::Routine<Result<SharedBytes>> BlocksFor(const FillPortion& portion);
  env::Routine<Status> AppendToCopy(FillPortion& portion);
  env::Routine<Status> AppendToStripe(FillPortion& portion);
  void DropAbandoned();

  Port& port_;
  Fetcher fetcher_;  // that of repairs: it reports no damage, and yields to clients
  Caller caller_;
  std::map<uint64_t, std::unique_ptr<StripeFill>> stripes_;  // by filling, between its calls
  env::Timer abandoned_;
};

// The movers of a member. Each loop starts with its first work. Use this on the store's loop.
class BlockMovers {
 public:
  // It runs on the mover's loop, and lives until its routine has ended.
  using Work = absl::AnyInvocable<env::Routine<Status>(BlockMover&)>;

  // The movers' ports follow `port`, which is on the store's loop.
  BlockMovers(const Port& port, BackupLoops loops);
  ~BlockMovers();

  // Work with the same key has the same mover. It must own what it uses: nobody may wait for it.
  env::Future<Status> Run(uint64_t key, Work work);

 private:
  struct Runner;
  Result<std::unique_ptr<Runner>> NewRunner() const;

  const Port& port_;
  const BackupLoops loops_;
  std::vector<std::unique_ptr<Runner>> runners_;
};

}  // namespace cairn::objects
