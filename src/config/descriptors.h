// Divides the file descriptors that the process may open. The number of clients is unlimited, so
// their connections are capped. The rest must be enough for the log, the store and the peers: a
// member whose log cannot open its next segment has to stop.
#pragma once

#include <cstddef>
#include <cstdint>

namespace cairn::config {

struct Descriptors {
  size_t clients = 0;  // connections of all listeners for clients
  size_t metrics = 0;  // of those, for metrics only
  int store_files = 0;
};

// `limit`: that of the process. 0: unknown, and assumed to be large.
Descriptors ShareDescriptors(uint64_t limit);

}  // namespace cairn::config
