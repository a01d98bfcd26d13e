#include "src/replication/wal/disk_check.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "src/env/disk_reads.h"
#include "src/replication/wal/format.h"
#include "src/replication/wal/reusable_segment.h"

namespace cairn::wal {
namespace {

class Checker {
 public:
  Checker(env::FileSystem& files, const DiskCheck& check) : files_(files), check_(check) {}
  DiskCheckResult Run();

 private:
  Status Inspect();
  Status OpenSegment();
  // Loads a part of the segment into the image, up to the end of the segment or of its durable
  // part.
  Status Load(uint64_t offset, uint64_t bytes);
  Result<std::optional<RecordHead>> FindHead();
  // False: there is no record at next_.offset.
  Result<bool> CheckRecord();
  // The end of the durable part of the segment.
  uint64_t End() const {
    return next_.segment == check_.end_segment ? check_.end_offset : image_.size;
  }

  env::FileSystem& files_;
  const DiskCheck& check_;
  CheckPlace next_;
  DiskCheckResult found_;
  std::unique_ptr<env::File> file_;
  SegmentImage image_;  // holds the bytes being checked
};

Status Checker::Load(uint64_t offset, uint64_t bytes) {
  image_.from = offset;
  image_.bytes.resize(std::min(bytes, End() - offset));
  auto got = env::ReadAround(*file_, offset, image_.bytes);
  if (!got.ok()) return ReadFailure(image_.path, offset, got.status());
  if (*got != image_.bytes.size()) return Damage(image_.path, offset + *got, "segment cut short");
  return OkStatus();
}

Status Checker::OpenSegment() {
  const std::string path = check_.directory + "/" + SegmentName(next_.segment);
  auto opened = OpenSegmentFile(files_, path, env::OpenMode::kRead);
  if (!opened.ok()) return ReadFailure(path, 0, opened.status());
  file_ = std::move(*opened);
  auto size = file_->Size();
  if (!size.ok()) return ReadFailure(path, 0, size.status());
  std::string front(kFirstRecord, '\0');
  auto got = env::ReadAround(*file_, 0, front);
  if (!got.ok()) return ReadFailure(path, 0, got.status());
  front.resize(*got);
  auto checked = CheckSegment(path, next_.segment, check_.log_id, std::move(front), *size, true);
  if (!checked.ok()) return checked.status();
  image_ = std::move(*checked);
  if (image_.bad_head) found_.heads.push_back({next_.segment, MendSegmentHead(image_)});
  next_.offset = std::max(next_.offset, kFirstRecord);
  return OkStatus();
}

// Finds the head by its first copy, or else by the second.
Result<std::optional<RecordHead>> Checker::FindHead() {
  const uint64_t at = next_.offset;
  if (Status s = Load(at, kFirstReadBytes); !s.ok()) return s;
  auto head = HeadAt(image_, at);
  if (!head.ok() || *head) return head;
  // A full segment ends with fill.
  if (next_.segment != check_.end_segment && IsFill(image_.generation, at, image_.Sector(at)))
    return head;
  if (Status s = Load(at, End() - at); !s.ok()) return s;
  return HeadByCopy(image_, at);
}

Result<bool> Checker::CheckRecord() {
  const uint64_t at = next_.offset;
  if (at + kSectorBytes > End()) return false;
  const auto head = FindHead();
  if (!head.ok()) return head.status();
  if (!*head || (*head)->total_bytes() > End() - at) return false;
  if (Status s = Load(at, (*head)->total_bytes()); !s.ok()) return s;
  const auto record = Examine(image_, **head);
  if (!record.ok()) return record.status();
  if (!record->first_ok && !record->copy_ok) return Damage(image_.path, at, "record head damaged");
  const bool follows = next_.sequence == 0 || (record->head.sequence == next_.sequence &&
                                               record->head.previous == next_.previous);
  if (!follows) {
    if (at == kFirstRecord) found_.damaged_segment = next_.segment - 1;
    return Damage(image_.path, at, "record missing before this one");
  }
  if (record->first_ok != record->copy_ok) {
    found_.heads.push_back({next_.segment, MendRecordHead(image_, *record)});
  }
  for (const DamagedEntry& entry : DamagedEntries(image_, *record))
    found_.lost.push_back({entry, at});
  next_.offset += record->head.total_bytes();
  next_.sequence = record->head.sequence + 1;
  next_.previous = record->head.prefix.checksum;
  return true;
}

DiskCheckResult Checker::Run() {
  found_.status = Inspect();
  if (found_.damaged_segment == 0) found_.damaged_segment = next_.segment;
  found_.next = next_;
  return std::move(found_);
}

Status Checker::Inspect() {
  next_ = check_.from;
  for (uint64_t read = 0; read < check_.about_bytes;) {
    if (next_.segment == check_.end_segment && next_.offset >= check_.end_offset) {
      next_ = {};
      return OkStatus();
    }
    if (file_ == nullptr) {
      if (Status s = OpenSegment(); !s.ok()) return s;
      continue;
    }
    const uint64_t before = next_.offset;
    auto there = CheckRecord();
    if (!there.ok()) return there.status();
    if (*there) {
      read += next_.offset - before;
    } else if (next_.segment == check_.end_segment || next_.offset == kFirstRecord) {
      // A segment is prepared only when the one before it holds a record.
      return Damage(image_.path, next_.offset, "record head damaged");
    } else {
      // The first record of the next segment tells whether this one ends here.
      next_ = {next_.segment + 1, 0, next_.sequence, next_.previous};
      file_.reset();
    }
  }
  return OkStatus();
}

}  // namespace

DiskCheckResult CheckDisk(env::FileSystem& files, const DiskCheck& check) {
  // Records are small, and each read that passes the page cache is one of the disk.
  env::UncachedFiles disk(files, /*ahead_bytes=*/std::min<uint64_t>(check.about_bytes, 64 << 10));
  return Checker(disk, check).Run();
}

}  // namespace cairn::wal
