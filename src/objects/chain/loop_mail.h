// LoopMail: one data loop's messages to the other loops of its node. Those of a turn leave together
// at its end, so they cost one wake-up, and a disk can join them. They keep their order.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "src/env/executor.h"

namespace cairn::objects {

// It has the disks of the node.
inline constexpr size_t kHomeLoop = 0;

// This loop and all after it take connections and pulls. All loops wait for the home loop's turns, so
// among four or more it does nothing that takes long.
constexpr size_t FirstBusyLoop(size_t loops) { return loops >= 4 ? 1 : 0; }

class LoopMail {
 public:
  explicit LoopMail(env::Executor& own) : boxes_(1), flush_(own, [this] { Flush(); }) {}

  // Until this is called, the loop is alone. `loops[own]` is this one.
  void Link(const std::vector<env::Executor*>& loops, size_t own) {
    own_ = own;
    boxes_.resize(loops.size());
    for (size_t i = 0; i < loops.size(); ++i) boxes_[i].loop = loops[i];
  }
  size_t loops() const { return boxes_.size(); }
  size_t own() const { return own_; }

  // `to` is another loop. Any thread may destroy `message`, so it must own nothing of this loop.
  void Send(size_t to, env::Task message) {
    boxes_[to].messages.push_back(std::move(message));
    flush_.Request();
  }

 private:
  struct Box {
    env::Executor* loop = nullptr;
    std::vector<env::Task> messages;
  };

  // The home loop comes first. So no message to another loop can cause one that overtakes these.
  void Flush() {
    for (Box& box : boxes_) {
      if (box.messages.empty()) continue;
      box.loop->Post([messages = std::exchange(box.messages, {})]() mutable {
        for (env::Task& message : messages) message();
      });
    }
  }

  size_t own_ = kHomeLoop;
  std::vector<Box> boxes_;
  env::TurnTask flush_;
};

}  // namespace cairn::objects
