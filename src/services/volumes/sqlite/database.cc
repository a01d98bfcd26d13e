#include "src/services/volumes/sqlite/database.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <cstring>
#include <functional>
#include <utility>

#include "src/services/volumes/session/file_controls.h"

namespace cairn::volumes {
namespace {

// Places in SQLite's header (https://sqlite.org/fileformat2.html).
constexpr size_t kPageSizeAt = 16;
constexpr size_t kWriteVersionAt = 18;  // and the read version behind it; 2 means WAL
constexpr size_t kCounterAt = 24;
constexpr size_t kPageCountAt = 28;
constexpr size_t kCounterCopyAt = 92;

// Other statements may turn out to write nothing, such as CREATE TABLE IF NOT EXISTS.
constexpr std::array kWritingWords = {"begin", "insert", "update", "delete", "replace", "with"};

std::string_view WritingWordOf(std::string_view sql) {
  const auto text = absl::StripLeadingAsciiWhitespace({sql.data(), sql.size()});
  const auto* const word = std::ranges::find_if(
      kWritingWords, [text](const char* each) { return absl::StartsWithIgnoreCase(text, each); });
  return word != kWritingWords.end() ? *word : "";
}

thread_local Database* queueing = nullptr;  // while its busy handler runs

uint32_t BigEndianAt(const char* bytes, size_t count) {
  uint32_t number = 0;
  for (size_t i = 0; i < count; ++i) number = number << 8 | static_cast<uint8_t>(bytes[i]);
  return number;
}

void SetCounter(char* header, uint32_t counter) {
  for (size_t i = 0; i < 4; ++i) {
    header[kCounterAt + i] = header[kCounterCopyAt + i] =
        static_cast<char>(counter >> (24 - 8 * i));
  }
}

}  // namespace

int Database::Open(std::string_view link, bool immutable, bool writable) {
  auto taken = WaitingSession::Take(path_, link);
  if (!taken.ok()) return Fail(taken.status(), SQLITE_CANTOPEN);
  waiting_ = *std::move(taken);
  // Without that setting, a link on a read-only mount, such as a ConfigMap, can still write.
  read_only_ = waiting_->link().at.has_value() || (waiting_->link().obey_permissions && !writable);
  DropInherited();
  // SQLite reads the page size without a lock. That of a parked session will do.
  if (immutable || session().revision() == 0 || session().Cached(0) == nullptr) {
    if (Status s = Begin(); !s.ok()) {
      // A commit of unknown outcome must still be settled before anybody looks.
      if (session().unsettled() && s.code() != StatusCode::kPermissionDenied) Close();
      return Fail(s, SQLITE_CANTOPEN);
    }
  }
  size_ = session().size();
  return SQLITE_OK;
}

void Database::Close() {
  Unlock(SQLITE_LOCK_NONE);
  if (worth_parking_) WaitingSession::Park(std::move(waiting_));
}

// ---- Locks ----

int Database::Lock(int level) {
  DropInherited();
  if (!broken_.ok()) return Fail(broken_, SQLITE_IOERR_LOCK);
  if (!unconfirmed_.ok()) return Fail(std::exchange(unconfirmed_, OkStatus()), SQLITE_IOERR_LOCK);
  if (level_ == SQLITE_LOCK_NONE) {
    if (const int code = Share(); code != SQLITE_OK) return code;
    level_ = SQLITE_LOCK_SHARED;
  }
  if (level >= SQLITE_LOCK_RESERVED && level_ < SQLITE_LOCK_RESERVED) {
    if (const int code = Reserve(); code != SQLITE_OK) return code;
    participant_.BeginWriting();
  }
  level_ = std::max(level_, level);
  return SQLITE_OK;
}

int Database::Unlock(int level) {
  if (level >= level_) return SQLITE_OK;
  DropInherited();
  level_ = level;
  doomed_ = OkStatus();
  awaits_undo_ = false;
  Confirm();
  Discard();
  return SQLITE_OK;
}

int Database::Share() {
  const std::string_view sql = read_only() ? "" : WritingStatement();
  // Our query would restart the busy timeout, within which SQLite repeats a refused statement.
  const bool retries =
      std::exchange(may_retry_, false) && std::hash<std::string_view>()(sql) == reserved_by_;
  if (!retries && LocksForEver()) {
    return host_.Refuse(
        SQLITE_CANTOPEN,
        "with locking_mode=EXCLUSIVE, an attached volume would never see the commits of others; "
        "name the local database, as in `PRAGMA main.locking_mode=EXCLUSIVE` (" +
            path_ + ")");
  }
  if (!sql.empty()) session().AskForNewest();
  const Status begun = WritesHere(sql) ? BeginWriting() : Begin();
  if (!begun.ok()) {
    if (begun.code() == StatusCode::kFailedPrecondition) broken_ = begun;
    // Perhaps it is an Abort that is denied. A new session would not need that.
    if (begun.code() == StatusCode::kPermissionDenied) worth_parking_ = false;
    return Fail(begun, SQLITE_IOERR_RDLOCK);
  }
  used_ = true;
  size_ = session().size();
  // By two, because SQLite may still know the counter of a commit that has failed.
  if (std::exchange(seen_, session().revision()) != session().revision()) counter_ += 2;
  return SQLITE_OK;
}

// The pragma without a schema's name reaches all databases, but only the main file hears of it. SQLite
// then takes SHARED once more, and answers all later reads from its cache. So we must ask.
bool Database::LocksForEver() const {
  sqlite3* const connection = participant_.connection();
  if (connection == nullptr || waiting_->link().at) return false;
  const sqlite3_api_routines& api = host_.api;
  const char* const main_file = api.db_filename(connection, "main");
  if (main_file != nullptr && path_ == main_file) return false;
  sqlite3_stmt* query = nullptr;
  const bool answered =
      api.prepare_v2(connection, "PRAGMA locking_mode", -1, &query, nullptr) == SQLITE_OK &&
      api.step(query) == SQLITE_ROW;
  const auto* const mode = answered ? api.column_text(query, 0) : nullptr;
  const bool exclusive =
      mode != nullptr && std::string_view(reinterpret_cast<const char*>(mode)) == "exclusive";
  api.finalize(query);
  return exclusive;
}

Status Database::Begin() {
  if (session().fresh()) return OkStatus();
  const auto begin = [this](Session::Done done) { session().Begin(std::move(done)); };
  const Status begun = waiting_->Wait(begin);
  if (used_ || begun.code() != StatusCode::kFailedPrecondition) return begun;
  session().Forget();  // the volume was replaced while the session was parked
  return waiting_->Wait(begin);
}

// Without the lock if the busy handler gives up or the lock is denied. The statement may write to
// another database. Otherwise Reserve reports the error.
Status Database::BeginWriting() {
  granted_.reset();
  session().BeginWriting(
      nullptr, [this](const Status& s) { granted_ = s; }, MayTakeEarlyTurn());
  while (!granted_) {
    // The busy timeout is for other writers. A restart or an election must not use it up.
    if (!session().queued()) {
      waiting_->loop().RunTurn(env::Time::Never());
      continue;
    }
    Database* const outer = std::exchange(queueing, this);
    const bool again = busy_.call != nullptr && busy_.call(busy_.argument) != 0;
    queueing = outer;
    if (thrown_) std::rethrow_exception(thrown_);
    if (!granted_) waiting_->loop().RunTurn(env::Time{});
    if (granted_ || again) continue;
    session().End();
    waiting_->loop().EndTurn();
    return Begin();
  }
  const StatusCode code = granted_->code();
  const bool may_read =
      code == StatusCode::kPermissionDenied || code == StatusCode::kFailedPrecondition;
  return may_read ? Begin() : *granted_;
}

bool Database::SleepInQueue(env::Duration longest) {
  if (queueing == nullptr) return false;
  env::posix::GuestEnv& loop = queueing->waiting_->loop();
  const env::Executor& clock = loop.env().executor;
  const env::Time until = clock.NowExact() + longest;
  try {
    while (!queueing->thrown_ && !queueing->granted_ && clock.NowExact() < until) {
      loop.RunTurn(until);
    }
  } catch (const std::exception&) {
    queueing->thrown_ = std::current_exception();
  }
  return true;
}

int Database::Reserve() {
  if (session().locked()) return SQLITE_OK;
  const Status locked =
      waiting_->Wait([this](Session::Done done) { session().Lock(std::move(done)); });
  if (locked.ok()) return SQLITE_OK;
  reserved_by_ = std::hash<std::string_view>()(WritingStatement());
  may_retry_ = true;
  if (locked.code() == StatusCode::kAlreadyExists) return SQLITE_BUSY;
  if (locked.code() == StatusCode::kAborted) return SQLITE_BUSY_SNAPSHOT;
  if (locked.code() != StatusCode::kPermissionDenied) return Fail(locked, SQLITE_IOERR_LOCK);
  Fail(locked, SQLITE_READONLY);
  return SQLITE_READONLY;
}

// The text of a running statement that may write to some database. Empty if there is none.
std::string_view Database::WritingStatement() const {
  sqlite3* const connection = participant_.connection();
  if (connection == nullptr) return {};
  const sqlite3_api_routines& api = host_.api;
  for (sqlite3_stmt* s = nullptr; (s = api.next_stmt(connection, s)) != nullptr;) {
    if (api.stmt_busy(s) == 0 || api.stmt_readonly(s) != 0) continue;
    if (const char* const sql = api.sql(s)) return sql;
  }
  return {};
}

// Knowing this saves a round trip, and keeps the snapshot from getting old before RESERVED. But a
// reader must never get the lock, because no call would tell us of the mistake. A writer that is not
// recognized may be refused RESERVED. SQLite then tries again, and now the writer queues.
bool Database::WritesHere(std::string_view sql) const {
  if (sql.empty()) return false;
  if (reserved_by_ != 0 && std::hash<std::string_view>()(sql) == reserved_by_) return true;
  const sqlite3_api_routines& api = host_.api;
  sqlite3* const connection = participant_.connection();
  if (api.db_readonly(connection, "temp") >= 0) return false;
#if SQLITE_VERSION_NUMBER >= 3039000
  // Before that version, attached databases cannot be listed. Read ends most wrong guesses then.
  if (api.libversion_number() >= 3'039'000 && api.db_name(connection, 2) != nullptr) return false;
#endif
  return !WritingWordOf(sql).empty();
}

// SQLite gives a file no way to fail a ROLLBACK, or to take back a row. So only a statement that is a
// whole transaction, and returns no rows, may read commits that can still be lost. Even its error may
// rest on a lost row, so the link file must allow that.
bool Database::MayTakeEarlyTurn() const {
  if (!waiting_->link().share_syncs) return false;
  const sqlite3_api_routines& api = host_.api;
  sqlite3* const connection = participant_.connection();
  if (api.get_autocommit(connection) == 0 || !participant_.IsAlone()) return false;
  for (sqlite3_stmt* s = nullptr; (s = api.next_stmt(connection, s)) != nullptr;) {
    if (api.stmt_busy(s) == 0) continue;
    const char* const sql = api.sql(s);
    const std::string_view word = WritingWordOf(sql != nullptr ? sql : "");
    if (word.empty() || word == "begin" || api.column_count(s) > 0) return false;
  }
  return true;
}

// The statement ends without a commit, for example because a pending row violates its constraint.
void Database::Confirm() {
  if (!session().provisional()) return;
  dirty_.Cut(0);
  written_ = false;
  const Status confirmed = waiting_->Wait(
      [this](Session::Done done) { session().Commit(dirty_, session().size(), std::move(done)); });
  seen_ = -1;
  if (confirmed.ok()) return;
  unconfirmed_ = {
      StatusCode::kAborted,
      "the last statement has failed on a state that may have been lost; run it again: " +
          confirmed.message()};
}

void Database::ShowLife() {
  if (session().ShowLife()) waiting_->KeepStream();
  waiting_->loop().EndTurn();
}

// ---- Reading and writing ----

Result<const char*> Database::Stored(uint64_t block) {
  const char* bytes = session().Cached(block);
  if (bytes == nullptr) {
    const Status read =
        waiting_->Wait([&](Session::Done done) { session().Read(block, std::move(done)); });
    if (!read.ok()) return read;
    bytes = session().Cached(block);
  }
  if (block != 0) return bytes;
  std::memcpy(first_.data(), bytes, kBlockBytes);
  SetCounter(first_.data(), counter_);
  return static_cast<const char*>(first_.data());
}

Result<const char*> Database::Current(uint64_t block) {
  return written_ && dirty_.Has(block) ? dirty_.Bytes(block) : Stored(block);
}

int Database::Read(char* to, size_t count, uint64_t at) {
  DropInherited();
  if (!broken_.ok()) return Fail(broken_, SQLITE_IOERR_READ);
  if (session().locked()) {
    // A writer reads only the first page before it asks for RESERVED. So the guess was wrong.
    constexpr size_t kSmallestPage = 512;
    if (level_ == SQLITE_LOCK_SHARED && at > 0 && count >= kSmallestPage) {
      Confirm();
      if (!unconfirmed_.ok())
        return Fail(std::exchange(unconfirmed_, OkStatus()), SQLITE_IOERR_READ);
      session().End();
    }
    ShowLife();
  }
  const size_t there = at < size_ ? std::min<uint64_t>(count, size_ - at) : 0;
  std::memset(to + there, 0, count - there);
  const int code = ForEachPiece(at, there, [&](const BlockPiece& piece) {
    const Result<const char*> bytes = Current(piece.block);
    if (!bytes.ok()) return Fail(bytes.status(), SQLITE_IOERR_READ);
    std::memcpy(to + piece.done, *bytes + piece.offset, piece.count);
    return SQLITE_OK;
  });
  return code == SQLITE_OK && there < count ? SQLITE_IOERR_SHORT_READ : code;
}

int Database::Write(const char* from, size_t count, uint64_t at) {
  DropInherited();
  awaits_undo_ = false;
  // A rollback must succeed, and what it would undo is gone already.
  if (!doomed_.ok()) return SQLITE_OK;
  ShowLife();
  written_ = true;
  participant_.NoteChange();
  const int code = ForEachPiece(at, count, [&](const BlockPiece& piece) {
    doomed_ = WritePiece(piece, from + piece.done);
    return doomed_.ok() ? SQLITE_OK : Fail(doomed_, SQLITE_IOERR_WRITE);
  });
  size_ = std::max(size_, at + count);
  if (code != SQLITE_OK) Discard();
  return code;
}

Status Database::WritePiece(const BlockPiece& piece, const char* from) {
  const char* old = nullptr;
  if (!dirty_.Has(piece.block)) {
    if (piece.count < kBlockBytes) {
      const Result<const char*> stored = Stored(piece.block);
      if (!stored.ok()) return stored.status();
      old = *stored;
    }
    // A restore writes every page. By its commit, the cache would not know the old bytes any more.
    const char* const cached = piece.block != 0 ? session().Cached(piece.block) : nullptr;
    if (cached != nullptr && std::memcmp(cached + piece.offset, from, piece.count) == 0) {
      return OkStatus();
    }
  }
  const Result<char*> bytes = dirty_.Edit(piece.block);
  if (!bytes.ok()) return bytes.status();
  if (old != nullptr) std::memcpy(*bytes, old, kBlockBytes);
  std::memcpy(*bytes + piece.offset, from, piece.count);
  return OkStatus();
}

int Database::Truncate(uint64_t size) {
  DropInherited();
  if (!doomed_.ok() || size == size_) return SQLITE_OK;
  written_ = true;
  size_ = size;
  dirty_.Cut(BlocksIn(size));
  return SQLITE_OK;
}

void Database::Discard() {
  if (written_) dirty_.Cut(0);
  written_ = false;
  participant_.Reset();
  if (session().provisional()) seen_ = -1;
  if (session().locked()) waiting_->KeepStream();  // otherwise the End could be lost
  session().End();
  size_ = session().size();
  waiting_->loop().EndTurn();
}

void Database::DropInherited() {
  if (!waiting_->NoticeFork()) return;
  if (level_ >= SQLITE_LOCK_RESERVED) {
    doomed_ = {StatusCode::kInternal, "the transaction began before fork, and is the parent's"};
    seen_ = -1;  // its turn may have been early
  }
  Discard();
}

// ---- Commits ----

int Database::Control(int what, void* argument) {
  participant_.Observe(what, argument);
  switch (what) {
    case SQLITE_FCNTL_BUSYHANDLER:
      std::memcpy(static_cast<void*>(&busy_), argument, sizeof busy_);
      return SQLITE_OK;
    case SQLITE_FCNTL_PRAGMA:
      return Pragma(static_cast<char**>(argument));
    case SQLITE_FCNTL_VFSNAME:
      *static_cast<char**>(argument) = host_.api.mprintf("%s", host_.vfs.zName);
      return SQLITE_OK;
    case kGetCommitId:
      *static_cast<uint64_t*>(argument) = session().commit_id();
      return SQLITE_OK;
    case kReserveCommitId:
      *static_cast<uint64_t*>(argument) = session().ReserveCommitId();
      return SQLITE_OK;
    case SQLITE_FCNTL_SYNC:
      DropInherited();
      return Sync(static_cast<const char*>(argument));
    case SQLITE_FCNTL_COMMIT_PHASETWO: {
      DropInherited();
      // SQLite does not roll back this late. Only some codes make it drop the refused pages.
      const int code = Commit();
      return code == SQLITE_PERM ? SQLITE_IOERR_WRITE : code;
    }
    default:
      return SQLITE_NOTFOUND;
  }
}

bool Database::HasNewCounter() {
  if (!written_ || !dirty_.Has(0)) return false;
  const Result<const char*> header = dirty_.Bytes(0);
  // SQLite has seen no counter in an empty file.
  return !header.ok() || session().size() == 0 || BigEndianAt(*header + kCounterAt, 4) != counter_;
}

int Database::Sync(const char* super_journal) {
  if (super_journal == nullptr && !HasNewCounter()) {
    // A rollback skips the journal if that of another file has removed the super-journal. The refused
    // pages would stay in SQLite's cache.
    return std::exchange(awaits_undo_, false) ? SQLITE_IOERR_FSYNC : SQLITE_OK;
  }
  const bool alone = participant_.IsAlone();
  // The super-journal of a lone volume is for a file of another VFS, whose changes we cannot see.
  const bool refused = alone ? super_journal != nullptr : participant_.AnotherHasChanged();
  if (refused && doomed_.ok()) {
    doomed_ = {StatusCode::kInvalidArgument, "the transaction is refused"};
    host_.Refuse(SQLITE_IOERR_WRITE, kSeveralDatabases);
  }
  if (doomed_.ok() && !alone) {
    participant_.Prepare(super_journal);
    return SQLITE_OK;
  }
  const int code = Commit();
  awaits_undo_ = code != SQLITE_OK && super_journal != nullptr;
  return code;
}

int Database::Commit() {
  participant_.Reset();
  if (doomed_.ok() && !written_ && !session().provisional()) return SQLITE_OK;
  const uint32_t old_counter = counter_;
  if (doomed_.ok()) doomed_ = PrepareHeader();
  if (doomed_.ok()) {
    doomed_ = waiting_->Wait(
        [this](Session::Done done) { session().Commit(dirty_, size_, std::move(done)); });
  }
  Discard();
  if (doomed_.ok()) {
    if (seen_ >= 0) seen_ = session().revision();
    return SQLITE_OK;
  }
  counter_ = old_counter;
  seen_ = -1;
  if (doomed_.outcome_unknown()) {
    return host_.Log(SQLITE_IOERR,
                     "outcome unknown: the commit may have been applied; the next "
                     "transaction shows it: " +
                         doomed_.message() + " (" + path_ + ")");
  }
  // Never a BUSY code: that promises that the transaction is still open, and can be committed again.
  return Fail(doomed_, SQLITE_IOERR_WRITE);
}

Status Database::PrepareHeader() {
  if (!dirty_.Has(0)) return OkStatus();
  const Result<char*> edited = dirty_.Edit(0);
  if (!edited.ok()) return edited.status();
  char* const header = *edited;
  if (std::string_view(header, kDatabaseMark.size()) != kDatabaseMark) {
    return {StatusCode::kInvalidArgument, "a volume cannot hold an encrypted database"};
  }
  counter_ = BigEndianAt(header + kCounterAt, 4);
  SetCounter(header, 0);
  // SQLite truncates only after the commit.
  const uint32_t page_size = BigEndianAt(header + kPageSizeAt, 2);
  const uint64_t size =
      uint64_t{BigEndianAt(header + kPageCountAt, 4)} * (page_size == 1 ? 65536 : page_size);
  if (size > 0) size_ = size;
  // An import copies the mark of WAL, and a database with it would not open.
  if (header[kWriteVersionAt] == 2) {
    header[kWriteVersionAt] = header[kWriteVersionAt + 1] = 1;
    seen_ = -1;
  }
  return OkStatus();
}

// words[0] takes the answer. The others are the pragma's name, and its value or null.
int Database::Pragma(char** words) {
  const auto is = [](const char* word, const char* wanted) {
    return word != nullptr && absl::EqualsIgnoreCase(word, wanted);
  };
  std::string answer;
  if (is(words[1], "journal_mode") && is(words[2], "wal")) answer = "delete";
  if (is(words[1], "locking_mode") && is(words[2], "exclusive")) answer = "normal";
  if (is(words[1], "cairn_stats")) {
    const SessionStats stats = session().stats();
    answer = "requests=" + std::to_string(stats.requests) +
             " commits=" + std::to_string(stats.commits) +
             " blocks_sent=" + std::to_string(stats.blocks_sent) +
             " bytes_sent=" + std::to_string(stats.bytes_sent) +
             " bytes_received=" + std::to_string(stats.bytes_received) +
             " shared_blocks=" + std::to_string(stats.shared_blocks) +
             " early_turns=" + std::to_string(stats.early_turns);
  }
  if (answer.empty()) return SQLITE_NOTFOUND;
  words[0] = host_.api.mprintf("%s", answer.c_str());
  return words[0] != nullptr ? SQLITE_OK : SQLITE_NOMEM;
}

int Database::Fail(const Status& error, int otherwise) const {
  int code = otherwise;
  if (error.code() == StatusCode::kPermissionDenied && otherwise != SQLITE_READONLY) {
    code = SQLITE_PERM;
  } else if (error.code() == StatusCode::kResourceExhausted && otherwise == SQLITE_IOERR_WRITE) {
    code = SQLITE_FULL;
  }
  // The messages of TLS name the flags of a member.
  const Status ended = waiting_ != nullptr && IsOutage(error) ? waiting_->EndOfLogin() : OkStatus();
  const std::string text = absl::StrReplaceAll((ended.ok() ? error : ended).message(),
                                               {{"--trusted-ca-file", "cacert"},
                                                {"--client-cert-file", "cert"},
                                                {"--client-key-file", "key"},
                                                {"--initial-advertise-peer-urls", "endpoints"}});
  if (otherwise != SQLITE_CANTOPEN) return host_.Log(code, text + " (" + path_ + ")");
  return host_.Refuse(code, text + " (check the link file " + path_ +
                                " and its members, or write it anew with `cairn volume link`)");
}

}  // namespace cairn::volumes
