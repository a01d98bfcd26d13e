// CacheGate: keeps the kernel's caches from going stale.
//
// Dropping names or pages can block behind unanswered requests, so a revocation must not wait for
// it. It only drops the inode's attributes. The kernel then asks for them before it uses a cached
// name or page. That request waits at the gate until the stale ones are gone. While the gate is
// shut, other replies carry no timeout for the attributes, because that would open it.
//
// The kernel drops all pages of a file when it learns a new mtime, also after its own write. So the
// gate *hides* that mtime from it for a while. Programs still get the true one.
//
// The kernel fills the rest of a file's last page with zeros, the *padding*. A reader that has passed
// the gate copies from that page up to the kernel's latest size. So once the file has bytes in place
// of the padding, no reply may raise the size until the page is gone.
//
// A scan would ask for each file again after a second. So the gate *prolongs* the timeouts of a listed
// directory's files, within the lease. Directories keep short ones, so each path soon leads to the mount.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/flat_hash_map.h>
#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "src/services/mount/client/attribute_reply.h"
#include "src/services/mount/client/cache.h"

namespace cairn::mount {

class CacheGate {
 public:
  // The state of a call at a file's gate, from one run to the next.
  struct Passage {
    uint64_t round = 0;  // the drop that it waits for
    Reader::Reading last_byte;
    uint64_t size = 0;  // of the file, when that was asked for
  };

  using Use = AttributeUse;

  struct Written {
    uint64_t offset, length;
    uint64_t old_size;
    bool cached;  // the kernel has put the bytes into its pages
    bool append;
    bool misplaced;  // the kernel has assumed another offset
  };

  CacheGate(Context& context, GatewaySession& link, Calls& calls, Cache& cache, Reader& reader);

  // ---- The kernel's references

  bool IsKnown(Ino ino) const { return known_.contains(ino); }
  bool IsOpen(Ino ino) const;
  // Whether a pin should stay until the kernel forgets the inode, as for O_PATH or a working directory.
  // A stale name must not keep the bytes of a deleted file for ever.
  bool MayBeInUse(Ino ino) const;
  void OnOrphaned(Ino ino);
  // The inode has no name and is not open. A stale name in the kernel would keep its file handle working.
  void PruneOrphan(Ino ino);
  // It is from O_TMPFILE, and has never had a name.
  bool IsNameless(Ino ino) const { return IsKnown(ino) && known_.at(ino).nameless; }
  void SetNameless(Ino ino, bool nameless) { known_.at(ino).nameless = nameless; }
  // A reply names the inode.
  void Remember(Ino ino, const Inode& inode);
  void Forget(Ino ino, uint64_t lookups);
  void OnOpened(Ino ino) { ++known_[ino].opens; }
  void OnClosed(Ino ino);

  // ---- Replies. The call holds the locks.

  bool IsShut(Ino ino, const Inode& inode) const;
  Attributes GiveAttributes(Ino ino, Use use);
  // Whether a reader could get padding in place of bytes if the kernel learned this size now.
  bool ExposesPadding(Ino ino, uint64_t size) const;
  // The kernel keeps an ACL, or its absence, until the attributes are dropped.
  void OnAclGiven(Ino ino);
  // These return the timeout, and note what the kernel then has. Inode 0: an absent name.
  env::Duration GiveName(Ino directory, std::string_view name, Ino ino);
  // The same for a name that the request has made.
  env::Duration GiveNewName(Ino directory, std::string_view name, Ino ino);
  // Lengthens both timeouts of a name that has just been given, if that is safe.
  void Prolong(Ino directory, std::string_view name, Named& named);
  // Whether the kernel is likely to keep the name and its attributes for longer than a short timeout.
  bool IsProlonged(Ino directory, std::string_view name, Ino ino) const;
  // By then the kernel has none of the names that it has got so far.
  env::Time ExpiryOfNames() const;
  void OnUnlinked(Ino directory, std::string_view name);
  // The kernel moves its cached names too. The inodes are those that the names had before.
  void OnRenamed(const item::Rename& rename, Ino moved, Ino replaced);
  // Whether the kernel may have taken another inode for the one that a name leads to.
  bool IsContended(Ino directory) const;

  // The kernel unlocks a page before it sends the write to it. If a drop and another thread's read come
  // in between, the page keeps its old bytes. So such a write drops its pages once more.
  void OnPagesRead(const Call& call, Ino ino, uint64_t offset, uint64_t length);
  // A read begins that reaches beyond the file's size, up to `to`.
  void OnPadded(Ino ino, uint64_t size, uint64_t to);
  // Neither is for the pages of a mapping.
  void OnBytesWritten(const Call& call, Ino ino, const Written& write);
  void OnWriteAnswered(Ino ino);
  // The kernel has made the change in its pages too.
  void OnWritten(Ino ino);
  void OnOpenedForMapping(Ino ino) { known_[ino].may_be_mapped = true; }
  bool MayBeMapped(Ino ino) const { return known_.at(ino).may_be_mapped; }
  // The kernel does not know which bytes have changed.
  void OnPagesStale(Ino ino);
  // The kernel's size becomes at least, or exactly, this one.
  void OnGrown(Ino ino, uint64_t size);
  void OnTruncated(Ino ino, uint64_t size);

  // ---- Waiting. These return 0 once the call may go on.

  int PassDirectory(Call& call, Ino ino);
  int PassFile(Call& call, Ino ino, Passage& passage);
  // Before each reply that tells the kernel a size.
  int PassSize(Call& call, Ino ino, uint64_t size);
  // The same for a request that may itself block the drop, so it waits only for `drop_timeout`. A cached
  // write locks a page that it fills partly, and a truncation keeps dirty pages from being written.
  int PassSizeOrTimeOut(Call& call, Ino ino, uint64_t size);

  // ---- Locks

  void OnGranted(Ino ino, const Inode& inode);
  void OnLost(Ino ino, absl::AnyInvocable<void()> released);
  bool MayHaveAttributes(Ino ino) const;
  // `done` may run inside the call.
  void DropAttributes(Ino ino, absl::AnyInvocable<void()> done);
  // For a lease that is about to end. Nothing waits for these drops.
  void DropProlonged();
  // Forgets the names that have expired, and refreshes the sizes of open files.
  void Sweep();

 private:
  struct Known {
    uint64_t lookups = 0;
    // The kernel discards replies that race with a drop, so its size may be as old as this.
    uint64_t least_size = 0;
    uint64_t round = 0;   // the last drop of its pages
    Timestamp mtime = 0;  // the kernel's; 0: unknown
    // A new mtime makes the kernel drop its pages, so we report the old one this many more times.
    uint32_t old_mtime_replies_left = 0;
    uint32_t access = 0;  // a hash of the kernel's mode, owner and links; 0: unknown
    uint32_t opens = 0;
    uint16_t attribute_drops = 0;  // in progress
    bool is_regular : 1 = false;
    bool has_attributes : 1 = false;
    bool has_pages : 1 = false;
    bool has_stale_pages : 1 = false;
    bool may_be_mapped : 1 = false;  // for writing
    bool nameless : 1 = false;
    bool lasting : 1 = false;  // it has no bytes, or its last name was removed here
    bool may_have_stale_names : 1 = false;
    bool lacks_last_page : 1 = false;   // for certain, ever since the last write
    bool may_get_old_size : 1 = false;  // from a reply that it applies late
  };
  // Of a file whose end the kernel has read.
  struct Padding {
    bool is_cached() const { return from < to; }

    uint64_t from = 0, to = 0;  // no drop has begun for this range
    bool refetched = false;     // the next write may have gone into an earlier copy of the page
    bool appended = false;      // the last write has bypassed the pages, at the kernel's own size
    uint64_t round = 0;         // the last drop of padding
    uint64_t safe_size = 0;     // until that is done
    env::Time deadline{};       // of PassSizeOrTimeOut for that drop
    env::Time answered{};       // the last write
  };
  // Covers the reads of an open file since its last write.
  struct RecentReads {
    uint64_t from, to;
    uint32_t thread;  // 0: several, or unknown
  };
  struct GivenName {
    Ino ino;
    env::Time until;
    uint64_t drop = 0;  // the number of its drop, once that has begun
  };
  using GivenNames = std::map<std::string, GivenName, std::less<>>;
  struct Names {
    GivenNames current;
    GivenNames suspect;  // given before the lock was lost, and not checked since
    size_t drops = 0;    // in progress
    env::Time contended_until;
    Waiters waiters;
  };

  static void Suspect(Names& names, std::string name, GivenName given);
  uint64_t DropName(Ino directory, Names& names, const std::string& name);
  void RepeatDrop(Ino ino, env::Time deadline, absl::AnyInvocable<void()> done);
  void DropPages(Ino ino, Known& known, uint64_t offset = 0, uint64_t length = 0);
  void DropPadding(Ino ino, Known& known, Padding& padding);
  void OnPaddingDropped(Padding& padding, uint64_t round) const;
  void RefreshSize(Ino ino);
  Padding* CachedPadding(Ino ino);
  bool TakeOvertakingReads(const Call& call, Ino ino, const Written& write);
  bool IsRaisingSize(Ino ino, const Known& known) const;
  PageRisk RiskOf(Ino ino, const Known& known, const Inode& inode) const;

  Context& context_;
  GatewaySession& link_;
  Calls& calls_;
  Cache& cache_;
  Reader& reader_;

  absl::flat_hash_map<Ino, Known> known_;
  absl::flat_hash_map<Ino, RecentReads> reads_;
  absl::flat_hash_map<Ino, Padding> paddings_;
  std::map<Ino, Names> names_;                       // of directories
  std::set<Ino> lost_while_open_;                    // since the last sweep
  std::deque<std::pair<env::Time, Ino>> prolonged_;  // within the last lease, and when
  env::Time prolonged_until_;                        // the last of those names
  uint64_t rounds_done_ = 0;
  std::deque<Waiters> rounds_;  // the drops of pages in progress
};

}  // namespace cairn::mount
