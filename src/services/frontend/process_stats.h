// The figures that every kind of process has in its metrics.
#pragma once

#include <cstdint>
#include <span>

#include "src/net/tls/expiry.h"
#include "src/services/frontend/metrics_text.h"

namespace cairn::frontend {

// A value is 0 if the system does not provide it.
struct ProcessStats {
  double cpu_seconds = 0;
  double start_time_seconds = 0;  // since 1970
  uint64_t open_fds = 0;
  uint64_t max_fds = 0;
  uint64_t resident_bytes = 0;
  uint64_t virtual_bytes = 0;
  uint64_t virtual_max_bytes = 0;  // UINT64_MAX: no limit
};

// Reads /proc and the resource limits. Takes some microseconds and does not block.
ProcessStats ReadProcessStats();
void AddProcessMetrics(MetricsText* page);
void AddCertificateMetrics(std::span<const tls::Validity> certificates, MetricsText* page);
// The time in which the calling thread has run, or has waited for a processor. So it rises by one
// each second while the thread is overloaded, also under a CPU quota.
double ReadBusySeconds();

}  // namespace cairn::frontend
