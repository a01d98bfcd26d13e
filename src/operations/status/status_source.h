// StatusSource: reads the state and the counters of a member for its monitor. Each loop describes its
// own services and copies. Use it on the first group's loop, and make it before the loops start.
#pragma once

#include <functional>
#include <vector>

#include "src/cluster/member/host.h"
#include "src/cluster/monitor/observation.h"
#include "src/config/config.h"
#include "src/env/routine.h"
#include "src/operations/backups/wiring/backup_times.h"
#include "src/operations/common/client_port.h"
#include "src/operations/common/running_services.h"
#include "src/services/frontend/metrics_text.h"

namespace cairn::status {

class StatusSource {
 public:
  // All outlive it.
  StatusSource(member::Host& host, const operations::RunningServices& services,
               const operations::ClientPort& port, const config::Config& config,
               const backup::BackupTimes& backups);

  // These ask the other loops. One that does not answer soon keeps its last figures, so it holds up
  // no report, and no counter goes back.
  env::Routine<> Refresh();
  env::Routine<frontend::MetricsText> GatherMetrics();

  // These have the present figures of this loop, and the others' from the last Refresh.
  monitor::Observation Observe() const;
  cairnpb::Vitals OfServicesAndCopies() const;

 private:
  // On the loop of `view`.
  cairnpb::Vitals DescribeLoop(member::HostView& view) const;
  void DescribeFirstGroup(const raft::NodeStatus& node, cairnpb::Vitals* vitals) const;
  // Keeps the answers in `last`.
  template <class T>
  env::Future<> AskLoops(const std::function<T(member::HostView&)>& reader, std::vector<T>* last);

  member::Host& host_;
  const operations::RunningServices& services_;
  const operations::ClientPort& port_;
  const config::Config& config_;
  const backup::BackupTimes& backups_;
  const env::Time began_ = host_.executor().Now();
  // By env::Lane.
  std::vector<cairnpb::Vitals> vitals_;
  std::vector<frontend::MetricsText> metrics_;
};

}  // namespace cairn::status
