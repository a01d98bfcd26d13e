// GroupLoops: the main loop of a member and its group loops, by env::Lane.
#pragma once

#include <deque>
#include <memory>
#include <vector>

#include "src/cluster/member/group_scope.h"
#include "src/cluster/member/member_options.h"
#include "src/env/side_loop.h"

namespace cairn::member {

class GroupLoops {
 public:
  // The group loops start in a later turn of the main loop.
  GroupLoops(const env::Env& main, const LoopOptions& options) {
    const env::Env plain = options.source != nullptr ? options.source->env() : main;
    Add({main.executor, main.files, plain.network});
    for (size_t lane = 1; options.count > 1 && lane <= options.count; ++lane)
      Add(loops_.emplace_back(options.source->NewLane(static_cast<env::Lane>(lane)))->env());
    if (loops_.empty()) return;
    scopes_.front().Post([this] {
      started_ = true;
      for (const auto& loop : loops_) loop->Start();
    });
  }

  size_t size() const { return envs_.size(); }
  bool started() const { return started_; }
  // Its tasks and timers end with this object.
  env::Env EnvOf(env::Lane lane) const { return envs_[lane]; }

  // On the main loop. Each group loop ends its turn, and has no further one.
  void Stop() {
    for (const auto& loop : loops_) loop->Stop();
  }
  // The same for the caller's loop, unless that is the main one.
  void Quit(env::Lane own) {
    if (own != env::kMainLoop) loops_[own - 1]->Quit();
  }

 private:
  void Add(const env::Env& loop) {
    envs_.push_back({scopes_.emplace_back(loop.executor), loop.files, loop.network});
  }

  std::vector<std::unique_ptr<env::SideLoop>> loops_;  // from lane 1 on
  std::deque<GroupScope> scopes_;
  std::vector<env::Env> envs_;
  bool started_ = false;
};

}  // namespace cairn::member
