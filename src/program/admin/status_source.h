// StatusSource: reads the state and the counters of a member for its monitor.
#pragma once

#include <memory>
#include <span>
#include <string>

#include "src/cluster/member/host.h"
#include "src/cluster/monitor/observation.h"
#include "src/env/executor.h"
#include "src/program/admin/backup_times.h"
#include "src/program/admin/client_port.h"
#include "src/program/admin/lookout.h"
#include "src/program/config/config.h"

namespace cairn::admin {

struct StatusSource {
  const env::Executor& executor;
  member::Host& host;
  std::span<const std::unique_ptr<frontend::Running>> services;
  const ClientPort& port;
  const config::Config& config;
  const Lookout& lookout;
  const BackupTimes& backups;
  std::string name;
  env::Time began;

  monitor::Observation operator()() const;
};

}  // namespace cairn::admin
