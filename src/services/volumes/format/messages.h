// The messages of a session: a program's gRPC stream to any member. docs/internals/volumes.md says why
// the protocol is safe, and docs/reference/formats/records.md#volumes has the bytes.
//
// Each call names the volume in the metadata kVolumeField. With a password, the program first calls
// etcd's Authenticate (src/services/frontend/etcd/login_messages.h), and puts the token into kTokenField.
// A certificate with the common name USER@VOLUME needs no login.
//
// The member answers each request but End and Alive, in any order. It never ends a healthy stream, also
// not when the volume moves. The status of one that ends means:
//
//   NotFound             there is no such volume
//   FailedPrecondition   the store is not a volume
//   Unimplemented        this server is too old, or no Cairn; another endpoint may do
//   InvalidArgument      a request was malformed, or too many were unanswered
//   any other            try again, on any member
//
// All that a new stream needs is in its requests. So after a break, the program just repeats those
// without a final reply, in their order and with new tags.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "src/env/time.h"
#include "src/services/volumes/format/block.h"

namespace cairn::volumes {

inline constexpr std::string_view kSessionPath = "/cairnpb.Volume/Session";
inline constexpr std::string_view kVolumeField = "cairn-store";
inline constexpr std::string_view kTokenField = "token";

inline constexpr size_t kMaxUnanswered = 8;  // Reads, Writes and Aborts of one stream
inline constexpr uint32_t kMaxReadBlocks = 256;
// Of one Write. The bytes are the sum of Block::bytes, so that any member takes the message.
inline constexpr size_t kMaxPartBlocks = 256;
inline constexpr size_t kMaxPartBytes = 500 << 10;
// An early turn builds on at most this many commits that are not durable yet.
inline constexpr size_t kMaxPendingCommits = 8;

// While a request waits and the member knows a leader, it sends kWorking or kQueued at least this
// often.
inline constexpr env::Duration kWorkingEvery = env::milliseconds(500);
// The holder of the lock sends Alive now and then, and its member does so for it for a while. After
// this long without that, it loses the lock to a writer that waits, and its open upload in any case.
inline constexpr env::Duration kLockSilence = env::seconds(10);

// Names a state of the volume. A restored or replaced volume has the same revisions with other ids.
struct Commit {
  int64_t revision = 0;  // rises with each commit; 0: none
  uint64_t id = 0;       // chosen by the writer; a new volume has the id 0 at revision 1

  friend bool operator==(const Commit&, const Commit&) = default;
};

struct Snapshot {
  Commit commit = {};
  uint64_t size = 0;     // of the file, in bytes
  uint64_t time_ms = 0;  // of the commit, since 1970

  friend bool operator==(const Snapshot&, const Snapshot&) = default;
};

// Asks for a snapshot that has all commits acknowledged so far. It replaces an unanswered Begin, whose
// reply the program must then ignore.
//
// kOk has the snapshot, and what has changed since `have`: either `drop_all`, or blocks of any form. A
// patch is for the block as it was at `have`, and means nothing if that is not cached. The program
// also drops what lies beyond the new size.
struct Begin {
  enum class Lock : uint8_t {
    kNo = 0,  // also does what End does
    // kOk comes with the writer's lock. Until then kQueued comes, the first one at once. The session
    // keeps its place, or the lock, if it asks again on any stream.
    kYes = 1,
    // The same for a reader that turns to writing. If `have` is not the newest commit, now or at the
    // grant, the reply is kConflict, and the session has neither lock nor place.
    kIfUnchanged = 2,
  };
  static constexpr uint64_t kAnyAge = UINT64_MAX;

  Commit have = {};  // the state of the program's cache; the snapshot is never older
  Lock lock = Lock::kNo;
  // The snapshot may lack the commits of so many last milliseconds. Then a member may need no leader.
  // It is ignored with a lock.
  uint64_t max_stale_ms = 0;
  // Not 0: the newest commit up to this time, even if `have` is newer. A lock is kInvalid.
  uint64_t at_ms = 0;
  // With kYes: the lock may come before the last writers' commits are durable (Reply::pending), and
  // the first kQueued a moment later.
  bool early = false;
  // The state of the cache that the program shares with others. See Reply::covers_shared.
  Commit shared = {};
  // A site that takes no writes answers kUnavailable, because another may have newer commits.
  bool only_serving_site = false;

  friend bool operator==(const Begin&, const Begin&) = default;
};

// kOk has these blocks, whole and in order, as far as the file reaches. Any member can answer, also
// without a leader. Reads keep an old snapshot from being compacted.
struct Read {
  Commit snapshot = {};
  uint32_t first = 0;
  uint32_t count = 1;  // 1 to kMaxReadBlocks

  friend bool operator==(const Read&, const Read&) = default;
};

// A commit, or a part of one. It applies only if `base` is still the newest commit, with or without
// the lock. Parts may be sent without waiting for replies, and any of them again on any member.
//
//   kOk with a snapshot     the commit is made, exactly once, and this is it; the lock is free
//   kOk without one         this part is in; only if it is not the last
//   kConflict               the commit is not made and never will be; the lock is free
//   kForeign                the same, as far as this volume goes
//   kUnavailable            not known; repeat from the first part without kOk
//   kGone                   the history no longer tells what followed `base`
//   any other               this message has changed nothing
//
// The last two lines are a refusal only if the last part was sent at most once. Otherwise the outcome
// is unknown, as after a timeout, and the program must get an Abort settled before its next Begin.
// After a refusal it sends End.
struct Write {
  uint64_t id = 0;  // random, not 0; new for each commit
  Commit base = {};
  uint32_t part = 1;  // counts from 1
  bool last = true;
  uint64_t size = 0;  // of the new file; the same in all parts
  // Whole, or patches for the blocks at `base`. Their numbers rise, also from part to part, and lie
  // within `size`.
  std::vector<Block> blocks = {};
  // `base` is a Reply::pending. If that is lost, the reply is kConflict, once it can never be applied.
  bool early = false;

  friend bool operator==(const Write&, const Write&) = default;
};

// Makes sure that a commit is not made from now on, and frees the lock. The replies are those of a last
// Write, so kOk says that the commit was made before. kOk, kConflict, kForeign and kGone settle it.
struct Abort {
  uint64_t id = 0;
  Commit base = {};
  bool early = false;  // as in the Write

  friend bool operator==(const Abort&, const Abort&) = default;
};

// Gives up the lock or the place in its queue, an unanswered Begin, and an open upload. A stream that
// closes does the same a moment later, unless its upload is open. A session without these need not
// send it.
struct End {
  friend bool operator==(const End&, const End&) = default;
};

// The session still works under its lock. Also send it first on a new stream, to keep the lock.
struct Alive {
  friend bool operator==(const Alive&, const Alive&) = default;
};

struct Request {
  // Random and not 0. It names the owner of the lock, and stays when the stream changes.
  uint64_t session = 0;
  uint64_t tag = 0;  // rises with each request of the session, from 1, over all its streams
  std::variant<Begin, Read, Write, Abort, End, Alive> what = {};

  friend bool operator==(const Request&, const Request&) = default;
};

enum class Outcome : uint8_t {
  kOk = 0,
  // These two are not final: another reply with the same tag follows.
  kWorking = 1,
  kQueued = 2,  // another writer has the lock
  // The others have a text for people.
  kConflict = 3,     // another commit came first
  kUnavailable = 4,  // try again, best on another member
  kGone = 5,         // the history does not reach back to this snapshot or time
  kForeign = 6,      // the named commit is not in this volume's past: it was restored or replaced
  kLogIn = 7,        // the call has no valid user; log in, and repeat it on a new stream
  kDenied = 8,       // the user lacks the right
  kNoSpace = 9,      // the quota is used up
  kInvalid = 10,     // the request breaks a rule above, or a checksum is wrong
};

struct Reply {
  uint64_t tag = 0;
  Outcome outcome = Outcome::kOk;
  std::string_view text = {};
  Snapshot snapshot = {};
  // The snapshot has all commits that were acknowledged until so long before the Begin was sent. It is
  // at most Begin::max_stale_ms.
  uint64_t age_ms = 0;
  bool drop_all = false;
  std::vector<Block> blocks = {};  // by number
  // Begin::shared is in the snapshot's past, and `blocks` has all changes since then, also with
  // `drop_all`. Their patches fit the blocks of that state too.
  bool covers_shared = false;
  // For an early turn: the last commit that is proposed on top of the snapshot, without its time, and
  // all changes up to it. It may still be lost. The revision is 0 if there is none.
  Snapshot pending = {};
  std::vector<Block> pending_blocks = {};

  friend bool operator==(const Reply&, const Reply&) = default;
};

// These replace *to.
void Encode(const Request& request, std::string* to);
void Encode(const Reply& reply, std::string* to);
// Adds a block to an encoded Write or Reply.
void AppendBlock(const Block& block, std::string* message);

// False: it is malformed. Otherwise each block is well-formed, and their numbers rise. Checksums are
// not checked. The result refers to `message`.
[[nodiscard]] bool Decode(std::string_view message, Request* request);
[[nodiscard]] bool Decode(std::string_view message, Reply* reply);

}  // namespace cairn::volumes
