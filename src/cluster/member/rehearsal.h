// Rehearsal: tests that a rolling upgrade sends nobody anything that it cannot read
// (docs/operating/versions.md). It runs in a program that speaks version::kRehearsal, once the
// cluster has agreed on that version. It then proposes puts as a kind of command that the version
// before lacks, and sends such frames too. No released program speaks that version.
//
// On the executor's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "src/base/types.h"
#include "src/cluster/version/versions.h"
#include "src/env/executor.h"
#include "src/net/transport/transport.h"
#include "src/replication/replica/replica.h"

namespace cairn::member {

// Beyond replica::FrameKind: a frame that the version before does not know.
inline constexpr uint8_t kRehearsalFrame = 127;

class Rehearsal {
 public:
  // Acts every `interval`. All references outlive it. As with every proposer, the loop must not run
  // completions of the replica after its destruction.
  Rehearsal(env::Executor& executor, replica::Replica& replica, transport::Sender& sender,
            const version::Versions& versions, NodeId self,
            std::function<std::vector<NodeId>()> peers, env::Duration interval);
  ~Rehearsal();
  Rehearsal(const Rehearsal&) = delete;
  Rehearsal& operator=(const Rehearsal&) = delete;

 private:
  void Wait();
  void Act();

  env::Executor& executor_;
  replica::Replica& replica_;
  transport::Sender& sender_;
  const version::Versions& versions_;
  const NodeId self_;
  const std::function<std::vector<NodeId>()> peers_;
  const env::Duration interval_;
  uint64_t puts_ = 0;
  env::TimerId timer_;
};

}  // namespace cairn::member
