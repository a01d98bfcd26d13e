// What the answer of another member means for this one: for one without data (first_start.h), and
// for one that may have begun a cluster by mistake.
//
// Runs on the executor's thread.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/membership/introduction.h"
#include "src/config/config.h"
#include "src/config/data_dir.h"
#include "src/env/env.h"
#include "src/env/routine.h"

namespace cairn::server {

// What one answer says about a process without data.
struct Standing {
  enum class Kind : uint8_t {
    kUnknown,  // the answer says nothing
    kFounder,  // the other would begin the same cluster
    // The cluster has begun in all further cases.
    kLate,     // the process is the first member that its flags describe, and has not run yet
    kPlace,    // it may be the member `place`
    kWait,     // an operator or the cluster must act first
    kRefused,  // its flags are wrong, unless the other lags behind
  };

  Kind kind = Kind::kUnknown;
  std::string why = {};  // and what to do
  std::optional<config::Joined> place = {};
  NodeId used = {};      // an id that it must not take, whatever others say
  bool certain = false;  // the other has asked the leader
};

// Whether the flags let a process without data begin a cluster.
bool MayFound(const config::Config& config);
Standing Interpret(const config::Config& config, const membership::Introduction& told);
// The peer addresses of all other members in --initial-cluster.
std::vector<env::Address> OtherPeers(const config::Config& config);

// Detects a member that began a cluster of its own although it should have joined another one,
// because its flags did not say so yet. With corrected flags it would serve its own data, usually
// empty, to the other cluster's clients.
//
// Or it is the last member of a cluster whose other members are gone, and strangers now have their
// addresses. So a member that has data is never stopped for this reason.
//
// MayBelongElsewhere: whether the flags allow this case. If not, nobody needs to be asked.
bool MayBelongElsewhere(const config::Config& config, const config::Identity& identity);
// FailedPrecondition: a member in --initial-cluster belongs to another cluster, and the member with
// this identity has never been in that one.
Status BelongsElsewhere(const config::Config& config, const config::Identity& identity,
                        const membership::Introduction& told);

// What to do about it, if nothing was ever written to this member's own cluster.
std::string HowToJoinInstead(const config::Config& config, const config::Identity& identity);

// Asks the members in --initial-cluster whether this one belongs elsewhere.
//
// `verdict` is called with Ok once, when all have answered or failed to answer (after a few seconds,
// if a host is silent) and none has objected. Then they are asked again periodically, because members
// that were down may know better. An error, as from BelongsElsewhere, is the last call. `verdict` must
// not destroy the routine.
env::Routine<> WatchBelonging(env::Env env, config::Config config, config::Identity identity,
                              absl::AnyInvocable<void(const Status&)> verdict);

}  // namespace cairn::server
