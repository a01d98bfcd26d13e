// Program: what runs on a client's machine. After each reconnect it begins again, and finds out
// from the tree how far it had come. It never polls, so a lost event makes it wait for ever.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "sim/zookeeper/ledger.h"
#include "src/env/sim/process.h"
#include "src/services/zookeeper/client/client.h"

namespace cairn::sim::zk {

namespace call = zookeeper::call;

class Program {
 public:
  struct Setting {
    env::sim::Process& process;
    Ledger& ledger;
    zookeeper::Client::Options client;
    env::Duration think_time_max;
    size_t& rounds;  // counts how often the program has achieved what it is for
  };

  explicit Program(const Setting& setting);
  // Only with its process.
  virtual ~Program() { Release(); }

  void Move() { client_.Move(); }

 protected:
  using Reply = zookeeper::Client::Reply;

  virtual void Begin() = 0;
  virtual void OnEvent() { Restart(); }

  // Forgets what it waits for and what it holds, and calls Begin.
  void Restart();
  // `then` does not run if the connection is lost, or if the program has begun again.
  void Ask(
      const zookeeper::Call& call, std::function<void(const Reply&)> then = [](const Reply&) {});
  void AskAndRestart(const zookeeper::Call& call);
  // Lists the children, and makes the folder if it is missing.
  void List(std::string_view folder, bool watch,
            std::function<void(const std::vector<std::string>&)> then);
  // Waits for a random time up to `longest`. The same holds for `then`.
  void Wait(env::Duration longest, std::function<void()> then);
  void RestartSoon() {
    Wait(setting_.think_time_max, [this] { Restart(); });
  }
  // Holds `what` for up to `longest`, and then gives it up with `release`.
  void Hold(std::string_view what, env::Duration longest, zookeeper::Call release);

  const Setting& setting() const { return setting_; }
  Random& random() { return setting_.process.random(); }
  env::Time now() const { return setting_.process.world().now(); }
  int64_t session() const { return client_.session(); }

 private:
  zookeeper::Client::Options ClientOptions();
  void Release();

  const Setting setting_;
  uint64_t attempt_ = 0;
  std::optional<Ledger::Hold> hold_;
  zookeeper::Client client_;
};

using MakeProgram = std::unique_ptr<Program> (*)(const Program::Setting&);

// In recipes.cc.
std::unique_ptr<Program> MakeLocker(const Program::Setting& setting);
std::unique_ptr<Program> MakeCandidate(const Program::Setting& setting);
std::unique_ptr<Program> MakeBarrierKeeper(const Program::Setting& setting);
std::unique_ptr<Program> MakeBarrierWaiter(const Program::Setting& setting);
std::unique_ptr<Program> MakeProducer(const Program::Setting& setting);
std::unique_ptr<Program> MakeConsumer(const Program::Setting& setting);
// Pipelines random requests on a few paths. In explorers.cc, like the next one.
std::unique_ptr<Program> MakeScribbler(const Program::Setting& setting);
// Reads the whole tree once.
std::unique_ptr<Program> MakeSurveyor(const Program::Setting& setting);

}  // namespace cairn::sim::zk
