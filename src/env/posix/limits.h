// The limits that the system sets for this process.
#pragma once

#include <cstdint>
#include <string>

namespace cairn::env::posix {

// Raises the limit of open file descriptors as far as allowed, and returns the new limit. Each
// client and each file of the store needs one, and the soft limit is often only 1,024.
uint64_t RaiseOpenFileLimit();

// The memory limit in bytes, including the page cache. It is the lowest limit of the process's
// control group and the groups above it, in version 1 or 2. UINT64_MAX: no limit. `root` is ""
// except in tests.
uint64_t MemoryLimit(const std::string& root = "");

// How many cores the process may use: those of its affinity, but no more than the quota of its
// control groups, rounded up.
uint64_t CoreLimit(const std::string& root = "");

}  // namespace cairn::env::posix
