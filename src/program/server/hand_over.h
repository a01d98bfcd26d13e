// HandOver: passes on the leadership of all groups before the process stops. Clients then see a
// change of leader that takes milliseconds, instead of an election timeout.
#pragma once

#include "src/cluster/member/group_scope.h"
#include "src/cluster/member/host.h"
#include "src/env/executor.h"

namespace cairn::server {

class HandOver {
 public:
  // On the first group's loop. `done` runs once, in a later turn: when all attempts have ended, or after a few seconds.
  HandOver(member::Host& host, env::Task done);

 private:
  void OnEnded();
  void Finish();

  member::GroupScope scope_;  // closed when `done_` has run
  env::Task done_;
  int running_ = 2;  // the transfer of the first group, and those of all others
};

}  // namespace cairn::server
