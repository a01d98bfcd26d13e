// FailureHandler: what a member does when a part of one of its groups fails while it runs. The
// replica stops, as it does when the log's disk fails. The handler records on the disk what is
// damaged. For a damaged state the group is opened again. For a damaged log, which all groups
// share, the whole member restarts. docs/internals/snapshots.md#damage says which damage is
// repaired how.
//
// On the executor's thread.
#pragma once

#include <string>

#include "src/cluster/member/group_state.h"
#include "src/cluster/member/member_options.h"
#include "src/env/env.h"
#include "src/replication/replica/replica.h"

namespace cairn::member {

class HostLoop;

class FailureHandler {
 public:
  // All outlive it. `env` is the group's.
  FailureHandler(env::Env env, HostLoop& host, const GroupOptions& options, GroupState& state,
                 replica::Replica& replica)
      : env_(env), host_(host), options_(options), state_(state), replica_(replica) {}
  FailureHandler(const FailureHandler&) = delete;
  FailureHandler& operator=(const FailureHandler&) = delete;

  // A part other than the log cannot continue. DataLoss: the state is damaged. Aborted: derived
  // data disagrees with its source, and the next opening rebuilds it.
  void OnFailure(const Status& why);
  // A half-applied entry or a watch needs data that cannot be read at present.
  void OnUnreadable(const Status& why);
  void OnFlushFailed(const Status& why);
  // A client's read failed. Takes any status, and acts only on damage.
  void OnReadFailed(const Status& why);

  // The disk has lost what this member had acknowledged.
  void OnPromisesLost(const std::string& why);
  void OnReplicaStopped();

 private:
  env::Env env_;
  HostLoop& host_;
  const GroupOptions& options_;
  GroupState& state_;
  replica::Replica& replica_;
  bool state_failed_ = false;  // the replica was stopped for its state, not for the log
};

}  // namespace cairn::member
