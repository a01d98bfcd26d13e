// StatusSource: reads the state and the counters of a member for its monitor.
#pragma once

#include <string>

#include "src/cluster/member/host.h"
#include "src/cluster/monitor/observation.h"
#include "src/env/executor.h"
#include "src/net/http/server.h"
#include "src/program/admin/backup_book.h"
#include "src/program/admin/lookout.h"
#include "src/program/config/config.h"
#include "src/services/etcd/wiring/etcd_front_end.h"

namespace cairn::admin {

struct StatusSource {
  const env::Executor& executor;
  member::Host& host;
  const http::Server& http;
  const etcd::EtcdFrontEnd& etcd;
  const config::Config& config;
  const Lookout& lookout;
  const BackupBook& backups;
  std::string name;
  env::Time began;

  monitor::Observation operator()() const;
};

}  // namespace cairn::admin
