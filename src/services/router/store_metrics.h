// A few metrics for each copy of a named store, on the page of the default store. So one scrape of
// a member covers them all. Each loop adds those of its own copies.
#pragma once

#include <cstdint>
#include <functional>

#include "src/cluster/member/host_view.h"
#include "src/services/frontend/metrics_text.h"

namespace cairn::router {

void AddStoreMetrics(member::HostView& host, const std::function<int64_t(GroupId)>& quota_of,
                     frontend::MetricsText* page);

}  // namespace cairn::router
