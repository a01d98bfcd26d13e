#include "src/program/server/budgets.h"

#include <algorithm>
#include <vector>

#include "src/config/descriptors.h"
#include "src/services/frontend/metrics_text.h"

namespace cairn::server {
namespace {

http::Options HttpWithin(const config::Config& config, size_t connections, size_t bytes) {
  http::Options options;
  options.max_connections = connections;
  options.server_budget_bytes = bytes;
  options.connection_budget_bytes = std::min(options.connection_budget_bytes, bytes / 2);
  options.max_concurrent_streams = config.max_concurrent_streams;
  options.cors_origins = config.cors_origins;
  options.keepalive_min_time = config.grpc_keepalive_min_time;
  options.keepalive_interval = config.grpc_keepalive_interval;
  options.keepalive_timeout = config.grpc_keepalive_timeout;
  return options;
}

}  // namespace

config::Memory MemoryOf(const config::Config& config) {
  const bool buffers =
      std::ranges::any_of(config.services, [](const auto& setup) { return setup->needs_buffers; });
  return config::ShareMemory(
      config::MemoryGiven(config.memory_limit, config::PhysicalMemoryBytes()), buffers);
}

frontend::Budget BudgetOf(const config::Config& config, size_t weight, MemoryPool& pool) {
  size_t all = 0;
  for (const auto& setup : config.services) all += setup->weight;
  CHECK(all >= weight && all > 0);
  const size_t connections = config::ShareDescriptors(config.open_files).clients;
  const config::Memory memory = MemoryOf(config);
  const uint64_t machine = config::PhysicalMemoryBytes();
  return {
      .connections = (connections * weight + all - 1) / all,
      .client_bytes = memory.clients * weight / all,
      .answer_bytes = memory.answers,
      .watch_bytes = memory.watches,
      .buffer_bytes = memory.buffers,
      .memory_limit = config.memory_limit > 0 ? std::min(machine, config.memory_limit) : machine,
      .pool = &pool};
}

void AddMemoryMetrics(const MemoryPool& pool, frontend::MetricsText* page) {
  using Stats = MemoryPool::Stats;
  const std::vector<Stats> all = pool.stats();
  const auto gauge = [&](const char* name, const char* help, size_t Stats::*value) {
    for (const Stats& each : all)
      page->Gauge(name, help, static_cast<double>(each.*value), {{"service", each.service}});
  };
  const auto counter = [&](const char* name, const char* help, uint64_t Stats::*value) {
    for (const Stats& each : all)
      page->Counter(name, help, static_cast<double>(each.*value), {{"service", each.service}});
  };
  gauge("cairn_client_memory_used_bytes", "Memory that a service holds for its clients",
        &Stats::used_bytes);
  gauge("cairn_client_memory_limit_bytes", "The service's own part, and what it may borrow now",
        &Stats::limit_bytes);
  counter("cairn_client_memory_waits_total", "Requests and answers that had to wait for memory",
          &Stats::waits);
  counter("cairn_client_memory_refusals_total",
          "Requests that failed and connections that were closed for lack of memory",
          &Stats::refusals);
}

http::Options HttpForClients(const config::Config& config, const frontend::Budget& budget) {
  http::Options options = HttpWithin(config, budget.connections, budget.client_bytes);
  options.allowed_hosts = config.allowed_hosts;  // as in etcd, not on the ports for metrics
  return options;
}

http::Options HttpForMetrics(const config::Config& config) {
  return HttpWithin(config, config::ShareDescriptors(config.open_files).metrics,
                    MemoryOf(config).clients);
}

}  // namespace cairn::server
