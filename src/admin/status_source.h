// StatusSource: reads the state and the counters of a member for its monitor.
#pragma once

#include <string>

#include "src/admin/backup_book.h"
#include "src/admin/lookout.h"
#include "src/config/config.h"
#include "src/env/executor.h"
#include "src/etcd/wiring/etcd_front_end.h"
#include "src/http/server.h"
#include "src/member/host.h"
#include "src/monitor/observation.h"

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
