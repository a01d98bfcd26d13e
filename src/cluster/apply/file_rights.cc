#include "src/cluster/apply/file_rights.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "src/base/check.h"
#include "src/base/log.h"
#include "src/store/auth/rights.h"

namespace cairn::apply {
namespace {

bool GivesAccess(const auth::Permission& permission, bool write) {
  return permission.access == auth::Access::kReadWrite ||
         permission.access == (write ? auth::Access::kWrite : auth::Access::kRead);
}

// The parts of the role's ranges that lie among the keys of file systems, unless it has them already.
std::vector<auth::Permission> ImpliedFileRights(const auth::Role& role) {
  const std::string begin = auth::FileSystemRight("");
  std::string last = begin;
  ++last.back();
  // A grant replaces the access to an equal range, so those are merged, by their ends.
  std::map<std::string, auth::Access> merged;
  for (const auth::Permission& each : role.permissions) {
    if (!GivesAccess(each, false) && !GivesAccess(each, true)) continue;
    const std::string end =
        each.range_end == auth::kOpenEnd ? last : std::min(each.range_end, last);
    const bool implies = each.key < auth::kRightsRoot && end > begin;
    // Permissions are sorted by key, so these come after all that imply a right.
    const bool collides = each.key == begin && merged.contains(each.range_end);
    if (!implies && !collides) continue;
    auth::Access& access = merged.try_emplace(end, each.access).first->second;
    if (access != each.access) access = auth::Access::kReadWrite;
  }
  std::vector<auth::Permission> rights;
  for (const auto& [end, access] : merged) {
    const auth::Permission right{access, begin, end};
    if (std::ranges::count(role.permissions, right) == 0) rights.push_back(right);
  }
  return rights;
}

}  // namespace

bool KeysOpenFiles(const auth::Directory& users, const version::Versions& versions) {
  return !users.closed() || versions.agreed() < kSeparateFileRights;
}

Status MayUseFiles(const auth::Directory& users, const version::Versions& versions,
                   const auth::Caller& caller, std::string_view key, bool write) {
  Status covered = write ? users.MayWrite(caller, {key, {}}) : users.MayRead(caller, {key, {}});
  if (!covered.ok() || KeysOpenFiles(users, versions)) return covered;
  std::vector<mvcc::KeyRange> ranges;
  for (const std::string& name : users.FindUser(caller.name)->roles) {
    const auth::Role* const role = users.FindRole(name);
    if (role == nullptr) continue;
    for (const auth::Permission& each : role->permissions) {
      if (each.key.starts_with(auth::kRightsRoot) && GivesAccess(each, write))
        ranges.push_back({each.key, each.range_end});
    }
  }
  return auth::Intervals(ranges).Contain({key, {}}) ? OkStatus() : users.MayAdminister(caller);
}

void KeepFileRights(auth::Directory& users, mvcc::WriteTxn& txn) {
  if (!users.closed()) return;
  for (const auto& [name, role] : users.roles()) {
    if (name == auth::kRoot) continue;
    for (const auth::Permission& right : ImpliedFileRights(role)) {
      const Status granted = users.GrantPermission(txn, name, right);
      CHECK(granted.ok(), "the role exists, and the range is not empty");
      log::Warn("a role keeps the file systems that its keys have opened; see `cairn user ls`",
                {{"role", name}});
    }
  }
}

}  // namespace cairn::apply
