#include "src/operations/past/permit.h"

#include <algorithm>

#include "src/cluster/apply/file_rights.h"
#include "src/cluster/member/store_copy.h"
#include "src/cluster/membership/ip_address.h"
#include "src/objects/catalog/default_key.h"
#include "src/objects/catalog/preconditions.h"
#include "src/operations/past/source.h"
#include "src/services/mount/tree/records.h"
#include "src/services/volumes/state/records.h"
#include "src/services/zookeeper/machine/rights.h"
#include "src/store/auth/rights.h"

namespace cairn::past {
namespace {

auth::Caller CallerIn(const member::StoreCopy& copy, const Viewer& viewer) {
  if (copy.id() == kFirstGroup) return {viewer.user, viewer.since};
  return viewer.closed ? auth::Caller{auth::ClusterUser(viewer.user), viewer.since}
                       : auth::Caller();
}

Rights RightsToKeys(member::StoreCopy& copy, const Name& name, const Viewer& viewer) {
  const auth::Caller caller = CallerIn(copy, viewer);
  const std::string prefix = name.Prefix(), end = EndOfPrefix(prefix);
  return {!name.path.empty() && copy.directory().MayRead(caller, {name.path, {}}).ok(),
          copy.directory().MayRead(caller, {prefix.empty() ? end : prefix, end}).ok()};
}

Rights RightsToNodes(member::StoreCopy& copy, const Name& name, const Viewer& viewer) {
  const zookeeper::Rights rights(&copy.directory());
  const zookeeper::Caller caller{.user = {viewer.user, viewer.since}};
  const bool may = rights.closed() && rights.MayRead(caller, name.Prefix());
  return {may, may};
}

Rights RightsToFiles(member::StoreCopy& first, const Name& name, const Viewer& viewer) {
  Rights rights;
  const auth::Caller caller = CallerIn(first, viewer);
  const std::string path = name.Prefix();
  for (const bool squashed : {false, true}) {
    for (size_t end = 0; end <= mount::kMaxMountPathBytes; end = path.find('/', end + 1)) {
      const FolderRight right{path.substr(0, end), squashed};
      const std::string key =
          auth::FileSystemRight(name.thing) + right.path + (squashed ? ",root_squash" : "");
      if (apply::MayUseFiles(first.directory(), first.versions(), caller, key, false).ok())
        rights.folders.push_back(right);
    }
  }
  rights.bytes = rights.children = !rights.folders.empty();
  return rights;
}

// Such a condition is about one version, and the store may no longer have that.
bool DependsOnVersion(const catalogpb::Policy::Statement& statement) {
  return std::ranges::any_of(statement.conditions(), [](const auto& condition) {
    return condition.key().starts_with(objects::kExistingTag) ||
           condition.key() == objects::kVersionId;
  });
}

// The user counts as with the access key that the console gives it.
Result<Rights> RightsToObjects(member::StoreCopy& files, const Name& name, const Viewer& viewer) {
  using catalogpb::Action;
  objects::CatalogRecords records(files.store(), /*waits=*/true);
  records.directory = &files.directory();
  const auth::Directory* const users = objects::ClusterUsers(records);
  if (users == nullptr || users->FindUser(viewer.user) == nullptr) return Rights();
  catalogpb::Caller caller;
  caller.set_address(membership::IpAddressBytes(viewer.peer));
  caller.set_tls(viewer.tls);
  caller.set_signing(catalogpb::Caller::UNSIGNED);
  catalogpb::Header& fact = *caller.add_facts();
  fact.set_name("s3:delimiter");
  fact.set_value("/");
  objects::Preconditions judge(records, caller);
  judge.access_key.set_id(objects::kConsoleKeyPrefix);
  judge.access_key.set_account("default");
  judge.access_key.set_user(viewer.user);
  judge.access_key.set_user_id(users->FindUser(viewer.user)->id);
  Rights rights;
  if (records.FindBucket(name.thing, &judge.bucket) && !judge.bucket.restore().running()) {
    catalogpb::Policy policy;
    if (judge.bucket.has_policy())
      records.Find(objects::catalog_keys::Policy(judge.bucket.id()), &policy);
    const std::string prefix = name.Prefix();
    rights.bucket = judge.bucket.id();
    rights.bytes = !name.path.empty() && judge.May(Action::GetObject, name.path) &&
                   judge.May(Action::GetObjectVersion, name.path) &&
                   std::ranges::none_of(policy.statements(), DependsOnVersion);
    rights.children =
        judge.May(Action::ListBucket, prefix) && judge.May(Action::ListBucketVersions, prefix);
  }
  if (!records.failure().ok()) return records.failure();
  return rights;
}

}  // namespace

Result<Rights> RightsIn(member::StoreCopy& copy, const Name& name, const Viewer& viewer) {
  switch (name.kind) {
    case Name::Kind::kStore:
      return RightsToKeys(copy, name, viewer);
    case Name::Kind::kZooKeeper:
      return RightsToNodes(copy, name, viewer);
    case Name::Kind::kBucket:
      return RightsToObjects(copy, name, viewer);
    case Name::Kind::kFileSystem:
      return RightsToFiles(copy, name, viewer);
    default:
      return Rights{copy.directory().MayRead(CallerIn(copy, viewer), volumes::kAllKeys).ok()};
  }
}

Status Forbidden(const Name& name, const std::string& why) {
  return {StatusCode::kPermissionDenied,
          "you may not read " + Quoted(name.Text()) +
              (why.empty() ? " today; see docs/using/past.md#who-may-read" : ": " + why)};
}

}  // namespace cairn::past
