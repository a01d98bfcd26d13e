// All that libcairn-sqlite.so exports: the start of the extension, and for LD_PRELOAD the three
// functions that open a database, and dlsym.
#include <dlfcn.h>

#include <atomic>
#include <stdexcept>
#include <string>
#include <string_view>

#include "src/services/volumes/sqlite/vfs.h"

namespace cairn::volumes {
namespace {

// Wrappers of malloc come here before any constructor has run, so it takes no lock.
auto SystemDlsym() {
  static std::atomic<void*> found;
  if (found == nullptr) found = ::dlvsym(RTLD_NEXT, "dlsym", "GLIBC_2.34");
  return reinterpret_cast<void* (*)(void*, const char*) noexcept>(found.load());
}

// The volatile prevents a jump at its end, because RTLD_NEXT must count from this library.
template <class Function>
Function* FindIn(void* module, const char* name) {
  void* volatile found = SystemDlsym()(module, name);
  return reinterpret_cast<Function*>(found);
}

// The SQLite that a caller would get without us.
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

  void* handle() const { return module_ != nullptr ? module_ : RTLD_NEXT; }

 private:
  void* module_ = nullptr;
};

int StartByItself(sqlite3*, char**, const sqlite3_api_routines* api) {
  if (api == nullptr) return SQLITE_OK;  // built without extensions
  if (const char* failure = InstallVfs(*api)) api->log(SQLITE_ERROR, "cairn: %s", failure);
  return SQLITE_OK;
}

// SQLite gives the table of its functions only to an extension, when it opens a database.
void InstallIn(void* module) {
  const auto find = FindIn<decltype(sqlite3_vfs_find)>(module, "sqlite3_vfs_find");
  if (find == nullptr) return;
  if (sqlite3_vfs* const ours = find("cairn")) {
    // After sqlite3_shutdown, SQLite makes its own VFS the default again.
    if (find(nullptr) != find("unix")) return;
    const auto add = FindIn<decltype(sqlite3_vfs_register)>(module, "sqlite3_vfs_register");
    if (add != nullptr) add(ours, /*makeDflt=*/1);
    return;
  }
  const auto extend = FindIn<decltype(sqlite3_auto_extension)>(module, "sqlite3_auto_extension");
  const auto open = FindIn<decltype(sqlite3_open_v2)>(module, "sqlite3_open_v2");
  const auto close = FindIn<decltype(sqlite3_close)>(module, "sqlite3_close");
  if (extend == nullptr || open == nullptr || close == nullptr) return;
  // We keep pointers into this SQLite, but Apache unloads PHP's modules at each reload.
  if (Dl_info info; ::dladdr(reinterpret_cast<void*>(find), &info) != 0)
    ::dlopen(info.dli_fname, RTLD_LAZY | RTLD_NOLOAD);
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
  const auto open = FindIn<int(Name, sqlite3**, More...)>(sqlite.handle(), function);
  if (open == nullptr) {
    *database = nullptr;
    return SQLITE_CANTOPEN;
  }
  InstallIn(sqlite.handle());
  return open(name, database, more...);
}

// Two kinds of caller never reach our sqlite3_open. ctypes and its like look it up in SQLite's own
// handle. PHP loads modules with RTLD_DEEPBIND, and then looks up their get_module.
[[gnu::noinline]] void NoticeLookup(void* module, std::string_view name) noexcept {
  if (name.starts_with("sqlite3_open") || name == "get_module") InstallIn(module);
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

// It must end in a jump, because glibc takes the meaning of RTLD_NEXT from the return address.
void* dlsym(void* handle, const char* name) noexcept {
  if (handle != RTLD_DEFAULT && handle != RTLD_NEXT) cairn::volumes::NoticeLookup(handle, name);
  return cairn::volumes::SystemDlsym()(handle, name);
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
