// Measures three processes of the ready node on this machine: TCP, and fdatasync on every node.
//
// The clients are in the leader's process. Each proposes one command, waits for its answer, and
// proposes the next. A client is a thread that blocks, or a chain of callbacks.
#include <sys/wait.h>

#include <algorithm>
#include <filesystem>
#include <future>
#include <string>
#include <thread>
#include <vector>

#include "bench/node/group.h"

namespace {

using cairn::node_bench::Clock;
using cairn::node_bench::Die;
using cairn::node_bench::Must;
using cairn::node_bench::StartFollower;

constexpr const char* kUsage =
    "usage: cairn-node-bench NEW_FOLDER FIRST_PORT threads|callbacks [CLIENTS [BYTES [SECONDS]]]\n"
    "The defaults are 128 clients, 256 bytes and 10 seconds. The folder is removed at the end.";

struct Tally final : cairn::StateMachine {
  std::string Apply(uint64_t, std::string_view) override { return std::to_string(++count); }
  std::string Snapshot() override { return std::to_string(count); }
  void Restore(std::string_view snapshot) override { count = std::stoull(std::string(snapshot)); }
  uint64_t count = 0;
};

struct Client {
  void RunBlocking() {
    for (Clock::time_point began; (began = Clock::now()) < end;) {
      Must(node.Propose(command));
      latencies.push_back(Clock::now() - began);
    }
    finished.set_value();
  }

  void RunByCallbacks() {
    const Clock::time_point began = Clock::now();
    if (began >= end) return finished.set_value();
    Must(node.Propose(command, [this, began](const cairn::Reply& reply) {
      Must(reply);
      latencies.push_back(Clock::now() - began);
      RunByCallbacks();
    }));
  }

  cairn::Node& node;
  std::string command;
  Clock::time_point end;
  std::vector<Clock::duration> latencies = {};
  std::promise<void> finished = {};
};

struct Plan {
  std::string folder;
  int port;
  bool threads;
  int clients, bytes, seconds;
};

void Measure(const Plan& plan, cairn::Node& node, Tally& tally) {
  const Clock::time_point began = Clock::now();
  std::vector<Client> clients;
  for (int i = 0; i < plan.clients; ++i) {
    clients.push_back(
        {node, std::string(plan.bytes, 'x'), began + std::chrono::seconds(plan.seconds)});
  }
  std::vector<std::jthread> threads;
  for (Client& client : clients) {
    if (plan.threads) {
      threads.emplace_back([&client] { client.RunBlocking(); });
    } else {
      client.RunByCallbacks();
    }
  }
  for (Client& client : clients) client.finished.get_future().wait();
  const std::chrono::duration<double> took = Clock::now() - began;

  std::vector<Clock::duration> all;
  for (const Client& c : clients) all.insert(all.end(), c.latencies.begin(), c.latencies.end());
  const cairn::Reply applied = node.Read([&] { return tally.Snapshot(); });
  Must(applied);
  if (applied.value != std::to_string(all.size())) Die("the state does not match the answers");
  std::ranges::sort(all);
  const auto ms = [&](size_t percent) {
    return std::chrono::duration<double, std::milli>(all[all.size() * percent / 100]).count();
  };
  std::printf("%.0f commands/s, median %.2f ms, p99 %.2f ms\n",
              static_cast<double>(all.size()) / took.count(), ms(50), ms(99));
}

}  // namespace

int main(int argc, char** argv) {
  const std::string_view mode = argc > 3 ? argv[3] : "";
  if (argc > 7 || (mode != "threads" && mode != "callbacks")) Die(kUsage);
  const auto number = [&](int at, int otherwise) {
    const int value = at < argc ? std::atoi(argv[at]) : otherwise;
    if (value <= 0) Die(kUsage);
    return value;
  };
  const Plan plan{argv[1],        number(2, 0),   mode == "threads",
                  number(4, 128), number(5, 256), number(6, 10)};
  if (std::filesystem::exists(plan.folder)) Die(plan.folder + " exists: name a new folder");
  cairn::SetLogger(cairn::LogLevel::kError, nullptr);

  const std::vector<pid_t> followers = {StartFollower<Tally>(plan.folder, plan.port, 2),
                                        StartFollower<Tally>(plan.folder, plan.port, 3)};
  Tally tally;
  cairn::Node node;
  cairn::node_bench::StartLeader(plan.folder, plan.port, node, tally);
  Measure(plan, node, tally);
  node.Stop();
  for (const pid_t follower : followers) {
    int status = 0;
    kill(follower, SIGKILL);
    waitpid(follower, &status, 0);
    if (!WIFSIGNALED(status) || WTERMSIG(status) != SIGKILL) Die("a follower has ended early");
  }
  std::filesystem::remove_all(plan.folder);
}
