// Load: a workload to measure. Create it, start it once, and it reports when it is done.
#pragma once

#include <memory>
#include <vector>

#include "bench/load/meter.h"
#include "bench/load/options.h"
#include "src/env/env.h"

namespace cairn::load {

class Load {
 public:
  virtual ~Load() = default;
  // `done` runs once, in a later turn. The outcome is available then.
  virtual void Start(env::Task done) = 0;
  virtual const Outcome& outcome() const = 0;
};

// A command of cairn-load in another protocol than etcd's. It lives in a folder named after its service.
struct ServiceLoad {
  const char* name;
  const char* help;
  std::unique_ptr<Load> (*make)(const env::Env& env, const Options& options);
};

inline std::vector<ServiceLoad>& ServiceLoads() {
  static std::vector<ServiceLoad> loads;
  return loads;
}

// Call this before main.
inline bool AddServiceLoads(std::initializer_list<ServiceLoad> loads) {
  for (const ServiceLoad& load : loads) ServiceLoads().push_back(load);
  return true;
}

// Everything runs on the env's executor. `options` must outlive the load.
std::unique_ptr<Load> MakeLoad(const env::Env& env, const Options& options);

inline env::Duration Seconds(double s) { return env::Duration(static_cast<int64_t>(s * 1e9)); }

}  // namespace cairn::load
