// SegmentTable: the slices that tenants own. A tenant is another Raft group, such as a file system.
// It claims a segment before its records name the bytes, and disclaims it when they never will again.
#pragma once

#include "proto/cairn/ledger.pb.h"
#include "src/base/status.h"
#include "src/objects/ledger/extent_table.h"
#include "src/objects/ledger/list_table.h"
#include "src/objects/ledger/records.h"
#include "src/objects/ledger/session_table.h"

namespace cairn::objects {

class SegmentTable {
 public:
  using Command = pb::LedgerCommand;

  SegmentTable(LedgerTxn& txn, ExtentTable& extents, ListTable& lists, SessionTable& sessions)
      : txn_(txn), extents_(extents), lists_(lists), sessions_(sessions) {}

  // Each takes at most kSlicesAtOnce segments. Claim also has the errors of Ledger::MayName.
  Status Claim(const Command::Claim& claim, pb::LedgerReply* reply);
  Status Disclaim(const Command::Disclaim& disclaim);
  Status Reclaim(const Command::Reclaim& reclaim);

 private:
  Status MayShare(const Command::Claim& claim);
  void SkipNumbersUpTo(uint64_t number);

  LedgerTxn& txn_;
  ExtentTable& extents_;
  ListTable& lists_;
  SessionTable& sessions_;
};

}  // namespace cairn::objects
