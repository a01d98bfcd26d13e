// GarbageEstimate: finds out how many bytes a merge of all versions would free. It reads only the tables,
// because an address has the length of its value. It holds no file between its steps, so the result
// is an estimate if the runs change meanwhile.
#pragma once

#include <cstdint>
#include <string>

#include "src/store/mvcc/tables/merge.h"

namespace cairn::mvcc::tables {

class GarbageEstimate {
 public:
  explicit GarbageEstimate(int64_t bound)
      : sieve_(Family::kVersions, bound, /*drops_deletions=*/true, /*drops_tombstones=*/true) {}

  // `runs` are all of `versions`. Returns the bytes that it has read. After an error it must end.
  Result<uint64_t> Step(const Runs& runs, uint64_t about_bytes);
  bool done() const { return done_; }
  uint64_t kept_bytes() const { return kept_bytes_; }
  uint64_t hidden_bytes() const { return hidden_bytes_; }

 private:
  Sieve sieve_;
  std::string next_;
  uint64_t kept_bytes_ = 0, hidden_bytes_ = 0;
  bool done_ = false;
};

}  // namespace cairn::mvcc::tables
