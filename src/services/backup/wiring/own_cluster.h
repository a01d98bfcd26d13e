// OwnCluster: a Cluster for threads inside a member. Its calls go to the main loop, and need no login.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "src/base/lifetime.h"
#include "src/services/backup/transfer/cluster.h"
#include "src/services/common/service.h"

namespace cairn::backup {

class OwnCluster final : public Cluster {
 public:
  explicit OwnCluster(const frontend::Process& process)
      : executor_(process.env.executor), call_(process.call_as_root) {}

  // Open calls end soon, also if the main loop no longer runs.
  void Stop() { stops_ = true; }
  // Call it only while no other thread uses this.
  void Resume() { stops_ = false; }
  // Since the last time.
  uint64_t TakeBytes() { return bytes_.exchange(0); }

  Result<std::string> Call(const std::string& path, const std::string& request) override;
  env::Duration timeout() const override { return env::seconds(7); }
  void CountBytes(uint64_t bytes) override { bytes_ += bytes; }
  bool stops() const override { return stops_; }

 private:
  Result<std::string> CallOnce(const std::string& path, const std::string& request);

  env::Executor& executor_;
  const decltype(frontend::Process::call_as_root) call_;
  std::atomic<bool> stops_ = false;
  std::atomic<uint64_t> bytes_ = 0;
  Lifetime lifetime_;
};

}  // namespace cairn::backup
