// The part of Directory that makes and keeps copies of the cluster's users.
#include <optional>
#include <utility>

#include "src/base/fields.h"
#include "src/store/auth/directory.h"
#include "src/store/auth/records.h"
#include "src/store/auth/rights.h"

namespace cairn::auth {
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

}  // namespace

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
  Directory sent;
  if (!sent.LoadCopy(copy) || sent.copy_mark_.revision == 0) return false;
  if (sent.copy_mark_.origin == copy_mark_.origin) {
    if (sent.copy_mark_.revision <= copy_mark_.revision) return true;
    if (sent.cluster_ != nullptr && cluster_ != nullptr)
      sent.cluster_->token_secret_ = Renewed(cluster_->token_secret_, sent.cluster_->token_secret_);
  }
  if (sent.cluster_ != nullptr && sent.cluster_->token_secret_.size() > kSecretBytes &&
      !token_secret_.empty()) {
    token_secret_ = Renewed(token_secret_, sent.cluster_->token_secret_);
    SaveState(txn);
  }
  copy_mark_ = sent.copy_mark_;
  cluster_ = std::move(sent.cluster_);
  txn.SetSystem(kCopyKey, EncodeCopy());
  ++generation_;
  observers_.Notify();
  return true;
}

}  // namespace cairn::auth
