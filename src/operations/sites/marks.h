// What sites tell each other through their repository (docs/reference/formats/backup.md#sites).
// They have no other connection. Most of these files never change, and a Race decides their content.
//
// All calls block.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/operations/backups/repository/repository.h"
#include "src/operations/backups/wiring/backup_flags.h"
#include "src/operations/sites/protocol/machine.h"
#include "src/operations/sites/protocol/race.h"

namespace cairn::standby {

// A site has stopped its writes behind this fence, and has then made this backup.
struct HandOver {
  NodeId fence;
  apply::SiteBackup backup;
};
void Fields(auto& io, Is<HandOver> auto& v) { io(v.fence, v.backup); }

// For backup::Access::outage, where a command or a stopped site waits for the outcome.
inline constexpr env::Duration kShortOutage = env::seconds(5);

Result<std::unique_ptr<backup::Repository>> OpenRepository(env::FileSystem& files,
                                                           const config::BackupConfig& config,
                                                           std::function<bool()> gives_up);

inline constexpr char kSitesFolder[] = "sites";
std::string SiteFile(uint64_t site, const std::string& what);
// It exists once another site has taken over from this one.
std::string SuccessorFile(uint64_t site);

// Sites are named by their identities.
class SiteMarks {
 public:
  explicit SiteMarks(const backup::Repository& repository) : repository_(repository) {}

  // Fails unless this process can write there, and at once reads and lists what it has written.
  Status ProveTarget() const;

  // 0: nobody has taken over from it.
  Result<uint64_t> SuccessorOf(uint64_t site) const;
  // Returns the site's successor, which is another one if that was faster.
  Result<uint64_t> TakeOver(uint64_t site, uint64_t successor) const;

  // The site's last one, unless it has taken that back.
  Result<std::optional<HandOver>> OpenHandOver(uint64_t site) const;
  Status Announce(uint64_t site, const HandOver& hand_over) const;
  // A standby may take a hand-over at the moment when its site takes it back. Returns who was first.
  Result<Verdict> Decide(uint64_t site, NodeId fence, Verdict wanted) const;

  // The identity under which the members of this standby must go on. 0: none yet.
  Result<uint64_t> SwitchOf(uint64_t standby) const;
  Status Switch(uint64_t standby, uint64_t identity) const;

  // A pin for each reader of a standby. `reader` is a member, or nobody for the store `files`.
  Status Pin(uint64_t standby, NodeId reader, const backup::Manifest& manifest) const;
  // Ends its other pins. Without `kept`, it ends all.
  Status Unpin(uint64_t standby, NodeId reader, backup::BackupId kept = {}) const;
  // As the pins tell it, of the slowest reader that has begun.
  enum class Applying : uint8_t { kDone, kNotBegun, kUnderWay };
  Result<Applying> ProgressWith(backup::BackupId backup) const;

 private:
  template <class T>
  Result<std::optional<T>> Read(const std::string& name) const;
  Result<uint64_t> ReadNumber(const std::string& name) const;
  Result<std::vector<Claim>> ListClaims(const std::string& name) const;
  Result<uint64_t> RunRace(const std::string& name, uint64_t number) const;
  Result<uint64_t> WriteOnce(const std::string& name, uint64_t number) const;
  std::string Sealed(const std::string& name, const std::string& plain) const;

  const backup::Repository& repository_;
};

}  // namespace cairn::standby
