// SideLoop: a further loop of a process, on a thread of its own. Loops talk through
// Executor::Post. So the simulator can run them on one thread, in an order that its seed decides.
#pragma once

#include <memory>
#include <string_view>

#include "src/env/env.h"

namespace cairn::env {

// Its owner builds what runs on the loop before Start, and destroys that after Stop. In between,
// only Post and Hand may be called from outside the loop.
class SideLoop {
 public:
  // Stops the loop. Tasks that have not run are destroyed.
  virtual ~SideLoop() = default;

  virtual Env env() = 0;
  virtual void Start() = 0;
  // Waits for the end of the current turn. No other turn follows.
  virtual void Stop() = 0;
  // On this loop only. The current turn is its last.
  virtual void Quit() { CHECK(false, "this loop cannot end itself"); }

  // Moves a connection here. `stream` was accepted by Loops::env().network, and is not started.
  // `take` runs on this loop, in order with the caller's posts.
  virtual void Hand(std::unique_ptr<Stream> stream, Network::AcceptHandler take) = 0;

  // On this loop only. Runs `task` in a later turn. By then each stream that is being read has
  // had its turn, and the turn-end tasks that followed from that have run.
  virtual void AfterReading(Task task) = 0;
};

// Makes side loops. Any loop may use it.
class Loops {
 public:
  // Of the loop that owns the new ones, without TLS.
  virtual Env env() = 0;
  // ps and top show the first 15 characters of `name`.
  virtual std::unique_ptr<SideLoop> NewLoop(std::string_view name) = 0;
  // A group loop, which shares its worker threads with the main loop. Stop all before you destroy one.
  virtual std::unique_ptr<SideLoop> NewLane(Lane /*lane*/) {
    CHECK(false, "these loops have no lanes");
    return nullptr;
  }

 protected:
  ~Loops() = default;
};

// The same source of loops, for an owner on another loop.
class LoopsAt final : public Loops {
 public:
  LoopsAt(Loops& source, Env home) : source_(source), home_(home) {}

  Env env() override { return home_; }
  std::unique_ptr<SideLoop> NewLoop(std::string_view name) override {
    return source_.NewLoop(name);
  }

 private:
  Loops& source_;
  const Env home_;
};

}  // namespace cairn::env
