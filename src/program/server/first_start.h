// FirstStart: how a process without data becomes a member.
//
// Its folder is empty because it has never run, because its disk is not mounted, or because its data
// was lost. A member that lost its data has voted and acknowledged entries. If it came back as new,
// entries that it held could be lost. A second vote in a term could elect a second leader (Raft,
// sections 5.2 and 5.4). So it asks the members in --initial-cluster, and those that dial it:
//
//   - The cluster has a member with its peer URLs that has not run yet: it becomes that one. An answer
//     may be out of date, so a leader must readmit it before it promises anything
//     (docs/internals/snapshots.md#damage). That costs nothing, since it has to catch up anyway.
//   - That member has run before: it waits until the cluster has replaced it by one with a new id.
//     With --initial-cluster-state=auto it asks for that itself, and likewise to be added
//     (src/operations/members/member_changes.h).
//   - No log holds an entry, and those that answer are a majority together with it: the cluster
//     begins with them, unless the state is `existing`. With `auto` or --initial-cluster-needs-all,
//     which is the default with --address, all must answer.
//   - Fewer answer: it waits, because one of the others may know what it has lost.
//
// It writes nothing, so a crash at any point only repeats the questions. Meanwhile it answers the same
// question from others, which may also start for the first time.
//
// Runs on the executor's thread.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/lifetime.h"
#include "src/base/status.h"
#include "src/config/config.h"
#include "src/env/env.h"
#include "src/net/transport/introduction_client.h"
#include "src/program/server/joining.h"
#include "src/program/server/vacancy.h"

namespace cairn::server {

// With neither, the member begins the cluster that its flags describe.
struct Beginning {
  bool late = false;  // the others have begun that cluster without it
  std::optional<config::Joined> joined = {};
};

class FirstStart {
 public:
  // Errors: FailedPrecondition, with what to do, or a failure to listen at a peer port. Runs once, in
  // its own turn. The peer ports stay open until the object is destroyed, which may happen inside.
  using Done = absl::AnyInvocable<void(const Result<Beginning>&)>;

  // Asks all others at once, and repeats. It decides when each has answered or failed to answer
  // (after a few seconds, if a host is silent).
  FirstStart(env::Env env, const config::Config& config, Done done);
  FirstStart(const FirstStart&) = delete;
  FirstStart& operator=(const FirstStart&) = delete;

 private:
  struct Other {
    std::string name;
    std::vector<std::string> urls;
    bool listed = false;                  // in --initial-cluster; otherwise it has dialled
    size_t missed = 0;                    // addresses that gave no answer
    std::optional<ClusterId> meant = {};  // its cluster, once IsMeant has said so
    bool pauses = false;                  // between a miss and the next question
    // Of its last answer.
    std::optional<ClusterId> cluster = {};
    Standing standing = {};
    bool refused = false;  // its certificate was, and the log says so
    std::unique_ptr<transport::IntroductionClient> asking = {};

    bool settled() const { return cluster || missed >= urls.size(); }
    bool has_begun() const { return standing.kind > Standing::Kind::kFounder; }
  };

  void Ask(Other& other);
  bool IsMeant(const Other& other, const membership::Introduction& told) const;
  std::optional<std::string> OwnIntroduction() const;
  void OnSought(const transport::Hello& hello);
  void OnAnswer(Other& from, std::string_view bytes);
  void OnMissed(Other& other, const Status& why);

  void Decide();
  bool Counts(const Other& other) const;
  bool MaybeJoin();
  void FoundOrWait();
  void WaitForPlace();
  bool MayWarn(const std::string& of);
  void Finish(Result<Beginning> result);

  env::Env env_;
  const config::Config config_;
  Done done_;
  uint64_t nonce_ = 0;       // not 0: it asks for a place
  std::list<Other> others_;  // the listed ones first
  std::set<NodeId> used_;    // see Standing::used
  std::optional<env::Time> refused_since_;
  std::string warned_of_;
  std::optional<env::Time> warned_at_;
  bool finished_ = false;
  Vacancy vacancy_;
  Lifetime lifetime_;
};

}  // namespace cairn::server
