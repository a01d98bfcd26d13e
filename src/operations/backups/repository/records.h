// The records of a repository (docs/reference/formats/backup.md#repository).
#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <vector>

#include "src/base/fields.h"

namespace cairn::backup {

// Backups that begin at the same moment may have the same number.
struct BackupId {
  uint64_t number = 0;
  uint64_t run = 0;  // random
  friend auto operator<=>(const BackupId&, const BackupId&) = default;
};

// A *pack* is a file of sealed *blobs*. It is written once.
struct PackId {
  uint64_t run = 0;
  uint32_t number = 0;
  friend auto operator<=>(const PackId&, const PackId&) = default;
};

struct Blob {
  PackId pack;
  uint32_t offset = 0, length = 0;
  friend auto operator<=>(const Blob&, const Blob&) = default;
};
void Fields(auto& io, Is<Blob> auto& v) { io(v.pack.run, v.pack.number, v.offset, v.length); }

// Names a node of a tree.
struct Child {
  Blob blob;
  std::string sha256;
};
void Fields(auto& io, Is<Child> auto& v) { io(codec::Fixed(v.blob), v.sha256); }

// Sorted entries: see tree.h.
struct Tree {
  uint8_t levels = 0;  // 0: it is empty
  Child root;
  uint64_t bytes = 0;    // of its blobs
  uint64_t written = 0;  // by it and its forerunners, since the last one that shared nothing
};
void Fields(auto& io, Is<Tree> auto& v) { io(v.levels, v.root, v.bytes, v.written); }

// What has changed in a store from one backup to a later one: see chain.h.
struct Link {
  Tree tree;
  uint64_t bytes = 0;  // before compression
};

struct SavedStore {
  std::string name;
  std::string description;  // a cairnpb::BackupStore
  std::string stamp;        // cairnpb::BackupPiece's
  uint64_t bytes = 0;       // of all its trees, before compression
  Tree tree;  // the base. Read a store through chain.h, because the links belong to it
  std::vector<Link> links = {};  // the oldest first
};
void Fields(auto& io, Is<SavedStore> auto& v) {
  io(v.name, v.description, v.stamp, v.bytes, v.tree);
}

// The backups of one cluster whose history has never gone back.
struct Series {
  uint64_t cluster = 0, identity = 0, restarts = 0;
  friend auto operator<=>(const Series&, const Series&) = default;
};

struct Manifest {
  Series series() const { return {cluster, identity, restarts}; }
  bool whole() const { return missing_stores.empty() && missing_bytes == 0; }
  const SavedStore* Find(std::string_view name) const {
    for (const SavedStore& store : stores) {
      if (store.name == name) return &store;
    }
    return nullptr;
  }
  // The bases and links of all stores. Their leaves name no other blobs.
  std::vector<Tree> StoreTrees() const {
    std::vector<Tree> trees;
    for (const SavedStore& store : stores) {
      trees.push_back(store.tree);
      for (const Link& link : store.links) trees.push_back(link.tree);
    }
    return trees;
  }

  BackupId id;               // from the file's name
  int64_t unix_seconds = 0;  // when it began; while it is unfinished, when this was written
  std::string scheduled_by;  // a member's name; empty: a command made it
  uint64_t cluster = 0;
  // Rises when `applied_index` falls, as after a return to old images of all disks.
  uint64_t restarts = 0;
  uint64_t applied_index = 0;
  std::string head;  // a cairnpb::BackupHead
  std::vector<SavedStore> stores;
  Tree windows;  // see windows.h
  std::vector<std::string> missing_stores;
  uint64_t missing_bytes = 0;  // of objects and files
  uint64_t bytes = 0;          // of all data, before compression
  uint64_t added_bytes = 0;    // of its own packs

  // Copies of fields of `head`. They are stored only there.
  uint64_t identity = 0;
  bool upgraded = false;
  uint64_t every_seconds = 0;
};
void Fields(auto& io, Is<Manifest> auto& v) {
  io(v.unix_seconds, v.scheduled_by, v.cluster, v.restarts, v.applied_index, v.head, v.stores,
     v.windows, v.missing_stores, v.missing_bytes, v.bytes, v.added_bytes);
}

}  // namespace cairn::backup
