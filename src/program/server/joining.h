// Joining: how a process without data joins a cluster (--initial-cluster-state=existing). It asks
// the members in --initial-cluster for the member list and finds its own identity there. So it must
// have been added before (MemberAdd), with the peer URLs that it advertises.
//
// The member that answers may lag behind, and not know that this one has run before and lost its
// data. So every joining member asks to be readmitted (docs/internals/snapshots.md#damage): it
// votes and acknowledges only after a leader has admitted it. That costs a new member nothing,
// since it has to catch up first.
//
// Runs on the executor's thread.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/membership/introduction.h"
#include "src/env/env.h"
#include "src/net/transport/introduction_client.h"
#include "src/program/config/config.h"
#include "src/program/config/data_dir.h"

namespace cairn::server {

// The identity in the cluster of the member that `config` describes. FailedPrecondition: it was not
// added, it has run before and its data is gone, or --initial-cluster names a member that does not
// exist. The message says what to do.
Result<config::Joined> FindSelf(const config::Config& config, const membership::Introduction& told);

// False: the answering member knows no more than the asking one. It may have lost its data too, or
// be joining itself. Then it only knows the first members, which may have been replaced since.
// Members from its store have names.
bool KnowsMembers(const membership::Introduction& told);

class Joining {
 public:
  // Runs once; the object may be destroyed inside.
  using Done = absl::AnyInvocable<void(Result<config::Joined>)>;

  // Asks until a member of a cluster that has begun answers. A member that lags behind may not know
  // this one yet. So an unsatisfactory answer only counts after the others had time to give a
  // better one. InvalidArgument at once if --initial-cluster names nobody else.
  Joining(env::Env env, const config::Config& config, Done done);
  Joining(const Joining&) = delete;
  Joining& operator=(const Joining&) = delete;

 private:
  void OnAnswer(std::string_view bytes);
  void Finish(Result<config::Joined> result);

  env::Env env_;
  const config::Config config_;
  Done done_;
  std::optional<env::Time> first_refusal_;
  bool waiting_told_ = false;
  std::optional<transport::IntroductionClient> asking_;
};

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
class Belonging {
 public:
  // Called with Ok once, when all have answered or failed to answer (after a few seconds, if a host
  // is silent) and none has objected. Then they are asked again periodically, because members that
  // were down may know better. An error, as from BelongsElsewhere, is the last call.
  using Verdict = absl::AnyInvocable<void(const Status&)>;

  Belonging(env::Env env, const config::Config& config, config::Identity identity, Verdict verdict);
  Belonging(const Belonging&) = delete;
  Belonging& operator=(const Belonging&) = delete;
  ~Belonging();

 private:
  void Ask();
  void OnAnswer(size_t other, std::string_view bytes);
  void OnHeard(size_t other);
  void EndRound();

  env::Env env_;
  const config::Config config_;
  const config::Identity identity_;
  Verdict verdict_;
  const std::vector<env::Address> others_;
  std::vector<std::unique_ptr<transport::IntroductionClient>> asking_;  // one for each member asked
  std::vector<bool> heard_;  // for each: it answered or failed
  Status objection_;
  bool first_round_ = true;
  env::TimerId timer_;
};

}  // namespace cairn::server
