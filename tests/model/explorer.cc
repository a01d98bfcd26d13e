#include "tests/model/explorer.h"

#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <utility>
#include <vector>

namespace cairn::raft::model {
namespace {

// A world on the path from the first to the current one, with the number of actions already tried.
struct Frame {
  World world;
  std::vector<Action> actions;
  size_t next = 0;
};

// For the signal handler, because a failed CHECK aborts.
const std::vector<Frame>* g_way = nullptr;
const Options* g_options = nullptr;

void PrintWay(int) {
  if (g_way == nullptr) return;
  std::fprintf(stderr, "model '%s', the way to it:\n", g_options->name.c_str());
  for (const Frame& frame : *g_way) {
    std::fprintf(stderr, "  %s\n", frame.world.Describe(frame.actions[frame.next - 1]).c_str());
  }
}

Frame Enter(World world) {
  std::vector<Action> actions = world.Actions();
  return {std::move(world), std::move(actions)};
}

}  // namespace

Explored Explore(const Options& options, uint64_t max_states) {
  Explored result;
  absl::flat_hash_set<uint64_t> seen;
  std::vector<Frame> way;
  g_way = &way;
  g_options = &options;
  const auto old_handler = std::signal(SIGABRT, PrintWay);

  World first(options);
  seen.insert(first.Hash());
  way.push_back(Enter(std::move(first)));
  while (!way.empty() && seen.size() < max_states) {
    Frame& frame = way.back();
    if (frame.next == frame.actions.size()) {
      way.pop_back();
      continue;
    }
    World next = frame.world.After(frame.actions[frame.next++]);
    ++result.steps;
    if (next.too_many_messages()) {
      ++result.not_followed;
      continue;
    }
    if (!seen.insert(next.Hash()).second) continue;
    result.most_committed = std::max(result.most_committed, next.committed());
    result.joint_seen |= next.AnyJoint();
    result.noted_seen |= next.AnyNoted();
    way.push_back(Enter(std::move(next)));
    result.deepest = std::max(result.deepest, way.size());
  }
  result.complete = way.empty();
  result.states = seen.size();
  std::signal(SIGABRT, old_handler);
  g_way = nullptr;
  return result;
}

}  // namespace cairn::raft::model
