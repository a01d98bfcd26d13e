// Ledger: the part of the store `files` that knows where bytes are, and who needs them. The state
// machine of that store owns one, and calls it inside its own commands. Use it on the store's loop.
// docs/reference/formats/records.md#ledger has the records and rules.
//
// The ledger's keys begin with 'L', and its system records with "ledger/". It grants all leases.
//
// A transaction cannot be undone. So a command first makes all its checks, and then its changes. A
// function here that returns an error has changed nothing, and the others cannot be refused.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "proto/cairn/ledger.pb.h"
#include "src/base/status.h"
#include "src/objects/extent.h"
#include "src/objects/ledger/nodes.h"
#include "src/store/command/command.h"

namespace cairn::apply {
class Context;
}
namespace cairn::lease {
class Lessor;
}
namespace cairn::mvcc {
class Store;
class WriteTxn;
}  // namespace cairn::mvcc

namespace cairn::objects {

// The body is a pb::LedgerCommand, and the reply a pb::LedgerReply.
inline constexpr command::Kind kLedgerCommand{104};

// An entry should add about this many slices at most. That takes a millisecond or two.
inline constexpr size_t kSlicesAtOnce = 512;

// Names something that a session has: an extent, a draft or a pin. Session::Hold makes one.
struct Handle {
  SessionId session;
  uint64_t number = 0;
};

// The bytes [offset, offset + length) of a list.
struct ListRange {
  uint64_t offset = 0;
  uint64_t length = 0;
};

class Ledger {
 public:
  // Both outlive the ledger. DataLoss: its records are damaged.
  static Result<std::unique_ptr<Ledger>> Open(mvcc::Store& store, lease::Lessor& lessor);
  ~Ledger();

  // ---- The ledger's own entries

  static bool Takes(command::Kind kind) {
    return kind == kLedgerCommand || kind == command::Kind::kLeaseExpire;
  }
  // Applies the whole entry, with Begin and End. Aborted: the command's session has ended.
  Result<std::string> Apply(apply::Context& context, command::Kind kind, std::string_view body);

  // ---- Inside the entries of others

  // All calls of an entry come between these two. End writes the counters. Its error is a failure
  // of the store, for Context::store_failure. After such a failure, nothing is found or written.
  void Begin(mvcc::WriteTxn& txn);
  Status End();
  // Then no new record may have bytes of an object.
  bool is_encrypted() const;

  // For slices that the session has just written. Aborted: it no longer holds one of the extents.
  // InvalidArgument: a slice is empty, or lies beyond its extent's end.
  Status MayName(SessionId session, std::span<const Slice> slices);
  // Appends slices that MayName has allowed in this entry. The caller stores the changed list. Each
  // list has exactly one owner: move its head from record to record, but never duplicate it.
  void Add(std::span<const Slice> slices, pb::SliceList* to);
  // Appends new slices for a range of `from`; no byte is copied. Stops after `max_slices`, and
  // returns the number of bytes appended. `from` may come from an earlier read, and is not `to`.
  // NotFound: it was dropped, and has left the trash. OutOfRange: it is shorter than the range.
  Result<uint64_t> Copy(const pb::SliceList& from, ListRange range, size_t max_slices,
                        pb::SliceList* to);
  // Its owner gives the list up. This takes one write, however long the list is. `copied`: another
  // list has all its bytes, so the status does not count them as trash.
  void Drop(const pb::SliceList& list, bool copied = false);

  // A *draft* is a list that grows over several entries. A session owns it, and drops it when it
  // releases the handle or ends. An unused handle has the empty list. Aborted: the session has
  // ended, or has released the handle.
  Result<pb::SliceList> FindDraft(Handle handle);
  // These two need a FindDraft in this entry. After TakeDraft, the caller owns the list.
  void SaveDraft(Handle handle, const pb::SliceList& list);
  void TakeDraft(Handle handle);

 private:
  struct Parts;
  explicit Ledger(std::unique_ptr<Parts> parts);

  const std::unique_ptr<Parts> parts_;
};

// ---- Reads, on the store's loop. Other errors than those named come from the store's files.

// The slices of a range of a list, cut to fit. It stops after `max_slices`; ask again for the rest.
// `list` may come from an earlier read. NotFound: its pages have been purged. OutOfRange: it is
// shorter than the range.
Result<std::vector<Slice>> ReadSlices(mvcc::Store& store, const pb::SliceList& list,
                                      ListRange range, size_t max_slices);

// Has the store's id and the data port's secret. The id is 0 until the command Start.
pb::LedgerState ReadLedgerState(const mvcc::Store& store);
// It shares the open ledger's table, so it costs next to nothing. Keep it on the store's loop.
NodeRecords ReadNodes(const mvcc::Store& store);
// Whether the store comes from a restore or a recovery, and nobody has said Resume since.
bool IsFrozen(const pb::LedgerState& state, ClusterId cluster);
// A frozen store purges only the lists before its holds, which frees no byte yet. The cluster that
// made the backup may have freed their bytes since, and those must not count as lost.
bool MayPurge(const pb::LedgerState& state, ClusterId cluster);

// For Replica::Propose.
std::string EncodeCommand(const pb::LedgerCommand& command);
Result<pb::LedgerReply> DecodeLedgerReply(const Result<std::string>& bytes);
pb::LedgerCommand DamageCommand(CopyId copy, DiskId disk);

}  // namespace cairn::objects
