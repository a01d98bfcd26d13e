#include "src/services/mount/machine/step_work.h"

#include <algorithm>
#include <cerrno>
#include <functional>
#include <string>
#include <variant>
#include <vector>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/services/mount/machine/old_rules.h"

namespace cairn::mount {
namespace {

// A millisecond or two.
constexpr size_t kChunksPerTurn = 256;

// The inode that the item makes, or 0.
Ino MadeBy(const Item& item) {
  if (const auto* make = std::get_if<item::Make>(&item.change)) return make->ino;
  const auto* rename = std::get_if<item::Rename>(&item.change);
  return rename != nullptr ? rename->whiteout : Ino();
}

bool GivesToRoot(const Item& item) {
  const auto names_root = [](const auto& change) {
    if constexpr (requires { change.whiteout; }) {
      if (!change.extended()) return false;
    }
    if constexpr (requires { change.uid; }) return change.uid == 0U || change.gid == 0U;
    return false;
  };
  return std::visit(names_root, item.change);
}

Item WithRootSquashed(Item item) {
  const auto squash = [](auto& change) {
    if constexpr (requires { change.uid; }) {
      if (change.uid == 0U) change.uid = kNobodyId;
      if (change.gid == 0U) change.gid = kNobodyId;
    }
  };
  std::visit(squash, item.change);
  return item;
}

}  // namespace

bool StepWork::MayGoOn() const {
  const auto& sessions = tables_.metadata.sessions();
  const auto session = sessions.find(step_.session);
  return session != sessions.end() && !session->second.evicted && !tables_.metadata.failed();
}

bool StepWork::Go() {
  for (; op_ < step_.ops.size() && (item_ || MayGoOn()); ++op_) {
    if (!std::visit([this](const auto& op) { return Do(op); }, step_.ops[op_])) return false;
  }
  return true;
}

bool StepWork::Do(const op::Batch& batch) {
  if (!item_) {
    const uint64_t applied = tables_.metadata.sessions().at(step_.session).applied;
    if (batch.first != applied + 1 && !MUTATION("mount-item-applied-twice")) return true;
    const std::string_view head = batch.cipher_head(), data = batch.inline_data;
    tables_.contents.SetCipherHead(head);
    if (!tables_.contents.BeginPayload(batch.segments, data.substr(head.size()))) {
      tables_.metadata.events().push_back({Event::Kind::kTooLate, step_.session});
      return true;
    }
    item_ = 0;
  }
  while (true) {
    if (!erasure_.done()) {
      tables_.contents.Continue(erasure_, kChunksPerTurn);
      return false;
    }
    EndCount();
    if (*item_ == batch.items.size() || !MayGoOn() || !AdmitItem(batch.items[*item_])) break;
    tables_.metadata.ChangeSession(step_.session).applied = batch.first + *item_;
    ++*item_;
  }
  tables_.contents.EndPayload();
  item_.reset();
  return true;
}

bool StepWork::AdmitItem(const Item& item) {
  const Session& session = tables_.metadata.sessions().at(step_.session);
  const auto* lock = std::get_if<item::SetFileLock>(&item.change);
  if (session.read_only &&
      (lock == nullptr || !IsOpenToReaders({lock->ino, LockPart::kFileLocks}))) {
    Punish("it may only read", EROFS);
    return false;
  }
  if (RemovesSubtreeUnasked(item)) {
    Punish("it may not remove a subtree; that needs a mount of release 0.6.0 without root_squash",
           EPERM);
    return false;
  }
  // The mount may have accepted the item before `root_squash` was switched on.
  const bool squashes = session.squashed && GivesToRoot(item);
  if (squashes && format5::EvictsForRootsItem(tables_.metadata.head())) {
    Punish("it may not act as root", EPERM);
    return false;
  }
  if (const Ino made = MadeBy(item); made != Ino() && made <= session.last_ino) {
    Punish("it reuses an inode's number", EEXIST);
    return false;
  }
  return squashes ? ApplyItem(WithRootSquashed(item)) : ApplyItem(item);
}

bool StepWork::IsOpenToReaders(LockId id) const {
  return !format6::ReadersCannotLock(tables_.metadata.head()) && id.part == LockPart::kFileLocks &&
         id != kSnapshotsLock && tables_.metadata.sessions().at(step_.session).snapshot == 0;
}

// Its owner could make a plain folder without a quota in its place.
bool StepWork::RemovesSubtreeUnasked(const Item& item) {
  Metadata& metadata = tables_.metadata;
  const auto* unlink = std::get_if<item::Unlink>(&item.change);
  if (unlink == nullptr && metadata.sessions().at(step_.session).squashed)
    unlink = std::get_if<item::RemoveSubtree>(&item.change);
  if (unlink == nullptr || !unlink->directory || format6::UnlinkRemovesSubtrees(metadata.head()))
    return false;
  Entry entry;
  if (!metadata.Get(EntryKey(unlink->parent, unlink->name), &entry)) return false;
  const Node* node = tables_.nodes.Find(entry.ino);
  return node != nullptr && node->inode.subtree == entry.ino;
}

bool StepWork::ApplyItem(const Item& item) {
  const Session& session = tables_.metadata.sessions().at(step_.session);
  const auto* lock = std::get_if<item::SetFileLock>(&item.change);
  // An overridden file lock does no harm if the mount has only read under it.
  const bool unguarded = lock == nullptr && !session.overridden.empty();
  attempt_ = {.item = &item, .merging = unguarded};
  const int error = unguarded ? kLacking : Apply(item, step_.session, *this);
  attempt_.item = nullptr;
  if (attempt_.regain == Locks::Regain::kWaits) return false;
  if (attempt_.regain == Locks::Regain::kChanged || (error != 0 && attempt_.merging)) {
    log::Warn("a mount loses its session, because another has changed its files while it was away",
              {{"session", step_.session.value}, {"host", session.host}});
    tables_.locks.End(step_.session);
    return false;
  }
  // The last pin may go before the unlock that closing the file has sent.
  if (error != 0 && (lock == nullptr || tables_.nodes.Find(lock->ino) != nullptr))
    Punish(error == kLacking ? "it lacks a lock" : "its item breaks a rule", error);
  return MayGoOn();
}

bool StepWork::Has(LockId id, LockMode mode) {
  attempt_.regain = tables_.locks.RegainIfTaken(step_.session, id);
  Node* node = tables_.nodes.Find(id.ino);
  return node != nullptr && Locks::Holds(node->lock(id.part), step_.session, mode);
}

Aspects StepWork::ForeignChanges(LockId id) {
  const Aspects foreign = tables_.locks.FindTaken(step_.session, id).value_or(TakenLock()).foreign;
  attempt_.merging = attempt_.merging || foreign != 0;
  return MUTATION("mount-replay-over-change") ? 0 : foreign;
}

// To give an inode this name, another mount needs the inode's lock. So it is enough that the session
// had that lock before it lost the directory, and that the inode's names have not changed since.
bool StepWork::IsEntryUnchanged(Ino directory, Entry entry) {
  const std::optional<TakenLock> taken = tables_.locks.FindTaken(step_.session, {directory});
  if (!taken) return true;
  if (GetInode(entry.ino, LockMode::kExclusive) == nullptr) return false;
  return std::ranges::any_of(
      tables_.nodes.Find(entry.ino)->content.holders, [&](const Holder& holder) {
        return holder.session == step_.session && holder.grant <= taken->since;
      });
}

void StepWork::CountChange(LockState& lock, Aspects changed) {
  ++lock.changes;
  if (!format5::EveryUseConflicts(tables_.metadata.head())) NoteAspects(lock, changed);
}

void StepWork::Punish(const char* offence, int error) {
  if (tables_.metadata.failed()) return;
  log::Warn("a mount is evicted", {{"session", step_.session.value},
                                   {"host", tables_.metadata.sessions().at(step_.session).host},
                                   {"cause", offence},
                                   {"errno", error}});
  tables_.locks.Evict(step_.session);
}

bool StepWork::Do(const op::LockRequest& request) {
  if (request.mode == LockMode::kExclusive &&
      tables_.metadata.sessions().at(step_.session).read_only && !IsOpenToReaders(request.id)) {
    Punish("it may only read", EROFS);
  } else {
    tables_.locks.RequestLock(step_.session, request);
  }
  return true;
}

bool StepWork::Do(const op::Release& release) {
  tables_.locks.Release(step_.session, release);
  return true;
}

bool StepWork::Do(const op::ReleaseAfter& after) {
  const bool due = after.item <= tables_.metadata.sessions().at(step_.session).applied;
  if (due || MUTATION("mount-release-without-its-item"))
    tables_.locks.Release(step_.session, after.release);
  return true;
}

bool StepWork::Do(const op::Probe& probe) {
  if (!tables_.metadata.IsAlive(probe.session)) return true;
  // Two subtrees share no file, so a mount of one must not cost a mount of the other its journal.
  const auto& sessions = tables_.metadata.sessions();
  const Ino own = sessions.at(step_.session).subtree, other = sessions.at(probe.session).subtree;
  if (own == Ino() || other == Ino() || own == other) tables_.locks.Probe(probe.session);
  return true;
}

bool StepWork::Do(const op::Take& take) {
  tables_.locks.Take(step_.session, take.id);
  return true;
}

bool StepWork::Do(const op::Flushed& flushed) {
  Session& session = tables_.metadata.ChangeSession(step_.session);
  session.flushed =
      std::max(session.flushed, std::min(flushed.number, tables_.metadata.head().flushes));
  return true;
}

bool StepWork::Do(const op::Paused& paused) {
  if (paused.number == tables_.metadata.head().pauses)
    tables_.metadata.ChangeSession(step_.session).paused = paused.number;
  return true;
}

bool StepWork::Do(const op::Offer& offer) {
  tables_.locks.Offer(offer);
  return true;
}

bool StepWork::Do(const op::Renew&) {
  tables_.locks.Renew(step_.session);
  return true;
}

bool StepWork::Do(const op::Goodbye&) {
  tables_.locks.End(step_.session);
  return true;
}

const Inode* StepWork::GetInode(Ino ino, LockMode mode) {
  const Node* node = tables_.nodes.Find(ino);
  const bool holds = MUTATION("mount-session-unchecked") || Has({ino}, mode);
  if (!holds || node == nullptr) return nullptr;
  const Aspects foreign = ForeignChanges({ino});
  // A rename only walks through its target's ancestors, wherever those are by now.
  const bool ancestor =
      mode == LockMode::kShared && std::holds_alternative<item::Rename>(attempt_.item->change);
  if (foreign == 0 || ancestor) return &node->inode;
  const Footprint footprint =
      FootprintOf(*attempt_.item, ino, node->inode, ino == attempt_.replaced);
  return (foreign & footprint.conflicts) == 0 ? &node->inode : nullptr;
}

bool StepWork::GetEntry(Ino directory, std::string_view name, std::optional<Entry>* entry) {
  if (!tables_.metadata.Get(EntryKey(directory, name), &entry->emplace())) entry->reset();
  if (!*entry) return !tables_.metadata.failed();
  const auto* rename = std::get_if<item::Rename>(&attempt_.item->change);
  if (rename != nullptr && directory == rename->to_parent && name == rename->to_name)
    attempt_.replaced = (*entry)->ino;
  return !tables_.metadata.failed() && IsEntryUnchanged(directory, **entry);
}

const Xattrs* StepWork::GetXattrs(Ino ino) {
  return tables_.metadata.Get(KeyOf(Table::kXattrs, ino.value), &xattrs_) ? &xattrs_ : nullptr;
}

const FileLocks* StepWork::GetFileLocks(Ino ino) {
  const LockId id{ino, LockPart::kFileLocks};
  const Footprint footprint = FootprintOf(std::get<item::SetFileLock>(attempt_.item->change));
  // Another mount may delete or replace a file that this one has only read.
  if (!format5::EveryUseConflicts(tables_.metadata.head()) &&
      footprint.changes != aspect::kExclusiveLock && tables_.nodes.Find(ino) == nullptr)
    return nullptr;
  if (!Has(id, LockMode::kExclusive)) return nullptr;
  if (!tables_.metadata.Get(KeyOf(Table::kFileLocks, ino.value), &file_locks_)) file_locks_.clear();
  if ((ForeignChanges(id) & footprint.conflicts) == 0) return &file_locks_;
  // The lock is recorded all the same, because only later items tell whether it has guarded a change.
  const auto is_own = [this](const FileLock& lock) { return lock.session == step_.session; };
  std::erase_if(attempt_.overriding.emplace(file_locks_), is_own);
  std::erase_if(file_locks_, std::not_fn(is_own));
  return &file_locks_;
}

void StepWork::AddInode(Ino ino, Inode inode) {
  Node node{std::move(inode)};
  node.content.holders.push_back({step_.session, LockMode::kExclusive, kBirthGrant});
  tables_.nodes.Add(ino, std::move(node));
  tables_.metadata.ChangeSession(step_.session).last_ino = ino;
}

void StepWork::PutInode(Ino ino, Inode inode) {
  if (Node& node = *tables_.nodes.Find(ino); node.content.changes > 0) {
    CountChange(node.content,
                FootprintOf(*attempt_.item, ino, node.inode, ino == attempt_.replaced).changes);
  }
  tables_.nodes.SetInode(ino, std::move(inode));
}

void StepWork::PutEntry(Ino directory, std::string_view name, std::optional<Entry> entry) {
  const std::string key = EntryKey(directory, name);
  tables_.snapshots.Preserve(key, /*goes=*/!entry);
  const bool fresh = std::holds_alternative<item::Make>(attempt_.item->change);
  if (!entry) {
    tables_.metadata.Delete(key);
    return;
  }
  tables_.metadata.Put(key, *entry, fresh);
  // While a folder becomes a subtree, a rename may put an inode where that work has already been.
  const Ino top = tables_.nodes.Find(directory)->inode.subtree;
  if (top != Ino() && tables_.nodes.Find(entry->ino)->inode.subtree == Ino())
    tables_.metadata.MarkJoining(top, directory);
}

void StepWork::PutXattrs(Ino ino, Xattrs xattrs) {
  const std::string key = KeyOf(Table::kXattrs, ino.value);
  tables_.snapshots.Preserve(key, /*goes=*/xattrs.empty());
  if (!xattrs.empty()) return tables_.metadata.Put(key, xattrs);
  tables_.metadata.Delete(key);
}

void StepWork::PutFileLocks(Ino ino, FileLocks locks) {
  if (tables_.nodes.Find(ino)->file_locks.changes > 0) {
    CountChange(tables_.nodes.Change(ino)->file_locks,
                FootprintOf(std::get<item::SetFileLock>(attempt_.item->change)).changes);
  }
  std::vector<Ino>& overridden = tables_.metadata.ChangeSession(step_.session).overridden;
  if (attempt_.overriding) {
    if (std::ranges::count(overridden, ino) == 0) overridden.push_back(ino);
    locks.insert(locks.end(), attempt_.overriding->begin(), attempt_.overriding->end());
  } else if (std::ranges::count(locks, step_.session, &FileLock::session) == 0) {
    std::erase(overridden, ino);
  }
  const std::string key = KeyOf(Table::kFileLocks, ino.value);
  if (!locks.empty()) return tables_.metadata.Put(key, locks);
  tables_.metadata.Delete(key);
}

void StepWork::WriteBytes(Ino ino, uint64_t offset, uint32_t length) {
  BeginCount(ino);
  tables_.contents.Write(ino, offset, length);
  if (!format4::KeepsSmallHoles(tables_.metadata.head()))
    tables_.contents.FillSmallHoles(ino, offset / kChunkBytes);
}

void StepWork::EraseBytes(Ino ino, uint64_t offset, uint64_t length) {
  BeginCount(ino);
  erasure_ = tables_.contents.Erase(ino, offset, length);
}

void StepWork::BeginCount(Ino ino) {
  if (format4::EstimatesStoredBytes(tables_.metadata.head())) return;
  counted_ = ino;
  other_bytes_ = tables_.metadata.counts().data_bytes() - tables_.nodes.Find(ino)->inode.stored;
}

void StepWork::EndCount() {
  if (counted_ == Ino()) return;
  Inode& inode = tables_.nodes.Change(std::exchange(counted_, Ino()))->inode;
  // A file of format 4 may have begun with too high a number.
  inode.stored = std::min(inode.size, tables_.metadata.counts().data_bytes() - other_bytes_);
}

}  // namespace cairn::mount
