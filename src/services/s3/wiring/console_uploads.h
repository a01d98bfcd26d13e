// The console's calls that are requests of S3: uploads, copies, and changes of buckets. They go to
// this member's gateway, signed with the user's key, so the gateway judges and audits them.
#pragma once

#include <string>

#include "src/services/console/calls.h"
#include "src/services/s3/wiring/inner_port.h"

namespace cairn::s3 {

// `calls.objects` must be set. `port` must outlive the calls.
void AddGatewayCalls(const InnerPort& port, const std::string& region,
                     console::ConsoleCalls& calls);

}  // namespace cairn::s3
