// Participant: a database file of a connection, local or a volume, as far as commits care.
//
// A volume cannot promise a commit and then wait for another database. So a transaction that has
// changed a volume must change no other file, and is refused before any has committed. Locks do not
// show that, because BEGIN IMMEDIATE locks all databases. But SQLite commits in two phases, each in
// the order of attachment, and the first phase reaches only the files that have changed:
//
//   a volume, in the first phase   refuses if another file has changed; otherwise it is prepared
//   a local file, likewise         refuses if a volume is prepared
//   a WAL, at each write           refuses if a volume has changed, as its first phase is final
//   the prepared volume            commits in the second phase
//
// With a super-journal, SQLite ignores errors of the second phase. The volume then commits when
// SQLite deletes that file.
#pragma once

#include <atomic>
#include <cstdint>

#include "src/services/volumes/sqlite/host.h"

namespace cairn::volumes {

inline constexpr char kSeveralDatabases[] =
    "a transaction that changes a volume cannot change another database, because a crash could "
    "keep only one of them; commit each database in a transaction of its own";

class Participant {
 public:
  enum class Kind : uint8_t { kLocal, kVolume };

  // `name` is the one that SQLite has opened `file` with.
  Participant(Kind kind, const char* name, sqlite3_file* file);
  Participant(const Participant&) = delete;
  Participant& operator=(const Participant&) = delete;
  ~Participant();

  // The owner of the journal or WAL that SQLite opens as `name`. It outlives that file. May be null.
  static Participant* OwnerOf(const Host& host, const char* name);
  // The file of the prepared volume that waits for the end of this super-journal, or null.
  static sqlite3_file* WaitingFor(const char* super_journal);

  // Takes every file control, to learn the connection and the journal's mode.
  void Observe(int what, void* argument);
  // Null until SQLite has told it.
  sqlite3* connection() const { return connection_ != nullptr ? *connection_ : nullptr; }
  // With journal_mode=OFF, no write can be undone.
  bool has_journal() const { return journal_ != JournalKind::kNone; }

  void NoteChange();
  void Reset() { Become(State::kUnchanged); }

  // For a volume.
  void BeginWriting();
  bool IsAlone() const;
  bool AnotherHasChanged() const;
  void Prepare(const char* super_journal);

  // For a local file: whether it may make a write that cannot be undone.
  bool MayWriteForGood() const;
  // Likewise, the end of its first phase, or of a rollback. It refuses once, so the rollback passes.
  bool MaySync();

 private:
  enum class State : uint8_t { kUnchanged, kPerhapsChanged, kChanged, kPrepared };
  enum class JournalKind : uint8_t { kFile, kMemory, kNone };

  void Become(State state);
  // Among the other files of the connection. `wanted` runs under ProcessLock.
  template <class Predicate>
  Participant* FindOther(Predicate wanted) const;

  const Kind kind_;
  sqlite3_file* const file_;
  const char* const name_;               // compared by its address
  sqlite3** connection_ = nullptr;       // changes under ProcessLock
  const char* super_journal_ = nullptr;  // likewise; valid while prepared
  JournalKind journal_ = JournalKind::kFile;
  std::atomic<State> state_ = State::kUnchanged;
};

}  // namespace cairn::volumes
