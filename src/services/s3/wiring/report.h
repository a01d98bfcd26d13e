// What the service tells `cairn status`, the page and /metrics.
#pragma once

#include "proto/cairn/monitor.pb.h"
#include "src/base/types.h"
#include "src/cluster/monitor/risks.h"
#include "src/objects/chain/port.h"
#include "src/services/common/metrics_text.h"
#include "src/services/s3/gateway/gateway.h"

namespace cairn::mvcc {
class Store;
}

namespace cairn::s3 {

// `files` is that store.
cairnpb::Objects ReportOf(const mvcc::Store& files, ClusterId cluster);
void AddGatewayRow(const GatewayStats& stats, cairnpb::Vitals* vitals);
void AddRisksOfObjects(const cairnpb::Report& report, monitor::Risks* risks);

void AddGatewayMetrics(const GatewayStats& stats, frontend::MetricsText* page);
void AddPortMetrics(const objects::PortCounters& port, frontend::MetricsText* page);
void AddLedgerMetrics(const cairnpb::Objects& objects, frontend::MetricsText* page);

}  // namespace cairn::s3
