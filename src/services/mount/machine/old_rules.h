// The rules of older formats, by which a file system applies its log until a cmd::Upgrade ends them.
// Members replay a stored log from different entries, and must all reach the same state. So none of
// these may change. Each holds in its format, and in all before.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>
#include <utility>

#include "src/services/mount/machine/stored.h"

namespace cairn::mount {

// Release 0.3.0. Any Upgrade ends these, and so does a file system's first Open or Fill since 0.4.0.
namespace format4 {

inline bool Applies(const Head& head) { return !head.upgraded(); }

// A lock request ends a lapsed session that is in its way.
inline bool RequestsEndSessions(const Head& head) { return Applies(head); }
// Waiters keep their order, also while their sessions have lapsed.
inline bool WaitersKeepOrder(const Head& head) { return Applies(head); }
// Inode::stored is only an estimate.
inline bool EstimatesStoredBytes(const Head& head) { return Applies(head); }
inline bool KeepsSmallHoles(const Head& head) { return Applies(head); }
inline bool LacksSubtrees(const Head& head) { return Applies(head); }

}  // namespace format4

// Release 0.4.0. Upgrade::merges ends these.
namespace format5 {

inline bool Applies(const Head& head) { return !head.merges; }

// Locks record neither what has changed, nor when they were taken. So any use of a taken lock
// conflicts with its holder's journal.
inline bool EveryUseConflicts(const Head& head) { return Applies(head); }
// A session ends before others take more of its locks than this.
inline bool HasTooManyTaken(const Head& head, const Session& session) {
  return Applies(head) && session.taken == 16384;
}
// An item that gives a file to root evicts a squashed session. Later it gets another owner.
inline bool EvictsForRootsItem(const Head& head) { return Applies(head); }
// A snapshot is removed without kSnapshotsLock, which is then an ordinary lock.
inline bool LacksSnapshotsLock(const Head& head) { return Applies(head); }
inline bool SnapshotsOmitSubtrees(const Head& head) { return Applies(head); }
// Only a new folder becomes a subtree.
inline bool AdoptsNoFolder(const Head& head) { return Applies(head); }
// A subtree is known by the path at which it was made, also after a rename above it.
inline bool SubtreesKeepPaths(const Head& head) { return Applies(head); }
// The top of the subtree with the longest such path above `path`, or the root. And the rest of `path`.
inline std::pair<Ino, std::string_view> SplitAtSubtree(const std::map<Ino, Subtree>& subtrees,
                                                       std::string_view path) {
  Ino from = kRootIno;
  size_t longest = 0;
  for (const auto& [top, subtree] : subtrees) {
    const size_t size = subtree.path.size();
    if (size <= longest || !path.starts_with(subtree.path) ||
        (path.size() > size && path[size] != '/'))
      continue;
    from = top;
    longest = size;
  }
  return {from, path.substr(longest)};
}
// Session::host of the operators' session.
inline constexpr char kOperatorHost[] = "cairn fs subtree";

}  // namespace format5

// Release 0.5.0. Upgrade::locking_readers ends these. They also serve clients, until all members
// speak format 7.
namespace format6 {

inline bool Applies(const Head& head) { return !head.locking_readers; }

// A read-only session may set no file lock.
inline bool ReadersCannotLock(const Head& head) { return Applies(head); }
// Any session may remove a subtree, with a plain item::Unlink.
inline bool UnlinkRemovesSubtrees(const Head& head) { return Applies(head); }

}  // namespace format6

}  // namespace cairn::mount
