// Rehearsal: tests that a rolling upgrade sends nobody anything that it cannot read
// (docs/operating/versions.md). It runs in a program that speaks version::kRehearsal, once the
// cluster has agreed on that version. It then proposes puts as a kind of command that the version
// before lacks, and sends such frames too. No released program speaks that version.
//
// On the executor's thread.
#pragma once

#include <cstdint>

#include "src/cluster/member/host_view.h"
#include "src/env/timer.h"

namespace cairn::member {

// Beyond replica::FrameKind: a frame that the version before does not know.
inline constexpr uint8_t kRehearsalFrame = 127;

class Rehearsal {
 public:
  // Acts once in an election timeout. Both outlive it.
  Rehearsal(HostView& host, KeyStoreCopy& first);

 private:
  void Act();

  HostView& host_;
  KeyStoreCopy& first_;
  uint64_t puts_ = 0;
  env::Timer timer_{host_.executor()};
};

}  // namespace cairn::member
