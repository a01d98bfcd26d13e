// The implementation of HashScan (store.h). It hashes only versions that every member must still
// have. Files may hold others too, which compactions hide.
#pragma once

#include <cstdint>
#include <memory>

#include "src/store/mvcc/reader.h"
#include "src/store/mvcc/scan.h"
#include "src/store/mvcc/store.h"

namespace cairn::mvcc {

// Hashes the versions at or below `revision` that a compaction at `compacted` does not hide.
std::unique_ptr<HashScan> NewHashScan(const ReadView& view, Pins& pins, int64_t revision,
                                      int64_t compacted);

}  // namespace cairn::mvcc
