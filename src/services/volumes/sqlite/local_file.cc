#include "src/services/volumes/sqlite/local_file.h"

#include <cstddef>
#include <cstring>
#include <memory>
#include <utility>

#include "src/services/volumes/sqlite/participant.h"

namespace cairn::volumes {
namespace {

// The file points to the base, which is a copy of its own methods.
struct LocalFile : sqlite3_io_methods {
  const Host* host = nullptr;
  const sqlite3_io_methods* system = nullptr;
  Participant* database = nullptr;
  std::unique_ptr<Participant> owned;  // null in a WAL
};

const LocalFile& LocalFileOf(sqlite3_file* file) {
  return *static_cast<const LocalFile*>(file->pMethods);
}

int CloseLocal(sqlite3_file* file) {
  const std::unique_ptr<const LocalFile> local(&LocalFileOf(file));
  file->pMethods = local->system;
  return local->system->xClose(file);
}

int WriteLocal(sqlite3_file* file, const void* from, int count, sqlite3_int64 at) {
  const LocalFile& local = LocalFileOf(file);
  const bool for_good = local.owned == nullptr || !local.database->has_journal();
  if (for_good && !local.database->MayWriteForGood())
    return local.host->Refuse(SQLITE_IOERR_WRITE, kSeveralDatabases);
  return local.system->xWrite(file, from, count, at);
}

// SQLite also syncs after it has played a crashed program's journal. That is no change of ours.
int UnlockLocal(sqlite3_file* file, int level) {
  const LocalFile& local = LocalFileOf(file);
  local.database->Reset();
  return local.system->xUnlock(file, level);
}

int ControlLocal(sqlite3_file* file, int what, void* argument) {
  const LocalFile& local = LocalFileOf(file);
  local.database->Observe(what, argument);
  if (what == SQLITE_FCNTL_SYNC && !local.database->MaySync())
    return local.host->Refuse(SQLITE_IOERR_WRITE, kSeveralDatabases);
  return local.system->xFileControl(file, what, argument);
}

LocalFile& Intercept(const Host& host, sqlite3_file* file, Participant* database) {
  auto* const local = new LocalFile();
  const int version = file->pMethods->iVersion;
  const size_t bytes = version < 2   ? offsetof(sqlite3_io_methods, xShmMap)
                       : version < 3 ? offsetof(sqlite3_io_methods, xFetch)
                                     : sizeof(sqlite3_io_methods);
  std::memcpy(static_cast<sqlite3_io_methods*>(local), file->pMethods, bytes);
  local->xClose = CloseLocal;
  local->xWrite = WriteLocal;
  local->host = &host;
  local->database = database;
  local->system = std::exchange(file->pMethods, local);
  return *local;
}

}  // namespace

void WatchLocalDatabase(const Host& host, const char* name, sqlite3_file* file) {
  auto database = std::make_unique<Participant>(Participant::Kind::kLocal, name, file);
  LocalFile& local = Intercept(host, file, database.get());
  local.owned = std::move(database);
  local.xUnlock = UnlockLocal;
  local.xFileControl = ControlLocal;
}

void WatchLocalWal(const Host& host, const char* name, sqlite3_file* file) {
  if (Participant* const database = Participant::OwnerOf(host, name))
    Intercept(host, file, database);
}

}  // namespace cairn::volumes
