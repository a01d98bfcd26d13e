// Helper: saves windows for the member that makes a scheduled backup. So their bytes go from the disks
// next to this member into the repository. Use it on the first group's loop.
//
// It helps only if it finds that backup's announcement in the repository of its own schedule. So no
// credentials travel, and members with folders of their own just refuse.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "src/env/routine.h"
#include "src/operations/backups/wiring/backup_flags.h"
#include "src/operations/backups/wiring/own_cluster.h"
#include "src/services/frontend/metrics_text.h"

namespace cairn::backup {

class Helper {
 public:
  explicit Helper(const frontend::Process& process);
  // Waits for its threads.
  ~Helper();

  void Use(const config::BackupConfig& config);
  void Stop() { cluster_.Stop(); }
  void AddMetrics(frontend::MetricsText* page) const;

 private:
  struct Errand;

  void OnRequest(blockspb::SaveRequest request, SaveEndpoint::Reply reply);
  env::Routine<> Serve(std::shared_ptr<Errand> errand, SaveEndpoint::Reply reply);
  Status Open(Errand& errand);
  Status Save(Errand& errand);

  env::Executor& executor_;
  env::FileSystem& files_;
  member::HostView& host_;
  OwnCluster cluster_;
  SaveEndpoint requests_;
  std::shared_ptr<const config::BackupConfig> config_;
  uint64_t errands_ = 0, saved_bytes_ = 0;
  // These are the opener's.
  uint64_t run_ = 0;
  std::shared_ptr<const Repository> repository_;
  // The first is the opener. They start with the first request.
  std::vector<std::unique_ptr<env::Worker>> workers_;
  env::RoutineSet<uint64_t> running_;
};

}  // namespace cairn::backup
