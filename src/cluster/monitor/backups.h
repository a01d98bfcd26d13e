// The evidence for recent backups (docs/operating/monitoring.md#the-last-backup).
#pragma once

#include <cstdint>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/monitor/promises.h"

namespace cairn::monitor {

// The age from which a backup is overdue, on its own site and on a standby. 0: there is no schedule.
constexpr uint64_t OverdueSeconds(uint64_t every_seconds) {
  // Without a schedule, a nightly job has missed a night.
  return every_seconds == 0 ? 36 * 3600 : 3 * every_seconds + 45;
}

// For a cluster without a schedule, by the times at which members have sent whole backups.
std::vector<Evidence> EvidenceOfSentBackups(const cairnpb::Report& report);

// Whether a member has a schedule. The promise kBackup must be in the report.
bool HasSchedule(const cairnpb::Report& report);

}  // namespace cairn::monitor
