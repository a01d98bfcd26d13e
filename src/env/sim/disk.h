// Disk: what a simulated machine stores across restarts of its processes, and what crashes do to
// it.
//
// Every file has two states: what readers see (the page cache) and what is on the medium. Sync
// makes them equal. After a power loss, the unsynced changes are in a state that a real disk might
// leave:
//
// - Each 512-byte sector is old or new, independently of the others. A sector written several times
//   since the last sync may also hold a version in between.
// - The file has the size that it had after some prefix of its size changes.
// - Folder changes (create, rename, remove) are durable after SyncDirectory. Of the others, the
//   disk keeps either a prefix, like a file system with one journal, or any set that keeps the
//   order of changes to the same name, like one with a log tree per file. A rename is never torn.
//
// A process crash (kill -9) loses nothing, because the page cache survives.
//
// After a failed Sync, each dirty sector may or may not be on the medium. Later syncs succeed but
// do not write it again. Linux behaves this way (Rebello et al., "Can Applications Recover from
// fsync Failures?", ATC 2020).
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/random.h"
#include "src/base/status.h"
#include "src/env/file.h"
#include "src/env/time.h"

namespace cairn::env::sim {

inline constexpr uint64_t kSectorBytes = 512;
inline constexpr uint64_t kBlockBytes = 4096;  // the unit in which systems read and write

// Faults of a disk. The nemesis may change them at any time. Probabilities apply to each operation.
struct DiskFaults {
  double sync_error = 0;
  double write_error = 0;
  double read_error = 0;
  double sync_slowdown = 1;              // multiplies the time of every sync
  Time hangs_until{};                    // a sync that starts before this time also ends after it
  uint64_t capacity_bytes = UINT64_MAX;  // above this, the disk is full
};

struct DiskOptions {
  Duration write_time = microseconds(3);
  Duration sync_min = microseconds(80);
  Duration sync_max = microseconds(400);
  // The probability that a dirty sector had already been written back when it is overwritten.
  double writeback_chance = 0.25;
};

// One arm, which serves reads, writes and syncs in the order of their arrival. Nothing is cached or
// read ahead. A job seeks unless it begins where the last one ended, and a sync always does.
struct HardDisk {
  Duration seek_time = milliseconds(8);
  uint64_t bytes_per_second = 200'000'000;
};

// Counts the operations and seeks of a hard disk.
struct ArmCounts {
  uint64_t reads = 0, read_bytes = 0, writes = 0, written_bytes = 0, syncs = 0, seeks = 0;
};

class Disk {
 public:
  Disk(Random random, DiskOptions options);
  Disk(const Disk&) = delete;
  Disk& operator=(const Disk&) = delete;
  ~Disk();

  DiskFaults& faults() { return faults_; }
  // The folders that MountOf takes for file systems of their own, besides "/".
  std::set<std::string>& mount_points() { return mount_points_; }

  // From now on it is such a disk, and its counts begin anew.
  void Spin(HardDisk kind = {}) { arm_ = Arm{kind}; }
  const ArmCounts& arm_counts() const { return arm_.value().counts; }

  // Reduces the disk to what survives a power loss.
  void PowerLoss();
  void ReleaseLocks() { locks_.clear(); }

  // ---- Damage, to medium and cache alike ----
  // Returns false if the file is missing or too short.
  bool FlipBit(const std::string& path, uint64_t offset, int bit);
  // Replaces the bytes in this range, up to the end of the file, by others. Returns false if the
  // range starts after the end.
  bool Garble(const std::string& path, uint64_t offset, uint64_t bytes);
  // The 4 KiB block at `offset` cannot be read or partly written until the whole block is written.
  // Returns false if the file is missing or too short.
  bool BreakBlock(const std::string& path, uint64_t offset);
  // Removes a file or folder as if it had never existed. Returns false if it does not exist.
  bool Lose(const std::string& path);
  // The next write is acknowledged but lost, or goes to another sector-aligned position in the same
  // file.
  void LoseNextWrite() { lose_next_write_ = true; }
  void MisdirectNextWrite() { misdirect_next_write_ = true; }
  // The sorted paths of all files, so that a nemesis can choose one to damage.
  std::vector<std::string> Paths() const;
  // 0 if the file does not exist.
  uint64_t FileBytes(const std::string& path) const;
  // The file's bytes, valid until the next change. Empty if the file does not exist.
  std::string_view Peek(const std::string& path) const;
  // The contents of all files, for tests that compare them.
  std::map<std::string, std::string> Contents() const;

  // Holes and second names take no room.
  uint64_t used_bytes() const;
  // What all reads have returned so far.
  uint64_t read_bytes() const { return read_bytes_; }

 private:
  friend class SimFileSystem;
  friend class SimFile;

  struct Inode {
    bool directory = false;
    // For files. `data` is what readers see. `medium` holds the sectors that differ on the medium.
    // `stale` holds those that a failed sync left behind and that no later sync writes.
    std::string data;
    std::map<uint64_t, std::string> medium;
    std::map<uint64_t, std::string> stale;
    std::vector<uint64_t> sizes = {0};  // the durable size, then every size since then
    std::set<uint64_t> bad_blocks;      // by block number
    std::set<uint64_t> holes;           // likewise; only a BulkFile gets them
    // For directories.
    std::map<std::string, std::shared_ptr<Inode>> entries;
    std::map<std::string, std::shared_ptr<Inode>> durable_entries;
  };
  using InodePtr = std::shared_ptr<Inode>;

  // A directory change that is not durable yet: `name` now refers to `to` (null: it is removed). A
  // rename also removes `from_name` from `from_parent`.
  struct Change {
    InodePtr parent;
    std::string name;
    InodePtr to;
    InodePtr from_parent;
    std::string from_name;
    bool Touches(const Inode* directory) const;
    bool SharesName(const Change& other) const;
    void MakeDurable() const;
  };

  // A parsed path. `parent` is null if a folder on the way is missing.
  struct Place {
    InodePtr parent;
    std::string name;
  };

  struct Arm {
    HardDisk kind;
    ArmCounts counts = {};
    Time free_at = {};
    const Inode* file = nullptr;  // where it stands
    uint64_t offset = 0;
  };
  enum class Motion { kRead, kWrite, kSync };

  // How long such a job takes on a hard disk, if it arrives at `begin`. On other disks: 0.
  Duration MoveArm(Time begin, Motion motion, const Inode* file = nullptr, uint64_t offset = 0,
                   uint64_t bytes = 0);

  Place Find(const std::string& path) const;
  InodePtr Lookup(const std::string& path) const;

  Result<InodePtr> OpenFile(const std::string& path, OpenMode mode);
  Status CreateDirectories(const std::string& path);
  Status Rename(const std::string& from, const std::string& to);
  Status Link(const std::string& from, const std::string& to);
  Status Remove(const std::string& path);
  Status SyncDirectory(const std::string& path);
  Status WriteAt(Inode& file, uint64_t offset, std::span<const std::string_view> pieces);
  static bool Readable(const Inode& file, uint64_t offset, uint64_t bytes);
  // Repairs the bad blocks that are written completely. Returns false if a bad block would only be
  // partly written.
  static bool HealBlocks(Inode& file, uint64_t offset, uint64_t bytes);
  // Writes only the first `bytes`, like a crash in the middle of the write.
  void WritePart(Inode& file, uint64_t offset, std::span<const std::string_view> pieces,
                 size_t bytes);
  Status SetSize(Inode& file, uint64_t size, bool may_shrink);
  Status Punch(Inode& file, uint64_t offset, uint64_t bytes);
  // Notes that the whole blocks in [begin, end), which are zeros, take no room.
  static void AddHoles(Inode& file, uint64_t begin, uint64_t end);
  Status Sync(Inode& file);
  Duration SyncTime(Time begin);

  void Dirty(Inode& file, uint64_t first_sector, uint64_t last_sector);
  void Resize(Inode& file, uint64_t size);
  void CrashFile(Inode& file);
  void CrashTree(const InodePtr& directory);
  void Collect(const Inode& directory, const std::string& prefix,
               std::vector<std::string>* out) const;
  Status RoomFor(const Inode& file, uint64_t size) const;

  Random random_;
  DiskOptions options_;
  DiskFaults faults_;
  std::optional<Arm> arm_;
  InodePtr root_;
  std::vector<Change> changes_;  // directory changes, oldest first
  std::set<std::string> locks_;
  std::set<std::string> mount_points_;
  uint64_t read_bytes_ = 0;
  bool lose_next_write_ = false;
  bool misdirect_next_write_ = false;
};

}  // namespace cairn::env::sim
