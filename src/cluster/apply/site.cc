#include "src/cluster/apply/site.h"

#include "src/store/command/command.h"
#include "src/store/mvcc/store.h"

namespace cairn::apply {
namespace {

// A fence's number never returns, and its lowest bits have the role that has set it up. So a store
// can say why it refuses, without the first group.
constexpr int kRoleBits = 3;

}  // namespace

SiteRecord SiteRecord::Become(SiteRole next) const {
  SiteRecord record{.number = number + 1, .owner = owner, .role = next, .formers = formers};
  if (next != SiteRole::kActive)
    record.fence = NodeId(record.number << kRoleBits | static_cast<uint64_t>(next));
  return record;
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
