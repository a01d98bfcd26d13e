// Database: a volume as the main file of one SQLite connection.
//
//   SQLite           here
//   SHARED           a new snapshot; with the writer's lock if the statement surely writes here
//   RESERVED         the lock, if it is missing; an old snapshot is SQLITE_BUSY_SNAPSHOT, as in WAL
//   EXCLUSIVE, sync  nothing, so readers and the writer never block each other
//   writes           go to private blocks
//   FCNTL_SYNC       the commit, if the change counter is new; a rollback also ends with this call
//   FCNTL_PHASETWO   commits what is left: if the connection has other files (participant.h), or
//                    if exclusive locking, begun within a transaction, has stopped the counter
//   unlock           drops what was not committed
//
// A lone statement that returns no rows may take an early turn. If it then changes nothing, or fails,
// an empty commit confirms its snapshot before it ends.
//
// The change counter is stored as 0, so most commits leave block 0 alone. Each connection sees a
// counter of its own, which rises when SQLite must drop its cache.
#pragma once

#include <array>
#include <exception>
#include <memory>
#include <optional>
#include <string>

#include "src/services/volumes/sqlite/open_file.h"
#include "src/services/volumes/sqlite/participant.h"
#include "src/services/volumes/sqlite/scratch.h"
#include "src/services/volumes/sqlite/waiting_session.h"

namespace cairn::volumes {

inline constexpr std::string_view kDatabaseMark = "SQLite format 3";  // the first bytes of one

class Database final : public OpenFile {
 public:
  // SQLite opens `name` into `file`.
  Database(const Host& host, const char* name, sqlite3_file* file)
      : host_(host),
        path_(name),
        participant_(Participant::Kind::kVolume, name, file),
        dirty_(host.system) {}

  // Takes the contents of the link. After an error, only destroy the object. If it is `immutable`,
  // SQLite never locks the file, so the first snapshot stays. `writable`: the link file is.
  int Open(std::string_view link, bool immutable, bool writable);
  bool read_only() const { return read_only_; }

  int Read(char* to, size_t count, uint64_t at) override;
  int Write(const char* from, size_t count, uint64_t at) override;
  int Truncate(uint64_t size) override;
  uint64_t size() const override { return size_; }
  int Lock(int level) override;
  int Unlock(int level) override;
  int Control(int what, void* argument) override;
  void Close() override;

  // For the busy handler's sleep. If this thread waits for a volume's lock, sleeps at most until it
  // is granted, and returns true.
  static bool SleepInQueue(env::Duration longest);

 private:
  Session& session() { return waiting_->session(); }
  Status Begin();
  Status BeginWriting();
  int Share();
  int Reserve();
  bool LocksForEver() const;
  std::string_view WritingStatement() const;
  bool WritesHere(std::string_view sql) const;
  bool MayTakeEarlyTurn() const;
  void Confirm();
  void ShowLife();

  Result<const char*> Stored(uint64_t block);
  Result<const char*> Current(uint64_t block);
  Status WritePiece(const BlockPiece& piece, const char* from);
  bool HasNewCounter();
  int Sync(const char* super_journal);
  int Commit();
  Status PrepareHeader();
  void Discard();
  void DropInherited();
  int Pragma(char** words);
  // Logs the error, and returns SQLite's code for it. That is `otherwise` if none is more exact.
  int Fail(const Status& error, int otherwise) const;

  const Host& host_;
  const std::string path_;
  Participant participant_;
  std::unique_ptr<WaitingSession> waiting_;
  bool read_only_ = false;
  bool worth_parking_ = true;
  struct BusyHandler {
    int (*call)(void*) = nullptr;
    void* argument = nullptr;
  } busy_;
  size_t reserved_by_ = 0;         // a hash of the last statement that was refused RESERVED
  bool may_retry_ = false;         // SQLite has taken no SHARED since then
  std::optional<Status> granted_;  // the end of a wait for the lock
  std::exception_ptr thrown_;      // in that wait; it must not pass through SQLite's busy handler

  int level_ = SQLITE_LOCK_NONE;
  Scratch dirty_;
  bool written_ = false;
  uint64_t size_ = 0;  // with the writes

  uint32_t counter_ = 0;
  // The revision whose pages SQLite's cache has under `counter_`. Negative: it must drop them.
  int64_t seen_ = -1;
  bool used_ = false;                      // SQLite has had a lock
  std::array<char, kBlockBytes> first_{};  // block 0 with `counter_`

  bool awaits_undo_ = false;  // a commit has failed, and SQLite has not begun to undo it
  Status doomed_;       // why the transaction cannot commit; its writes are ignored until it ends
  Status unconfirmed_;  // why the last statement may have failed for no lasting reason
  Status broken_;       // why everything fails until the file is opened again
};

}  // namespace cairn::volumes
