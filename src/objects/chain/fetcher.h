// Fetcher: gets good blocks of an extent, from whichever copies or fragments have them.
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/functional/any_invocable.h>

#include <memory>
#include <span>

#include "src/base/bytes.h"
#include "src/base/status.h"
#include "src/env/log_limit.h"
#include "src/objects/chain/budget.h"
#include "src/objects/chain/caller.h"
#include "src/objects/chain/port.h"
#include "src/objects/extent.h"

namespace cairn::objects {

class ServedDisks;

bool HasFragments(const Chain& chain);

class Fetcher {
 public:
  class Fetch {};
  // The file that a pull makes.
  struct Target {
    uint32_t generation = 0;
    std::span<const BlockRange> live = {};  // of the extent; used only inside the call
    bool urgent = false;
  };
  using OnDamage = absl::AnyInvocable<void(CopyId, DiskId)>;
  // DataLoss: every copy has answered, and none has some block. Otherwise Unavailable.
  using OnBlocks = absl::AnyInvocable<void(Result<SharedBytes>)>;

  // For clients: the own disk is asked first, and the others share the load. `local` may be null.
  // `memory` pays for the further fragments of a degraded read.
  Fetcher(Port& port, ServedDisks* local, Budget* memory, OnDamage on_damage);
  // For repairs: the copies are asked in their order, and with more patience.
  Fetcher(Port& port, ServedDisks* local);

  // At most kMaxFrameBlocks. `done` never runs inside this call. Drop the result to end the fetch,
  // also inside `done`, and before the fetcher is destroyed.
  std::shared_ptr<Fetch> Start(std::shared_ptr<const Chain> chain, BlockRange blocks,
                               OnBlocks done);
  // The same for the blocks of that file. Those of a fragment must lie in one unit.
  std::shared_ptr<Fetch> StartFor(const Target& target, std::shared_ptr<const Chain> chain,
                                  BlockRange blocks, OnBlocks done);

 private:
  class FileFetch;
  class StripeFetch;

  // All places have the same content: whole copies, or one fragment.
  std::shared_ptr<Fetch> FromFiles(std::shared_ptr<const Chain> chain, BlockRange blocks,
                                   OnBlocks done, bool urgent);
  bool for_repair() const { return on_damage_ == nullptr; }
  // How long a copy may take before the next one is asked too.
  env::Duration Patience() const;
  bool IsShunned(DiskId disk);
  void Shun(DiskId disk);

  Port& port_;
  ServedDisks* local_;
  Budget* memory_;
  OnDamage on_damage_;
  env::LogLimit damage_lines_;
  Caller caller_;
  env::Duration usual_latency_{0};
  // Disks that were slow or away, and until when they are asked last.
  absl::flat_hash_map<DiskId, env::Time> shunned_;
};

}  // namespace cairn::objects
