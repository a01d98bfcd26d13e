#include "src/env/sim/loops.h"

#include <algorithm>
#include <utility>

namespace cairn::env::sim {
namespace {

class SimSideLoop final : public SideLoop {
 public:
  explicit SimSideLoop(Process& process) : process_(process), loop_(process.AddLoop()) {}
  ~SimSideLoop() override { process_.RemoveLoop(loop_); }

  Env env() override { return loop_.env(); }
  void Start() override { loop_.StallFor({}); }
  void Stop() override { loop_.StallForEver(); }

  void Hand(std::unique_ptr<Stream> stream, Network::AcceptHandler take) override {
    loop_.Post([moved = MoveStream(std::move(stream), loop_), take = std::move(take)]() mutable {
      take(std::move(moved));
    });
  }

  // The seed decides whether the task runs before or after what the main loop does meanwhile.
  void Fork(Task task) override {
    if (loop_.random().Chance(0.5)) return task();
    forked_ = std::move(task);
  }
  void Join() override {
    process_.Spend(std::max(loop_.stalled_until() - process_.Moment(), Duration(0)));
    if (forked_) std::exchange(forked_, nullptr)();
  }

  // Streams get their data through posted tasks.
  void AfterReading(Task task) override {
    loop_.Post([this, then = std::move(task)]() mutable { loop_.Post(std::move(then)); });
  }

 private:
  Process& process_;
  Process& loop_;
  Task forked_;
};

}  // namespace

std::unique_ptr<SideLoop> SimLoops::NewLoop(std::string_view) {
  return std::make_unique<SimSideLoop>(process_);
}

}  // namespace cairn::env::sim
