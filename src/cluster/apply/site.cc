#include "src/cluster/apply/site.h"

#include "src/base/mutation.h"
#include "src/store/command/command.h"
#include "src/store/mvcc/store.h"

namespace cairn::apply {
namespace {

// A fence's number never returns, and its lowest bits have the role that has set it up. So a store
// can say why it refuses, without the first group.
constexpr int kRoleBits = 3;
constexpr size_t kMostFormers = 8;

}  // namespace

SiteRecord SiteRecord::Become(SiteRole next) const {
  SiteRecord record{.number = number + 1, .owner = owner, .role = next, .formers = formers};
  if (next != SiteRole::kActive)
    record.fence = NodeId(record.number << kRoleBits | static_cast<uint64_t>(next));
  return record;
}

Result<SiteRecord> SiteRecord::Recovered(uint64_t identity) const {
  SiteRecord next{.number = number + 1, .owner = identity, .formers = formers};
  if (MUTATION("site-recovery-lifts-fence")) return next;
  if (role == SiteRole::kPromoting && is_final) {
    const std::string which =
        backup.number != 0 ? "backup " + std::to_string(backup.number) : "the newest backup";
    return Status(StatusCode::kFailedPrecondition,
                  "this standby is being promoted, and has taken over already; start this member "
                  "once, because it may only need to switch; if it does not, restore " +
                      which + " with `cairn restore`");
  }
  next.fence = fence;
  // A standby needs them too, because it may still resume.
  if (owner != 0 && owner != identity) next.formers.push_back(owner);
  if (next.formers.size() > kMostFormers) next.formers.erase(next.formers.begin());
  if (follows()) {
    next.role = SiteRole::kStandby;
    next.wanted_source = wanted_source;
    next.source = source;
    next.replaces_data = replaces_data;
    next.checks_locks = checks_locks;
    next.passed_over = passed_over;
    next.known_as = known_as;
    return next;
  }
  next.backup = backup;
  if (role == SiteRole::kActive) {
    next.settles = settles;
    return next;
  }
  // The lost members may have announced the hand-over, so only the repository can take it back.
  next.role = role == SiteRole::kSuperseded ? role : SiteRole::kHandedOver;
  next.known_as = name();
  next.successor = successor;
  return next;
}

SiteRole SiteRecord::RoleOf(NodeId fence) {
  return static_cast<SiteRole>(fence.value & ((1 << kRoleBits) - 1));
}

SiteRecord ReadSite(const mvcc::Store& first, uint64_t identity) {
  SiteRecord stored =
      codec::Parse<SiteRecord>(first.System(kSiteKey).value_or("")).value_or(SiteRecord());
  if (stored.owner == identity) return stored;
  return {.number = stored.number, .owner = identity};
}

std::string SiteCommand(const SiteRecord& next) {
  std::string entry;
  command::Encode(command::Kind::kSite, codec::Encode(next), &entry);
  return entry;
}

}  // namespace cairn::apply
