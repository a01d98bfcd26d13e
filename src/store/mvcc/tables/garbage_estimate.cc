#include "src/store/mvcc/tables/garbage_estimate.h"

namespace cairn::mvcc::tables {

Result<uint64_t> GarbageEstimate::Step(const Runs& runs, uint64_t about_bytes) {
  MergingCursor cursor(runs);
  cursor.Start([this](RunCursor& run) { run.Seek(next_); });
  uint64_t read = 0;
  for (; cursor.Valid(); cursor.Next()) {
    const RunCursor& entry = cursor.entry();
    if (read >= about_bytes && !cursor.shadowed()) {
      next_ = entry.key();
      return read;
    }
    uint64_t bytes = entry.key().size() + entry.value().size();
    read += bytes;
    if (entry.kind() == EntryKind::kAddress) {
      const Result<Address> address = entry.run().Resolve(entry.value());
      if (!address.ok()) return address.status();
      bytes += address->place.on_disk();
    }
    (sieve_.Drops(cursor) ? hidden_bytes_ : kept_bytes_) += bytes;
  }
  if (!cursor.status().ok()) return cursor.status();
  done_ = true;
  return read;
}

}  // namespace cairn::mvcc::tables
