// SessionTable: the writers, and what each has under its handles. The end of a session only deletes
// its record. From then on it can name nothing, and the manager releases its handles.
#pragma once

#include <cstdint>
#include <span>

#include "src/base/status.h"
#include "src/objects/ledger/extent_table.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/list_table.h"
#include "src/objects/ledger/records.h"
#include "src/store/lease/lessor.h"

namespace cairn::objects {

class SessionTable {
 public:
  using Command = pb::LedgerCommand;

  SessionTable(LedgerTxn& txn, lease::Lessor& lessor, ExtentTable& extents, ListTable& lists)
      : txn_(txn), lessor_(lessor), extents_(extents), lists_(lists) {}

  Result<SessionId> Open(const pb::LedgerCommand::OpenSession& request);
  void Close(SessionId session);
  // Returns the extent's number.
  Result<uint64_t> CreateExtent(const Command::CreateExtent& request);
  Status Pin(const Command::Pin& pin);
  void Release(Handle handle);

  // These are as Ledger's.
  Status MayName(SessionId session, std::span<const Slice> slices);
  Result<pb::SliceList> FindDraft(Handle handle);
  void SaveDraft(Handle handle, const pb::SliceList& list);
  void TakeDraft(Handle handle);

 private:
  bool IsAlive(SessionId session) const;
  // Aborted if the handle is in use, or can no longer be taken.
  Status MayTake(Handle handle);

  LedgerTxn& txn_;
  lease::Lessor& lessor_;
  ExtentTable& extents_;
  ListTable& lists_;
};

}  // namespace cairn::objects
