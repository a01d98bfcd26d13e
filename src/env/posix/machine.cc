#include "src/env/posix/machine.h"

#include <grp.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <pwd.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <csignal>
#include <filesystem>
#include <fstream>

#include "src/base/invalid.h"
#include "src/env/posix/address.h"
#include "src/env/posix/descriptor.h"
#include "src/env/posix/error.h"
#include "src/env/posix/file.h"

namespace cairn::env::posix {
namespace {

std::string NumericHost(const sockaddr* address, socklen_t length) {
  char host[NI_MAXHOST] = {};
  ::getnameinfo(address, length, host, sizeof host, nullptr, 0, NI_NUMERICHOST);
  return host;
}

std::vector<std::string> NamesOrNone(const std::string& folder) {
  Result<std::vector<std::string>> names = PosixFileSystem().List(folder);
  return names.ok() ? *std::move(names) : std::vector<std::string>();
}

// `folder` is such as /proc/123. Links are compared as text, because a stat of the process's other files
// could hang on a dead mount.
bool HoldsLockOn(const std::string& folder, const std::string& file) {
  for (const std::string& fd : NamesOrNone(folder + "/fd")) {
    std::error_code gone;
    if (std::filesystem::read_symlink(folder + "/fd/" + fd, gone) != file) continue;
    // The same path may be another file in a container.
    if (!std::filesystem::equivalent(folder + "/fd/" + fd, file, gone)) continue;
    std::ifstream facts(folder + "/fdinfo/" + fd);
    for (std::string line; std::getline(facts, line);) {
      if (line.starts_with("lock:")) return true;
    }
  }
  return false;
}

}  // namespace

std::vector<std::string> OwnIpv4Addresses() {
  std::vector<std::string> found;
  ifaddrs* list = nullptr;
  if (::getifaddrs(&list) != 0) return found;
  for (const ifaddrs* each = list; each != nullptr; each = each->ifa_next) {
    if (each->ifa_addr != nullptr && each->ifa_addr->sa_family == AF_INET &&
        (each->ifa_flags & (IFF_UP | IFF_LOOPBACK)) == IFF_UP) {
      found.push_back(NumericHost(each->ifa_addr, sizeof(sockaddr_in)));
    }
  }
  ::freeifaddrs(list);
  return found;
}

std::optional<std::string> AddressTowards(const std::string& host) {
  const auto targets = ResolveName({.unix_path = "", .host = host, .port = "9"});
  if (!targets.ok()) return std::nullopt;
  for (const SocketAddress& target : *targets) {
    const Descriptor probe(::socket(target.family(), SOCK_DGRAM | SOCK_CLOEXEC, 0));
    SocketAddress own{.length = sizeof(sockaddr_storage)};
    if (::connect(probe.get(), target.get(), target.length) == 0 &&
        ::getsockname(probe.get(), own.get(), &own.length) == 0) {
      return NumericHost(own.get(), own.length);
    }
  }
  return std::nullopt;
}

Account OwnAccount() { return {::geteuid(), ::getegid()}; }

std::optional<Account> FindAccount(const std::string& name) {
  const passwd* const entry = ::getpwnam(name.c_str());
  if (entry == nullptr) return std::nullopt;
  return Account{entry->pw_uid, entry->pw_gid};
}

// The saved ids are the way back. A program does not inherit them.
ActingAs::ActingAs(Account account) {
  if (account.user == before_.user) return;
  const bool done = ::setgroups(0, nullptr) == 0 &&
                    ::setresgid(account.group, account.group, before_.group) == 0 &&
                    ::setresuid(account.user, account.user, before_.user) == 0;
  CHECK(done, "cannot change the user");
}

ActingAs::~ActingAs() {
  const auto [user, group] = before_;
  const bool done = ::setresuid(user, user, user) == 0 && ::setresgid(group, group, group) == 0;
  CHECK(done, "cannot change the user back");
}

bool BelongsTo(const std::string& path, Account account) {
  struct stat facts = {};
  return ::stat(path.c_str(), &facts) == 0 && facts.st_uid == account.user;
}

Status MakePublicFolder(const std::string& path) {
  PosixFileSystem files;
  if (files.Exists(path)) return OkStatus();
  if (Status s = MakePublicFolder(ParentOf(path)); !s.ok()) return s;
  if (::mkdir(path.c_str(), 0755) != 0 || ::chmod(path.c_str(), 0755) != 0)
    return FileError("make", path, errno);
  return files.SyncDirectory(ParentOf(path));
}

Status MakeFolderFor(const std::string& path, Account account) {
  if (BelongsTo(path, account)) return OkStatus();
  if (Status s = MakePublicFolder(path); !s.ok()) return s;
  Result<std::vector<std::string>> names = PosixFileSystem().List(path);
  if (!names.ok()) return names.status();
  std::erase(*names, "lost+found");
  if (!names->empty()) return Invalid(path + " has files of another user; it must be empty");
  if (::chmod(path.c_str(), 0700) != 0 || ::chown(path.c_str(), account.user, account.group) != 0)
    return FileError("change the owner of", path, errno);
  return OkStatus();
}

Status ReplacePublicFile(const std::string& path, const std::string& contents) {
  PosixFileSystem files;
  const std::string beside = path + ".next";
  if (Status s = MakePublicFolder(ParentOf(path)); !s.ok()) return s;
  if (Status s = ReplaceFile(files, beside, contents); !s.ok()) return s;
  if (::chmod(beside.c_str(), 0644) != 0) return FileError("change the mode of", beside, errno);
  if (Status s = files.Rename(beside, path); !s.ok()) return s;
  return files.SyncDirectory(ParentOf(path));
}

// After a failure, its reader gets the error.
MemoryFile::MemoryFile(const std::string& contents) : file_(::memfd_create("cairn", MFD_CLOEXEC)) {
  [[maybe_unused]] const ssize_t written = ::write(file_.get(), contents.data(), contents.size());
}

// The system names no process for such a lock, because it belongs to an open file.
std::optional<int> HolderOf(const std::string& lock_file) {
  PosixFileSystem files;
  if (!files.Exists(lock_file)) return std::nullopt;
  const std::string file = RealPath(lock_file);
  for (const std::string& name : NamesOrNone("/proc")) {
    int id = 0;
    std::from_chars(name.data(), name.data() + name.size(), id);
    if (id > 0 && HoldsLockOn("/proc/" + name, file)) return id;
  }
  return std::nullopt;
}

bool TerminateHolderOf(const std::string& lock_file) {
  const std::optional<int> holder = HolderOf(lock_file);
  if (holder) ::kill(*holder, SIGTERM);
  return holder.has_value();
}

}  // namespace cairn::env::posix
