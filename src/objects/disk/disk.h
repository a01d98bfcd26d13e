// Disk: the copies of extents in one folder (docs/reference/formats/disk.md#extents). It knows no
// store and no network, and deletes nothing by itself.
//
// Use it on one loop. Only its workers wait for the disk, and reads have workers of their own. No
// callback runs inside the call that takes it, nor after the Disk is destroyed. A callback may
// destroy a CopyWriter, but not the Disk. The callers bound what is in flight.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/status.h"
#include "src/env/env.h"
#include "src/objects/extent.h"

namespace cairn::objects {

struct DiskOptions {
  std::string path;
  // Of the store `files`. A new disk takes it, and then opens for no other.
  uint64_t store_id = 0;
  // A folder of the node, outside all disks. It remembers where each was mounted. Empty: nothing is
  // remembered, so no disk is ever missing.
  std::string mounts_folder;
  // Where the member's log is. A disk on the same file system keeps at least 1 GiB free, and
  // writes only a few MiB at a time, because a sync of the log waits behind them.
  std::string log_path;
  // Files that stay open for reading. Each CopyWriter and each busy worker has one more.
  size_t open_files = 64;
  // The loop itself copies this many blocks from the page cache. That costs less than the way to a
  // worker and back, but a loop that reads for several others could not keep up with them.
  uint32_t blocks_read_on_loop = 128;
};

// At most about a second old.
struct DiskRoom {
  uint64_t total_bytes = 0;
  uint64_t free_bytes = 0;
  uint64_t room_bytes = 0;  // what chains may still write: the free bytes less the reserve
  uint64_t device = 0;      // the same for all disks on one file system
};

// Writes one new copy. Destroy it before its Disk. That never waits, drops what is not yet written,
// and ends the callbacks.
class CopyWriter {
 public:
  // Gets the end of the blocks that are done, whenever that has grown. An error is the last call:
  //
  //   AlreadyExists      the disk has this copy. For Receive, it is complete and durable
  //   Unavailable        Receive: an earlier writer of this copy has not ended yet
  //   ResourceExhausted  no room
  //   DataLoss           a block has the wrong checksum
  //   InvalidArgument    not whole blocks, or at the wrong place
  //   Aborted            a Punch or Delete came for this copy
  //   others             the disk failed
  using OnProgress = absl::AnyInvocable<void(Result<uint32_t>)>;

  virtual ~CopyWriter() = default;

  // `blocks` are stamped, and should come from AllocateBlocks: others go through the page cache.
  // A worker verifies them. All that arrive in a turn, or during a sync, share one write and sync.
  virtual void Append(uint32_t first, SharedBytes blocks) = 0;
  // Only for Receive, after the last Append. The last call of OnProgress then gets kPublished.
  virtual void Publish() = 0;
  static constexpr uint32_t kPublished = UINT32_MAX;
};

class Disk {
 public:
  using OnStatus = absl::AnyInvocable<void(Status)>;

  // Waits for the jobs that are running.
  virtual ~Disk() = default;

  // Locks the folder, and makes a new disk of it if it is empty or absent. Until this has succeeded,
  // call only path() and health(). After a failure it may be called again.
  //
  //   NotFound            the disk is missing: its file system is not mounted
  //   Unavailable         another process has it
  //   FailedPrecondition  it belongs to another store, or the folder has other files
  //   DataLoss            its identity is damaged
  virtual void Open(OnStatus done) = 0;

  virtual const std::string& path() const = 0;
  virtual DiskId id() const = 0;
  virtual DiskRoom room() const = 0;
  // Not Ok: it is not open, or its folder was emptied, replaced or cannot be read. It then takes no
  // new copy. To use what the folder is now, make a new Disk.
  virtual Status health() const = 0;
  // When its oldest running job began. Never: it has none, so its destructor does not wait.
  virtual env::Time busy_since() const = 0;
  // How many writes, syncs and orders the system has failed since Open.
  virtual uint64_t errors() const = 0;
  // A sync of these has failed since Open. They can be read, until they are deleted or replaced.
  virtual const std::set<CopyId>& damaged() const = 0;

  // Begins a copy in a chain. Each Append must begin where the last one ended, the first at 0.
  // Progress means that the blocks and the file's name are durable.
  virtual std::unique_ptr<CopyWriter> Create(CopyId copy, CopyWriter::OnProgress progress) = 0;
  // Begins a copy for a repair. Appends go upwards, and may leave holes. Progress only means that
  // the memory is free. Until it is published, the copy is neither listed nor read, and it vanishes
  // with its writer or in a crash. It may use the reserve, but for the log's part.
  virtual std::unique_ptr<CopyWriter> Receive(CopyId copy, CopyWriter::OnProgress progress) = 0;

  // Whole blocks, which are not verified: a hole reads as zeros. Neighbouring reads of one turn reach
  // the device as one. NotFound: no such copy.
  // DataLoss: it is too short, or the disk cannot read it. Other errors say nothing about the copy.
  virtual void Read(CopyId copy, BlockRange blocks,
                    absl::AnyInvocable<void(Result<SharedBytes>)> done) = 0;

  // Reads the blocks past the page cache, and gives those that are wrong, unreadable or absent. The
  // ranges are in order, with a few MiB in all. An error says nothing about the copy.
  virtual void Verify(CopyId copy, std::vector<BlockRange> blocks,
                      absl::AnyInvocable<void(Result<std::vector<BlockRange>>)> done) = 0;

  // These two end the copy's writer, may be repeated, and are durable when `done` gets Ok.
  // Ranges may reach beyond the file. NotFound: no such copy.
  virtual void Punch(CopyId copy, std::vector<BlockRange> dead, OnStatus done) = 0;
  // Ok if there is no such copy.
  virtual void Delete(CopyId copy, OnStatus done) = 0;

  // The first `most` of the copies above `after` that the folder has now, sorted.
  virtual void List(CopyId after, size_t most,
                    absl::AnyInvocable<void(Result<std::vector<CopyId>>)> done) = 0;
};

// Does no I/O. `env.files` must be the real or the simulated file system.
std::unique_ptr<Disk> NewDisk(env::Env env, DiskOptions options);

}  // namespace cairn::objects
