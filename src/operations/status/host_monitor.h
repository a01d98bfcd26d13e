// HostMonitor: watches the certificates, the disks and the files of this process, and warns of them
// in the log.
//
// It begins before the member does, because an expired certificate may keep that from ever joining.
// A witness has one too. Use it on the executor's thread.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/monitor/risk_log.h"
#include "src/config/config.h"
#include "src/env/env.h"
#include "src/env/timer.h"
#include "src/net/tls/expiry.h"
#include "src/operations/status/restart_watch.h"
#include "src/services/frontend/metrics_text.h"

namespace cairn::status {

class HostMonitor {
 public:
  // `env` has the network of the peers. Both networks must outlive this object.
  // Without a `trial`, the promise of a restart lacks its evidence.
  HostMonitor(env::Env env, env::Network& clients, const config::Config& config,
              RestartWatch::Trial trial = nullptr);

  // Call this once, when the directories exist. `log` is empty for a witness.
  void WatchDisks(const std::string& data, const std::string& log);
  // Call this once, when the member has started.
  void WatchRestart(const std::string& name, RestartWatch::AskForReport ask);

  // About a second old.
  const cairnpb::Machine& machine() const { return machine_; }
  void Describe(cairnpb::Vitals* vitals) const;
  void AddMetrics(frontend::MetricsText* page) const;

 private:
  void Poll();
  void ReadCertificates();
  void MeasureLater();

  const env::Env env_;
  const std::string name_;
  tls::Expiry clients_, peers_;
  std::vector<tls::Validity> certificates_;
  cairnpb::Machine machine_;
  monitor::RiskLog log_;
  env::Timer timer_{env_.executor};
  std::vector<std::pair<std::string, std::string>> folders_;  // use and path
  RestartWatch::Trial trial_;
  std::optional<RestartWatch> restart_;
  bool measuring_ = false;
  std::unique_ptr<env::Worker> worker_;  // a disk that hangs must not stop the loop
};

}  // namespace cairn::status
