// ZooKeeper's recipes: lock, election, barrier and queue.
#include <algorithm>

#include "sim/zookeeper/program.h"
#include "src/base/probe.h"

namespace cairn::sim::zk {
namespace {

using zookeeper::CreateMode;

// The node with the lowest sequence number wins. Each of the others watches the one before it.
class Contender final : public Program {
 public:
  Contender(const Setting& given, std::string_view folder) : Program(given), folder_(folder) {}

 private:
  void Begin() override {
    List(folder_, /*watch=*/false, [this](std::vector<std::string> names) {
      std::ranges::sort(names, {},
                        [](const std::string& name) { return name.substr(name.rfind('-')); });
      // The name shows whether a create has passed whose reply was lost.
      const std::string in = std::string(folder_) + "/", prefix = std::to_string(session()) + "-";
      const auto own =
          std::ranges::find_if(names, [&](const auto& name) { return name.starts_with(prefix); });
      if (own == names.end())
        return AskAndRestart(call::Create(in + prefix, "", CreateMode::kEphemeralSequential));
      if (own == names.begin()) return Win(in + *own);
      Ask(call::GetData(in + *std::prev(own), /*watch=*/true), [this](const Reply& reply) {
        if (!reply.ok()) Restart();
      });
    });
  }

  // A leader stays for long, and only pings meanwhile. It leaves with its session.
  void Win(const std::string& path) {
    if (folder_ == kLock) return Hold(kLock, setting().think_time_max, call::Delete(path));
    Hold(kElection, 2 * setting().client.session_timeout, {zookeeper::Op::kCloseSession});
  }

  const std::string_view folder_;
};

class BarrierKeeper final : public Program {
 public:
  using Program::Program;

 private:
  void Begin() override {
    Ask(call::Create(kBarrier, "", CreateMode::kEphemeral));
    Ask(call::Exists(kBarrier), [this](const Reply& reply) {
      zookeeper::JuteReader reader(reply.body);
      if (ReadStat(reader).ephemeral_owner == session()) {
        return Hold(kBarrier, setting().client.session_timeout, call::Delete(kBarrier));
      }
      // It belongs to an earlier session of this machine.
      Ask(call::GetData(kBarrier, /*watch=*/true), [this](const Reply& watched) {
        if (!watched.ok()) Restart();
      });
    });
  }
};

class BarrierWaiter final : public Program {
 public:
  using Program::Program;

 private:
  void Begin() override {
    if (!arrived_) arrived_ = now();
    Ask(call::Sync());
    Ask(call::GetData(kBarrier, /*watch=*/true), [this](const Reply& reply) {
      if (!reply.ok()) return Pass();
      stopped_ = arrived_.has_value();
    });
  }
  // The barrier may be up again already, but it was down. An event before the waiter is stopped
  // comes from a watch of its last round, and may tell of a time before it arrived.
  void OnEvent() override {
    if (stopped_) return Pass();
    if (arrived_) RARE_PROBE("zookeeper", "a waiter gets an event from its last round");
  }

  void Pass() {
    if (!arrived_) return;
    setting().ledger.passages.push_back({*arrived_, now()});
    arrived_.reset();
    stopped_ = false;
    ++setting().rounds;
    RestartSoon();
  }

  std::optional<env::Time> arrived_;
  bool stopped_ = false;  // it has seen the barrier since it arrived
};

class Producer final : public Program {
 public:
  using Program::Program;

 private:
  void Begin() override {
    Ask(call::Create(std::string(kQueue) + "/", "", CreateMode::kPersistentSequential),
        [this](const Reply& reply) {
          if (reply.ok()) {
            setting().ledger.offered.emplace(zookeeper::JuteReader(reply.body).String());
            ++setting().rounds;
          }
          RestartSoon();
        });
  }
};

// An item belongs to the consumer whose deletion passes.
class Consumer final : public Program {
 public:
  using Program::Program;

 private:
  void Begin() override {
    idle_ = false;
    List(kQueue, /*watch=*/true, [this](const std::vector<std::string>& names) {
      idle_ = names.empty();
      if (!idle_) Take(std::string(kQueue) + "/" + names.front());
    });
  }
  void OnEvent() override {
    if (idle_) Restart();
  }

  void Take(const std::string& item) {
    Ledger& ledger = setting().ledger;
    Ask(call::Delete(item),
        [this, &ledger, claim = ledger.claimed.insert(item)](const Reply& reply) {
          if (reply.ok()) {
            ledger.taken.push_back({*claim, reply.zxid});
            ++setting().rounds;
            return RestartSoon();
          }
          ledger.claimed.erase(claim);
          Restart();
        });
  }

  bool idle_ = false;
};

}  // namespace

std::unique_ptr<Program> MakeLocker(const Program::Setting& setting) {
  return std::make_unique<Contender>(setting, kLock);
}
std::unique_ptr<Program> MakeCandidate(const Program::Setting& setting) {
  return std::make_unique<Contender>(setting, kElection);
}
std::unique_ptr<Program> MakeBarrierKeeper(const Program::Setting& setting) {
  return std::make_unique<BarrierKeeper>(setting);
}
std::unique_ptr<Program> MakeBarrierWaiter(const Program::Setting& setting) {
  return std::make_unique<BarrierWaiter>(setting);
}
std::unique_ptr<Program> MakeProducer(const Program::Setting& setting) {
  return std::make_unique<Producer>(setting);
}
std::unique_ptr<Program> MakeConsumer(const Program::Setting& setting) {
  return std::make_unique<Consumer>(setting);
}

}  // namespace cairn::sim::zk
