// What a command that sets a machine up needs of it: its addresses, users and processes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/posix/descriptor.h"

namespace cairn::env::posix {

// Those of the interfaces that are up, without loopback.
std::vector<std::string> OwnIpv4Addresses();
// The IP address from which this machine would reach `host`. It sends nothing there.
std::optional<std::string> AddressTowards(const std::string& host);

struct Account {
  uint32_t user = 0, group = 0;
};
Account OwnAccount();
std::optional<Account> FindAccount(const std::string& name);

// While it lives, the process and the programs that it starts have only this account's rights. So
// root follows no link that the account has put into its folders. Only root may name another account.
class ActingAs {
 public:
  explicit ActingAs(Account account);
  ActingAs(const ActingAs&) = delete;
  ActingAs& operator=(const ActingAs&) = delete;
  ~ActingAs();

 private:
  const Account before_ = OwnAccount();
};

// False if the path is missing.
bool BelongsTo(const std::string& path, Account account);
// Everybody may read the folders that it makes, whatever the umask.
Status MakePublicFolder(const std::string& path);
// Makes a folder for this account alone. One of another owner must be empty.
Status MakeFolderFor(const std::string& path, Account account);
// As ReplaceFile, but everybody may read it.
Status ReplacePublicFile(const std::string& path, const std::string& contents);

// A file for code that wants a path. It is on no disk, and goes with this object.
class MemoryFile {
 public:
  explicit MemoryFile(const std::string& contents = "");

  int descriptor() const { return file_.get(); }
  // Only for this process.
  std::string path() const { return "/proc/self/fd/" + std::to_string(file_.get()); }

 private:
  const Descriptor file_;
};

// The id of a process that has this file from FileSystem::Lock, as far as this process may see.
std::optional<int> HolderOf(const std::string& lock_file);
// Sends it SIGTERM. False: there is none.
bool TerminateHolderOf(const std::string& lock_file);

}  // namespace cairn::env::posix
