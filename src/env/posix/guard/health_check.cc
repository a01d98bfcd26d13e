#include "src/env/posix/guard/health_check.h"

#include <sys/wait.h>

#include <utility>

namespace cairn::env::posix {
namespace {

void ReapAllBut(int spared) {
  for (;;) {
    siginfo_t ended{};
    ::waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT);
    if (ended.si_pid == 0 || ended.si_pid == spared) return;
    ::waitpid(ended.si_pid, nullptr, 0);
  }
}

}  // namespace

HealthCheck::HealthCheck(Loop& loop, Options options, int guard,
                         std::function<void(std::string why)> failed)
    : loop_(loop),
      options_(std::move(options)),
      guard_(guard),
      failed_(std::move(failed)),
      counts_from_(loop.NowExact() + options_.start_period) {
  ProbeLater();
}

void HealthCheck::ProbeLater() {
  timer_ = loop_.Schedule(loop_.NowExact() + options_.interval, [this] { Probe(); });
}

void HealthCheck::Probe() {
  if (running_) Judge("did not end in time");
  running_.reset();
  probe_.reset();
  if (failures_ >= options_.retries) return;
  ReapAllBut(guard_);
  auto started = Child::Start(options_.probe);
  ProbeLater();
  if (!started.ok()) return Judge("did not start: " + started.status().message());
  probe_ = *std::move(started);
  running_.emplace(loop_, probe_->pidfd(), EPOLLIN, [this] {
    const ChildExit exit = probe_->Wait();
    Judge(exit.ok() ? "" : exit.ToString());
    running_.reset();
  });
}

void HealthCheck::Judge(const std::string& failure) {
  if (failure.empty()) {
    failures_ = 0;
    counts_from_ = {};
  } else if (loop_.NowExact() >= counts_from_ && ++failures_ == options_.retries) {
    failed_(failure);
  }
}

}  // namespace cairn::env::posix
