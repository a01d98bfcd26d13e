#include "src/operations/usage/rights.h"

#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "src/cluster/apply/file_rights.h"
#include "src/cluster/placement/store_map.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/node/store_kind.h"
#include "src/store/auth/object_access.h"
#include "src/store/auth/rights.h"

namespace cairn::usage {
namespace {

using Range = std::pair<std::string, std::string>;  // as in an auth::Permission

std::vector<Range> RangesOfFolder(const std::string& name) {
  const std::string key = auth::FileSystemRight(name);
  return {{key, ""}, {key + ",root_squash", ""}};
}

// The permissions that name all of this thing, and nothing else.
std::vector<Range> RangesOf(const UsageRow& row) {
  const auto below = [](const std::string& prefix) {
    return std::vector<Range>{{prefix, objects::catalog_keys::Behind(prefix)}};
  };
  if (row.kind == kBucket) return below(auth::BucketRights(row.name));
  if (row.kind == kVolume) return below(auth::VolumeRights(row.name));
  if (row.kind == kFileSystem) return RangesOfFolder(row.name);
  if (row.kind == kSubtree)
    return RangesOfFolder(std::string(row.name).erase(row.name.find(':'), 1));
  if (row.kind != kStore || row.name == objects::kStoreName) return {};
  if (row.name == placement::kDefaultStore) return {Range(auth::kOpenEnd, auth::kOpenEnd)};
  return below(row.name == "zookeeper" ? std::string(auth::kZooKeeperRights) + '/'
                                       : auth::StoreRights(row.name));
}

bool Gives(const auth::Permission& permission, auth::Access access) {
  if (permission.access == auth::kObjectAccess)
    return permission.key.starts_with(std::string(auth::kRightsRoot) + "bucket/");
  return permission.access == access || permission.access == auth::Access::kReadWrite;
}

// As `cairn user grant` spells it.
std::string OwnerOfRole(std::string_view role) {
  constexpr std::string_view kOwnRole = "user:";
  return role.starts_with(kOwnRole) ? std::string(role.substr(kOwnRole.size()))
                                    : std::string("role:").append(role);
}

}  // namespace

std::vector<UsageRow> RowsFor(const auth::Caller* viewer, const std::vector<UsageRow>& all,
                              const auth::Directory& users, const version::Versions& versions) {
  const auth::User* const user = viewer != nullptr ? users.FindUser(viewer->name) : nullptr;
  if (viewer != nullptr && user == nullptr) return {};
  std::multimap<std::pair<std::string_view, std::string_view>, std::string_view> writers;
  std::vector<mvcc::KeyRange> ranges;
  for (const auto& [name, role] : users.roles()) {
    if (name == auth::kRoot || (user != nullptr && !user->HasRole(name))) continue;
    for (const auth::Permission& each : role.permissions) {
      if (Gives(each, auth::Access::kWrite)) writers.insert({{each.key, each.range_end}, name});
      // A permission for all keys opens no other service.
      if (user != nullptr && Gives(each, auth::Access::kRead) &&
          each.key.starts_with(auth::kRightsRoot))
        ranges.push_back({each.key, each.range_end});
    }
  }
  const auth::Intervals readable(std::move(ranges));
  const auto may_read = [&](const Range& range) {
    const auto& [key, end] = range;
    if (end.empty()) return apply::MayUseFiles(users, versions, *viewer, key, false).ok();
    return key == auth::kOpenEnd ? users.MayRead(*viewer, {key, end}).ok()
                                 : readable.Contain({key, end});
  };
  std::map<std::string, bool> file_systems;  // each may have many thousands of subtrees
  const auto may_read_above = [&](const UsageRow& row) {
    if (row.kind != kSubtree) return false;
    const auto [known, is_new] = file_systems.try_emplace(row.name.substr(0, row.name.find(':')));
    if (is_new) known->second = std::ranges::any_of(RangesOfFolder(known->first), may_read);
    return known->second;
  };

  std::vector<UsageRow> seen;
  for (const UsageRow& row : all) {
    const std::vector<Range> whole = RangesOf(row);
    if (user != nullptr && !may_read_above(row) && !std::ranges::any_of(whole, may_read)) continue;
    std::vector<std::string>& owners = seen.emplace_back(row).owners;
    for (const auto& [key, end] : whole) {
      const auto [first, last] = writers.equal_range({key, end});
      for (auto at = first; at != last; ++at) owners.push_back(OwnerOfRole(at->second));
    }
    std::ranges::sort(owners);
    owners.erase(std::unique(owners.begin(), owners.end()), owners.end());
  }
  return seen;
}

}  // namespace cairn::usage
