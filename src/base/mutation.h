// Mutations: deliberate bugs in our own code. Each has a name and exists only in builds with
// CAIRN_MUTATIONS. The simulator activates one and must detect it. A mutation that nothing detects
// shows a gap in the tests (docs/internals/testing.md). In every other build MUTATION("...") is the
// constant false and costs nothing.
//
// Place a bug where a programmer could make it by mistake:
//
//     if (MUTATION("vote-not-durable")) return Send(...);   // the bug
//     Promise(...);                                         // the correct code
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#ifdef CAIRN_MUTATIONS
#include "src/base/mutation_list.h"
#endif

namespace cairn::base {

#ifdef CAIRN_MUTATIONS
// The position of `name` in kMutations.
consteval size_t MutationIndex(std::string_view name) {
  for (size_t i = 0; i < sizeof kMutations / sizeof kMutations[0]; ++i) {
    if (kMutations[i].name == name) return i;
  }
  throw "no such mutation: add it to kMutations";
}

inline constexpr bool kMutationsBuilt = true;
// The index of the active mutation. Set it once, before anything runs. In every program its initial
// value comes from the environment variable CAIRN_MUTATION.
inline constexpr size_t kNoMutation = SIZE_MAX;
extern size_t active_mutation;
// How often execution reached the active mutation.
inline size_t mutation_hits = 0;
inline bool MutationOn(size_t index) {
  if (index != active_mutation) return false;
  ++mutation_hits;
  return true;
}
#define MUTATION(name) (::cairn::base::MutationOn(::cairn::base::MutationIndex(name)))
#else
inline constexpr bool kMutationsBuilt = false;
#define MUTATION(name) (static_cast<void>(name), false)
#endif

}  // namespace cairn::base
