// Copier: has disks pull new copies, for repairs or for moves, and records each step.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "src/objects/manager/desk.h"

namespace cairn::objects {

class Copier {
 public:
  // Runs in a later turn than Begin. The extent no longer counts as running then.
  using OnEnded = absl::AnyInvocable<void(uint64_t extent, const Status&)>;

  Copier(ManagerDesk& desk, OnEnded on_ended) : desk_(desk), on_ended_(std::move(on_ended)) {}

  // As the command BeginCopy. It does nothing if it works on this extent already. A failed copy
  // stays pending.
  void Begin(uint64_t extent, uint64_t disk, uint64_t replaces);
  size_t running() const { return running_.size(); }

 private:
  void FindLive(uint64_t number, const pb::Copy& copy);
  void Pull(uint64_t number, const pb::Copy& copy, std::vector<BlockRange> live);
  void End(uint64_t number, const Status& status);

  ManagerDesk& desk_;
  OnEnded on_ended_;
  std::map<uint64_t, LedgerScanner> running_;  // by extent
  Lifetime lifetime_;
};

}  // namespace cairn::objects
