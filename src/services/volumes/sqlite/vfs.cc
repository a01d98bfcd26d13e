#include "src/services/volumes/sqlite/vfs.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <exception>
#include <memory>
#include <set>
#include <string>

#include "src/base/log.h"
#include "src/env/posix/guest_env.h"
#include "src/services/volumes/sqlite/database.h"
#include "src/services/volumes/sqlite/journal.h"
#include "src/services/volumes/sqlite/link_place.h"
#include "src/services/volumes/sqlite/local_file.h"
#include "src/services/volumes/sqlite/participant.h"

namespace cairn::volumes {
namespace {

constexpr char kVfsName[] = "cairn";
constexpr int kOldestSqlite = 3'031'000;  // for the names of a database's journals

// SQLite allocates this for each of our files.
struct FileSlot {
  sqlite3_file base;
  const Host* host;
  OpenFile* file;  // null after an exception
  const char* journal_name;
  const char* wal_name;
};

const Host& HostOfVfs(const sqlite3_vfs* vfs) { return *static_cast<const Host*>(vfs->pAppData); }
FileSlot& SlotOf(sqlite3_file* file) { return *reinterpret_cast<FileSlot*>(file); }

// The names of the open volumes' journals, by address: SQLite passes these very pointers. Guarded by
// ProcessLock. Files of these names may be left from the database that the link has replaced, and
// SQLite must not play them into the volume.
std::set<const char*>& JournalNames() {
  static auto* const names = new std::set<const char*>;
  return *names;
}

bool IsJournalOfVolume(const char* name) {
  const auto lock = env::posix::ProcessLock();
  return JournalNames().contains(name);
}

int LogException(const Host& host, int code, const std::exception& error, const char* consequence) {
  char text[400];  // there may be no memory
  std::snprintf(text, sizeof text, "%s: %s", consequence, error.what());
  return code == SQLITE_CANTOPEN ? host.Refuse(code, text) : host.Log(code, text);
}

// No exception may reach SQLite. One leaves the file in any state, so that ends.
template <class Work>
int Guarded(sqlite3_file* file, Work work) {
  FileSlot& slot = SlotOf(file);
  if (slot.file == nullptr) return SQLITE_IOERR;
  try {
    return work(*slot.file);
  } catch (const std::exception& error) {
    delete std::exchange(slot.file, nullptr);
    // Also without memory: only this code tells a program that its commit may have been applied.
    return LogException(*slot.host, SQLITE_IOERR, error,
                        "open the database again; if this was a commit, its outcome is unknown");
  }
}

int CloseFile(sqlite3_file* file) {
  Guarded(file, [](OpenFile& open) { return open.Close(), SQLITE_OK; });
  FileSlot& slot = SlotOf(file);
  delete std::exchange(slot.file, nullptr);
  if (slot.journal_name == nullptr) return SQLITE_OK;
  const auto lock = env::posix::ProcessLock();
  JournalNames().erase(slot.journal_name);
  JournalNames().erase(slot.wal_name);
  return SQLITE_OK;
}

constexpr sqlite3_io_methods FileMethods() {
  sqlite3_io_methods methods{};
  methods.iVersion = 1;  // no shared memory, and no mapping
  methods.xClose = CloseFile;
  methods.xRead = [](sqlite3_file* file, void* to, int count, sqlite3_int64 at) {
    return Guarded(file, [&](OpenFile& f) { return f.Read(static_cast<char*>(to), count, at); });
  };
  methods.xWrite = [](sqlite3_file* file, const void* from, int count, sqlite3_int64 at) {
    const auto* bytes = static_cast<const char*>(from);
    return Guarded(file, [&](OpenFile& f) { return f.Write(bytes, count, at); });
  };
  methods.xTruncate = [](sqlite3_file* file, sqlite3_int64 size) {
    return Guarded(file, [&](OpenFile& f) { return f.Truncate(size); });
  };
  methods.xSync = [](sqlite3_file*, int) { return SQLITE_OK; };
  methods.xFileSize = [](sqlite3_file* file, sqlite3_int64* size) {
    return Guarded(file, [&](OpenFile& f) {
      *size = static_cast<sqlite3_int64>(f.size());
      return SQLITE_OK;
    });
  };
  methods.xLock = [](sqlite3_file* file, int level) {
    return Guarded(file, [&](OpenFile& f) { return f.Lock(level); });
  };
  methods.xUnlock = [](sqlite3_file* file, int level) {
    return Guarded(file, [&](OpenFile& f) { return f.Unlock(level); });
  };
  methods.xCheckReservedLock = [](sqlite3_file*, int* held) {
    *held = 0;
    return SQLITE_OK;
  };
  methods.xFileControl = [](sqlite3_file* file, int what, void* argument) {
    return Guarded(file, [&](OpenFile& f) { return f.Control(what, argument); });
  };
  methods.xSectorSize = [](sqlite3_file*) { return 512; };
  methods.xDeviceCharacteristics = [](sqlite3_file*) {
    return SQLITE_IOCAP_POWERSAFE_OVERWRITE | SQLITE_IOCAP_SAFE_APPEND | SQLITE_IOCAP_SEQUENTIAL;
  };
  return methods;
}
constexpr sqlite3_io_methods kFileMethods = FileMethods();

// The contents of a file that the system's VFS has opened, or nothing if it is no link. We must not
// open it ourselves: closing it would drop all locks that the process has on a real database.
std::optional<std::string> LinkIn(sqlite3_file* file) {
  sqlite3_int64 size = 0;
  if (file->pMethods->xFileSize(file, &size) != SQLITE_OK) return std::nullopt;
  std::string text;
  const auto read = [&](size_t most) {
    text.resize(std::min(static_cast<size_t>(size), most));
    return !text.empty() &&
           file->pMethods->xRead(file, text.data(), static_cast<int>(text.size()), 0) == SQLITE_OK;
  };
  if (!read(kDatabaseMark.size()) || text == kDatabaseMark) return std::nullopt;
  if (!read(kMaxLinkBytes + 2) || !IsLink(text)) return std::nullopt;
  return text;
}

void CloseSystemFile(sqlite3_file* file) {
  if (file->pMethods != nullptr) file->pMethods->xClose(file);
  file->pMethods = nullptr;
}

// The name that SQLite has resolved last. It may be a symbolic link, which a program can move too.
thread_local std::array<char, 1024> given_name;

// The names under which a program knows the database that SQLite opens now.
std::set<std::string> NamesOfDatabase(const std::string& name) {
  const std::string given = given_name.data();
  given_name[0] = '\0';
  if (given.empty() || env::posix::RealPath(given) != name) return {name};
  return {name, given};
}

// Links also come from editors and older releases. In a folder that we cannot write to, the program
// cannot move the link either.
void MarkAsVolume(const std::set<std::string>& names) {
  env::posix::PosixFileSystem files;
  for (const std::string& name : names) {
    if (files.Exists(MarkerOf(name))) continue;
    const auto marker = files.Open(MarkerOf(name), env::OpenMode::kCreateNew);
    if (marker.ok()) static_cast<void>((*marker)->WriteAt(0, kMarkerText));
  }
}

// Programs move a database away when it does not open, or remove it for a reset. They must not go on
// with a local file then. `flags` and the result are those of xOpen.
int OpenUnlessMarked(const Host& host, const std::set<std::string>& names, const char* name,
                     sqlite3_file* file, int flags, int* opened, std::optional<std::string>* link) {
  const auto marked = std::ranges::find_if(names, [](const std::string& each) {
    return env::posix::PosixFileSystem().Exists(MarkerOf(each));
  });
  if (marked != names.end()) flags &= ~SQLITE_OPEN_CREATE;
  const int code = host.system.xOpen(&host.system, name, file, flags, opened);
  if (code == SQLITE_OK) *link = LinkIn(file);
  if (*link || marked == names.end()) return code;
  CloseSystemFile(file);
  return host.Refuse(SQLITE_CANTOPEN,
                     *marked + " was a link file of a volume, and now none can be read " +
                         "there; put it back with `cairn volume link`, or remove " +
                         MarkerOf(*marked) + " to use a local database");
}

int OpenAnyFile(const Host& host, const char* name, sqlite3_file* file, int flags, int* opened) {
  if ((flags & (SQLITE_OPEN_MAIN_JOURNAL | SQLITE_OPEN_WAL)) != 0 && IsJournalOfVolume(name)) {
    if ((flags & SQLITE_OPEN_WAL) != 0) return host.Log(SQLITE_CANTOPEN, "a volume has no WAL");
    SlotOf(file) = {{&kFileMethods}, &host, new Journal(host, name), nullptr, nullptr};
    if (opened != nullptr) *opened = flags;
    return SQLITE_OK;
  }
  if (name == nullptr || (flags & SQLITE_OPEN_MAIN_DB) == 0) {
    const int code = host.system.xOpen(&host.system, name, file, flags, opened);
    if (code == SQLITE_OK && (flags & SQLITE_OPEN_WAL) != 0) WatchLocalWal(host, name, file);
    return code;
  }
  const std::set<std::string> names = NamesOfDatabase(name);
  std::optional<std::string> link;
  int granted = 0;
  const int code = OpenUnlessMarked(host, names, name, file, flags, &granted, &link);
  if (opened != nullptr) *opened = granted;
  if (!link) {
    if (code == SQLITE_OK) WatchLocalDatabase(host, name, file);
    return code;
  }
  CloseSystemFile(file);
  const bool writable = (granted & SQLITE_OPEN_READONLY) == 0;
  if (const Status place = CheckPlace(name, names, *link, writable); !place.ok())
    return host.Refuse(SQLITE_CANTOPEN, place.message());
  MarkAsVolume(names);
  const bool immutable = host.api.uri_boolean(name, "immutable", 0) != 0;
  if (!immutable && host.api.uri_boolean(name, "nolock", 0) != 0) {
    return host.Refuse(SQLITE_CANTOPEN,
                       "remove nolock from the URI: without locks, a connection would never see "
                       "the commits of others (" +
                           std::string(name) + ")");
  }
  auto database = std::make_unique<Database>(host, name, file);
  if (const int failure = database->Open(*link, immutable, writable); failure != SQLITE_OK)
    return failure;
  if (database->read_only()) {
    flags = (flags & ~(SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE)) | SQLITE_OPEN_READONLY;
  }
  if (opened != nullptr) *opened = flags;
  FileSlot& slot = SlotOf(file) = {{&kFileMethods},
                                   &host,
                                   database.release(),
                                   host.api.filename_journal(name),
                                   host.api.filename_wal(name)};
  const auto lock = env::posix::ProcessLock();
  JournalNames().insert({slot.journal_name, slot.wal_name});
  return SQLITE_OK;
}

int DeleteFile(const Host& host, const char* name, int sync) {
  if (IsJournalOfVolume(name)) return SQLITE_OK;
  sqlite3_file* const volume = Participant::WaitingFor(name);
  if (volume == nullptr) return host.system.xDelete(&host.system, name, sync);
  const int code = volume->pMethods->xFileControl(volume, SQLITE_FCNTL_COMMIT_PHASETWO, nullptr);
  // No other file has changed, so the outcome does not depend on the super-journal.
  if (code == SQLITE_OK) host.system.xDelete(&host.system, name, /*syncDir=*/0);
  return code;
}

// Calls the same function of the system's VFS.
template <auto kFunction, class... Arguments>
auto PassOn(sqlite3_vfs* vfs, Arguments... arguments) {
  sqlite3_vfs& system = HostOfVfs(vfs).system;
  return (system.*kFunction)(&system, arguments...);
}

template <auto kFunction>
void PassOnIfThere(Host& host) {
  if (host.system.*kFunction == nullptr) return;
  host.vfs.*kFunction = [](sqlite3_vfs* vfs, auto... arguments) {
    return PassOn<kFunction>(vfs, arguments...);
  };
}

void FillVfs(Host& host) {
  sqlite3_vfs& vfs = host.vfs;
  vfs.iVersion = std::min(host.system.iVersion, 2);
  vfs.szOsFile = std::max<int>(host.system.szOsFile, sizeof(FileSlot));
  vfs.mxPathname = host.system.mxPathname;
  vfs.zName = kVfsName;
  vfs.pAppData = &host;
  vfs.xOpen = [](sqlite3_vfs* self, const char* name, sqlite3_file* file, int flags, int* opened) {
    file->pMethods = nullptr;
    try {
      return OpenAnyFile(HostOfVfs(self), name, file, flags, opened);
    } catch (const std::exception& error) {
      CloseSystemFile(file);
      return LogException(HostOfVfs(self), SQLITE_CANTOPEN, error, "cannot open a file");
    }
  };
  vfs.xDelete = [](sqlite3_vfs* self, const char* name, int sync) {
    return DeleteFile(HostOfVfs(self), name, sync);
  };
  vfs.xAccess = [](sqlite3_vfs* self, const char* name, int flags, int* yes) {
    *yes = 0;
    return IsJournalOfVolume(name) ? SQLITE_OK
                                   : PassOn<&sqlite3_vfs::xAccess>(self, name, flags, yes);
  };
  vfs.xSleep = [](sqlite3_vfs* self, int micros) {
    return Database::SleepInQueue(env::microseconds(micros))
               ? micros
               : PassOn<&sqlite3_vfs::xSleep>(self, micros);
  };
  vfs.xFullPathname = [](sqlite3_vfs* self, const char* name, int room, char* to) {
    std::snprintf(given_name.data(), given_name.size(), "%s", name);
    return PassOn<&sqlite3_vfs::xFullPathname>(self, name, room, to);
  };
  PassOnIfThere<&sqlite3_vfs::xDlOpen>(host);
  PassOnIfThere<&sqlite3_vfs::xDlError>(host);
  PassOnIfThere<&sqlite3_vfs::xDlSym>(host);
  PassOnIfThere<&sqlite3_vfs::xDlClose>(host);
  PassOnIfThere<&sqlite3_vfs::xRandomness>(host);
  PassOnIfThere<&sqlite3_vfs::xCurrentTime>(host);
  PassOnIfThere<&sqlite3_vfs::xGetLastError>(host);
  if (vfs.iVersion >= 2) PassOnIfThere<&sqlite3_vfs::xCurrentTimeInt64>(host);
}

// TLS warns of certificates. That must not go to the program's standard error.
void SendLogTo(const Host& host) {
  const auto sink = [&host](log::Level, std::string_view message,
                            std::span<const log::Field> fields) {
    std::string line(message);
    for (const log::Field& field : fields) line += "; " + field.value;
    host.Log(SQLITE_WARNING, line);
  };
  log::SetSink(sink, log::Level::kWarn);
}

}  // namespace

const char* InstallVfs(const sqlite3_api_routines& api) noexcept {
  if (api.libversion_number() < kOldestSqlite) return "volumes need SQLite 3.31 or later";
  try {
    const auto lock = env::posix::ProcessLock();
    if (api.vfs_find(kVfsName) != nullptr) return nullptr;
    sqlite3_vfs* const system = api.vfs_find(nullptr);
    if (system == nullptr) return "this SQLite has no VFS for other files";
    auto* const host = new Host{api, *system, {}};
    FillVfs(*host);
    if (static bool first = true; std::exchange(first, false)) SendLogTo(*host);
    JournalNames();  // so that looking into it cannot fail later
    return api.vfs_register(&host->vfs, /*makeDflt=*/1) == SQLITE_OK ? nullptr
                                                                     : "SQLite refuses the VFS";
  } catch (const std::exception&) {
    return "out of memory";
  }
}

}  // namespace cairn::volumes
