// A search of all states, by breadth, so that the first way to a fault is a shortest one.
#pragma once

#include <absl/container/flat_hash_set.h>

#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

namespace cairn::model {

struct Searched {
  uint64_t states = 0, steps = 0;
  bool complete = false;
  std::string fault;  // with the steps that lead to it; empty if the search found no fault
};

// `expand(state, visit)` calls `visit(next, what, fault)` for each step. A State has a Hash().
template <class State, class Expand>
Searched SearchAll(State first, uint64_t max_states, Expand expand) {
  Searched result;
  std::vector<std::pair<uint32_t, const char*>> ways = {{0, ""}};  // from where, and how
  absl::flat_hash_set<uint64_t> seen{first.Hash()};
  std::deque<State> open;
  open.push_back(std::move(first));
  for (uint32_t at = 0; !open.empty() && ways.size() < max_states && result.fault.empty(); ++at) {
    expand(open.front(), [&](State next, const char* what, const char* fault) {
      ++result.steps;
      if (fault != nullptr && result.fault.empty()) {
        std::string way = what;
        for (uint32_t i = at; i != 0; i = ways[i].first) way = ways[i].second + ("; " + way);
        result.fault = fault + (", after: " + way);
      }
      if (!seen.insert(next.Hash()).second) return;
      ways.emplace_back(at, what);
      open.push_back(std::move(next));
    });
    open.pop_front();
  }
  result.states = ways.size();
  result.complete = open.empty();
  return result;
}

}  // namespace cairn::model
