// HealthCheck: runs a program again and again, until it has failed too often in a row.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "src/env/posix/child.h"
#include "src/env/posix/fd_watch.h"

namespace cairn::env::posix {

class HealthCheck {
 public:
  struct Options {
    ChildOptions probe;
    Duration interval;      // also the time that one run may take
    Duration start_period;  // failures do not count for this long, or until the first success
    int retries;
  };

  // `failed` comes once, and must not destroy the check. All ended children of this process but
  // `guard` are reaped, because it adopts what a probe leaves behind.
  HealthCheck(Loop& loop, Options options, int guard, std::function<void(std::string why)> failed);
  HealthCheck(const HealthCheck&) = delete;
  HealthCheck& operator=(const HealthCheck&) = delete;
  ~HealthCheck() { loop_.Cancel(timer_); }

 private:
  void ProbeLater();
  void Probe();
  void Judge(const std::string& failure);

  Loop& loop_;
  const Options options_;
  const int guard_;
  const std::function<void(std::string)> failed_;
  Time counts_from_;
  int failures_ = 0;
  TimerId timer_;
  std::unique_ptr<Child> probe_;
  std::optional<FdWatch> running_;
};

}  // namespace cairn::env::posix
