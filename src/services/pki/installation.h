// Installation: the files, ports and service of a member, data node or worker on this machine. The
// paths are those of the units in packaging/.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "src/env/posix/file.h"
#include "src/env/posix/machine.h"
#include "src/services/pki/folder.h"

namespace cairn::pki {

inline constexpr char kPeerPort[] = "2380";

// What the operator has chosen.
struct Machine {
  std::string prefix;  // before all paths. With one, there are no other users and no systemd
  std::string name, address, zone;
  std::vector<std::string> disks;
  bool starts = true, has_worker = true, gets_member = false;
};

// Flags and their values.
using Settings = std::vector<std::pair<std::string, std::string>>;

class Installation {
 public:
  // Both outlive it.
  Installation(env::FileSystem& files, const Machine& machine, Role role);

  // Finds its user, and makes its folders. Call it before the other steps.
  Status Prepare();
  Status CheckPorts() const;
  // Without --initial-cluster-state.
  Settings MemberSettings(const std::string& other_members, int64_t lifetime_seconds) const;
  // These write to /etc. The configuration file comes last, so it marks a finished installation.
  Status FinishMember(Settings settings, const std::string& authorities) const;
  Status FinishNode(const std::string& node_token) const;
  // Waits until it serves. Without systemd, it prints the command instead.
  Status Start(bool restart) const;

  bool finished() const { return files_.Exists(config_file_); }
  const std::string& config_file() const { return config_file_; }
  std::string EtcFile(const std::string& name) const {
    return machine_.prefix + "/etc/cairn/" + name;
  }
  // Use these three only as account().
  const std::string& home() const { return home_; }
  std::string data_dir() const { return home_ + "/data"; }
  const Folder& pki() const { return pki_; }
  env::posix::Account account() const { return account_; }

 private:
  Settings::value_type AddressSetting() const;
  Settings CommonSettings() const;
  Status WriteClientFiles() const;

  env::FileSystem& files_;
  const Machine& machine_;
  const Role role_;
  const std::string unit_, home_, config_file_;
  const Folder pki_;
  env::posix::Account account_ = env::posix::OwnAccount();
};

}  // namespace cairn::pki
