// Nodes: the inodes and their locks. An entry changes them in memory. Save writes each once, brings
// the indexes in line, and deletes those that have neither a name nor a holder.
#pragma once

#include <cstddef>
#include <map>
#include <set>

#include "src/services/mount/machine/contents.h"
#include "src/services/mount/machine/metadata.h"

namespace cairn::mount {

class Nodes {
 public:
  Nodes(Metadata& metadata, Snapshots& snapshots, Contents& contents)
      : metadata_(metadata), snapshots_(snapshots), contents_(contents) {}

  // Null: there is no such inode. Valid until Save.
  Node* Find(Ino ino);
  Node* Change(Ino ino);  // only its locks
  Node& SetInode(Ino ino, Inode inode);
  void Add(Ino ino, Node node);
  // The locks for which somebody waits.
  std::set<LockId> Queues();
  // Deletes up to `max` chunks that a deleted inode has left, and returns the work done.
  size_t ReapRemains(Ino ino, size_t max);

  // At the end of an entry, before Contents::Save.
  void Save();

 private:
  // The index keys of an inode.
  struct Marks {
    bool orphan = false;
    bool content_queue = false;
    bool file_lock_queue = false;
  };
  struct Cached {
    Node node{};
    Marks stored{};
    uint64_t stored_bytes = 0;  // of its records
    uint64_t stored_data = 0;
    Ino stored_subtree{};
    bool fresh = false;
    bool changed = false;
    bool inode_changed = false;  // snapshots do not care for locks
  };

  static Marks MarksOf(const Node& node);
  Cached* Load(Ino ino);
  void Reindex(Ino ino, const Marks& from, const Marks& to);
  void Charge(Ino ino, const Cached& cached, bool goes);
  void Destroy(Ino ino, const Node& node);

  Metadata& metadata_;
  Snapshots& snapshots_;
  Contents& contents_;
  std::map<Ino, Cached> cached_;  // of this entry
};

// Whether an inode without a name must stay.
bool IsHeld(const Node& node, const std::map<SessionId, Session>& sessions);

}  // namespace cairn::mount
