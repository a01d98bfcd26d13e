// Checks: what `cairn init` and `cairn join` try before they change anything. No check leaves a file, and each
// error names its cause and what to do.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/env/posix/real_env.h"
#include "src/operations/setup/installation.h"
#include "src/operations/trust/check_protocol.h"

namespace cairn::setup {

class Checks {
 public:
  // All outlive it. `parts` know their users. The first is the member or node for which the token is.
  Checks(const Machine& machine, std::vector<const Installation*> parts)
      : machine_(machine), parts_(std::move(parts)) {}

  // The clock, the ports, the folders and the sandbox. The ports then stay open, for the member to try.
  Status OfMachine();
  void ClosePorts() { listeners_.clear(); }
  pki::CheckRequest Request(const pki::JoinToken& token) const;
  // The clocks, the ports in both directions, and whose the disks are.
  Status OfAnswer(const pki::CheckAnswer& answer);
  // Disks that have been in use must be of this store. For 0, all must be empty.
  Status OfDisks(uint64_t store);
  // `id` is that of the cluster's key, empty if it has none, and not set if that is unknown. Returns the
  // path for the member's settings, which may be empty.
  Result<std::string> OfMasterKey(const std::optional<std::string>& id);

 private:
  env::FileSystem& files() { return real_.env().files; }
  Status Listen(const Installation& part);
  Status OfFolder(const Installation& part, const std::string& folder, uint64_t least_bytes);
  Status OfDisk(const Installation& part, const std::string& disk);
  Status OfSandbox(const Installation& worker);
  Status OfClock(int64_t members_ms);
  Status OfOwnPorts(const pki::CheckAnswer& answer);
  Status OfMembersPorts(const std::vector<pki::MemberPorts>& members);

  const Machine& machine_;
  const std::vector<const Installation*> parts_;
  env::posix::RealEnv real_;
  std::map<std::string, bool> called_;  // by port, for those that other machines need
  std::vector<std::unique_ptr<env::Listener>> listeners_;
  std::map<std::string, uint64_t> stores_;  // by path, for the disks that have been in use
};

}  // namespace cairn::setup
