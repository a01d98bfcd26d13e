// Mover: moves good copies: away from drained disks, into further zones, and to emptier disks.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "src/objects/manager/audit.h"
#include "src/objects/manager/copier.h"
#include "src/objects/manager/move_plan.h"
#include "src/objects/manager/repairer.h"

namespace cairn::objects {

// A pass reads all extents' records. Passes that move nothing become rare, until a disk changes.
class Mover {
 public:
  Mover(ManagerDesk& desk, const Repairer& repairer);
  void Tick();

 private:
  struct Pass {
    env::Duration read_time{0};
    bool improves = false;  // otherwise it only drains
    uint64_t from = 0;
    bool read_all = false, reading = false, moved = false;
    std::deque<uint64_t> left = {};  // extents that had something to do when they were read
  };

  void NoteChanges();
  bool MayImprove(const MovePlan& plan) const;
  std::optional<Move> Choose(const MovePlan& plan, const pb::ExtentRecord& extent) const;
  void GoOn();
  void ReadMore();
  // Returns false if the extent must wait for a running move.
  bool Begin(uint64_t number);
  void AuditAndDrop(uint64_t number, uint64_t disk);
  // Returns whether the extent has a pending move, which it then gives up.
  bool MaybeCancel(uint64_t number, const pb::ExtentRecord& extent);
  void OnCopied(uint64_t number, const Status& status);
  void EndPass();

  ManagerDesk& desk_;
  const Repairer& repairer_;
  std::optional<Pass> pass_;
  Moves running_;
  env::Time next_pass_;
  env::Duration rest_{0};
  bool drains_are_stuck_ = false;  // so they do not keep the other moves waiting
  bool warned_ = false;            // in this pass
  // The disks at the last tick.
  uint64_t last_turn_ = 0;
  size_t full_disks_ = 0;
  std::vector<uint64_t> draining_;
  std::map<uint64_t, Audit> audits_;  // by extent
  Copier copier_;
  LedgerScanner scanner_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects
