#include "src/services/etcd/state/invariants.h"

#include <algorithm>
#include <set>

#include "src/base/checksum.h"

namespace cairn::etcd {
namespace {

void AuditKeys(mvcc::Audit& audit, const mvcc::Store& store) {
  audit.RequireNoFall(store.compacted_revision(), "no compaction is taken back");
  audit.Require(store.compacted_revision() <= store.revision(), "only the past is compacted");
  for (const auto& [key, before] : audit.Changed("")) {
    const mvcc::Audit::Record* now = audit.Find(key);
    if (now == nullptr) continue;
    audit.Require(now->version >= 1 && now->create_revision <= now->mod_revision,
                  "a key is created before it changes", key);
    if (!before) continue;
    audit.Require(now->create_revision == before->create_revision
                      ? now->version > before->version
                      : now->create_revision > before->mod_revision,
                  "a key's version rises, unless the key is created anew", key);
  }
}

void AuditLeases(mvcc::Audit& audit, const lease::Lessor& lessor) {
  for (const auto& [key, before] : audit.Changed("")) {
    const mvcc::Audit::Record* now = audit.Find(key);
    const int64_t lease = now != nullptr ? now->lease : 0;
    audit.Require(lease == 0 || lessor.FirstKey(lease, key) == key, "a key's lease holds it", key);
    if (before && before->lease != lease)
      audit.Require(lessor.FirstKey(before->lease, key) != key,
                    "a key's former lease does not hold it", key);
  }
  audit.Require(lessor.key_count() == audit.leased_keys(), "no key outlives its lease");
}

void AuditUsers(mvcc::Audit& audit, const mvcc::Store& store, const auth::Directory& directory) {
  uint64_t hash = 2 * (directory.revision() + directory.copy_mark().revision) +
                  (directory.own_enabled() ? 1 : 0);
  store.VisitSystem(
      "auth/", [&hash](std::string_view, std::string_view value) { hash = Checksum(value, hash); });
  if (!audit.Differs(hash, "users")) return;

  audit.Require(auth::Directory(store).Export() == directory.Export(),
                "a restart finds the same users and roles");
  const auth::User* root = directory.FindUser(auth::kRoot);
  audit.Require(!directory.own_enabled() || (root != nullptr && root->HasRole(auth::kRoot)),
                "while authentication is on, the user root has the role root");
  // A token names its user's `since`, and must not fit a later user or password.
  std::set<uint64_t> taken;
  for (const auto& [name, user] : directory.users()) {
    audit.Require(user.since <= directory.revision() && taken.insert(user.since).second,
                  "each password has a past revision of its own", name);
    audit.Require(std::ranges::is_sorted(user.roles), "a user's roles are sorted", name);
    for (const std::string& role : user.roles)
      audit.Require(role == auth::kRoot || directory.roles().contains(role), "a user's roles exist",
                    name);
  }
  for (const auto& [name, role] : directory.roles())
    audit.Require(std::ranges::is_sorted(role.permissions, {}, &auth::Permission::key),
                  "a role's permissions are sorted", name);
}

}  // namespace

void CheckInvariants(mvcc::Audit& audit, const mvcc::Store& store, const lease::Lessor& lessor,
                     const auth::Directory& directory) {
  AuditKeys(audit, store);
  if (!store.was_rebuilt()) AuditLeases(audit, lessor);  // Store::was_rebuilt says why
  AuditUsers(audit, store, directory);
}

}  // namespace cairn::etcd
