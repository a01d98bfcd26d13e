// Scheduling: runs a member's schedule of backups, under the settings in force.
#pragma once

#include <memory>

#include "src/cluster/monitor/risks.h"
#include "src/operations/backups/wiring/backup_flags.h"
#include "src/services/frontend/service.h"

namespace cairn::backup {

class Scheduling {
 public:
  static std::unique_ptr<Scheduling> Make(const frontend::Process& process);
  // Waits for its threads.
  virtual ~Scheduling() = default;

  // Gives up a backup or a prune that runs, so that no old rule prunes afterwards.
  virtual void Use(config::BackupConfig config) = 0;
  virtual void Stop() = 0;
  virtual void Describe(cairnpb::Vitals* vitals) const = 0;
  virtual void AddConsoleCalls(console::ConsoleCalls& calls) const = 0;
  virtual void AddMetrics(frontend::MetricsText* page) const = 0;
};

// Judges what the members' schedules have described.
void AddBackupRisks(const cairnpb::Report& report, monitor::Risks* risks);

}  // namespace cairn::backup
