#include "src/operations/common/running_services.h"

#include <utility>

namespace cairn::operations {

RunningServices::RunningServices(member::HostView& first, std::function<bool()> serves)
    : host_(first), running_(first.views().size()), calls_(first.executor(), std::move(serves)) {}

void RunningServices::Add(const member::HostView& home, frontend::Running& running) {
  running_[home.lane()].push_back(&running);
}

frontend::CallTable& RunningServices::CallsOn(const member::HostView& home) {
  if (&home == &host_) return calls_;
  return calls_of_others_.try_emplace(home.lane(), home.executor(), &calls_).first->second;
}

const frontend::CallTable& RunningServices::JoinCalls() {
  for (const auto& [lane, calls] : calls_of_others_) calls_.Include(calls);
  return calls_;
}

void RunningServices::OnSettings(const config::FlagValues& values) {
  for (member::HostView* const home : host_.views()) {
    env::Dispatch(host_.executor(), home->executor(), [this, home, values] {
      for (frontend::Running* const running : On(*home)) running->OnSettings(values);
    });
  }
}

void RunningServices::Stop(env::Duration grace, env::Task done) {
  stopped_ = std::move(done);
  stop_timer_.After(3 * grace, [this] { std::exchange(stopped_, nullptr)(); });
  stopping_ = 1;  // this call
  for (member::HostView* const home : host_.views()) {
    for (frontend::Running* const running : On(*home)) {
      ++stopping_;
      const auto stop = [running, grace](const env::Reply<env::Nothing>& back) {
        running->Stop(grace, [back] { back({}); });
      };
      env::Ask<env::Nothing>(host_.executor(), home->executor(), stop,
                             [this](env::Nothing) { OnStopped(); });
    }
  }
  OnStopped();
}

void RunningServices::OnStopped() {
  if (--stopping_ == 0 && stopped_) stop_timer_.Soon(std::exchange(stopped_, nullptr));
}

}  // namespace cairn::operations
