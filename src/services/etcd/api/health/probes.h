// What a process without data answers to probes: see ServeProbes in endpoints.h.
#pragma once

#include <functional>
#include <string>

namespace cairn::etcd {

struct Probes {
  std::function<std::string()> trouble;  // why it is not ready; empty: it is
  std::function<std::string()> metrics;
};

}  // namespace cairn::etcd
