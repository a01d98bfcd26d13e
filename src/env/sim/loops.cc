#include "src/env/sim/loops.h"

#include <utility>

namespace cairn::env::sim {
namespace {

class SimSideLoop final : public SideLoop {
 public:
  explicit SimSideLoop(Process& process, Lane lane = kMainLoop)
      : process_(process), loop_(process.AddLoop(lane)) {}
  ~SimSideLoop() override { process_.RemoveLoop(loop_); }

  Env env() override { return loop_.env(); }
  void Start() override { loop_.StallFor({}); }
  void Stop() override { loop_.StallForEver(); }
  void Quit() override { Stop(); }

  void Hand(std::unique_ptr<Stream> stream, Network::AcceptHandler take) override {
    loop_.Post([moved = MoveStream(std::move(stream), loop_), take = std::move(take)]() mutable {
      take(std::move(moved));
    });
  }

  // Streams get their data through posted tasks.
  void AfterReading(Task task) override {
    loop_.Post([this, then = std::move(task)]() mutable { loop_.Post(std::move(then)); });
  }

 private:
  Process& process_;
  Process& loop_;
};

}  // namespace

std::unique_ptr<SideLoop> SimLoops::NewLoop(std::string_view) {
  return std::make_unique<SimSideLoop>(process_);
}

std::unique_ptr<SideLoop> SimLoops::NewLane(Lane lane) {
  return std::make_unique<SimSideLoop>(process_, lane);
}

}  // namespace cairn::env::sim
