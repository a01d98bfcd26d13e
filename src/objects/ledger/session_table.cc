#include "src/objects/ledger/session_table.h"

#include <algorithm>

#include "src/base/mutation.h"
#include "src/objects/ledger/key_table.h"

namespace cairn::objects {
namespace {

LedgerKey KeyOf(Handle handle) { return LedgerKey::Holding(handle.session.value, handle.number); }

Status NotHeld() {
  return {StatusCode::kAborted, Reason::kOther,
          "the writer's session has ended, or has released this"};
}

}  // namespace

Result<SessionId> SessionTable::Open(const Command::OpenSession& request) {
  const uint32_t ttl_seconds = request.ttl_seconds();
  if (ttl_seconds == 0) return command::Malformed();
  const SessionId session(txn_.NextId());
  txn_.Note(lessor_.Grant(txn_.raw(), static_cast<int64_t>(session.value), ttl_seconds));
  pb::SessionRecord record;
  record.set_token(request.token());
  txn_.Put(LedgerKey::Session(session.value), record);
  return session;
}

void SessionTable::Close(SessionId session) {
  if (!IsAlive(session)) return;
  txn_.Note(lessor_.Remove(txn_.raw(), static_cast<int64_t>(session.value)).status());
  txn_.Delete(LedgerKey::Session(session.value));
  if (txn_.state().encrypted_from() != 0) txn_.raw().EraseSystem(KeyHolderRecord(session));
  txn_.ChangeState().set_ended_sessions(txn_.state().ended_sessions() + 1);
}

bool SessionTable::IsAlive(SessionId session) const {
  return lessor_.Find(static_cast<int64_t>(session.value)).has_value();
}

Status SessionTable::MayTake(Handle handle) {
  pb::SessionRecord session;
  pb::Holding holding;
  const bool free = txn_.Get(LedgerKey::Session(handle.session.value), &session) &&
                    handle.number > session.floor() && !txn_.Get(KeyOf(handle), &holding);
  return free ? OkStatus() : NotHeld();
}

Result<uint64_t> SessionTable::CreateExtent(const Command::CreateExtent& request) {
  const Handle handle{SessionId(request.session()), request.handle()};
  if (Status s = MayTake(handle); !s.ok()) return s;
  Result<uint64_t> extent = extents_.Create(request);
  if (!extent.ok()) return extent;
  pb::Holding holding;
  holding.set_extent(*extent);
  txn_.Put(KeyOf(handle), holding);
  return extent;
}

Status SessionTable::Pin(const Command::Pin& pin) {
  const Handle handle{SessionId(pin.session()), pin.handle()};
  if (Status s = MayTake(handle); !s.ok()) return s;
  if (Status s = lists_.Pin(pin.list()); !s.ok()) return s;
  pb::Holding holding;
  holding.set_pinned(pin.list().id());
  txn_.Put(KeyOf(handle), holding);
  return OkStatus();
}

void SessionTable::Release(Handle handle) {
  pb::Holding holding;
  if (txn_.Get(KeyOf(handle), &holding)) {
    txn_.Delete(KeyOf(handle));
    if (holding.has_extent()) extents_.Release(holding.extent());
    if (holding.has_pinned()) lists_.Unpin(holding.pinned());
    if (!holding.has_draft()) return;
    lists_.Drop(holding.draft(), /*copied=*/false);
  }
  // A command for this handle may still be on its way, and nobody would release what it takes.
  const LedgerKey key = LedgerKey::Session(handle.session.value);
  pb::SessionRecord session;
  if (!txn_.Get(key, &session) || session.floor() >= handle.number) return;
  session.set_floor(handle.number);
  txn_.Put(key, session);
}

Status SessionTable::MayName(SessionId session, std::span<const Slice> slices) {
  for (const Slice& slice : slices) {
    const pb::ExtentRecord* extent = extents_.Find(slice.extent.number);
    if (extent == nullptr || extent->random() != slice.extent.random) return NotHeld();
    if (MUTATION("objects-commit-after-release")) continue;
    if (extent->session() != session.value || !IsAlive(session)) return NotHeld();
    const uint64_t blocks = extent->sealed() ? extent->blocks() : kExtentBlocks;
    if (slice.length == 0 || uint64_t{slice.offset} + slice.length > blocks * kBlockDataBytes) {
      return {StatusCode::kInvalidArgument, Reason::kOther,
              "a slice is empty, or ends beyond its extent"};
    }
  }
  return OkStatus();
}

Result<pb::SliceList> SessionTable::FindDraft(Handle handle) {
  pb::Holding holding;
  if (IsAlive(handle.session) && txn_.Get(KeyOf(handle), &holding) && holding.has_draft()) {
    return holding.draft();
  }
  if (Status s = MayTake(handle); !s.ok()) return s;
  return pb::SliceList();
}

void SessionTable::SaveDraft(Handle handle, const pb::SliceList& list) {
  pb::Holding holding;
  *holding.mutable_draft() = list;
  txn_.Put(KeyOf(handle), holding);
}

void SessionTable::TakeDraft(Handle handle) { txn_.Delete(KeyOf(handle)); }

}  // namespace cairn::objects
