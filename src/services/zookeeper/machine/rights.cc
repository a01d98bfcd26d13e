#include "src/services/zookeeper/machine/rights.h"

#include <algorithm>

#include "src/services/zookeeper/tree/path.h"

namespace cairn::zookeeper {

std::string_view Rights::KeyOf(std::string_view path) const {
  key_ = path;
  if (!path.ends_with('/')) key_ += '/';
  return key_;
}

bool Rights::MayRead(const Caller& caller, std::string_view path) const {
  // Curator reads the list of members by itself.
  if (!closed() || path == kConfigPath) return Admits(caller);
  return users().MayRead(caller.user, {KeyOf(path), {}}).ok();
}

bool Rights::MayWrite(const Caller& caller, std::string_view path) const {
  return !closed() || users().MayWrite(caller.user, {KeyOf(path), {}}).ok();
}

bool Rights::MayDo(const Caller& caller, const Operation& operation) const {
  if (!closed()) return true;
  if (operation.op == Op::kCheck) return MayRead(caller, operation.path);
  // With its number, /app becomes a node beside /app.
  const std::string_view path = operation.path;
  return MayWrite(caller, IsSequential(operation.mode) ? path.substr(0, path.rfind('/')) : path);
}

bool Rights::MayAdminister(const Caller& caller) const {
  return !closed() || users().MayAdminister(caller.user).ok();
}

bool Rights::LeadsToOwn(const Caller& caller, std::string_view path) const {
  if (!IsUser(caller.user)) return !closed();
  const auto below = [key = KeyOf(path)](const auth::Permission& permission) {
    return permission.key.starts_with(key);
  };
  return std::ranges::any_of(users().FindUser(caller.user.name)->roles, [&](const auto& name) {
    const auth::Role* const role = users().FindRole(name);
    return role != nullptr && std::ranges::any_of(role->permissions, below);
  });
}

}  // namespace cairn::zookeeper
