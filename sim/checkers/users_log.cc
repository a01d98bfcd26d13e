#include "sim/checkers/users_log.h"

#include <algorithm>

#include "src/base/check.h"
#include "src/services/etcd/state/guard.h"
#include "src/store/auth/closing.h"

namespace cairn::sim {

namespace {

constexpr char kRoot[] = "root";

template <class Message>
Message Parse(const std::string& body) {
  Message message;
  CHECK(message.ParseFromString(body), "a member has committed a command that cannot be read");
  return message;
}

// The first key behind the range. The end "\0" means every key from `key` on.
std::string EndOf(const std::string& key, const std::string& end) {
  if (end == std::string(1, '\0')) return "\xff";  // the runs have no key behind this
  return end.empty() ? key + '\0' : end;
}

}  // namespace

bool UsersState::Is(const std::string& user, uint64_t since) const {
  const auto found = users.find(user);
  return found != users.end() && found->second.since == since;
}

bool UsersState::MayAdminister(const std::string& user, uint64_t since) const {
  return !enabled || (Is(user, since) && users.at(user).roles.contains(kRoot));
}

bool UsersState::May(const std::string& user, uint64_t since, bool write, const std::string& key,
                     const std::string& end) const {
  if (MayAdminister(user, since)) return true;
  if (!Is(user, since)) return false;
  // Everything below `covered` is allowed. Several permissions together may cover the range.
  std::string covered = key;
  for (bool more = true; more && covered < EndOf(key, end);) {
    more = false;
    for (const std::string& name : users.at(user).roles) {
      const auto role = roles.find(name);
      if (role == roles.end()) continue;
      for (const auto& [range, type] : role->second) {
        const auto other = write ? authpb::Permission::READ : authpb::Permission::WRITE;
        if (type == other || range.first > covered || range.second <= covered) continue;
        covered = range.second;
        more = true;
      }
    }
  }
  return covered >= EndOf(key, end);
}

UsersLog::UsersLog(const std::vector<Committed>& log) {
  for (const Committed& entry : log) {
    revisions_.push_back(revisions_.back());
    Apply(entry.command);
    seen_at_.push_back(entry.seen_at);
    state_of_.push_back(states_.size() - 1);
  }
}

size_t UsersLog::PointBefore(int64_t time) const {
  return static_cast<size_t>(std::ranges::lower_bound(seen_at_, time) - seen_at_.begin());
}

size_t UsersLog::PointBy(int64_t time) const {
  return static_cast<size_t>(std::ranges::upper_bound(seen_at_, time) - seen_at_.begin());
}

const UsersLog::Put* UsersLog::FindPut(const std::string& value) const {
  const auto found = puts_.find(value);
  return found == puts_.end() ? nullptr : &found->second;
}

void UsersLog::Apply(const std::string& command) {
  if (command.empty()) return;
  const auto kind = static_cast<command::Kind>(command[0]);
  const std::string body = command.substr(1);
  if (kind != command::Kind::kGuarded) return Do(kind, body, "", 0);
  const auto guarded = etcd::DecodeGuarded(body);
  CHECK(guarded.has_value(), "a member has committed a guard that cannot be read");
  Do(guarded->kind, std::string(guarded->body), std::string(guarded->guard.user),
     guarded->guard.user_since);
}

void UsersLog::Do(command::Kind kind, const std::string& body, const std::string& user,
                  uint64_t since) {
  if (kind == command::Kind::kPut) return DoPut(body, user, since);
  if (kind < command::Kind::kAuthEnable || kind > command::Kind::kRoleRevokePermission) return;
  if (!states_.back().MayAdminister(user, since)) return;
  UsersState next = states_.back();
  if (kind == command::Kind::kAuthEnable) {
    if (!next.enabled && body.size() > auth::kSecretBytes && body.back() == auth::kAndClose)
      ++next.revision;
    next.enabled = true;
  } else if (ChangeUser(kind, body, &next) || ChangeRole(kind, body, &next)) {
    ++next.revision;
  } else {
    return;
  }
  states_.push_back(std::move(next));
}

void UsersLog::DoPut(const std::string& body, const std::string& user, uint64_t since) {
  const auto request = Parse<etcdserverpb::PutRequest>(body);
  Put put{.at = seen_at_.size(), .key = request.key(), .since = since};
  put.allowed = states_.back().May(user, since, true, request.key(), "");
  if (put.allowed) put.revision = ++revisions_.back();
  puts_.emplace(request.value(), std::move(put));
}

bool UsersLog::ChangeUser(command::Kind kind, const std::string& body, UsersState* state) const {
  auto& users = state->users;
  if (kind == command::Kind::kUserAdd) {
    const auto request = Parse<etcdserverpb::AuthUserAddRequest>(body);
    return users
        .try_emplace(request.name(),
                     UsersState::User{state->revision + 1, request.hashedpassword(), {}})
        .second;
  }
  if (kind == command::Kind::kUserDelete) {
    return users.erase(Parse<etcdserverpb::AuthUserDeleteRequest>(body).name()) > 0;
  }
  if (kind == command::Kind::kUserChangePassword) {
    const auto request = Parse<etcdserverpb::AuthUserChangePasswordRequest>(body);
    const auto user = users.find(request.name());
    if (user == users.end()) return false;
    user->second.since = state->revision + 1;
    user->second.password_hash = request.hashedpassword();
    return true;
  }
  if (kind == command::Kind::kUserGrantRole) {
    const auto request = Parse<etcdserverpb::AuthUserGrantRoleRequest>(body);
    const auto user = users.find(request.user());
    const bool known = request.role() == kRoot || state->roles.contains(request.role());
    return user != users.end() && known && user->second.roles.insert(request.role()).second;
  }
  if (kind == command::Kind::kUserRevokeRole) {
    const auto request = Parse<etcdserverpb::AuthUserRevokeRoleRequest>(body);
    const auto user = users.find(request.name());
    return user != users.end() && user->second.roles.erase(request.role()) > 0;
  }
  return false;
}

bool UsersLog::ChangeRole(command::Kind kind, const std::string& body, UsersState* state) const {
  auto& roles = state->roles;
  if (kind == command::Kind::kRoleAdd) {
    return roles.try_emplace(Parse<etcdserverpb::AuthRoleAddRequest>(body).name()).second;
  }
  if (kind == command::Kind::kRoleDelete) {
    const std::string name = Parse<etcdserverpb::AuthRoleDeleteRequest>(body).role();
    for (auto& [user, has] : state->users) has.roles.erase(name);
    return roles.erase(name) > 0;
  }
  if (kind == command::Kind::kRoleGrantPermission) {
    const auto request = Parse<etcdserverpb::AuthRoleGrantPermissionRequest>(body);
    const auto role = roles.find(request.name());
    if (role == roles.end()) return false;
    const authpb::Permission& granted = request.perm();
    role->second[{granted.key(), EndOf(granted.key(), granted.range_end())}] = granted.permtype();
    return true;
  }
  if (kind == command::Kind::kRoleRevokePermission) {
    const auto request = Parse<etcdserverpb::AuthRoleRevokePermissionRequest>(body);
    const auto role = roles.find(request.role());
    return role != roles.end() &&
           role->second.erase({request.key(), EndOf(request.key(), request.range_end())}) > 0;
  }
  return false;
}

}  // namespace cairn::sim
