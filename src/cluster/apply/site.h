// A cluster's role among sites that share a repository (docs/internals/standby.md), and the fence
// that keeps it from taking writes.
//
// The first group's record says which role the cluster has. The fence is an alarm in each store, so
// each store stops at one entry of its own log, and no member can acknowledge a later write.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/fields.h"
#include "src/cluster/apply/kind_applier.h"
#include "src/cluster/version/versions.h"
#include "src/store/alarm/alarms.h"

namespace cairn::apply {

inline constexpr version::Version kSites = version::kSixth;
inline constexpr std::string_view kSiteKey = "site";

// cairnpb::Site::Role has the same numbers.
enum class SiteRole : uint8_t {
  kActive,
  kStandby,
  kPromoting,
  kHandingOver,
  kHandedOver,
  kSuperseded
};

struct SiteBackup {
  uint64_t number = 0;  // 0: none
  uint64_t run = 0;
  int64_t unix_seconds = 0;
  uint64_t every_seconds = 0;  // of the schedule that has made it
};
void Fields(auto& io, Is<SiteBackup> auto& v) {
  io(v.number, codec::Fixed(v.run), v.unix_seconds, v.every_seconds);
}

// A command has the whole next record. It takes effect only on the record that its proposer has seen.
struct SiteRecord {
  bool follows() const { return role == SiteRole::kStandby || role == SiteRole::kPromoting; }
  // The next record of a cluster that takes this role. It has a new fence, and forgets the rest.
  SiteRecord Become(SiteRole next) const;

  uint64_t number = 0;  // of changes so far
  uint64_t owner = 0;   // the cluster's identity; a restored copy of the record does not count
  SiteRole role = SiteRole::kActive;
  NodeId fence = {};  // the `member` of the alarm FENCED that all stores should have; 0: none
  // The last backup of a hand-over, or the one on which a promotion ends or has ended.
  SiteBackup backup = {};
  // The ids that have finished the present step: of fenced groups, or of members that are ready.
  std::vector<uint64_t> done = {};
  // The identity that has taken over from this one. In a promotion, it is the cluster's next.
  uint64_t successor = 0;

  // Of a hand-over:
  bool cancels = false;

  // Of a standby:
  uint64_t wanted_source = 0;  // the operator's choice; 0: the only other cluster of the repository
  uint64_t source = 0;         // it follows this identity and its successors; 0: not chosen yet
  bool replaces_data = false;  // it has had a source, so its own data may be gone

  // Of a promotion:
  bool only_planned = false;       // it ends without a takeover unless the source has handed over
  std::string wanted_backup = {};  // empty: the newest
  bool planned = false;
  uint64_t takeovers = 0;  // since `backup` was made, with this one
  bool is_final = false;   // `backup` can no longer change
  std::string plan = {};   // never changes once it is set
  // After the switch: the former identity, until the object store has resumed.
  uint64_t settles = 0;
};
void Fields(auto& io, Is<SiteRecord> auto& v) {
  io(v.number, codec::Fixed(v.owner), v.role, v.fence, v.backup, v.done, codec::Fixed(v.successor),
     v.cancels, codec::Fixed(v.wanted_source), codec::Fixed(v.source), v.replaces_data,
     v.only_planned, v.wanted_backup, v.planned, v.takeovers, v.is_final, v.plan,
     codec::Fixed(v.settles));
  io.Check(v.role <= SiteRole::kSuperseded);
  io.SkipRest();
}

// `identity` is the cluster's. Without a record of its own, it is active.
SiteRecord ReadSite(const mvcc::Store& first, uint64_t identity);
// Its error is Aborted if the record has changed since it was `next.number - 1`.
std::string SiteCommand(const SiteRecord& next);

bool IsFenced(const mvcc::Store& store);
// All that are raised, except the fence.
std::vector<alarm::Alarm> AlarmsToDisarm(const alarm::Alarms& alarms);
// The answer to a write while the fence is raised. It says why.
Status FencedError(const alarm::Alarms& alarms);
// For stores with etcd's commands: whether the fence, which is raised, refuses this one.
bool FenceRefuses(const alarm::Alarms& alarms, command::Kind kind, std::string_view body);

// Keeps the record, and the first group's own fence.
class SiteApplier final : public CommandApplier {
 public:
  SiteApplier(const version::Versions& versions, alarm::Alarms& alarms,
              std::unique_ptr<CommandApplier> next)
      : versions_(versions), alarms_(alarms), next_(std::move(next)) {}

  Result<std::string> Apply(Context& context, command::Kind kind, std::string_view body) override;

 private:
  const version::Versions& versions_;
  alarm::Alarms& alarms_;
  const std::unique_ptr<CommandApplier> next_;
};

}  // namespace cairn::apply
