// Verdicts: judges the promises by their evidence. The status, the log, the console and the alerts all
// show its results, and have no rules of their own for these.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/monitor/promises.h"
#include "src/cluster/monitor/risks.h"

namespace cairn::monitor {

class Verdicts {
 public:
  // Fills `promises`. The report must have its other facts, and all stores.
  void Judge(const Tellers& tellers, env::Time now, cairnpb::Report* report);

 private:
  using Pieces = std::vector<cairnpb::Evidence>;
  // Since when evidence is awaited, by the promise and the member that owes it.
  using Waits = std::map<std::pair<Promise, std::string>, env::Time>;

  void AddAwaited(const PromiseRule& rule, const Tellers& tellers, env::Time now,
                  const Waits& before, Pieces* pieces);

  Waits waits_;
};

// The member that the evidence is about. Empty if any member could give it, because the one with the
// freshest changes all the time.
std::string MemberConcerned(const cairnpb::Evidence& evidence);

// A note or a warning for each piece of evidence that needs one.
Risks RisksOfPromises(const cairnpb::Report& report);

}  // namespace cairn::monitor
