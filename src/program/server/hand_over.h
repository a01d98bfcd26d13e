// HandOver: passes on the leadership of all groups before the process stops. Clients then see a
// change of leader that takes milliseconds, instead of an election timeout.
#pragma once

#include "src/cluster/member/host.h"
#include "src/env/executor.h"

namespace cairn::server {

class HandOver {
 public:
  // `done` runs once, in a later turn: when all attempts have ended, or after a few seconds.
  HandOver(env::Executor& executor, member::Host& host, NodeId self, bool has_other_voters,
           env::Task done);

 private:
  void OnEnded();
  void Finish();

  member::GroupScope scope_;  // closed when `done_` has run
  env::Task done_;
  int running_ = 2;  // the transfer of the first group, and those of all others
};

}  // namespace cairn::server
