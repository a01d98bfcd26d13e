// How keys, versions and the durable point are encoded in the sorted files.
// docs/reference/formats/disk.md#store is the specification. To change what any of these bytes
// mean, add a new format number there.
//
// A version is stored under its key and revision. The key is escaped, so that the revision can
// follow it:
//
//   key bytes, each 00 as 00 FF | 00 00 | ~main (8 bytes, big endian) | ~sub (4 bytes, big endian)
//
// The byte order of these is the order of keys, and within a key the newest revision comes first.
// The terminator 00 00 sorts below 00 FF and below every other byte. So "a" < "a\0" < "ab" holds,
// whatever revisions follow.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/raft/types.h"
#include "src/store/mvcc/store.h"

namespace cairn::mvcc {

class SortedFiles;

inline constexpr size_t kVersionSuffixBytes = 12;

// The metadata of a version, without its key, value and own revision. Version 0 is a tombstone.
struct VersionMeta {
  int64_t create_revision = 0;
  int64_t version = 0;
  int64_t lease = 0;
  bool live() const { return version > 0; }
  friend bool operator==(const VersionMeta&, const VersionMeta&) = default;
};

// Each of these functions replaces the contents of `to`.
void EncodeVersionKey(std::string_view key, Revision revision, std::string* to);
// Sorts before every version of `key`.
void EncodeKeyStart(std::string_view key, std::string* to);
// Sorts after every version of `key` and before those of all greater keys.
void EncodeKeyEnd(std::string_view key, std::string* to);
void EncodeRevision(Revision revision, std::string* to);

// The part of an encoded version key that all versions of the key share: the escaped key and the
// terminator. Without a terminator, that is all of `encoded`.
std::string_view VersionKeyPrefix(std::string_view encoded);

// The decoded key is a view of `encoded`, or of `scratch` if it had to be unescaped.
struct VersionKey {
  std::string_view key;
  Revision revision;
};
std::optional<VersionKey> DecodeVersionKey(std::string_view encoded, std::string* scratch);
// Only the revision's `main`. Merges of the files decode it for every version.
std::optional<int64_t> MainOfVersionKey(std::string_view encoded);
std::optional<Revision> DecodeRevision(std::string_view encoded);

// A chunk lists several revisions and their keys, in ascending order. One entry for each revision
// would cost a put as much as its version does. A chunk is stored under its *last* revision. So a
// seek to any revision finds the chunk that contains it, or else the next chunk.
class RevisionChunk {
 public:
  static constexpr size_t kFullBytes = 4096;
  void Add(Revision revision, std::string_view key);
  bool empty() const { return bytes_.empty(); }
  bool full() const { return bytes_.size() >= kFullBytes; }
  Revision last() const { return last_; }
  std::string_view bytes() const { return bytes_; }
  void Clear() { bytes_.clear(), last_ = {}; }

 private:
  Revision last_;
  std::string bytes_;
};
// False when the chunk is damaged. The revisions visited before that are correct.
bool VisitRevisionChunk(std::string_view bytes,
                        absl::FunctionRef<void(Revision revision, std::string_view key)> visit);

// The metadata, then the value's bytes.
void EncodeVersion(const VersionMeta& meta, std::string_view value, std::string* to);
std::optional<VersionMeta> DecodeVersion(std::string_view encoded, std::string_view* value);

// The revision and metadata of a key's newest version.
struct LatestMeta {
  Revision mod;
  VersionMeta meta;
};
void EncodeLatest(const LatestMeta& latest, std::string* to);
std::optional<LatestMeta> DecodeLatest(std::string_view encoded);

// A restart continues from here.
struct DurablePoint {
  raft::EntryId applied;
  int64_t revision = 1;
  int64_t compacted_revision = 0;
  int64_t keys = 0;
  friend bool operator==(const DurablePoint&, const DurablePoint&) = default;
};
// Keys of the family `system`: the durable point, and the mark that `latest` is right
// (latest_family.h). Records have a prefix and their name. The prefix tells whether their owner or
// the store keeps them in memory.
inline constexpr std::string_view kDurablePointKey = "d";
inline constexpr std::string_view kLatestMarkKey = "l";
inline constexpr char kOwnedRecordPrefix = 'r';
inline constexpr char kSystemRecordPrefix = 's';
std::string EncodeDurablePoint(const DurablePoint& point);
std::optional<DurablePoint> DecodeDurablePoint(std::string_view encoded);
// The durable point of the files, if they have one. DataLoss, or the files' error.
Result<std::optional<DurablePoint>> ReadDurablePoint(SortedFiles& files);

}  // namespace cairn::mvcc
