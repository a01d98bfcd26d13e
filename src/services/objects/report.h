// What the object store tells `cairn status`, the page and /metrics.
#pragma once

#include "proto/cairn/monitor.pb.h"
#include "src/base/types.h"
#include "src/cluster/monitor/risks.h"
#include "src/objects/chain/port.h"
#include "src/services/frontend/metrics_text.h"

namespace cairn::mvcc {
class Store;
}

namespace cairn::objects {

// `files` is that store.
cairnpb::Objects ReportOf(const mvcc::Store& files, ClusterId cluster);
void AddRisksOfTokens(const cairnpb::Objects& objects, monitor::Risks* risks);
// A missing master key, and bytes that are not freed.
void AddRisksOfBytes(const cairnpb::Report& report, monitor::Risks* risks);

void AddPortMetrics(const PortCounters& port, frontend::MetricsText* page);
void AddLedgerMetrics(const cairnpb::Objects& objects, frontend::MetricsText* page);

}  // namespace cairn::objects
