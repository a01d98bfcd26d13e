// What the status and the metrics say about webhooks. They name no URL and no token.
#pragma once

#include "src/cluster/monitor/risks.h"
#include "src/services/frontend/metrics_text.h"
#include "src/store/mvcc/store.h"

namespace cairn::s3 {

void AddRisksOfWebhooks(const cairnpb::Report& report, monitor::Risks* risks);
void AddWebhookMetrics(const mvcc::Store& files, frontend::MetricsText* page);

}  // namespace cairn::s3
