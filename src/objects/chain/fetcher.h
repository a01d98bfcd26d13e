// Fetcher: gets good blocks of an extent, from whichever copies or fragments have them.
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/functional/any_invocable.h>

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/lifetime.h"
#include "src/base/status.h"
#include "src/env/log_limit.h"
#include "src/env/routine.h"
#include "src/objects/chain/budget.h"
#include "src/objects/chain/caller.h"
#include "src/objects/chain/port.h"
#include "src/objects/stripe_layout.h"

namespace cairn::objects {

class ServedDisks;

bool HasFragments(const Chain& chain);

class Fetcher {
 public:
  class Fetch {};
  // The file that a pull makes.
  struct Target {
    Fragment fragment = {};
    std::shared_ptr<const Layout> layout = nullptr;  // of a fragment, and of all sources
    bool urgent = false;
  };
  using Reading = env::Routine<Result<SharedBytes>>;
  // `wanted`: the blocks that Start was given, whichever blocks of the file were read for them.
  using OnDamage = absl::AnyInvocable<void(CopyId, DiskId, BlockRange wanted)>;
  // DataLoss: every copy has answered, and none has some block. Otherwise Unavailable.
  using OnBlocks = absl::AnyInvocable<void(Result<SharedBytes>)>;

  // For clients: the own disk is asked first, and the others share the load. `local` may be null.
  // `memory` pays for the further fragments of a degraded read.
  Fetcher(Port& port, ServedDisks* local, Budget* memory, OnDamage on_damage);
  // For repairs: the copies are asked in their order, and with longer timeouts.
  Fetcher(Port& port, ServedDisks* local);

  // At most kMaxFrameBlocks. `done` never runs inside this call. Drop the result to end the fetch,
  // also inside `done`, and before the fetcher is destroyed.
  std::shared_ptr<Fetch> Start(std::shared_ptr<const Chain> chain, BlockRange blocks,
                               OnBlocks done);
  // The same for the blocks of that file.
  Reading Read(Target target, std::shared_ptr<const Chain> chain, BlockRange blocks);

 private:
  class FileFetch;
  class StripeFetch;

  static constexpr double kMostSpareReads = 64;

  std::shared_ptr<Fetch> StartFor(Target target, std::shared_ptr<const Chain> chain,
                                  BlockRange blocks, OnBlocks done);
  // All places have the same content: whole copies, or one fragment. A file that lacks blocks counts
  // as damaged only if they are live as long as `wanted` is. That goes to OnDamage.
  std::shared_ptr<Fetch> FromFiles(std::shared_ptr<const Chain> chain, BlockRange blocks,
                                   OnBlocks done, bool urgent, std::optional<BlockRange> wanted);
  bool for_repair() const { return on_damage_ == nullptr; }
  // How long a copy may take before the next one is asked too.
  env::Duration Timeout() const;
  // Whether that many further reads may begin now, because one from `disk` is slow. If so, they count.
  bool MayAskAnother(DiskId disk, env::Time asked, uint32_t reads);
  bool IsShunned(DiskId disk);
  void Shun(DiskId disk);
  void OnLateAnswer(DiskId disk, env::Time asked);

  Port& port_;
  ServedDisks* local_;
  Budget* memory_;
  OnDamage on_damage_;
  env::LogLimit damage_lines_;
  Caller caller_;
  env::Duration usual_latency_{0};
  // Disks that were slow or away, and until when they are asked last.
  absl::flat_hash_map<DiskId, env::Time> shunned_;
  double spare_reads_ = kMostSpareReads;
  std::map<CopyId, SharedBytes> covers_;  // of packed parity
  Lifetime lifetime_;
};

// The blocks of the parts in a row, and then zeros, `count` in all.
Fetcher::Reading JoinBlocks(std::vector<Fetcher::Reading> parts, uint32_t count,
                            bool at_once = true);

}  // namespace cairn::objects
