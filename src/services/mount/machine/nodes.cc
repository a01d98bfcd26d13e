#include "src/services/mount/machine/nodes.h"

#include <algorithm>
#include <string>
#include <utility>

#include "src/base/mutation.h"

namespace cairn::mount {

bool IsHeld(const Node& node, const std::map<SessionId, Session>& sessions) {
  return std::ranges::any_of(node.content.holders, [&](const Holder& holder) {
    return sessions.contains(holder.session) &&
           !(holder.mode == LockMode::kPin && MUTATION("mount-pin-ignored"));
  });
}

Nodes::Marks Nodes::MarksOf(const Node& node) {
  return {node.inode.links == 0, !node.content.waiters.empty(), !node.file_locks.waiters.empty()};
}

Nodes::Cached* Nodes::Load(Ino ino) {
  const auto [at, added] = cached_.try_emplace(ino);
  if (!added) return &at->second;
  if (!metadata_.Get(KeyOf(Table::kNodes, ino.value), &at->second.node)) {
    cached_.erase(at);
    return nullptr;
  }
  at->second.stored = MarksOf(at->second.node);
  at->second.stored_bytes = RecordBytes(at->second.node.inode);
  at->second.stored_data = at->second.node.inode.stored;
  at->second.stored_subtree = at->second.node.inode.subtree;
  return &at->second;
}

Node* Nodes::Find(Ino ino) {
  Cached* cached = Load(ino);
  return cached != nullptr ? &cached->node : nullptr;
}

Node* Nodes::Change(Ino ino) {
  Cached* cached = Load(ino);
  if (cached == nullptr) return nullptr;
  cached->changed = true;
  return &cached->node;
}

Node& Nodes::SetInode(Ino ino, Inode inode) {
  Cached& cached = *Load(ino);
  cached.changed = cached.inode_changed = true;
  cached.node.inode = std::move(inode);
  return cached.node;
}

void Nodes::Add(Ino ino, Node node) {
  cached_[ino] = {.node = std::move(node), .fresh = true, .changed = true, .inode_changed = true};
  ++metadata_.counts().inodes;
}

std::set<LockId> Nodes::Queues() {
  std::set<LockId> queues;
  if (metadata_.counts().queues > 0 && !metadata_.failed()) {
    const std::string from = KeyOf(Table::kQueues), to = EndOf(Table::kQueues);
    const auto add = [&](const mvcc::KeyValue& kv) { queues.insert(LockIn(kv.key)); };
    metadata_.Note(metadata_.raw().Range({.keys = {from, to}}, add).status());
  }
  for (const auto& [ino, cached] : cached_) {
    if (!cached.node.content.waiters.empty()) queues.insert({ino, LockPart::kContent});
    if (!cached.node.file_locks.waiters.empty()) queues.insert({ino, LockPart::kFileLocks});
  }
  return queues;
}

void Nodes::Save() {
  for (const auto& [ino, cached] : cached_) {
    if (!cached.changed) continue;
    const bool goes = cached.node.inode.links == 0 && !IsHeld(cached.node, metadata_.sessions());
    Charge(ino, cached, goes);
    if (goes || cached.inode_changed) snapshots_.Preserve(KeyOf(Table::kNodes, ino.value), goes);
    if (goes) {
      Reindex(ino, cached.stored, Marks());
      Destroy(ino, cached.node);
    } else {
      Reindex(ino, cached.stored, MarksOf(cached.node));
      metadata_.Put(KeyOf(Table::kNodes, ino.value), cached.node, cached.fresh);
    }
  }
  cached_.clear();
}

void Nodes::Charge(Ino ino, const Cached& cached, bool goes) {
  const Inode& inode = cached.node.inode;
  const uint64_t records = (goes ? 0 : RecordBytes(inode)) - cached.stored_bytes;
  if (Head& head = metadata_.head(); ino.value < head.counted) head.record_bytes += records;
  if (inode.subtree == Ino()) return;
  const bool joins = cached.stored_subtree == Ino();
  const uint64_t bytes = (goes ? 0 : RecordBytes(inode) + inode.stored) -
                         (joins ? 0 : cached.stored_bytes + cached.stored_data);
  if (bytes == 0 && inode.links > 0) return;
  Subtree& subtree = metadata_.ChangeSubtree(inode.subtree);
  subtree.used_bytes += bytes;
  subtree.inodes += uint64_t{joins} - uint64_t{goes};
  if (inode.links > 0) return;
  if (subtree.joining > 0)
    metadata_.Mark(KeyOf(Table::kJoining, inode.subtree.value, ino.value), false, subtree.joining);
  if (inode.subtree != ino || subtree.path.empty()) return;
  snapshots_.RedefineSubtree(ino).path.clear();
  // Files with names outside may remain, and no command could raise their quota.
  if (subtree.adopted) subtree.quota = 0;
}

void Nodes::Reindex(Ino ino, const Marks& from, const Marks& to) {
  Counts& counts = metadata_.counts();
  if (from.orphan != to.orphan) {
    metadata_.Mark(KeyOf(Table::kOrphans, ino.value), to.orphan, counts.orphans);
  }
  if (from.content_queue != to.content_queue) {
    metadata_.Mark(QueueKey({ino, LockPart::kContent}), to.content_queue, counts.queues);
  }
  if (from.file_lock_queue != to.file_lock_queue) {
    metadata_.Mark(QueueKey({ino, LockPart::kFileLocks}), to.file_lock_queue, counts.queues);
  }
}

void Nodes::Destroy(Ino ino, const Node& node) {
  --metadata_.counts().inodes;
  metadata_.Delete(KeyOf(Table::kNodes, ino.value));
  metadata_.Delete(KeyOf(Table::kFileLocks, ino.value));
  if (node.inode.xattr_bytes > 0) {
    snapshots_.Preserve(KeyOf(Table::kXattrs, ino.value), /*goes=*/true);
    metadata_.Delete(KeyOf(Table::kXattrs, ino.value));
  }
  for (const Holder& waiter : node.file_locks.waiters) {
    metadata_.events().push_back({Event::Kind::kGone, waiter.session, {ino, LockPart::kFileLocks}});
  }
  if (node.inode.stored == 0) return;
  const Erasure rest = contents_.Erase(ino, 0, node.inode.size);
  if (rest.done()) return;
  metadata_.Put(KeyOf(Table::kRemains, ino.value), rest.next);
  ++metadata_.counts().remains;
}

size_t Nodes::ReapRemains(Ino ino, size_t max) {
  const std::string key = KeyOf(Table::kRemains, ino.value);
  Erasure erasure{ino, 0, UINT64_MAX};
  if (!metadata_.Get(key, &erasure.next)) return 0;
  const size_t deleted = contents_.Continue(erasure, max);
  if (erasure.done()) {
    metadata_.Mark(key, false, metadata_.counts().remains);
  } else {
    metadata_.Put(key, erasure.next);
  }
  return std::max<size_t>(deleted, 1);
}

}  // namespace cairn::mount
