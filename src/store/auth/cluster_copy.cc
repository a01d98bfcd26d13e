// The part of Directory that makes and keeps copies of the cluster's users.
#include "src/store/auth/cluster_copy.h"

#include <optional>
#include <utility>
#include <vector>

#include "src/base/check.h"
#include "src/base/file_fields.h"
#include "src/base/mutation.h"
#include "src/store/auth/records.h"
#include "src/store/auth/rights.h"

namespace cairn::auth {

struct ChangedRecord {
  std::string name;
  std::string record;  // empty: it is removed
};
void Fields(auto& io, Is<ChangedRecord> auto& v) { io(v.name, v.record); }

// In its place, a whole copy has its revision.
constexpr uint8_t kNoRevision = 0;

// The difference between two copies of the cluster's users. A checksum follows it.
struct UserChanges {
  uint64_t origin = 0;
  uint64_t base = 0, revision = 0;  // of the two copies
  std::string token_secret;
  std::vector<ChangedRecord> users, roles;
};
void Fields(auto& io, Is<UserChanges> auto& v) {
  io(v.origin, codec::Always(kNoRevision), v.base, v.revision, v.token_secret, v.users, v.roles);
}

namespace {

// What is left of a permission in the scope.
std::optional<Permission> Narrow(Permission permission, const Directory::Scope& scope) {
  const std::string& prefix = scope.key;
  const bool by_keys = scope.kind == Directory::Scope::Kind::kFileSystemByKeys;
  // A role for all keys below "/" was not meant for other services.
  if (!by_keys && !permission.key.starts_with(kRightsRoot)) return std::nullopt;
  if (by_keys || scope.kind == Directory::Scope::Kind::kFileSystem) {
    // The rights to a subtree, and those with root_squash, keep their keys.
    if (permission.key.starts_with(prefix + '/') || permission.key.starts_with(prefix + ','))
      return permission;
    const mvcc::KeyRange range{permission.key, permission.range_end};
    if (!Intervals(std::vector{range}).Contain({scope.key, {}})) return std::nullopt;
    return Permission{permission.access, std::string(kOwnFileSystem), {}};
  }
  if (scope.kind == Directory::Scope::Kind::kAll) return permission;
  std::string &key = permission.key, &end = permission.range_end;
  if (end.empty() ? key <= prefix : end != kOpenEnd && end <= prefix + '\0') return std::nullopt;
  if (key > prefix && !key.starts_with(prefix)) return std::nullopt;
  key = key > prefix ? key.substr(prefix.size()) : "";
  if (!end.empty())
    end = end.starts_with(prefix) ? end.substr(prefix.size()) : std::string(kOpenEnd);
  return permission;
}

// `own` with the half that Directory::RenewSecret has added to `other`, if there is one.
std::string Renewed(std::string_view own, std::string_view other) {
  if (other.size() <= kSecretBytes) return std::string(own);
  return std::string(own.substr(0, kSecretBytes)).append(other.substr(kSecretBytes));
}

template <class Records>
std::vector<ChangedRecord> ChangesBetween(const Records& before, const Records& after) {
  std::vector<ChangedRecord> changes;
  auto old = before.begin();
  for (auto now = after.begin(); old != before.end() || now != after.end();) {
    if (now == after.end() || (old != before.end() && old->first < now->first)) {
      if (!MUTATION("user-changes-omit-removal")) changes.push_back({old->first, ""});
      ++old;
      continue;
    }
    const bool existed = old != before.end() && old->first == now->first;
    if (!existed || old->second != now->second)
      changes.push_back({now->first, Encode(now->second)});
    if (existed) ++old;
    ++now;
  }
  return changes;
}

template <class Records>
void TakeChanges(const std::vector<ChangedRecord>& changes, auto decode, Records* records) {
  for (const auto& [name, record] : changes) {
    if (record.empty()) {
      records->erase(name);
    } else {
      records->insert_or_assign(name, decode(record));
    }
  }
}

// The checksum matters, because the records' decoders trust their input.
std::optional<UserChanges> ParseUserChanges(std::string_view bytes) {
  const std::optional<std::string_view> body = codec::WithoutChecksum(bytes);
  return body ? codec::Parse<UserChanges>(*body) : std::nullopt;
}

}  // namespace

std::string OnlyChangesOf(std::string copy, const Directory& store) {
  CopyMark mark;
  std::string_view exported;
  CHECK(codec::Decode(copy, mark.origin, mark.revision, codec::Rest(exported)), "CopyFor made it");
  const Directory* const before = store.cluster();
  if (before == nullptr || exported.empty() || mark.origin != store.copy_mark().origin) return copy;
  Directory after;
  CHECK(after.Replace(nullptr, exported), "CopyFor made it");
  return codec::WithChecksum(codec::Encode(
      UserChanges{mark.origin, store.copy_mark().revision, mark.revision, after.token_secret(),
                  ChangesBetween(before->users(), after.users()),
                  ChangesBetween(before->roles(), after.roles())}));
}

const Directory& Directory::HomeOf(std::string_view* name) const {
  if (cluster_ == nullptr || !name->starts_with(kOfCluster)) return *this;
  name->remove_prefix(kOfCluster.size());
  return *cluster_;
}

const std::string& Directory::token_secret() const {
  const bool own = cluster_ == nullptr || (enabled_ && !token_secret_.empty());
  return own ? token_secret_ : cluster_->token_secret_;
}

std::string Directory::CopyFor(uint64_t origin, const Scope& scope, std::string_view secret) const {
  if (!closed_) return codec::Encode(origin, revision_);
  Directory copy;
  copy.enabled_ = true;
  copy.revision_ = revision_;
  copy.token_secret_ = Renewed(secret, token_secret_);
  for (const auto& [name, role] : roles_) {
    for (const Permission& permission : role.permissions) {
      if (auto left = Narrow(permission, scope))
        copy.roles_[name].permissions.push_back(*std::move(left));
    }
  }
  for (const auto& [name, whole] : users_) {
    User user = whole;
    if (scope.kind != Scope::Kind::kAll) {
      std::erase_if(user.roles, [&](const std::string& role) {
        return role != kRoot && !copy.roles_.contains(role);
      });
      if (user.roles.empty()) continue;
    }
    copy.users_.emplace(name, std::move(user));
  }
  return codec::Encode(origin, revision_) + copy.Export();
}

std::string Directory::EncodeCopy() const {
  if (copy_mark_.revision == 0) return {};
  return codec::Encode(copy_mark_.origin, copy_mark_.revision) +
         (cluster_ != nullptr ? cluster_->Export() : "");
}

bool Directory::LoadCopy(std::string_view record) {
  CopyMark mark;
  std::string_view exported;
  if (!record.empty() && !codec::Decode(record, mark.origin, mark.revision, codec::Rest(exported)))
    return false;
  auto users = exported.empty() ? nullptr : std::make_unique<Directory>();
  if (users != nullptr && !users->Replace(nullptr, exported)) return false;
  copy_mark_ = mark;
  cluster_ = std::move(users);
  return true;
}

bool Directory::TakeCopy(mvcc::WriteTxn& txn, std::string_view copy) {
  if (const std::optional<UserChanges> changes = ParseUserChanges(copy)) {
    // Against any other copy, they could miss a permission that was granted and revoked again.
    const bool fits = changes->base == copy_mark_.revision || MUTATION("user-changes-fit-any-copy");
    if (cluster_ == nullptr || changes->origin != copy_mark_.origin || !fits ||
        changes->revision <= copy_mark_.revision)
      return true;
    TakeChanges(changes->users, DecodeUser, &cluster_->users_);
    TakeChanges(changes->roles, DecodeRole, &cluster_->roles_);
    cluster_->rights_.clear();
    cluster_->token_secret_ = Renewed(cluster_->token_secret_, changes->token_secret);
    cluster_->revision_ = copy_mark_.revision = changes->revision;
  } else {
    Directory sent;
    if (!sent.LoadCopy(copy) || sent.copy_mark_.revision == 0) return false;
    if (sent.copy_mark_.origin == copy_mark_.origin) {
      if (sent.copy_mark_.revision <= copy_mark_.revision) return true;
      if (sent.cluster_ != nullptr && cluster_ != nullptr)
        sent.cluster_->token_secret_ =
            Renewed(cluster_->token_secret_, sent.cluster_->token_secret_);
    }
    copy_mark_ = sent.copy_mark_;
    cluster_ = std::move(sent.cluster_);
  }
  if (cluster_ != nullptr && cluster_->token_secret_.size() > kSecretBytes &&
      !token_secret_.empty()) {
    token_secret_ = Renewed(token_secret_, cluster_->token_secret_);
    SaveState(txn);
  }
  txn.SetSystem(kCopyKey, EncodeCopy());
  ++generation_;
  observers_.Notify();
  return true;
}

}  // namespace cairn::auth
