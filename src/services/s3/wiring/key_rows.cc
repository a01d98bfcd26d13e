#include "src/services/s3/wiring/key_rows.h"

#include <algorithm>
#include <set>

#include "src/base/text.h"
#include "src/objects/catalog/keys.h"
#include "src/store/auth/directory.h"
#include "src/store/auth/object_access.h"
#include "src/store/auth/rights.h"

namespace cairn::s3 {
namespace {

constexpr std::string_view kAllBuckets = "/cairn/bucket/";

struct KeyPlace {
  std::string path;  // "BUCKET/PREFIX"; empty: all buckets
  bool is_prefix = true;
  bool reads = false, writes = false;
};

std::string PathOfGrant(const catalogpb::Grant& grant) {
  return grant.bucket() + "/" + grant.prefix();
}

// What the key and its user both allow begins where a limit or a permission begins.
std::set<std::string> BeginningsOf(const catalogpb::AccessKey& key, const auth::Directory& users) {
  std::set<std::string> paths = {""};
  for (const catalogpb::Grant& grant : key.grants()) paths.insert(PathOfGrant(grant));
  for (const std::string& name : users.FindUser(key.user())->roles) {
    const auth::Role* const role = users.FindRole(name);
    if (role == nullptr) continue;
    for (const auth::Permission& each : role->permissions) {
      if (each.key.starts_with(kAllBuckets)) paths.insert(each.key.substr(kAllBuckets.size()));
    }
  }
  std::erase_if(paths, [&](const std::string& path) {
    return !key.grants().empty() && std::ranges::none_of(key.grants(), [&](const auto& grant) {
      return path.starts_with(PathOfGrant(grant));
    });
  });
  return paths;
}

std::vector<KeyPlace> PlacesOf(const catalogpb::AccessKey& key, const auth::Directory& users) {
  const auth::Caller user{key.user()};
  std::vector<KeyPlace> places;
  for (const std::string& path : BeginningsOf(key, users)) {
    const std::string begin = std::string(kAllBuckets) + path;
    // etcdctl can also grant a single object.
    for (const std::string& end : {objects::catalog_keys::Behind(begin), std::string()}) {
      const bool both = auth::HasObjectAccess(users, user.name, {begin, end});
      const KeyPlace place{path, !end.empty(), both || users.MayRead(user, {begin, end}).ok(),
                           !key.read_only() && (both || users.MayWrite(user, {begin, end}).ok())};
      const auto covers = [&](const KeyPlace& wider) {
        return wider.is_prefix && path.starts_with(wider.path) && (wider.reads || !place.reads) &&
               (wider.writes || !place.writes);
      };
      if ((place.reads || place.writes) && std::ranges::none_of(places, covers))
        places.push_back(place);
    }
  }
  return places;
}

std::string PowersInWords(const catalogpb::AccessKey& key, bool reads, bool writes, bool jobs,
                          bool keeps_versions) {
  std::vector<std::string> words;
  if (reads || writes) words.emplace_back(writes ? "write" : "read");
  if (jobs && key.own_policies().empty()) words.emplace_back("jobs");
  if (!words.empty() && !key.own_policies().empty()) words.emplace_back("policy");
  if (keeps_versions) words.emplace_back("keep-versions");
  return words.empty() ? "nothing" : Join(words, ",");
}

}  // namespace

KeyRow RowOfKey(const catalogpb::AccessKey& key) {
  std::vector<std::string> places;
  for (const catalogpb::Grant& grant : key.grants()) places.push_back(PathOfGrant(grant) + "*");
  const bool orphan = !key.user().empty() && key.user_id() == 0;
  return {key.name(),
          key.id(),
          key.account(),
          key.user(),
          key.created(),
          orphan ? "nothing"
                 : PowersInWords(key, true, !key.read_only(), key.jobs(), key.keep_versions()),
          places.empty() ? "*" : Join(places, ",")};
}

KeyRow RowOfKey(const catalogpb::AccessKey& key, const auth::Directory* users) {
  KeyRow row = RowOfKey(key);
  if (key.user().empty()) return row;
  const auth::User* const user = users != nullptr ? users->FindUser(key.user()) : nullptr;
  const bool lives = user != nullptr && user->id == key.user_id();
  const std::vector<KeyPlace> places = lives ? PlacesOf(key, *users) : std::vector<KeyPlace>();
  const bool writes = std::ranges::any_of(places, &KeyPlace::writes);
  const bool limited = key.read_only() || key.keep_versions() || !key.grants().empty();
  const bool jobs = lives && (key.jobs() || !limited) &&
                    users->MayWrite({key.user()}, {auth::kJobsRight, {}}).ok();
  row.may = PowersInWords(key, !places.empty(), writes, jobs, writes && key.keep_versions());
  std::vector<std::string> shown;
  for (const KeyPlace& place : places) {
    shown.push_back(place.path + (place.is_prefix ? "*" : ""));
    if (writes && place.reads != place.writes)
      shown.back() += place.reads ? " (read)" : " (no read)";
  }
  row.where = shown.empty() ? "-" : Join(shown, ",");
  return row;
}

}  // namespace cairn::s3
