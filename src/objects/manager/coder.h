// Coder: converts extents from copies to stripes, and packs the stripes of which much is dead. It
// converts them back if they no longer fit the machines, but only to copies that outlast as much.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "src/objects/manager/passes.h"

namespace cairn::objects {

class Coder {
 public:
  Coder(ManagerContext& context, background::Runner& runner, const Repairs& repairs);
  // Call it at each tick.
  void NoteChanges();

 private:
  using Recode = pb::LedgerCommand::Recode;

  // With time, or when disks return. The collector would not tell of that.
  bool MayBecomeDue(const pb::ExtentRecord& extent) const;
  env::Duration age() const;
  size_t ConversionsAtOnce() const;
  bool MayCode(uint64_t number, const pb::ExtentRecord& extent) const;
  bool ShouldUncode(const pb::ExtentRecord& extent) const;
  bool MayPack(const pb::ExtentRecord& extent) const;
  // These set the scheme and the disks. Without disks, the conversion waits.
  Status PlanStripe(const pb::ExtentRecord& extent, const std::vector<BlockRange>& live,
                    Recode* recode) const;
  Status PlanCopies(const pb::ExtentRecord& extent, Recode* recode) const;
  void PlanPacking(const pb::ExtentRecord& extent, Recode* recode) const;
  env::Routine<Status> Plan(uint64_t number, const pb::ExtentRecord& extent, Recode* recode,
                            std::vector<BlockRange>* live);
  env::Routine<Status> Pass();
  env::Routine<> Perform(uint64_t number, pb::ExtentRecord extent);
  env::Routine<Status> Convert(uint64_t number, const pb::ExtentRecord& extent);
  env::Routine<Status> MakeFiles(const Recode& recode, const pb::ExtentRecord& extent,
                                 const std::vector<BlockRange>& live);

  ManagerContext& context_;
  const Repairs& repairs_;
  // As of the last tick.
  uint32_t scheme_ = 0, widest_ = 0;
  bool short_of_room_ = false;  // so extents do not wait for their age
  bool needs_reserve_ = false;  // each stripe has a fragment on a full disk
  std::string situation_;
  // The situation of the last pass over all extents. Later ones read only their agenda.
  std::string read_all_in_;
  // A stripe takes room on more disks than it frees. So in the reserve, the extents of the fullest
  // disk go first, unless the last pass has found none.
  bool fullest_first_ = true;
  // The ledger has no times. So a leader notes when it saw which number.
  std::deque<std::pair<uint64_t, env::Time>> young_;
  uint64_t old_up_to_ = 0;
  env::RoutineSet<uint64_t> running_;
  background::Job job_;
};

}  // namespace cairn::objects
