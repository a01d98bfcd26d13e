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

#include <string_view>

namespace cairn::base {

#ifdef CAIRN_MUTATIONS
// The name of the active mutation, or empty. Set it once, before anything runs. In every program its
// initial value comes from the environment variable CAIRN_MUTATION.
extern std::string_view active_mutation;
#define MUTATION(name) (::cairn::base::active_mutation == std::string_view(name))
#else
#define MUTATION(name) (static_cast<void>(name), false)
#endif

}  // namespace cairn::base
