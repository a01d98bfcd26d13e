// Mover: moves good copies: off drained disks, to further machines and zones, and to emptier disks.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "src/objects/manager/move_plan.h"
#include "src/objects/manager/passes.h"

namespace cairn::objects {

// A pass reads all extents' records. Once one has found nothing to do, the next ones read only those
// that have changed, until a disk does.
class Mover {
 public:
  Mover(ManagerContext& context, background::Runner& runner, const Repairs& repairs);
  // Call it at each tick.
  void NoteChanges();

 private:
  // Drains and shared machines come before zones and balance.
  bool IsPressing(const MovePlan& plan) const;
  bool MayImprove(const MovePlan& plan) const;
  std::optional<Move> Choose(const MovePlan& plan, const pb::ExtentRecord& extent) const;
  env::Routine<Status> Pass();
  bool IsSettled(const MovePlan& plan) const;
  // These two return how long their reads took.
  env::Routine<env::Duration> MoveAmongAll();
  env::Routine<env::Duration> MoveAmongChanged();
  env::Routine<> BeginAll(const std::vector<uint64_t>& extents);
  // Some extents from `from` on that have something to do. Returns where to go on, or 0.
  env::Routine<uint64_t> Find(uint64_t from, std::vector<uint64_t>* found);
  // Returns false if the extent must wait for a running move.
  bool Begin(uint64_t number);
  // An empty move only cancels.
  env::Routine<> Perform(uint64_t number, Move move);
  env::Routine<Status> Copy(uint64_t number, Move move);
  env::Routine<Status> CancelAbandonedCopy(uint64_t number);

  ManagerContext& context_;
  const Repairs& repairs_;
  bool improves_ = false;  // otherwise this pass only drains and spreads
  bool stuck_ = false;     // pressing moves are, so they do not keep the others waiting
  bool shares_ = false;    // at the last tick, some extent could use more machines
  env::Duration rest_{0};
  // What a pass over all extents was based on, if it has found nothing to do.
  struct Settled {
    NodeRecords nodes;
    bool improves = false, frozen = false;
  };
  std::optional<Settled> settled_;
  // The disks at the last tick.
  uint64_t last_turn_ = 0;
  size_t full_disks_ = 0;
  std::vector<uint64_t> draining_;
  Moves moves_;
  env::RoutineSet<uint64_t> running_;  // one for each of these
  background::Job job_;
};

}  // namespace cairn::objects
