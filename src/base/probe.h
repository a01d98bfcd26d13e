// Probes: marks in rare branches, by which a simulator proves that its seeds reach them.
//
//     PROBE("volumes", "an undo goes back to an earlier part");
//
// The first text names the simulator that must get there (sim/coverage.h). A probe costs one store
// when it is reached, so keep it out of the usual path.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <string_view>
#include <utility>

namespace cairn::base {

// All probes of a program form a list before main, so the list also has those that nobody reaches.
struct Probe {
  Probe(const char* its_simulator, const char* its_branch, bool is_required) noexcept
      : simulator(its_simulator),
        branch(its_branch),
        required(is_required),
        next(std::exchange(first, this)) {}

  static inline const Probe* first = nullptr;

  const std::string_view simulator, branch;
  const bool required;
  const Probe* const next;
  std::atomic<bool> reached = false;
};

// A string literal as the argument of a template.
template <size_t kSize>
struct ProbeText {
  // NOLINTNEXTLINE(google-explicit-constructor)
  constexpr ProbeText(const char (&literal)[kSize]) { std::copy_n(literal, kSize, text); }
  char text[kSize] = {};
};

template <ProbeText kSimulator, ProbeText kBranch, bool kRequired>
inline Probe probe_at(kSimulator.text, kBranch.text, kRequired);

// A large range of seeds fails unless it gets here.
#define PROBE(simulator, branch) \
  ::cairn::base::probe_at<simulator, branch, true>.reached.store(true, std::memory_order_relaxed)
// Even a large range may miss this one, so the simulator only counts it as not reached.
#define RARE_PROBE(simulator, branch) \
  ::cairn::base::probe_at<simulator, branch, false>.reached.store(true, std::memory_order_relaxed)

}  // namespace cairn::base
