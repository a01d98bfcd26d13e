// What the process's memory and open files allow its services.
#pragma once

#include <cstddef>

#include "src/base/memory_pool.h"
#include "src/config/config.h"
#include "src/config/memory.h"
#include "src/net/http/server.h"
#include "src/services/frontend/service.h"

namespace cairn::server {

config::Memory MemoryOf(const config::Config& config);
// For the service of this weight, among those of `config`.
frontend::Budget BudgetOf(const config::Config& config, size_t weight, MemoryPool& pool);
void AddMemoryMetrics(const MemoryPool& pool, frontend::MetricsText* page);

http::Options HttpForClients(const config::Config& config, const frontend::Budget& budget);
http::Options HttpForMetrics(const config::Config& config);

}  // namespace cairn::server
