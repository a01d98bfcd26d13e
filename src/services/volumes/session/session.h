// Session: one program's view of a volume. It has a snapshot, a cache of blocks at that snapshot,
// and perhaps the writer's lock. It knows nothing of SQLite, and runs in the simulator too.
//
// It does one thing at a time: after Begin, Lock, Read or Commit, wait for `done`. That never runs
// inside the call. It may start the next thing, but must not destroy the session. Lost connections,
// silent members and old tokens are handled inside, until SessionOptions::timeout has passed.
//
// Between calls, nobody need run the executor.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "src/base/lifetime.h"
#include "src/base/status.h"
#include "src/env/env.h"
#include "src/services/volumes/session/block_cache.h"
#include "src/services/volumes/session/channel.h"
#include "src/services/volumes/session/options.h"
#include "src/services/volumes/session/read_ahead.h"
#include "src/services/volumes/session/shared_cache.h"

namespace cairn::volumes {

// The blocks that a commit writes. Those that equal the snapshot's are left out by the session.
class DirtyBlocks {
 public:
  // The lowest number that is at least `from`.
  virtual std::optional<uint64_t> Next(uint64_t from) const = 0;
  // All bytes of such a block, valid until the next call.
  virtual Result<const char*> Bytes(uint64_t block) = 0;

 protected:
  ~DirtyBlocks() = default;
};

class Session final : private Channel::Owner {
 public:
  using Done = absl::AnyInvocable<void(const Status&)>;

  // Connects at the first request.
  Session(const env::Env& env, SessionOptions options);

  // Moves to a snapshot with every acknowledged commit, or one within `max_stale`. Never goes back.
  // FailedPrecondition: the old snapshot is not in the volume's past. Only Forget helps then.
  void Begin(Done done);
  // Likewise, with the lock and the newest snapshot. While another writer has the lock, `queued`
  // runs once, and the session waits without a limit. End gives that up, and drops `done`.
  //
  // If `early`, the snapshot may have commits that are not durable yet. See `provisional`.
  void BeginWriting(env::Task queued, Done done, bool early = false);
  // Takes the lock, keeps the snapshot, and does not queue. AlreadyExists: another writer has it.
  // Aborted: the snapshot is not the newest.
  void Lock(Done done);
  // Gives up the lock, or the place in its queue, and what is provisional in the snapshot.
  void End();
  // The lock's holder calls this often while it works. It rarely sends anything, and then returns
  // true. While the executor runs, a holder also replaces a stream that has broken.
  bool ShowLife() { return channel_.ShowLife(); }

  // The bytes of a block at the snapshot, or null if they must be read. Zeros beyond the end.
  // Valid until the next call for another block, or one that has a `done`.
  const char* Cached(uint64_t block);
  // After a success, Cached has the block. OutOfRange: the snapshot is lost, so begin again.
  void Read(uint64_t block, Done done);

  // Writes `blocks` over the snapshot, sets the size in bytes, and gives up the lock. Blocks beyond
  // the size are ignored. `blocks` must stay unchanged until `done`. It needs no lock to succeed.
  //
  //   ok                 applied once, and now the snapshot; nothing is sent if nothing differs from
  //                      a snapshot that is not provisional
  //   outcome_unknown()  may have been applied; the next Begin settles it before it looks
  //   Aborted            not applied, because another commit came first
  //   any other          not applied, and never will be
  void Commit(DirtyBlocks& blocks, uint64_t size, Done done);

  // The next Begin gets the newest snapshot, whatever `max_stale` allows.
  void AskForNewest() { needs_newest_ = true; }
  // Drops the snapshot and the cache.
  void Forget();
  // For the child after fork: the lock and the connection are the parent's.
  void BecomeAnother() {
    channel_.ChangeIdentity();
    pending_.reset();
    next_id_ = 0;
  }
  // A request that waits goes on there. The list must not be empty.
  void SetEndpoints(std::vector<env::Address> endpoints) {
    options_.endpoints = std::move(endpoints);
    channel_.StartOver();
  }
  // Chooses the id of the next Commit now, so that the caller can record it beforehand.
  uint64_t ReserveCommitId() { return next_id_ = NewRandomId(executor_); }

  // The snapshot. The revision is 0 before the first Begin.
  int64_t revision() const { return shown().commit.revision; }
  uint64_t commit_id() const { return shown().commit.id; }
  uint64_t size() const { return shown().size; }
  // Whether the snapshot may still be lost. Nobody may rely on its blocks until a Commit, also an
  // empty one, has succeeded.
  bool provisional() const { return pending_.has_value(); }
  // Whether Begin would keep the snapshot without asking anybody.
  bool fresh() const;
  bool locked() const { return channel_.holds_lock(); }
  bool reconnects() const { return channel_.reconnects(); }
  bool fails() const { return channel_.fails(); }
  // Whether BeginWriting waits for another writer, rather than for the cluster.
  bool queued() const { return channel_.queued(); }
  // Whether the next Begin must first settle a commit of unknown outcome.
  bool unsettled() const { return abort_.has_value(); }
  // The id of the last Commit, from when that call returns.
  uint64_t attempt_id() const { return write_.id; }
  const SessionStats& stats() const { return stats_; }

 private:
  using LockRequest = volumes::Begin::Lock;
  enum class Doing : uint8_t { kNothing, kBegin, kRead, kCommit };
  struct PendingChange {
    Block::Form form;  // a patch becomes a whole block when it is first read
    uint64_t checksum;
    std::string bytes;
  };
  // The commits of an early turn. They stay out of the caches until they are durable.
  struct Pending {
    Snapshot result;
    std::map<uint64_t, PendingChange> changes = {};
  };

  const Snapshot& shown() const { return pending_ ? pending_->result : snapshot_; }

  void Start(Doing doing, Done done);
  void Finish(const Status& status);
  void FinishLater(Status status);
  void OnReply(const Channel::Question& question, const Reply& reply) override;
  void OnQueued() override;
  void OnFailure(const Status& why) override;

  void StartBegin(LockRequest lock_request, Done done);
  void AskForSnapshot();
  void OnSettled(const Reply& reply);
  void OnSnapshot(const Reply& reply);
  void TakeChanges(const Reply& reply);
  // All changes since each of `bases` are in the caches.
  void MoveTo(const Snapshot& snapshot, env::Duration age,
              std::initializer_list<volumes::Commit> bases);

  // Like Cached, but without what is pending.
  const char* Durable(uint64_t block);
  bool Lacks(uint64_t block) const;
  BlockRange RangeFor(uint64_t block);
  bool IsAskedFor(uint64_t block) const;
  void AskFor(BlockRange range);
  void OnBlocks(const volumes::Read& read, const Reply& reply);

  Status SendParts();
  Result<std::string> NextPart();
  void OnWritten(const Channel::Question& question, const Reply& reply);
  void OnAborted(const Reply& reply);
  uint32_t SendsOfLastPart() const;
  void Succeed(const Snapshot& snapshot);
  Status Refused(const Status& why);
  Status Unknown(const Status& why);

  env::Executor& executor_;
  SessionOptions options_;
  SessionStats stats_;
  Channel channel_;
  BlockCache cache_;  // of the blocks that this session has waited for, or seen change
  SharedCache shared_;
  BlockCache::Bytes copy_;  // of one shared block
  std::optional<uint64_t> copied_;
  ReadAhead read_ahead_;

  Snapshot snapshot_;
  std::optional<Pending> pending_;
  env::Time fresh_until_;       // on the clock BootTime
  bool needs_newest_ = false;   // the snapshot is known to be old, whatever `max_stale` allows
  std::optional<Abort> abort_;  // for a commit that may still be applied

  Doing doing_ = Doing::kNothing;
  Done done_;
  env::Time began_;  // on the clock BootTime
  LockRequest lock_request_ = LockRequest::kNo;
  bool early_ = false;
  bool asked_newest_ = false;
  env::Task queued_;
  uint64_t missing_ = 0;  // the block that Read waits for

  uint64_t next_id_ = 0;  // 0: none is reserved
  DirtyBlocks* dirty_ = nullptr;
  std::optional<uint64_t> next_dirty_;
  Write write_;  // the newest part, without its blocks
  size_t parts_under_way_ = 0;
  Status refusal_;  // of a repeated part, while its Abort is under way
  std::string patch_;

  Lifetime lifetime_;
};

}  // namespace cairn::volumes
