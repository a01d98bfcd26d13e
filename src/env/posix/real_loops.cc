#include "src/env/posix/real_loops.h"

#include <unistd.h>

#include <string>
#include <thread>
#include <utility>

#include "src/base/check.h"
#include "src/env/posix/stream.h"
#include "src/env/posix/thread.h"

namespace cairn::env::posix {
namespace {

// A socket between two loops. It is closed if it never arrives.
class SocketInTransit {
 public:
  explicit SocketInTransit(SocketStream& from) : peer_(from.PeerName()), fd_(from.Release()) {}
  SocketInTransit(SocketInTransit&& other) noexcept
      : peer_(std::move(other.peer_)), fd_(std::exchange(other.fd_, -1)) {}
  ~SocketInTransit() {
    if (fd_ >= 0) ::close(fd_);
  }

  std::unique_ptr<Stream> ArriveAt(Loop& loop) {
    return std::make_unique<SocketStream>(loop, std::exchange(fd_, -1), std::move(peer_));
  }

 private:
  std::string peer_;
  int fd_;
};

class ThreadLoop final : public SideLoop {
 public:
  explicit ThreadLoop(std::string_view name) : name_(name) {}
  ThreadLoop(Lane lane, Loop& main) : name_("groups-" + std::to_string(lane)) {
    real_.loop().BecomeLane(lane, main);
  }
  ~ThreadLoop() override { Stop(); }

  Env env() override { return real_.env(); }
  void Start() override {
    thread_ = StartThread(name_, [this] { real_.loop().Run(); });
  }
  void Stop() override {
    if (!thread_.joinable()) return;
    real_.loop().Stop();
    thread_.join();
  }
  void Quit() override { real_.loop().Stop(); }

  void Hand(std::unique_ptr<Stream> stream, Network::AcceptHandler take) override {
    auto* const socket = dynamic_cast<SocketStream*>(stream.get());
    CHECK(socket != nullptr, "only a plain socket can move to another loop");
    real_.loop().Post([this, moving = SocketInTransit(*socket), take = std::move(take)]() mutable {
      take(moving.ArriveAt(real_.loop()));
    });
  }

  // One more turn, because posted tasks run before the turn-end tasks of theirs.
  void AfterReading(Task task) override {
    AfterTurns(real_.loop().turns_for_all_sockets() + 1, std::move(task));
  }

 private:
  void AfterTurns(size_t turns, Task task) {
    if (turns == 0) return task();
    real_.loop().Post([this, turns, then = std::move(task)]() mutable {
      AfterTurns(turns - 1, std::move(then));
    });
  }

  const std::string name_;
  RealEnv real_;
  std::thread thread_;
};

}  // namespace

std::unique_ptr<SideLoop> RealLoops::NewLoop(std::string_view name) {
  return std::make_unique<ThreadLoop>(name);
}

std::unique_ptr<SideLoop> RealLoops::NewLane(Lane lane) {
  return std::make_unique<ThreadLoop>(lane, main_.loop());
}

}  // namespace cairn::env::posix
