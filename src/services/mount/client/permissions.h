// Permissions: the checks that the kernel leaves to the mount. Above all, the kernel lets root do
// everything. If root is *squashed*, the mount checks its requests as those of nobody.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "src/services/mount/client/acl.h"
#include "src/services/mount/client/cache.h"

namespace cairn::mount {

class Permissions {
 public:
  Permissions(Kernel& kernel, const GatewaySession& link, Cache& cache)
      : kernel_(kernel), link_(link), cache_(cache) {}

  // The user or group as which this one acts.
  uint32_t Mapped(uint32_t id) const { return id == 0 && link_.squashed() ? kNobodyId : id; }
  Credentials CallerOf(const Call& call) const;
  bool IsRoot(const Call& call) const { return CallerOf(call).uid == 0; }
  bool IsSquashed(const Call& call) const;
  // No value: the mount cannot see the caller, for example from a container.
  std::optional<bool> IsInGroup(const Call& call, uint32_t gid) const;

  // The call holds the inode's lock. No value: it depends on groups that the mount cannot see.
  std::optional<bool> Decide(const Call& call, Ino ino, uint32_t needed) const;
  bool May(const Call& call, Ino ino, uint32_t needed) const {
    return Decide(call, ino, needed).value_or(false);
  }
  // Whether the kernel may cache the directory's names, with which root would pass it unasked.
  bool MayCacheNames(Ino directory) const;

  // These return 0, kLacking or an errno. Callers that are not squashed always get 0.
  int Check(Call& call, Ino ino, uint32_t needed);
  int CheckNames(Call& call, const decltype(Item::change)& change);
  // `touches`: it only sets times to now.
  int CheckAttributes(Call& call, const item::SetAttributes& set, bool by_handle, bool touches);
  int CheckXattr(Call& call, Ino ino, std::string_view name, uint32_t needed);

 private:
  int CheckOwner(Call& call, Ino ino);
  int CheckRemoval(Call& call, Ino directory, std::string_view name);

  Kernel& kernel_;
  const GatewaySession& link_;
  Cache& cache_;
};

}  // namespace cairn::mount
