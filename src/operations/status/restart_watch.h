// RestartWatch: tries every few seconds whether this member could start again, and gives the
// evidence for that promise. Use it on the executor's thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/monitor/promises.h"
#include "src/cluster/monitor/risks.h"
#include "src/env/executor.h"
#include "src/env/timer.h"

namespace cairn::status {

struct StartFault {
  std::string told;         // in the status, so it quotes no file that may hold a secret
  std::string logged = {};  // empty: the same
};

class RestartWatch {
 public:
  static constexpr env::Duration kBetweenTrials = env::seconds(5);
  // Files that are replaced one by one do not match for a moment. So only the second fault in a
  // row counts.
  static constexpr env::Duration kUntilSecondTrial = env::seconds(3);

  // Runs on a worker, and may block.
  using Trial = std::function<std::optional<StartFault>(const cairnpb::Report&)>;
  using AskForReport = std::function<void(std::function<void(cairnpb::Report)> done)>;

  RestartWatch(env::Executor& executor, std::string name, Trial trial, AskForReport ask);

  monitor::Evidence evidence() const;
  // For the log.
  void AddRisks(monitor::Risks* risks) const;

 private:
  void Try();
  void OnTried(std::optional<StartFault> fault);
  std::string Sentence(const std::string& why) const;

  env::Executor& executor_;
  const std::string name_;
  const Trial trial_;
  const AskForReport ask_;
  std::optional<StartFault> fault_;
  bool judged_ = false;
  bool doubts_ = false;                // the last trial has failed
  env::Time since_ = executor_.Now();  // of the verdict
  env::Timer timer_{executor_};
  const std::unique_ptr<env::Worker> worker_;
};

}  // namespace cairn::status
