#include "src/store/mvcc/files/increment.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/mutation.h"
#include "src/base/wire.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/latest_family.h"

namespace cairn::mvcc {
namespace {

// An increment has this key instead of the durable point, so that nobody mistakes it for a whole
// set.
constexpr std::string_view kHeadKey = "i";
// Present if the source's `latest` has always been right, and with it the records of leases.
constexpr std::string_view kRightSourceKey = "k";

// The first limits the changes that are sorted in memory at a time, the second the size of a batch.
constexpr size_t kSliceBytes = 8 << 20;
constexpr size_t kBatchBytes = 64 << 20;

struct Head {
  int64_t since = 0;
  DurablePoint point;
};

std::string EncodeHead(const Head& head) {
  std::string bytes;
  WireWriter w(&bytes);
  w.Varint(static_cast<uint64_t>(head.since));
  w.Bytes(EncodeDurablePoint(head.point));
  return bytes;
}

Status Undecodable(std::string_view what) {
  return {StatusCode::kDataLoss, "store: " + std::string(what) + " cannot be decoded"};
}

Result<Head> ReadHead(SortedFiles& increment) {
  std::string encoded;
  const Result<bool> found = increment.Get(Family::kSystem, kHeadKey, &encoded);
  if (!found.ok()) return found.status();
  WireReader r(encoded);
  Head head;
  head.since = static_cast<int64_t>(r.Varint());
  const std::optional<DurablePoint> point = DecodeDurablePoint(r.rest());
  if (!*found || !r.ok() || !point) return Undecodable("an increment's head");
  head.point = *point;
  return head;
}

// These keys describe one set of files, not the state that it holds.
bool SpeaksOfTheFiles(std::string_view system_key) {
  return system_key == kDurablePointKey || system_key == kLatestMarkKey;
}

bool SpeaksOfTheIncrement(std::string_view system_key) {
  return system_key == kHeadKey || system_key == kRightSourceKey || SpeaksOfTheFiles(system_key);
}

// Writes one batch after another, each of limited size. The keys of a family must rise over all of
// them.
class Batches {
 public:
  explicit Batches(SortedFiles& to) : to_(to) {}
  void Put(Family family, std::string_view key, std::string_view value) {
    Batch().Put(family, key, value);
    Count(key.size() + value.size());
  }
  void Delete(Family family, std::string_view key) {
    Batch().Delete(family, key);
    Count(key.size());
  }
  // Call this often, because nothing else writes full batches.
  Status CommitIfFull() { return bytes_ < kBatchBytes ? OkStatus() : Commit(); }
  Status Commit() {
    bytes_ = 0;
    const auto batch = std::exchange(batch_, nullptr);
    return batch == nullptr ? OkStatus() : batch->Commit();
  }
  uint64_t total_bytes() const { return total_bytes_; }

 private:
  SortedFiles::Batch& Batch() {
    if (batch_ == nullptr) batch_ = to_.NewBatch();
    return *batch_;
  }
  void Count(size_t bytes) { bytes_ += bytes, total_bytes_ += bytes; }

  SortedFiles& to_;
  std::unique_ptr<SortedFiles::Batch> batch_;
  size_t bytes_ = 0;
  uint64_t total_bytes_ = 0;
};

// Writes revisions in chunks, as a flush does.
class RevisionWriter {
 public:
  explicit RevisionWriter(Batches& to) : to_(to) {}
  void Add(Revision revision, std::string_view key) {
    chunk_.Add(revision, key);
    if (chunk_.full()) Close();
  }
  void Close() {
    if (chunk_.empty()) return;
    EncodeRevision(chunk_.last(), &encoded_);
    to_.Put(Family::kRevisions, encoded_, chunk_.bytes());
    chunk_.Clear();
  }

 private:
  Batches& to_;
  RevisionChunk chunk_;
  std::string encoded_;
};

class Maker {
 public:
  Maker(SortedFiles& whole, const IncrementOptions& options, const std::atomic<bool>& stop,
        SortedFiles& to)
      : whole_(whole), options_(options), stop_(stop), to_(to) {}

  Result<bool> Make() {
    const auto point = ReadDurablePoint(whole_);
    if (!point.ok()) return point.status();
    if (!*point || options_.since > (*point)->revision) return false;
    if (options_.since < (*point)->compacted_revision && !MUTATION("increment-over-compaction")) {
      return false;
    }
    if (const Result<bool> may_fit = MayFit(**point); !may_fit.ok() || !*may_fit) return may_fit;
    if (const Result<bool> fits = AddChanges(); !fits.ok() || !*fits) return fits;
    return AddRecords(**point);
  }

 private:
  struct Change {
    std::string key;
    Revision revision;
    // The order of the files.
    friend bool operator<(const Change& a, const Change& b) {
      return a.key != b.key ? a.key < b.key : a.revision > b.revision;
    }
  };

  // A quick estimate: each revision has at least one version, and all are taken to be of average
  // size. It avoids most increments that would turn out too large when half of them is written.
  Result<bool> MayFit(const DurablePoint& point) const {
    const Result<uint64_t> versions = whole_.CountVersions();
    if (!versions.ok()) return versions.status();
    if (*versions == 0) return true;
    const auto changes = static_cast<uint64_t>(point.revision - options_.since);
    return changes <= options_.most_bytes / std::max<uint64_t>(1, whole_.SizeBytes() / *versions);
  }

  Result<bool> Fits() const {
    if (stop_) return Status(StatusCode::kCancelled, "the increment is no longer wanted");
    return to_.total_bytes() <= options_.most_bytes;
  }

  Result<bool> AddChanges() {
    std::string from;
    EncodeRevision({options_.since + 1, 0}, &from);
    const auto chunks = whole_.NewCursor(Family::kRevisions);
    size_t bytes = 0;
    for (chunks->Seek(from); chunks->Valid(); chunks->Next()) {
      const bool whole = VisitRevisionChunk(chunks->value(), [&](Revision r, std::string_view key) {
        if (r.main <= options_.since) return;
        changes_.push_back({std::string(key), r});
        bytes += sizeof(Change) + key.size();
      });
      if (!whole) return Undecodable("a chunk of revisions");
      if (bytes < kSliceBytes) continue;
      bytes = 0;
      if (const Result<bool> fits = WriteSlice(); !fits.ok() || !*fits) return fits;
    }
    if (Status s = chunks->status(); !s.ok()) return s;
    return WriteSlice();
  }

  // Versions are read in the order of the files. Each slice is a batch of its own, because the next
  // slice begins with smaller keys again.
  Result<bool> WriteSlice() {
    RevisionWriter revisions(to_);
    for (const Change& change : changes_) revisions.Add(change.revision, change.key);
    revisions.Close();
    std::ranges::sort(changes_, std::less());
    std::string encoded, value;
    for (const Change& change : changes_) {
      EncodeVersionKey(change.key, change.revision, &encoded);
      const Result<bool> found = whole_.Get(Family::kVersions, encoded, &value);
      if (!found.ok()) return found.status();
      if (!*found && !MUTATION("increment-over-compaction")) {
        return Status(StatusCode::kDataLoss, "store: a version that a revision names is missing");
      }
      if (*found) to_.Put(Family::kVersions, encoded, value);
      if (const Result<bool> fits = Fits(); !fits.ok() || !*fits) return fits;
    }
    changes_.clear();
    if (Status s = to_.Commit(); !s.ok()) return s;
    return Fits();
  }

  // The head gets a batch of its own, because the keys of the change journal sort before it.
  Result<bool> AddRecords(const DurablePoint& point) {
    to_.Put(Family::kSystem, kHeadKey, EncodeHead({options_.since, point}));
    const Result<LatestState> latest = ReadLatestState(whole_);
    if (!latest.ok()) return latest.status();
    if (*latest == LatestState::kRight) to_.Put(Family::kSystem, kRightSourceKey, "");
    if (Status s = to_.Commit(); !s.ok()) return s;
    const auto records = whole_.NewCursor(Family::kSystem);
    for (records->Seek(""); records->Valid(); records->Next()) {
      if (SpeaksOfTheFiles(records->key())) continue;
      to_.Put(Family::kSystem, records->key(), records->value());
      if (const Result<bool> fits = Fits(); !fits.ok() || !*fits) return fits;
      if (Status s = to_.CommitIfFull(); !s.ok()) return s;
    }
    if (Status s = records->status(); !s.ok()) return s;
    if (Status s = to_.Commit(); !s.ok()) return s;
    return true;
  }

  SortedFiles& whole_;
  const IncrementOptions options_;
  const std::atomic<bool>& stop_;
  Batches to_;
  std::vector<Change> changes_;  // of the current slice
};

class Adder {
 public:
  Adder(SortedFiles& increment, const std::atomic<bool>& stop, SortedFiles& files)
      : increment_(increment), stop_(stop), files_(files), to_(files) {}

  Status Add() {
    const Result<Head> head = ReadHead(increment_);
    if (!head.ok()) return head.status();
    const auto own = ReadDurablePoint(files_);
    if (!own.ok()) return own.status();
    if (!*own || (*own)->revision < head->since) {
      return {StatusCode::kFailedPrecondition, "the state lacks what came before the increment"};
    }
    if ((*own)->applied.index >= head->point.applied.index) {
      return {StatusCode::kFailedPrecondition, "the state already has everything in the increment"};
    }
    own_revision_ = (*own)->revision;
    keys_ = (*own)->keys;
    Result<LatestState> latest = ReadLatestState(files_);
    if (!latest.ok()) return latest.status();
    std::string unused;
    const Result<bool> right_source = increment_.Get(Family::kSystem, kRightSourceKey, &unused);
    if (!right_source.ok()) return right_source.status();
    if (!*right_source && *latest == LatestState::kRight) latest = LatestState::kRebuilt;
    if (Status s = AddVersions(); !s.ok()) return s;
    if (Status s = AddRevisions(); !s.ok()) return s;
    DurablePoint point = head->point;
    // The source may have miscounted its keys (latest_rebuild.h).
    if (*latest != LatestState::kUnknown) point.keys = keys_;
    return AddRecords(point, *latest);
  }

 private:
  // Must be called often.
  Status GoOn() {
    if (stop_) return {StatusCode::kCancelled, "the increment is no longer wanted"};
    return to_.CommitIfFull();
  }

  // Adds all versions, and the newest one of each key to `latest`. The oldest new version tells
  // whether the key existed before. It cannot be missing, because nothing since then has been
  // compacted.
  Status AddVersions() {
    const auto versions = increment_.NewCursor(Family::kVersions);
    std::string scratch, latest, at;  // at: the last key seen, encoded
    bool was_there = false;
    for (versions->Seek(""); versions->Valid(); versions->Next()) {
      const std::string_view prefix = VersionKeyPrefix(versions->key());
      const bool newest = prefix != at;
      if (newest) at = prefix;
      const std::optional<VersionKey> version = DecodeVersionKey(versions->key(), &scratch);
      std::string_view value;
      const std::optional<VersionMeta> meta = DecodeVersion(versions->value(), &value);
      if (!version || !meta) return Undecodable("a version");
      if (newest) keys_ -= std::exchange(was_there, false) ? 1 : 0;
      if (version->revision.main <= own_revision_) continue;
      was_there = meta->version != 1;
      if (newest && meta->live()) ++keys_;
      to_.Put(Family::kVersions, versions->key(), versions->value());
      if (newest && meta->live()) {
        EncodeLatest({version->revision, *meta}, &latest);
        to_.Put(Family::kLatest, version->key, latest);
      } else if (newest && !MUTATION("increment-without-deletes")) {
        to_.Delete(Family::kLatest, version->key);
      }
      if (Status s = GoOn(); !s.ok()) return s;
    }
    keys_ -= was_there ? 1 : 0;
    return versions->status();
  }

  Status AddRevisions() {
    RevisionWriter revisions(to_);
    const auto chunks = increment_.NewCursor(Family::kRevisions);
    for (chunks->Seek(""); chunks->Valid(); chunks->Next()) {
      const bool whole = VisitRevisionChunk(chunks->value(), [&](Revision r, std::string_view key) {
        if (r.main > own_revision_) revisions.Add(r, key);
      });
      if (!whole) return Undecodable("a chunk of revisions");
      if (Status s = GoOn(); !s.ok()) return s;
    }
    revisions.Close();
    return chunks->status();
  }

  // The keys of the change journal sort before the durable point, and the records after it.
  Status AddRecords(const DurablePoint& point, LatestState latest) {
    if (Status s = ReplaceSystemKeys("", kDurablePointKey); !s.ok()) return s;
    to_.Put(Family::kSystem, kDurablePointKey, EncodeDurablePoint(point));
    if (latest != LatestState::kUnknown) {
      to_.Put(Family::kSystem, kLatestMarkKey, EncodeLatestMark(latest, point));
    }
    if (Status s = ReplaceSystemKeys(kDurablePointKey, ""); !s.ok()) return s;
    return to_.Commit();
  }

  // The increment has all keys of the family, so others are deleted. An empty `end` is no limit.
  Status ReplaceSystemKeys(std::string_view begin, std::string_view end) {
    const auto had = files_.NewCursor(Family::kSystem);
    const auto has = increment_.NewCursor(Family::kSystem);
    const auto within = [end](const SortedFiles::Cursor& cursor) {
      return cursor.Valid() && (end.empty() || cursor.key() < end);
    };
    had->Seek(begin);
    has->Seek(begin);
    while (within(*had) || within(*has)) {
      if (had->Valid() && SpeaksOfTheFiles(had->key())) {
        had->Next();
      } else if (has->Valid() && SpeaksOfTheIncrement(has->key())) {
        has->Next();
      } else if (!has->Valid() || (had->Valid() && had->key() < has->key())) {
        to_.Delete(Family::kSystem, had->key());
        had->Next();
      } else {
        const bool both = had->Valid() && had->key() == has->key();
        if (!both || had->value() != has->value()) {
          to_.Put(Family::kSystem, has->key(), has->value());
        }
        if (both) had->Next();
        has->Next();
      }
      if (Status s = GoOn(); !s.ok()) return s;
    }
    if (Status s = had->status(); !s.ok()) return s;
    return has->status();
  }

  SortedFiles& increment_;
  const std::atomic<bool>& stop_;
  SortedFiles& files_;
  Batches to_;
  int64_t own_revision_ = 0;
  int64_t keys_ = 0;
};

}  // namespace

Result<bool> MakeIncrement(SortedFiles& whole, const IncrementOptions& options,
                           const std::atomic<bool>& stop, SortedFiles& to) {
  return Maker(whole, options, stop, to).Make();
}

Status AddIncrement(SortedFiles& increment, const std::atomic<bool>& stop, SortedFiles& files) {
  return Adder(increment, stop, files).Add();
}

}  // namespace cairn::mvcc
