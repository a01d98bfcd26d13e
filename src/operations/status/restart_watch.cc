#include "src/operations/status/restart_watch.h"

#include <utility>

#include "src/cluster/monitor/words.h"
#include "src/env/worker.h"

namespace cairn::status {

RestartWatch::RestartWatch(env::Executor& executor, std::string name, Trial trial, AskForReport ask)
    : executor_(executor),
      name_(std::move(name)),
      trial_(std::move(trial)),
      ask_(std::move(ask)),
      worker_(executor.NewWorker("restart-trial", env::Priority::kOrdinary)) {
  timer_.Soon([this] { Try(); });
}

void RestartWatch::Try() {
  ask_([this](cairnpb::Report report) {
    env::OnWorker(
        *worker_, [this, seen = std::move(report)] { return trial_(seen); },
        [this](std::optional<StartFault> fault) { OnTried(std::move(fault)); });
  });
}

void RestartWatch::OnTried(std::optional<StartFault> fault) {
  const bool again = std::exchange(doubts_, fault.has_value());
  if (fault && !again) return timer_.After(kUntilSecondTrial, [this] { Try(); });
  fault_ = std::move(fault);
  judged_ = true;
  since_ = executor_.Now();
  timer_.After(kBetweenTrials, [this] { Try(); });
}

std::string RestartWatch::Sentence(const std::string& why) const {
  return name_ + " would not come back from a restart: " + monitor::Printable(why) + ".";
}

monitor::Evidence RestartWatch::evidence() const {
  monitor::Evidence found{.promise = monitor::Promise::kRestart,
                          .text = "Its settings, keys and certificates can be used.",
                          .age = executor_.Now() - since_};
  if (!judged_) {
    found.state = cairnpb::Promise::PENDING;
    found.text = name_ + " has not tried its files yet.";
  } else if (fault_) {
    found.state = cairnpb::Promise::BROKEN;
    found.text = Sentence(fault_->told);
  }
  return found;
}

void RestartWatch::AddRisks(monitor::Risks* risks) const {
  if (!fault_) return;
  const monitor::PromiseRule& rule =
      monitor::PromiseRules()[static_cast<size_t>(monitor::Promise::kRestart)];
  const std::string& why = fault_->logged.empty() ? fault_->told : fault_->logged;
  risks->push_back({"a restart would fail",
                    why,
                    {cairnpb::Problem::WARNING, rule.code, Sentence(why), rule.advice, rule.page}});
}

}  // namespace cairn::status
