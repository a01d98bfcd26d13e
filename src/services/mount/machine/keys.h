// The keys of a file system's store (docs/reference/formats/records.md#file-systems). Each is the
// letter of a table, and then numbers of 8 bytes that sort as numbers do.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/ordered_key.h"
#include "src/services/mount/tree/records.h"

namespace cairn::mount {

enum class Table : char {
  kXattrs = 'a',      // inode
  kInlineData = 'b',  // inode, chunk, number
  kChunks = 'c',      // inode, chunk
  kEntries = 'd',     // directory, and then the name
  kSubtrees = 'e',    // the inode of its top
  kFileLocks = 'f',   // inode
  kGateways = 'g',    // member
  kHead = 'h',
  kNodes = 'i',    // inode
  kJoining = 'j',  // subtree, directory: its entries from this name on may still be outside
  kHolds = 'k',    // as kInlineData: versions of the chunk name that
  kFill = 'l',
  kSnapshotState = 'm',
  kSnapshots = 'n',  // snapshot
  kOrphans = 'o',    // inode: it has no name, but a holder
  kVersions = 'p',   // see view.h
  kRemains = 'r',    // inode: it is deleted, but not all of its chunks are
  kSessions = 's',   // session
  kTaken = 't',      // session, inode, part: the lock was taken, and its mount still believes in it
  kFragmented = 'u',       // inode, chunk: it has more than kFragmentedSeams
  kBadlyFragmented = 'v',  // inode, chunk: it has more than kBadlyFragmentedSeams
  kQueues = 'w',           // inode, part: somebody waits for the lock
  kSegments = 'x',         // segment
  kDead = 'z',             // segment: no chunk names it any more
};

template <class... Numbers>
std::string KeyOf(Table table, Numbers... numbers) {
  return OrderedKey(table, static_cast<uint64_t>(numbers)...);
}

// The first key behind the table.
inline std::string EndOf(Table table) { return {static_cast<char>(static_cast<char>(table) + 1)}; }

inline std::string EntryKey(Ino directory, std::string_view name) {
  return OrderedKey(Table::kEntries, directory.value, name);
}
inline std::string_view NameIn(std::string_view entry_key) { return entry_key.substr(9); }

// Counts from 0. The key must have that many numbers.
inline uint64_t NumberIn(std::string_view key, size_t place) {
  return NumberInKey(key, 1 + 8 * place);
}

inline std::string QueueKey(LockId id) {
  return KeyOf(Table::kQueues, id.ino.value, static_cast<uint64_t>(id.part));
}
inline std::string TakenKey(SessionId session, LockId id) {
  return KeyOf(Table::kTaken, session.value, id.ino.value, static_cast<uint64_t>(id.part));
}
// Of either key.
inline LockId LockIn(std::string_view key) {
  const size_t place = static_cast<Table>(key.front()) == Table::kTaken ? 1 : 0;
  return {Ino(NumberIn(key, place)), static_cast<LockPart>(NumberIn(key, place + 1))};
}

}  // namespace cairn::mount
