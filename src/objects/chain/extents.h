// Extents: writes bytes to chains of disks, and reads them from any copy. It knows no store: a
// LedgerClient keeps the records for it. Use it on one loop. No callback runs inside the call that
// takes it, nor after its object is destroyed. A callback may destroy that object.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/status.h"
#include "src/env/executor.h"
#include "src/objects/extent.h"

namespace cairn::objects {

template <class T>
using Done = absl::AnyInvocable<void(Result<T>)>;

// A row of bytes on its way to the disks. A failed chain only delays it.
class Upload {
 public:
  // Lets the session release the extents. So keep it until the command that names its slices has an
  // outcome.
  virtual ~Upload() = default;

  // Copies `bytes` into blocks, and adds those copies to `copied`, for hashing on another thread. It
  // takes everything, so stop reading the source while there is no room.
  virtual void Write(std::string_view bytes, std::vector<SharedBytes>* copied) = 0;
  virtual bool HasRoom() const = 0;
  // Runs `task` once there is room, or once the upload has failed.
  virtual void AwaitRoom(env::Task task) = 0;
  // Not Ok: Finish will fail with this, and Write drops its bytes. ResourceExhausted: the disks are
  // full. Unavailable: no chain could be had for seconds, or the session has ended.
  virtual Status status() const = 0;
  // The slices are in order, and every disk of their chains has synced them.
  virtual void Finish(Done<std::vector<Slice>> done) = 0;
};

// The bytes of a list of slices. It reads a little ahead.
class Download {
 public:
  virtual ~Download() = default;
  // The next bytes, all checked; none at the end. One call at a time. DataLoss: no copy has them.
  // Unavailable: those that may have them do not answer.
  virtual void Next(Done<std::vector<SharedBytes>> done) = 0;
};

class Extents {
 public:
  virtual ~Extents() = default;

  // Small uploads share appends. A large one, or one of unknown size, has an extent to itself.
  virtual std::unique_ptr<Upload> BeginUpload(std::optional<uint64_t> size) = 0;
  virtual std::unique_ptr<Download> BeginDownload(std::vector<Slice> slices) = 0;
  // Seals the extent soon, as if it were full. Nothing happens if this writer does not have it open.
  virtual void Retire(ExtentId extent) = 0;
  // The session holds nothing any more. Uploads fail if they have written to one of its extents.
  virtual void OnSessionEnded() = 0;
};

struct ExtentWish {
  std::vector<DiskId> avoid{};   // they have just failed this writer
  std::vector<DiskId> beside{};  // this writer is busy with them, so others are better
  // Fragments in place of copies, in the order of their indexes.
  bool stripe = false;
};

// What Extents asks of the store, in the name of its session.
class LedgerClient {
 public:
  virtual ~LedgerClient() = default;

  // PermissionDenied: the store is encrypted, and this process lacks the master key. Uploads and
  // downloads fail with that too.
  virtual Status CheckKeys() const { return OkStatus(); }
  // Makes an extent that the session holds. ResourceExhausted: no chain has room.
  // FailedPrecondition: the store makes no stripe now.
  virtual void Create(ExtentWish wish, Done<Chain> done) = 0;
  // How many disks took new extents when the last one was made. 0: unknown.
  virtual uint32_t usable_disks() const { return 0; }
  // These two are repeated until they are applied, or until the session has ended.
  virtual void Seal(ExtentId extent, uint32_t blocks) = 0;
  virtual void Release(ExtentId extent) = 0;
  // The places of the copies, at least as recent as this call. NotFound: the extent was freed.
  virtual void Locate(ExtentId extent, Done<Chain> done) = 0;
  // A read of the extent's blocks `wanted` has found a block of this copy missing or wrong. That does
  // not count if the ledger says that some of `wanted` is dead.
  virtual void ReportDamage(CopyId copy, DiskId disk, BlockRange wanted) = 0;
};

}  // namespace cairn::objects
