// Decides whether records in a segment's bytes are intact, torn or damaged, by the table in
// docs/reference/formats/disk.md#log. These are pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/replication/wal/format.h"
#include "src/replication/wal/group_log.h"

namespace cairn::wal {

// A segment, or a part of it, in memory. Its heads were checked. For recovery, `bytes` end with the
// last sector that was written, and the rest of the segment is fill.
struct SegmentImage {
  std::string path;
  uint64_t log_id = 0;
  uint64_t number = 0;
  uint64_t generation = 0;
  uint64_t size = 0;  // of the whole segment
  std::string bytes;
  uint64_t from = 0;  // where in the segment `bytes` begin
  // The offset of the damaged head if one of the two is damaged. Then the other one counts.
  std::optional<uint64_t> bad_head = {};

  // The image's bytes from an offset in the segment on.
  std::string_view Bytes(uint64_t offset, uint64_t count = UINT64_MAX) const {
    if (offset < from || offset - from > bytes.size()) return {};
    return std::string_view(bytes).substr(offset - from, count);
  }
  std::string_view Sector(uint64_t offset) const { return Bytes(offset, kSectorBytes); }
  uint64_t end() const { return from + bytes.size(); }
};

// Bytes to write over a damaged place in a segment.
struct Repair {
  std::string path;
  uint64_t offset = 0;
  std::string bytes;
};

// Checks the segment's heads and size. `bytes` are its beginning, of `file_bytes` in total.
// `log_id` 0: not known yet. `one_head_will_do`: a single damaged head does not count as damage.
Result<SegmentImage> CheckSegment(std::string path, uint64_t number, uint64_t log_id,
                                  std::string bytes, uint64_t file_bytes,
                                  bool one_head_will_do = false);
// Restores the segment's damaged head from the other one.
Repair MendSegmentHead(const SegmentImage& image);

// The condition of each part of a record that has at least one intact head.
struct Examined {
  RecordHead head;
  bool first_ok = false;  // head and meta before the data
  bool copy_ok = false;   // their copy after it
  bool data_ok = false;   // every entry's data; false when neither meta is intact
  bool missing = false;   // some sector of it was never written
  std::string bad_data;   // the first damaged entry: "group 1, index 17"
  uint64_t bad_at = 0;    // the first damaged place in the segment
  std::vector<Section> sections;

  bool whole() const { return first_ok && copy_ok && data_ok; }
  bool recoverable() const { return (first_ok || copy_ok) && data_ok; }
  std::string What() const;
};

// The record whose first head is at `offset`, if that head is intact and belongs there.
// Unimplemented: a later version wrote it.
Result<std::optional<RecordHead>> HeadAt(const SegmentImage& image, uint64_t offset);
// The same from the head's copy, which is somewhere after `offset`.
Result<std::optional<RecordHead>> HeadByCopy(const SegmentImage& image, uint64_t offset);
// It is known which entries the record holds, and the record was written completely. Its data or
// one of its heads was damaged later.
bool KnownThoughDamaged(const SegmentImage& image, const Examined& examined);
// The image must hold everything of the record that was written.
Result<Examined> Examine(const SegmentImage& image, const RecordHead& head);
// Restores the record's damaged head from the other one.
Repair MendRecordHead(const SegmentImage& image, const Examined& record);

struct DamagedEntry {
  GroupId group;
  LogIndex index;
  LostData data;
};
// The damaged entries of the record, except those that a later section of it replaces.
std::vector<DamagedEntry> DamagedEntries(const SegmentImage& image, const Examined& record);

// What recovery has read up to the tail.
struct Expected {
  uint64_t sequence = 1;  // of the next record
  uint64_t previous = 0;  // its link; ignored when `any` is set
  bool any = false;       // nothing was read yet: any first record is accepted
};

// Describes what is at `offset`, where there is no intact record. The result is the DataLoss to
// report if there should have been one.
Status DescribeBreak(const SegmentImage& image, uint64_t offset);

struct Tail {
  enum class Kind { kClean, kCut, kFinish };
  Kind kind = Kind::kClean;
  Examined record;                // kFinish
  std::vector<uint64_t> residue;  // sectors that must become fill again, in order
};

// Classifies what is at and after `offset`, where the log ends. DataLoss: damage.
Result<Tail> JudgeTail(const SegmentImage& image, uint64_t offset, const Expected& expected);

}  // namespace cairn::wal
