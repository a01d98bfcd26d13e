// Audit: has the disks read the named blocks of one extent, and reports the copies that lack some.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "src/objects/manager/context.h"

namespace cairn::objects {

enum class AuditDepth {
  kGoodCopies,
  kAllCopies,
  kLastBlock,  // of all copies; the rest only if that shows damage, or if none is good
};

struct AuditOutcome {
  uint64_t read_blocks = 0;
  uint32_t bad_copies = 0;       // that counted as good until now
  bool unanswered = false;       // some copy could not be read
  std::vector<pb::Copy> whole;   // these had all blocks that were read
  std::vector<BlockRange> lost;  // named blocks that no copy has given
};
using AuditOutcomes = std::map<uint64_t, AuditOutcome>;  // by extent

// If all copies have answered, the ledger gets the lost blocks. An error comes from the store.
env::Routine<Result<AuditOutcome>> Audit(ManagerContext& context, uint64_t number,
                                         AuditDepth depth);
// The same with kGoodCopies, but no other disk is asked. So `lost` means nothing.
env::Routine<Result<AuditOutcome>> AuditGoodCopyOn(ManagerContext& context, uint64_t number,
                                                   uint64_t disk);
// Ok if all copies that count as good are whole. They may have rotted since the last scrub.
env::Routine<Status> CheckGoodCopies(ManagerContext& context, uint64_t number);
// Of a page of extents, all at once.
env::Routine<Result<AuditOutcomes>> AuditAll(ManagerContext& context,
                                             const background::Pages& extents, AuditDepth depth);

}  // namespace cairn::objects
