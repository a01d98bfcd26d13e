// SortedFiles: the sorted files under the windows, as the store sees them. There are four families
// of byte strings in byte order, which change only by whole batches. A batch is one atomic, durable
// step over all families. There is no memtable, no log and no single write. codec.h says what the
// families hold.
//
// Tables (tables/table_files.h) implement it. So does the reader of the sets of earlier releases
// (src/convert/converter.h).
//
// No batch deletes what a compaction hides (docs/reference/formats/disk.md#store). The files leave
// it out whenever they are merged (DropHiddenBelow).
//
// Threads: Get and NewCursor on any thread. One batch at a time may be written meanwhile. A cursor
// belongs to one thread, and sees the files as they were when it was made.
//
// Errors: DataLoss when what is read is damaged, Internal when the disk fails.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"

namespace cairn::mvcc {

enum class Family : uint8_t {
  kVersions = 0,   // (key, revision) -> metadata and value of that version
  kRevisions = 1,  // revision -> key, in chunks
  kLatest = 2,     // key -> metadata of its newest version; nothing for a deleted key
  kSystem = 3,     // the durable point, and the records beside the keys
};
inline constexpr int kFamilies = 4;

// kNo: a read fails with Unavailable instead of waiting for the disk.
enum class Wait : bool { kNo, kYes };

// The part of a set's folder that holds its data, without further folders.
inline std::string DataFolder(const std::string& set) { return set + "/db"; }

class SortedFiles {
 public:
  // Walks a family in byte order. key() and value() are valid until the next move.
  class Cursor {
   public:
    virtual ~Cursor() = default;
    // Moves to the first key at or after `target`.
    virtual void Seek(std::string_view target) = 0;
    virtual void Next() = 0;
    virtual bool Valid() const = 0;  // false at the end, and after an error: ask status()
    virtual std::string_view key() const = 0;
    virtual std::string_view value() const = 0;
    virtual Status status() const = 0;

    // These three matter only with Reach::kStepwise and kStepwiseNow.
    // The key does not exist, and has no value.
    virtual bool deleted() const { return false; }
    // False: the value is a large one, and value() must not be called before Load.
    virtual bool loaded() const { return true; }
    // Returns Valid(): an error ends the cursor.
    [[nodiscard]] virtual bool Load() { return Valid(); }
  };

  // Changes that are made in one step. Within a family, keys must be added in strictly rising
  // order. Families may be mixed. Without Commit, the files stay as they were. A batch must not
  // outlive its files, even after Commit.
  class Batch {
   public:
    virtual ~Batch() = default;
    virtual void Put(Family family, std::string_view key, std::string_view value) = 0;
    virtual void Delete(Family family, std::string_view key) = 0;
    // When this returns Ok, all of the batch is durable and visible. After any error the caller
    // must stop. Only the next Open shows whether the disk has the old state or the new one. Errors
    // of Put and Delete are returned here. Called once. See also SurvivesLackOfRoom.
    virtual Status Commit() = 0;
  };

  // How far a cursor looks.
  enum class Reach : uint8_t {
    kAll,
    // For `versions` only: the cursor shows the versions of the one key that the last Seek named.
    // After them it ends or is anywhere. This uses filters, so files without the key cost nothing.
    kOneKey,
    // Like kAll, but each move is short. The cursor may stop at deleted keys, and need not read
    // large values. So the caller can keep to its last key and to its budget.
    kStepwise,
    // The same with Wait::kNo.
    kStepwiseNow,
  };

  virtual ~SortedFiles() = default;
  // True if the key exists. `value` is set then.
  virtual Result<bool> Get(Family family, std::string_view key, std::string* value) = 0;
  // The same without waiting for the disk. No value: it would have to wait.
  virtual Result<std::optional<bool>> GetNow(Family family, std::string_view key,
                                             std::string* value) {
    const Result<bool> found = Get(family, key, value);
    if (!found.ok()) return found.status();
    return std::optional(*found);
  }
  virtual std::unique_ptr<Cursor> NewCursor(Family family, Reach reach) = 0;
  std::unique_ptr<Cursor> NewCursor(Family family) { return NewCursor(family, Reach::kAll); }
  virtual std::unique_ptr<Batch> NewBatch() = 0;
  // The approximate size of the files on the disk.
  virtual uint64_t SizeBytes() const = 0;

  // Makes a second set of files in `folder`, which must not exist; its parent must. It holds what
  // these files hold after the last batch. It is durable when this returns, except for the folder's
  // own name. This costs little where the file system can share data (hard links). On the batches'
  // thread.
  virtual Status Checkpoint(const std::string& folder) = 0;

  // What a compaction at `bound` hides will never be read again: hidden versions, and revisions
  // below it. From now on, every merge of the files leaves it out. The bound only rises. On any
  // thread.
  virtual void DropHiddenBelow(int64_t bound) = 0;
  // The next three functions run one at a time, beside batches and reads. After an error the files
  // hold what they held, and the caller may try again. ResourceExhausted: a merge has no room, for
  // its data exists twice for a while.
  //
  // Counts all versions in the files, including hidden ones.
  virtual Result<uint64_t> CountVersions() = 0;
  // Merges all versions, now or in the next steps. Once a step is no longer `removing`, everything
  // that was hidden is gone. Unless it is `thorough`, a file with few dead values may keep them.
  virtual Status RemoveHidden(bool thorough) = 0;
  // Does some milliseconds of the merges that are due. Call it after each batch, and then as it
  // says. Otherwise batches merge by themselves, once there are too many files.
  struct MergeStep {
    enum class Next : uint8_t { kNothing, kLater, kNow, kUrgent } next = Next::kNothing;
    // No batch needs this work, so it should leave the disk to others.
    uint64_t background_bytes = 0;
    bool removing = false;
    bool keeps_dead_values = false;
    uint64_t estimate_bytes = 0;  // read for BeginGarbageEstimate
  };
  virtual Result<MergeStep> MergeSome() { return MergeStep(); }
  // Makes running calls of these three return soon, and no batch waits for a merge any more. On any
  // thread.
  virtual void StopReclaiming() {}
  // The next steps add up the hidden bytes, and merge all versions if those are the greater part.
  // False: the files are too small for that to matter. On any thread.
  virtual bool BeginGarbageEstimate() { return false; }
  // Cursors have skipped so many deleted keys that MergeSome has work. On any thread.
  virtual bool ReadsWantMerge() const { return false; }
  // Reads everything from the disk and compares it with its checksums, however long that takes. On
  // any one thread.
  virtual Status Verify() = 0;

  // The same in parts, so that it can be spread over time. Parts() lists all that exist now.
  struct Part {
    std::string name;
    uint64_t bytes = 0;
  };
  virtual Result<std::vector<Part>> Parts() { return std::vector<Part>{{"all", SizeBytes()}}; }
  // Also Ok if the part no longer exists.
  virtual Status VerifyPart(const Part&) { return Verify(); }

  // The free space of the disk, less a reserve for the log, for deletions and for merges.
  virtual uint64_t RoomBytes() { return UINT64_MAX; }
  // True: a batch that has failed with ResourceExhausted has changed nothing, and may be repeated.
  virtual bool SurvivesLackOfRoom() { return false; }
  // No program before format version 5 will read these files or their checkpoints. On any thread.
  virtual void AllowShortManifest() {}
};

// A walk steps over this many versions of a key before it seeks, which costs more than a step.
inline constexpr int kStepsBeforeSeek = 8;

}  // namespace cairn::mvcc
