// Starts a group of three ready nodes for a benchmark.
#pragma once

#include <sys/prctl.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <string>
#include <thread>

#include "cairn/node.h"

namespace cairn::node_bench {

using Clock = std::chrono::steady_clock;

[[noreturn]] inline void Die(const std::string& why) {
  std::fprintf(stderr, "%s\n", why.c_str());
  std::_Exit(1);
}

inline void Must(const Reply& reply) {
  if (!reply.ok()) Die(reply.error);
}

// Returns once the node has caught up. The three nodes listen from `port` on.
inline void Start(const std::string& folder, int port, uint64_t id, Node& node,
                  StateMachine& machine) {
  NodeOptions options{.id = id, .directory = folder + "/" + std::to_string(id)};
  for (int i = 0; i < 3; ++i) options.members[i + 1] = "127.0.0.1:" + std::to_string(port + i);
  options.request_timeout = std::chrono::minutes(5);
  Must(node.Start(options, machine));
  Must(node.Read([] { return std::string(); }));
}

// Runs `work` in a process that ends with this one. Call it before there are threads.
inline pid_t Fork(const std::function<void()>& work) {
  const pid_t child = fork();
  if (child < 0) Die("cannot start a process");
  if (child > 0) return child;
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  work();
  std::_Exit(0);
}

// A process that runs a node until it is killed, and leaves leadership to node 1.
template <class Machine>
pid_t StartFollower(const std::string& folder, int port, uint64_t id) {
  return Fork([&] {
    Machine machine;
    Node node;
    Start(folder, port, id, node, machine);
    while (true) {
      if (node.Info().leader == id) (void)node.TransferLeadership(1);
      std::this_thread::sleep_for(std::chrono::milliseconds(200));
    }
  });
}

inline void StartLeader(const std::string& folder, int port, Node& node, StateMachine& machine) {
  Start(folder, port, 1, node, machine);
  while (node.Info().leader != 1) std::this_thread::sleep_for(std::chrono::milliseconds(10));
}

}  // namespace cairn::node_bench
