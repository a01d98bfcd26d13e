// Installation: the files and service of a member, data node or worker on this machine.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/env/posix/child.h"
#include "src/env/posix/file.h"
#include "src/env/posix/machine.h"
#include "src/operations/setup/layout.h"
#include "src/operations/trust/folder.h"
#include "src/services/frontend/command.h"
#include "src/services/frontend/config/address.h"

namespace cairn::setup {

// What the operator has chosen.
struct Machine {
  std::string prefix;  // before all paths. With one, there are no other users and no systemd
  std::string name = {}, address = {}, zone = {}, master_key_file = {};
  std::vector<std::string> disks = {};
  bool starts = true, has_worker = true, gets_member = false;
  bool checks = true;  // false: only those without which the processes could not start
};

// Reads --prefix.
Result<Machine> MachineAt(const frontend::Invocation& call);
// Keeps another `cairn init`, `join` or `leave` out.
Result<std::unique_ptr<env::FileLock>> LockMachine(env::FileSystem& files, const Machine& machine);

// For this program as a child.
env::posix::ChildOptions OwnProgram(std::vector<std::string> arguments);
// Nothing: it still runs.
std::optional<env::posix::ChildExit> AwaitChild(env::posix::Child& child, env::Duration timeout);
// Asks it to end. If it does not, its destructor kills it.
void EndChild(env::posix::Child& child);
void Pause(env::Duration time);

// For what a machine may lack, such as the files of an unfinished installation.
inline std::string OrEmpty(const Result<std::string>& text) { return text.ok() ? *text : ""; }

// Flags and their values.
using Settings = std::vector<std::pair<std::string, std::string>>;

class Installation : public Layout {
 public:
  // Both outlive it.
  Installation(env::FileSystem& files, const Machine& machine, pki::Role role);

  // Call it before the other steps. It changes nothing.
  Status FindUser();
  Status MakeFolders() const;
  // Without those for the first start.
  Settings MemberSettings() const;
  // These write to /etc. The configuration file comes last, so it marks a finished installation.
  Status WriteClientFiles() const;
  Status FinishMember(Settings settings) const;
  Status FinishNode(const std::string& node_token) const;

  // For the next boot. Without systemd, it does nothing.
  Status Enable() const;
  // Waits until it serves, but not for ever. Without systemd, it prints the command instead.
  Status Start(bool restart) const;
  // For good, and also a process that was started by hand. That one holds `lock_file`.
  Status Stop(const std::string& lock_file) const;

  config::Runs process() const;
  bool finished() const { return files_.Exists(config_file()); }
  // Write to these two only as account().
  std::vector<std::string> disks() const;
  const pki::Folder& pki() const { return pki_; }
  env::posix::Account account() const { return account_; }

 private:
  bool HasSystemd() const;
  Settings::value_type AddressSetting() const;
  Settings CommonSettings() const;

  env::FileSystem& files_;
  const Machine& machine_;
  const pki::Folder pki_;
  env::posix::Account account_ = env::posix::OwnAccount();
};

}  // namespace cairn::setup
