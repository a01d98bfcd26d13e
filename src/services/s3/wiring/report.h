// What the service tells `cairn status`, the page and /metrics.
#pragma once

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/monitor/risks.h"
#include "src/services/frontend/metrics_text.h"
#include "src/services/s3/gateway/gateway.h"

namespace cairn::s3 {

void AddGatewayRow(const GatewayStats& stats, cairnpb::Vitals* vitals);
void AddRisksOfS3(const cairnpb::Report& report, monitor::Risks* risks);

void AddGatewayMetrics(const GatewayStats& stats, frontend::MetricsText* page);

}  // namespace cairn::s3
