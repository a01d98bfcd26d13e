// The console's calls for buckets and objects. The catalog knows callers by their access keys. So
// each user gets one at first use, whose secret stays with the members.
#pragma once

#include <functional>
#include <string>

#include "src/objects/client/writer.h"
#include "src/services/console/calls.h"

namespace cairn::s3 {

class HostedGateway;

// One call, on the data loop.
struct ConsoleVisit {
  console::ConsoleRequest request;
  objects::Writer writer;
  catalogpb::Caller caller = {};  // root is the operator, unless the cluster is closed
  std::string secret = {};
};

// The operator cannot sign, and would pass a policy that forbids changes. So these give it the key of
// the account that owns the target, or of the account `default`. Other callers stay as they are.
env::Routine<Status> ActAsOwner(ConsoleVisit& visit);
env::Routine<Status> ActAsDefaultAccount(ConsoleVisit& visit);

// `calls.objects` must be set.
console::ConsoleCalls::Handler OnDataLoop(
    console::ConsoleCalls& calls, std::function<console::ConsoleAnswer(ConsoleVisit&)> serve);

// `hosted` has a gateway.
void AddObjectCalls(HostedGateway& hosted, const std::string& region, console::ConsoleCalls& calls);

}  // namespace cairn::s3
