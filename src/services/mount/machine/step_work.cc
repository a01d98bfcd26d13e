#include "src/services/mount/machine/step_work.h"

#include <algorithm>
#include <cerrno>
#include <string>
#include <variant>

#include "src/base/log.h"
#include "src/base/mutation.h"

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
    if (*item_ == batch.items.size() || !MayGoOn() || !ApplyItem(batch.items[*item_])) break;
    tables_.metadata.ChangeSession(step_.session).applied = batch.first + *item_;
    ++*item_;
  }
  tables_.contents.EndPayload();
  item_.reset();
  return true;
}

bool StepWork::ApplyItem(const Item& item) {
  const Session& session = tables_.metadata.sessions().at(step_.session);
  making_ = std::holds_alternative<item::Make>(item.change);
  if (session.read_only) {
    Punish("it may only read", EROFS);
    return false;
  }
  if (session.squashed && GivesToRoot(item)) {
    Punish("it may not act as root", EPERM);
    return false;
  }
  if (const Ino made = MadeBy(item); made != Ino() && made <= session.last_ino) {
    Punish("it reuses an inode's number", EEXIST);
    return false;
  }
  regain_ = Locks::Regain::kDone;
  const int error = Apply(item, step_.session, *this);
  if (regain_ == Locks::Regain::kChanged) {
    log::Warn("a mount loses its session, because another has changed its files while it was away",
              {{"session", step_.session.value}, {"host", session.host}});
    tables_.locks.End(step_.session);
  }
  if (regain_ != Locks::Regain::kDone) return false;
  // The last pin may go before the unlock that closing the file has sent.
  const auto* lock = std::get_if<item::SetFileLock>(&item.change);
  if (error != 0 && (lock == nullptr || tables_.nodes.Find(lock->ino) != nullptr))
    Punish(error == kLacking ? "it lacks a lock" : "its item breaks a rule", error);
  return MayGoOn();
}

bool StepWork::Has(LockId id, LockMode mode) {
  regain_ = tables_.locks.RegainIfTaken(step_.session, id);
  Node* node = tables_.nodes.Find(id.ino);
  return node != nullptr && Locks::Holds(node->lock(id.part), step_.session, mode);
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
      tables_.metadata.sessions().at(step_.session).read_only) {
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
  return holds && node != nullptr ? &node->inode : nullptr;
}

bool StepWork::GetEntry(Ino directory, std::string_view name, std::optional<Entry>* entry) {
  if (!tables_.metadata.Get(EntryKey(directory, name), &entry->emplace())) entry->reset();
  return !tables_.metadata.failed();
}

const Xattrs* StepWork::GetXattrs(Ino ino) {
  return tables_.metadata.Get(KeyOf(Table::kXattrs, ino.value), &xattrs_) ? &xattrs_ : nullptr;
}

const FileLocks* StepWork::GetFileLocks(Ino ino) {
  if (!Has({ino, LockPart::kFileLocks}, LockMode::kExclusive)) return nullptr;
  if (!tables_.metadata.Get(KeyOf(Table::kFileLocks, ino.value), &file_locks_)) file_locks_.clear();
  return &file_locks_;
}

void StepWork::AddInode(Ino ino, Inode inode) {
  Node node{std::move(inode)};
  node.content.holders.push_back({step_.session, LockMode::kExclusive, kBirthGrant});
  tables_.nodes.Add(ino, std::move(node));
  tables_.metadata.ChangeSession(step_.session).last_ino = ino;
}

void StepWork::PutInode(Ino ino, Inode inode) {
  Node& node = tables_.nodes.SetInode(ino, std::move(inode));
  if (node.content.changes > 0) ++node.content.changes;
}

void StepWork::PutEntry(Ino directory, std::string_view name, std::optional<Entry> entry) {
  const std::string key = EntryKey(directory, name);
  tables_.snapshots.Preserve(key, /*goes=*/!entry);
  if (entry) return tables_.metadata.Put(key, *entry, /*fresh=*/making_);
  tables_.metadata.Delete(key);
}

void StepWork::PutXattrs(Ino ino, Xattrs xattrs) {
  const std::string key = KeyOf(Table::kXattrs, ino.value);
  tables_.snapshots.Preserve(key, /*goes=*/xattrs.empty());
  if (!xattrs.empty()) return tables_.metadata.Put(key, xattrs);
  tables_.metadata.Delete(key);
}

void StepWork::PutFileLocks(Ino ino, FileLocks locks) {
  if (tables_.nodes.Find(ino)->file_locks.changes > 0)
    ++tables_.nodes.Change(ino)->file_locks.changes;
  const std::string key = KeyOf(Table::kFileLocks, ino.value);
  if (!locks.empty()) return tables_.metadata.Put(key, locks);
  tables_.metadata.Delete(key);
}

void StepWork::WriteBytes(Ino ino, uint64_t offset, uint32_t length) {
  BeginCount(ino);
  tables_.contents.Write(ino, offset, length);
  if (tables_.metadata.head().upgraded())
    tables_.contents.FillSmallHoles(ino, offset / kChunkBytes);
}

void StepWork::EraseBytes(Ino ino, uint64_t offset, uint64_t length) {
  BeginCount(ino);
  erasure_ = tables_.contents.Erase(ino, offset, length);
}

void StepWork::BeginCount(Ino ino) {
  if (!tables_.metadata.head().upgraded()) return;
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
