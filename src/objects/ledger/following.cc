#include "src/objects/ledger/following.h"

#include <algorithm>

#include "src/objects/ledger/key_table.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/list_table.h"

namespace cairn::objects {
namespace {

// Before the key of an extent or a reference: what the turn has left for its end.
constexpr std::string_view kDeferred = "Lf", kBehindDeferred = "Lg";
constexpr size_t kDeferredAtOnce = 512, kSweptAtOnce = 1024;
constexpr size_t kExtentKeyBytes = 10, kReferenceKeyBytes = 22;

std::string DeferredKey(std::string_view key) { return std::string(kDeferred).append(key); }

Status OutOfTurn() {
  return {StatusCode::kAborted, Reason::kOther, "another member applies backups to `files`"};
}

Status BadFollowedRecord() {
  return {StatusCode::kDataLoss, Reason::kOther,
          "the records of the backup's store `files` do not fit together"};
}

// A record that is absent counts as empty.
bool ParseFollowed(const std::map<std::string, std::string>& records, std::string_view name,
                   google::protobuf::MessageLite* record) {
  const auto found = records.find(std::string(name));
  return found == records.end() || ParseRecord(found->second, record);
}

// No store of the backup names a list before this position. Its file systems may name later ones,
// because they were saved before `files`. Those of a frozen store may name any.
uint64_t OldTrashEnd(const pb::LedgerState& state, const follow::Finish& finish) {
  if (state.cluster() == 0 || IsFrozen(state, ClusterId(finish.cluster)))
    return state.trash_begin();
  const auto own = std::ranges::find(state.holds(), finish.hold, &pb::BackupHold::id);
  return own != state.holds().end() ? own->trash_from() : UnheldTrashEnd(state);
}

// All that describes lists and the trash. The rest counts disks and copies.
void TakeState(const pb::LedgerState& from, pb::LedgerState* to) {
  to->set_last_id(std::max(to->last_id(), from.last_id()));
  to->set_encrypted_from(from.encrypted_from());
  to->set_trash_begin(from.trash_begin());
  to->set_trash_end(from.trash_end());
  to->set_purged_slices(from.purged_slices());
  to->set_dropped_bytes(from.dropped_bytes());
  to->set_purged_bytes(from.purged_bytes());
  to->set_named_bytes(from.named_bytes());
  *to->mutable_holds() = from.holds();
  to->set_unheld_begin(from.unheld_begin());
  to->set_unheld_end(from.unheld_end());
  to->set_unheld_purged_slices(from.unheld_purged_slices());
}

}  // namespace

std::string follow::Encode(const Command& command) {
  std::string entry(1, static_cast<char>(kFollowCommand));
  codec::Append(&entry, command);
  return entry;
}

std::optional<follow::Record> follow::Read(const mvcc::Store& files) {
  const std::optional<std::string> stored = files.System(kRecord);
  return stored ? codec::Parse<Record>(*stored) : std::nullopt;
}

bool follow::TakesKey(std::string_view key) {
  if (!key.starts_with('L')) return !key.empty();
  return key.size() >= kExtentKeyBytes &&
         std::string_view("aehnoprt").find(key[1]) != std::string_view::npos;
}

bool follow::TakesRecord(std::string_view name) {
  return name.starts_with("catalog/") || name == kLedgerKeysRecord || name == kLedgerStateRecord;
}

bool LedgerPassesFence(const mvcc::Store& files, command::Kind kind, std::string_view body) {
  // Its leases are those of sessions, which readers need too.
  if (kind == kFollowCommand || kind == command::Kind::kLeaseCheckpoint) return true;
  pb::LedgerCommand command;
  if (kind != kLedgerCommand || !ParseRecord(body, &command)) return false;
  const std::optional<follow::Record> following = follow::Read(files);
  if (following && following->sealed) return false;
  switch (command.what_case()) {
    case pb::LedgerCommand::kOpenSession:
    case pb::LedgerCommand::kCreateExtent:
    case pb::LedgerCommand::kClaim:
    case pb::LedgerCommand::kDisclaim:
    case pb::LedgerCommand::kReclaim:
    case pb::LedgerCommand::kAddKey:
      return false;
    // Readers and backups need these. In a standby they would change followed records.
    case pb::LedgerCommand::kSeal:
    case pb::LedgerCommand::kPin:
    case pb::LedgerCommand::kRelease:
    case pb::LedgerCommand::kPurge:
    case pb::LedgerCommand::kHold:
    case pb::LedgerCommand::kSaved:
      return !following;
    default:
      return true;
  }
}

Result<std::string> Following::Apply(std::string_view body) {
  const std::optional<follow::Command> command = codec::Parse<follow::Command>(body);
  if (!command) return command::Malformed();
  record_ = follow::Read(store_);
  Result<std::string> reply = std::visit([this](const auto& step) { return Do(step); }, *command);
  if (record_) txn_.raw().SetSystem(follow::kRecord, codec::Encode(*record_));
  return reply;
}

Result<std::string> Following::Do(const follow::Begin& begin) {
  if (begin.turn == 0 || begin.to.empty()) return command::Malformed();
  if (txn_.state().store_id() == 0 || (record_ && record_->sealed)) return OutOfTurn();
  const bool goes_on = record_ && record_->applied == begin.from && record_->target == begin.to;
  if (!goes_on && begin.from.empty()) {
    std::vector<int64_t> sessions = lessor_.Ids();
    std::ranges::sort(sessions);
    for (const int64_t id : sessions) sessions_.Close(SessionId(id));
    record_.emplace();
    record_->old_revision = txn_.raw().revision();
    record_->sweep_from.emplace(1, '\0');
  } else if (!goes_on && (!record_ || record_->applied != begin.from || !record_->target.empty())) {
    return OutOfTurn();
  }
  record_->target = begin.to;
  record_->turn = begin.turn;
  return record_->last_key;
}

Status Following::CheckTurn(uint64_t turn) const {
  return record_ && turn != 0 && record_->turn == turn ? OkStatus() : OutOfTurn();
}

Result<std::string> Following::Do(const follow::Keys& keys) {
  if (Status s = CheckTurn(keys.turn); !s.ok()) return s;
  for (const auto& [key, value] : keys.changes) {
    if (key <= record_->last_key || !follow::TakesKey(key) || txn_.failed()) continue;
    if (value) {
      if (Status s = Put(key, *value); !s.ok()) return s;
    } else if (key.starts_with("Lr")) {
      txn_.PutEmpty(DeferredKey(key));
    } else {
      Remove(key);
    }
    record_->last_key = key;
  }
  return std::string();
}

Status Following::Put(const std::string& key, std::string_view value) {
  if (key.starts_with("Le")) return PutExtent(key, value);
  if (key.starts_with("Lr")) return PutReference(key, value);
  if (key.starts_with("Lh")) {
    pb::Holding holding;
    if (!ParseRecord(value, &holding)) return BadFollowedRecord();
    Remove(key);
    // No writer here appends to the extent.
    if (holding.has_extent()) return OkStatus();
  }
  txn_.Note(txn_.raw().Put(key, value, 0));
  return OkStatus();
}

// An extent lives by its references, so one without any is left out.
Status Following::PutExtent(const std::string& key, std::string_view value) {
  pb::ExtentRecord theirs;
  if (key.size() != kExtentKeyBytes || !ParseRecord(value, &theirs)) return BadFollowedRecord();
  if (theirs.references() == 0) return OkStatus();
  const uint64_t number = LedgerKey::FirstNumber(key);
  const pb::ExtentRecord* own = extents_.Find(number);
  const bool settled = own != nullptr && own->random() == theirs.random() && !own->grows() &&
                       own->references() > 0 && own->session() == 0 && theirs.session() == 0;
  if (settled && record_->old_revision == 0) return OkStatus();
  pb::ExtentRecord deferred;
  const bool kept = txn_.Records::Get(DeferredKey(key), &deferred);
  extents_.Adopt(number, theirs, /*keeps=*/!kept);
  deferred.set_grows(theirs.session() != 0);
  txn_.Records::Put(DeferredKey(key), deferred);
  return OkStatus();
}

// Once its session has released an extent, a new slice only copies a live one. So the copies here
// have its blocks, unless this cluster's own history has freed them, or their list was set aside.
Status Following::PutReference(const std::string& key, std::string_view value) {
  pb::Reference theirs, own;
  if (key.size() != kReferenceKeyBytes || !ParseRecord(value, &theirs)) return BadFollowedRecord();
  const uint64_t number = LedgerKey::FirstNumber(key);
  const pb::ExtentRecord* extent = extents_.Find(number);
  if (extent == nullptr) return BadFollowedRecord();
  const bool replaces = record_->old_revision != 0;
  if (!replaces && txn_.Records::Get(AsideKey(key), &own)) return OkStatus();
  const bool may_lack =
      extent->grows() || replaces || (!extent->copies().empty() && HasSetAside(number));
  const bool known = txn_.Records::Get(key, &own);
  if (!known) extents_.AddReference(number);
  const bool same = known && own.offset() == theirs.offset() && own.length() == theirs.length();
  if (may_lack && !same) extents_.Outdate(number);
  txn_.Records::Put(key, theirs);
  return OkStatus();
}

bool Following::HasSetAside(uint64_t extent) {
  const std::string from = AsideKey(LedgerKey::Reference(extent, 0, 0).view());
  const std::string to = AsideKey(LedgerKey::Reference(extent + 1, 0, 0).view());
  return !FirstKeys(from, to, 1).empty();
}

void Following::Remove(const std::string& key) {
  if (key.starts_with("Le")) return;
  if (key.starts_with("Lh")) ReleaseOwnExtent(key);
  const bool existed = txn_.Records::Delete(key);
  if (!key.starts_with("Lr")) return;
  if (existed) return extents_.RemoveReference(LedgerKey::FirstNumber(key));
  txn_.Records::Delete(AsideKey(key));
}

// This cluster's writers may have held extents before it began to follow.
void Following::ReleaseOwnExtent(const std::string& holding) {
  pb::Holding own;
  if (!txn_.Records::Get(holding, &own) || !own.has_extent()) return;
  const pb::ExtentRecord* extent = extents_.Find(own.extent());
  if (extent != nullptr && extent->session() != 0) extents_.Release(own.extent());
}

// As they were before this entry. The pieces of a scan differ between members, but this does not.
std::vector<Following::Found> Following::FirstKeys(std::string_view from, std::string_view to,
                                                   size_t count) {
  std::vector<Found> found;
  const auto scan = store_.Scan({.keys = {from, to}, .keys_only = true});
  Result<bool> more = scan.ok() ? Result<bool>(true) : scan.status();
  while (more.ok() && *more && found.size() < count) {
    more = (*scan)->Step(count, SIZE_MAX, [&](const mvcc::KeyValue& kv) {
      if (found.size() < count) found.push_back({std::string(kv.key), kv.mod_revision});
    });
  }
  txn_.Note(more.status());
  return found;
}

// The turn has written each key of the backup again, so the older ones are not in it.
void Following::Sweep() {
  const std::vector<Found> keys = FirstKeys(*record_->sweep_from, {"\0", 1}, kSweptAtOnce);
  for (const Found& found : keys) {
    if (found.revision <= record_->old_revision && follow::TakesKey(found.key)) Remove(found.key);
  }
  record_->sweep_from.reset();
  if (keys.size() == kSweptAtOnce) record_->sweep_from = keys.back().key + '\0';
}

bool Following::MaybeDoDeferred() {
  const std::vector<Found> keys = FirstKeys(kDeferred, kBehindDeferred, kDeferredAtOnce);
  for (const Found& found : keys) {
    const std::string key = found.key.substr(kDeferred.size());
    pb::ExtentRecord deferred;
    if (key.starts_with("Le") && txn_.Records::Get(found.key, &deferred)) {
      extents_.EndAdoption(LedgerKey::FirstNumber(key), deferred.grows());
    } else if (record_->old_revision == 0) {  // or else it is of a turn that was given up
      Remove(key);
    }
    txn_.Records::Delete(found.key);
  }
  return !keys.empty();
}

bool Following::MaybeSetAside(uint64_t trash_begin, uint64_t end) {
  record_->aside_end = std::max(record_->aside_end, trash_begin);
  ListTable lists(txn_, extents_);
  size_t work = 0;
  while (record_->aside_end < end && work < kDeferredAtOnce && !txn_.failed())
    work += lists.SetAsideStep(&record_->aside_end, &record_->aside_slices);
  return work > 0;
}

Result<std::string> Following::Do(const follow::Finish& finish) {
  if (Status s = CheckTurn(finish.turn); !s.ok()) return s;
  pb::LedgerState state;
  if (!ParseFollowed(finish.records, kLedgerStateRecord, &state)) return BadFollowedRecord();
  const bool sets_aside = finish.cluster != 0;
  const uint64_t old_end =
      sets_aside ? std::max(OldTrashEnd(state, finish), state.trash_begin()) : record_->aside_end;
  // Their backups read the other site's disks.
  if (sets_aside) state.clear_holds();
  if (old_end < record_->aside_end) {
    return Status(StatusCode::kFailedPrecondition, Reason::kOther,
                  "the backup needs trash that an earlier one did not");
  }
  if (record_->sweep_from) {
    Sweep();
    return std::string("more");
  }
  if (MaybeDoDeferred() || (sets_aside && MaybeSetAside(state.trash_begin(), old_end)))
    return std::string("more");
  if (Status s = TakeRecords(finish.records, state); !s.ok()) return s;
  std::string reached = std::move(record_->target);
  record_.emplace().applied = std::move(reached);
  record_->aside_end = old_end;
  return std::string();
}

Status Following::TakeRecords(const std::map<std::string, std::string>& records,
                              const pb::LedgerState& state) {
  pb::WrappedKeys keys;
  if (!ParseFollowed(records, kLedgerKeysRecord, &keys) ||
      keys.keys().empty() != (state.encrypted_from() == 0))
    return BadFollowedRecord();
  TakeState(state, &txn_.ChangeState());
  const auto is_copied = [](std::string_view name) {
    return follow::TakesRecord(name) && name != kLedgerStateRecord;
  };
  std::vector<std::string> gone;
  store_.VisitSystem("", [&](std::string_view name, std::string_view) {
    if (is_copied(name) && !records.contains(std::string(name))) gone.emplace_back(name);
  });
  for (const std::string& name : gone) txn_.raw().EraseSystem(name);
  for (const auto& [name, value] : records) {
    if (is_copied(name)) txn_.raw().SetSystem(name, value);
  }
  return OkStatus();
}

Result<std::string> Following::Do(const follow::Seal& seal) {
  if (!record_ || record_->applied != seal.applied || !record_->target.empty()) return OutOfTurn();
  record_->sealed = true;
  return std::string();
}

Result<std::string> Following::Do(const follow::End& end) {
  if (!record_ || !record_->sealed) return OutOfTurn();
  record_.reset();
  txn_.raw().EraseSystem(follow::kRecord);
  pb::LedgerState& state = txn_.ChangeState();
  state.set_last_id(state.last_id() + end.skipped_ids);
  // So the manager releases what the followed site's sessions held.
  state.set_ended_sessions(state.ended_sessions() + 1);
  return std::string();
}

}  // namespace cairn::objects
