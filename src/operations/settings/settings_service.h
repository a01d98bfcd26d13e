// Makes this member follow the cluster's settings, and serves `cairn settings`
// (docs/operating/settings.md).
//
// A member's copy of the settings may be old: after a start, or while it is cut off. Most settings do
// no harm then. But an old quota could raise an alarm for the whole cluster, and an old rule could
// prune backups. So those two wait until a leader has confirmed that the copy is current.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/member/host.h"
#include "src/services/frontend/service.h"

namespace cairn::config {
class SettingRules;
}

namespace cairn::settings {

// What it refers to must outlive the service.
struct SettingsParts {
  member::Host& host;
  router::EtcdFrontEnd& front_end;
  frontend::CallTable& calls;
  const config::SettingRules& rules;
  std::function<void(const config::FlagValues&)> tell_services;
  std::function<cairnpb::Report()> report;  // it runs only in later turns
};

// It lives on the first group's loop, and tells the services the stored settings before it returns.
std::unique_ptr<frontend::Running> ServeSettings(SettingsParts parts);

}  // namespace cairn::settings
