// StrandedCopies: while the process stops, ends each replica that has lost its majority.
//
// If all members stop together, the first ones are gone in milliseconds. The last one can then neither
// commit its clients' writes nor hand over leadership, and would wait for both until their timeouts.
#pragma once

#include "src/cluster/member/host_view.h"
#include "src/env/timer.h"

namespace cairn::server {

class StrandedCopies {
 public:
  // On the loop of `host`, which outlives it. It covers the copies of all loops.
  explicit StrandedCopies(member::HostView& host);

 private:
  env::Timer timer_;
};

}  // namespace cairn::server
