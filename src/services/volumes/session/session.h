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
#include <optional>

#include "src/base/status.h"
#include "src/env/env.h"
#include "src/services/volumes/session/options.h"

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

class Session {
 public:
  using Done = absl::AnyInvocable<void(const Status&)>;

  // Connects at the first request.
  Session(const env::Env& env, SessionOptions options);
  ~Session();

  // Moves to a snapshot with every acknowledged commit, or one within `max_stale`. Never goes back.
  // FailedPrecondition: the old snapshot is not in the volume's past. Only Forget helps then.
  void Begin(Done done);
  // Likewise, with the lock and the newest snapshot. While another writer has the lock, `queued`
  // runs once, and the session waits without a limit. End gives that up, and drops `done`.
  void BeginWriting(env::Task queued, Done done);
  // Takes the lock, keeps the snapshot, and does not queue. AlreadyExists: another writer has it.
  // Aborted: the snapshot is not the newest.
  void Lock(Done done);
  // Gives up the lock, or the place in its queue. Does nothing without either.
  void End();
  // The lock's holder calls this often while it works. It rarely sends anything.
  void ShowLife();

  // The bytes of a block at the snapshot, or null if they must be read. Zeros beyond the end.
  // Valid until the next call that has a `done`.
  const char* Cached(uint64_t block);
  // After a success, Cached has the block. OutOfRange: the snapshot is lost, so begin again.
  void Read(uint64_t block, Done done);

  // Writes `blocks` over the snapshot, sets the size in bytes, and gives up the lock. Blocks beyond
  // the size are ignored. `blocks` must stay unchanged until `done`. It needs no lock to succeed.
  //
  //   ok                 applied once, and now the snapshot; nothing is sent if nothing differs
  //   outcome_unknown()  may have been applied; the next Begin settles it before it looks
  //   Aborted            not applied, because another commit came first
  //   any other          not applied, and never will be
  void Commit(DirtyBlocks& blocks, uint64_t size, Done done);

  // Drops the snapshot and the cache.
  void Forget();

  // The snapshot. The revision is 0 before the first Begin.
  int64_t revision() const;
  uint64_t commit_id() const;
  uint64_t size() const;
  // Whether Begin would keep the snapshot without asking anybody.
  bool fresh() const;
  bool locked() const;
  // The id of the last Commit, from when that call returns.
  uint64_t attempt_id() const;
};

}  // namespace cairn::volumes
