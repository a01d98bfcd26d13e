// All that libcairn-sqlite.so exports: the start of the extension, and for LD_PRELOAD the three
// functions that open a database.
#include <dlfcn.h>

#include <stdexcept>
#include <string>

#include "src/services/volumes/sqlite/vfs.h"

namespace cairn::volumes {
namespace {

// Finds functions in the SQLite that a caller would get without us.
class CallersSqlite {
 public:
  // A module that was loaded with dlopen, such as Python's, may be the only one that sees its SQLite.
  explicit CallersSqlite(const void* caller) {
    Dl_info info;
    if (::dlsym(RTLD_NEXT, "sqlite3_open_v2") != nullptr || ::dladdr(caller, &info) == 0) return;
    module_ = ::dlopen(info.dli_fname, RTLD_LAZY | RTLD_NOLOAD);
    if (module_ != nullptr && ::dlsym(module_, "sqlite3_close") != nullptr) return;
    // The caller has jumped here at its end, so the address is that of its own caller.
    if (module_ != nullptr) ::dlclose(module_);
    module_ = ::dlopen("libsqlite3.so.0", RTLD_LAZY | RTLD_NOLOAD);
  }
  CallersSqlite(const CallersSqlite&) = delete;
  CallersSqlite& operator=(const CallersSqlite&) = delete;
  ~CallersSqlite() {
    if (module_ != nullptr) ::dlclose(module_);
  }

  template <class Function>
  Function* Find(const char* name) const {
    return reinterpret_cast<Function*>(::dlsym(module_ != nullptr ? module_ : RTLD_NEXT, name));
  }

 private:
  void* module_ = nullptr;
};

int StartByItself(sqlite3*, char**, const sqlite3_api_routines* api) {
  if (api == nullptr) return SQLITE_OK;  // built without extensions
  if (const char* failure = InstallVfs(*api)) api->log(SQLITE_ERROR, "cairn: %s", failure);
  return SQLITE_OK;
}

// SQLite gives the table of its functions only to an extension, when it opens a database.
void InstallIn(const CallersSqlite& sqlite) {
  const auto find = sqlite.Find<decltype(sqlite3_vfs_find)>("sqlite3_vfs_find");
  if (find == nullptr || find("cairn") != nullptr) return;
  const auto extend = sqlite.Find<decltype(sqlite3_auto_extension)>("sqlite3_auto_extension");
  const auto open = sqlite.Find<decltype(sqlite3_open_v2)>("sqlite3_open_v2");
  const auto close = sqlite.Find<decltype(sqlite3_close)>("sqlite3_close");
  if (extend == nullptr || open == nullptr || close == nullptr) return;
  // It stays registered, because another thread may be here too. Once is enough to be known.
  extend(reinterpret_cast<void (*)()>(StartByItself));
  sqlite3* database = nullptr;
  open(":memory:", &database, SQLITE_OPEN_READWRITE, nullptr);
  close(database);
}

template <class Name, class... More>
int OpenForCaller(const void* caller, const char* function, Name name, sqlite3** database,
                  More... more) {
  const CallersSqlite sqlite(caller);
  const auto open = sqlite.Find<int(Name, sqlite3**, More...)>(function);
  if (open == nullptr) {
    *database = nullptr;
    return SQLITE_CANTOPEN;
  }
  InstallIn(sqlite);
  return open(name, database, more...);
}

}  // namespace

// The linker puts this in the place of base::CheckFailed. A broken invariant then ends one
// connection, and not the user's program.
[[noreturn]] void ThrowFailedCheck(const char* file, int line, const char* expression,
                                   const std::string& detail) asm(CAIRN_FAILED_CHECK);
void ThrowFailedCheck(const char* file, int line, const char* expression,
                      const std::string& detail) {
  throw std::logic_error(std::string(file) + ":" + std::to_string(line) + ": " + expression + " " +
                         detail);
}

}  // namespace cairn::volumes

extern "C" {

int sqlite3_extension_init(sqlite3*, char** error, const sqlite3_api_routines* api) {
  const char* const failure = cairn::volumes::InstallVfs(*api);
  if (failure == nullptr) return SQLITE_OK_LOAD_PERMANENTLY;
  *error = api->mprintf("cairn: %s", failure);
  return SQLITE_ERROR;
}

int sqlite3_open(const char* filename, sqlite3** ppDb) {
  return cairn::volumes::OpenForCaller(__builtin_return_address(0), __func__, filename, ppDb);
}

int sqlite3_open16(const void* filename, sqlite3** ppDb) {
  return cairn::volumes::OpenForCaller(__builtin_return_address(0), __func__, filename, ppDb);
}

int sqlite3_open_v2(const char* filename, sqlite3** ppDb, int flags, const char* zVfs) {
  return cairn::volumes::OpenForCaller(__builtin_return_address(0), __func__, filename, ppDb, flags,
                                       zVfs);
}

}  // extern "C"
