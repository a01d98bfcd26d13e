// RecordChanges: finds the changed records of a sharded store. Its member cannot, because it makes the
// records anew for each backup. It sends all of them, but its leases hold only the changed keys.
//
// It keeps the ids of the leases and their keys in memory. All calls block.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/services/backup/repository/chain.h"

namespace cairn::backup {

// Call Begin, then the next two for each entry in order, then End. Keys are those of entries.
class RecordChanges {
 public:
  // Gets the changes in order. No value: the record is removed.
  using Sink = std::function<Status(std::string_view key, std::optional<std::string_view> value)>;

  // `blobs` and `before` outlive it.
  RecordChanges(BlobReader& blobs, const SavedStore& before, Sink sink);

  Status Begin();
  Status OnVersion(std::string_view key);
  Status OnRecord(std::string_view key, std::string_view value);
  Status End();
  // A key names a lease that does not exist.
  bool has_stray_key() const { return has_stray_key_; }

 private:
  bool NoteHeldKeys(std::string_view key, std::string_view value);
  Status AddHeldKeys();
  // Without a key, it removes all old records that are left.
  Status Compare(std::optional<std::string_view> key, std::string_view value);

  BlobReader& blobs_;
  const SavedStore& before_;
  const Sink sink_;
  StoreReader old_;
  std::vector<Entry> old_entries_;
  size_t next_old_ = 0;
  absl::btree_set<int64_t> leases_;
  absl::btree_map<std::string, int64_t, std::less<>> held_;  // until their records are added
  bool has_stray_key_ = false;
};

}  // namespace cairn::backup
