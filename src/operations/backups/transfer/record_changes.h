// RecordChanges: finds the changed records of a sharded store. Its member cannot, because it makes the
// records anew for each backup. It sends all of them, except those of unchanged keys, and perhaps
// those of unchanged leases (docs/reference/formats/backup.md#calls).
//
// What it reads and keeps of leases is bounded by their changes, and those of the keys. All calls
// block.
#pragma once

#include <absl/container/btree_map.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/operations/backups/repository/chain.h"

namespace cairn::backup {

// Call OnVersion or OnRecord for each entry in order, then End. Keys are those of entries.
class RecordChanges {
 public:
  // Gets the changes in order. No value: the record is removed.
  using Sink = std::function<Status(std::string_view key, std::optional<std::string_view> value)>;

  // `blobs` outlives it. In `before`, each key of a lease has a record of its own.
  RecordChanges(BlobReader& blobs, const SavedStore& before, Sink sink);

  Status OnVersion(std::string_view key);
  Status OnRecord(std::string_view key, std::string_view value);
  Status End();
  // A key names a lease that does not exist.
  bool has_stray_key() const { return has_stray_key_; }

 private:
  Status ReadMoreHolders();
  // 0: it had none. `versions` begins the entries of the key's versions.
  Result<int64_t> OldLeaseOf(std::string_view key, std::string_view versions);
  Status EndLeases();
  Status Compare(std::string_view key, std::string_view value);
  // Removes the old records from `from_` to before `end`.
  Status RemoveUpTo(std::string_view end);
  Status Remove(std::string_view key);

  const Sink sink_;
  const std::string lease_prefix_, held_prefix_;
  StoreSeeker old_records_, old_versions_;
  std::string from_;           // the old records before this are dealt with
  std::string last_versions_;  // as in OldLeaseOf

  // The old lease of each key, as far as it has been read.
  absl::btree_map<std::string, int64_t, std::less<>> holders_;
  std::string more_holders_;  // where these go on; empty: they are complete
  size_t holders_to_read_;

  bool only_changed_leases_ = false;
  std::vector<int64_t> ended_;
  absl::btree_map<std::string, bool> held_;  // changed records of keys; false: it is removed
  bool has_stray_key_ = false;
};

}  // namespace cairn::backup
