#include "src/store/mvcc/tables/cursors.h"

#include <algorithm>
#include <utility>

#include "src/base/mutation.h"

namespace cairn::mvcc::tables {
namespace {

// A cursor takes this many blocks in a row through the cache. Then it is a scan, and reads ahead as
// many blocks as it has read so far.
constexpr size_t kCachedInARow = 2;
constexpr uint64_t kMostAhead = 64 << 10, kMergesAhead = 256 << 10;

}  // namespace

void RunCursor::SeekIn(std::span<const std::shared_ptr<const Table>> tables,
                       std::string_view target) {
  if (!status_.ok()) status_ = OkStatus();
  // A walk over many versions seeks often, mostly within what was read ahead.
  if (tables.data() != tables_.data()) ahead_.clear();
  tables_ = tables;
  valid_ = false;
  blocks_in_a_row_ = 0;
  if (tables_.empty() || !EnterTable()) return;
  index_.Seek(target);
  if (!EnterBlock()) return;
  block_.Seek(target);
  if (!block_.Valid()) NextBlock();
}

void RunCursor::ReadAll() {
  reads_all_ = true;
  Seek("");
}

void RunCursor::NextBlock() {
  valid_ = false;
  if (!block_.damaged()) {
    ++blocks_in_a_row_;
    index_.Next();
    if (!index_.Valid() && !index_.damaged()) {
      tables_ = tables_.subspan(1);
      ahead_.clear();
      if (tables_.empty() || !EnterTable()) return;
      index_.SeekToFirst();
    }
    if (!EnterBlock()) return;
    block_.SeekToFirst();
  }
  if (block_.Valid()) return;
  Fail(Inconsistent(tables_.front()->file()->path(), "a block cannot be decoded"));
}

bool RunCursor::EnterTable() {
  Result<SharedString> index = tables_.front()->Index(wait_);
  if (!index.ok()) return Fail(index.status());
  index_bytes_ = *std::move(index);
  index_.Reset(*index_bytes_);
  return true;
}

bool RunCursor::EnterBlock() {
  const StoredFile& file = *tables_.front()->file();
  const auto address = index_.Valid() ? DecodeAddress(index_.value()) : std::nullopt;
  if (!address) return Fail(Inconsistent(file.path(), "its index cannot be decoded"));
  const Place place = address->place;
  const bool is_ahead = place.offset >= ahead_at_ && place.offset - ahead_at_ < ahead_.size();
  if (reads_all_ || is_ahead || blocks_in_a_row_ >= kCachedInARow) {
    const Result<const char*> read = ReadAhead(file, place);
    if (!read.ok()) return Fail(read.status());
    block_.Reset({*read, place.bytes});
  } else {
    Result<SharedBuffer> read = file.ReadBlock(place, wait_);
    if (!read.ok()) return Fail(read.status());
    cached_ = *std::move(read);
    block_.Reset({cached_.get(), place.bytes});
  }
  return valid_ = true;
}

Result<const char*> RunCursor::ReadAhead(const StoredFile& file, Place place) {
  if (Status s = file.CheckPlace(place); !s.ok()) return s;
  if (place.offset < ahead_at_ ||
      place.offset + place.with_checksum() > ahead_at_ + ahead_.size()) {
    const uint64_t wanted =
        reads_all_ ? kMergesAhead : std::min(kMostAhead, (blocks_in_a_row_ + 1) * place.on_disk());
    ahead_at_ = place.offset;
    ahead_.resize(std::clamp(wanted, place.with_checksum(), file.bytes() - place.offset));
    if (Status s = file.ReadUnchecked(ahead_at_, ahead_, wait_); !s.ok()) return s;
  }
  const char* const read = &ahead_[place.offset - ahead_at_];
  if (Status s = file.Check(place, read); !s.ok()) return s;
  return read;
}

bool RunCursor::Fail(Status why) {
  status_ = std::move(why);
  ahead_.clear();
  return valid_ = false;
}

MergingCursor::MergingCursor(const Runs& runs, Wait wait) {
  cursors_.reserve(runs.size());
  order_.reserve(runs.size());
  for (const auto& run : runs) cursors_.emplace_back(*run, wait);
}

void MergingCursor::Next() {
  RunCursor& cursor = *order_.back();
  order_.pop_back();
  shadowed_ = !order_.empty() && order_.back()->key() == cursor.key();
  cursor.Next();
  Insert(cursor);
}

bool MergingCursor::Insert(RunCursor& cursor) {
  if (!cursor.Valid()) {
    if (cursor.status().ok() || MUTATION("table-error-ends-run")) return true;
    status_ = cursor.status();
    order_.clear();
    return false;
  }
  const auto comes_later = [&cursor, key = cursor.key()](const RunCursor* other) {
    const int order = other->key().compare(key);
    return order != 0 ? order > 0 : other > &cursor;
  };
  order_.insert(std::ranges::partition_point(order_, comes_later), &cursor);
  return true;
}

}  // namespace cairn::mvcc::tables
