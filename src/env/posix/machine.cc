#include "src/env/posix/machine.h"

#include <grp.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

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

Status MakePublicFolder(const std::string& path) {
  PosixFileSystem files;
  if (files.Exists(path)) return OkStatus();
  if (Status s = MakePublicFolder(ParentOf(path)); !s.ok()) return s;
  if (::mkdir(path.c_str(), 0755) != 0 || ::chmod(path.c_str(), 0755) != 0)
    return FileError("make", path, errno);
  return files.SyncDirectory(ParentOf(path));
}

Status MakeFolderFor(const std::string& path, Account account) {
  struct stat facts = {};
  if (::stat(path.c_str(), &facts) == 0 && facts.st_uid == account.user) return OkStatus();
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

}  // namespace cairn::env::posix
