// The configuration that a state machine keeps with its data, as the record kConfRecord
// (src/replication/replica/state_machine.h).
#pragma once

#include <optional>
#include <string>

#include "src/base/status.h"
#include "src/base/wire.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/raft/types.h"

namespace cairn::replica {

// Decodes `record`, as read from the store. There is no record until the configuration changes for
// the first time; until then the result is `first`. InvalidArgument if the record is damaged.
inline Result<raft::ConfState> ReadConfRecord(const std::optional<std::string>& record,
                                              const raft::ConfState& first) {
  if (!record) return first;
  WireReader reader(*record);
  return raft::conf_change::ReadConfState(reader);
}

}  // namespace cairn::replica
