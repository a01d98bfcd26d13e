// Plans the closing of the cluster, roles, users and their permissions.
#include <map>
#include <set>
#include <utility>

#include "proto/etcd/rpc.pb.h"
#include "src/cluster/monitor/words.h"
#include "src/operations/declare/plan.h"
#include "src/operations/users/limits.h"
#include "src/operations/users/right.h"
#include "src/operations/users/user_calls.h"
#include "src/store/auth/rights.h"

namespace cairn::declare {
namespace {

template <class Thing>
std::set<std::string_view> NamesOf(const std::vector<Thing>& things) {
  std::set<std::string_view> names;
  for (const Thing& thing : things) names.insert(thing.name);
  return names;
}

std::set<std::string> PermissionFields(const std::vector<auth::Permission>& permissions) {
  std::set<std::string> fields;
  for (const auth::Permission& each : permissions) fields.insert(users::PermissionField(each));
  return fields;
}

bool RoleDiffers(const UserFacts& facts, const std::string& role, const Role& wanted) {
  const auto found = facts.permissions_of_role.find(role);
  return found != facts.permissions_of_role.end() &&
         PermissionFields(found->second) != PermissionFields(wanted.permissions);
}

bool UserDiffers(const UserFacts& facts, const User& wanted) {
  const auto found = facts.roles_of_user.find(wanted.name);
  if (found == facts.roles_of_user.end()) return false;
  const std::string own = users::OwnRole(wanted.name);
  std::set<std::string> roles(wanted.roles.begin(), wanted.roles.end());
  if (!wanted.permissions.empty()) roles.insert(own);
  return roles != std::set<std::string>(found->second.begin(), found->second.end()) ||
         RoleDiffers(facts, own, wanted);
}

// Otherwise a name that was changed in only one place would still reach its namesake.
Status CheckSelfContained(const Declaration& all) {
  const auto undeclared = [](const Named& thing, const char* kind, const std::string& name) {
    return Conflict(
        thing, "with `merge-users: false`, the file must declare the " + (kind + Quoted(name)));
  };
  const std::set<std::string_view> role_names = NamesOf(all.roles), user_names = NamesOf(all.users);
  for (const User& user : all.users) {
    for (const std::string& role : user.roles) {
      if (!role_names.contains(role)) return undeclared(user, "role ", role);
    }
  }
  for (const Key& key : all.keys) {
    const std::string& user = key.key.user();
    if (!user.empty() && !user_names.contains(user)) return undeclared(key, "user ", user);
  }
  return OkStatus();
}

class UsersPlanner {
 public:
  UsersPlanner(const Declaration& all, const UserFacts& facts, const Login& login, Plan* plan)
      : all_(all), facts_(facts), login_(login), plan_(*plan) {}

  Status Run() {
    if (Status s = all_.root && !facts_.closed ? PlanClosing(*all_.root) : OkStatus(); !s.ok())
      return s;
    plan_.BeginStage();
    for (const Role& role : all_.roles) {
      plan_.BeginChain();
      if (!facts_.permissions_of_role.contains(role.name))
        plan_.Add(role, "create the role " + role.name, AuthCall{"RoleAdd", {role.name}});
    }
    // A grant may narrow a right, and a new holder of the role must not get the wider one.
    plan_.BeginStage();
    for (const Role& role : all_.roles) PlanPermissions(role, role.name);
    plan_.BeginStage();
    for (const User& user : all_.users) {
      plan_.BeginChain();
      if (Status s = PlanUser(user); !s.ok()) return s;
    }
    // A user's own role gets permissions only once the user has it: see PlanOwnRole.
    plan_.BeginStage();
    for (const User& user : all_.users) PlanPermissions(user, users::OwnRole(user.name));
    for (const Key& key : all_.keys) {
      if (Status s = CheckUserOf(key); !s.ok()) return s;
    }
    return OkStatus();
  }

 private:
  Status PlanClosing(const User& root) {
    std::vector<Action> actions;
    if (!facts_.checks_passwords) {
      // Nobody checks the command's login yet, so it would fail only after this step.
      if (login_.user != root.name || login_.password != root.password)
        return Conflict(
            root, "closing would lock this command out; run it without --user and ETCDCTL_USER");
      // While authentication was off, anybody may have added a root. So it is made anew.
      actions = {AuthCall{"UserDelete", {root.name}, Reason::kUserNotFound},
                 AuthCall{"UserAdd", {root.name, root.password.value_or("")}},
                 AuthCall{"UserGrantRole", {root.name, root.name}}};
    }
    actions.emplace_back(CloseCluster{});
    plan_.Add(root.where, "close the cluster", std::move(actions));
    return OkStatus();
  }

  Status PlanPassword(const User& user, const std::string& password) {
    // Setting the same password again would end the user's logins.
    if (facts_.same_password.contains(user.name)) return OkStatus();
    if (facts_.checks_passwords && user.name == login_.user)
      return Conflict(user,
                      "a new password would lock this command out; run `cairn user passwd` first");
    // The cluster takes a password for a user that was added without one, and ignores it.
    if (facts_.passwordless.contains(user.name))
      return Conflict(user,
                      "the user was added without a password, and cannot get one; remove it first");
    plan_.Add(user, facts_.checks_passwords ? "change the password of " + user.name : "",
              AuthCall{"UserChangePassword", {user.name, password}});
    return OkStatus();
  }

  std::vector<auth::Permission> PermissionsOf(const std::string& role) const {
    const auto found = facts_.permissions_of_role.find(role);
    if (found == facts_.permissions_of_role.end()) return {};
    return found->second;
  }

  void PlanPermissions(const Role& wanted, const std::string& role) {
    const std::set<std::string> present = PermissionFields(PermissionsOf(role));
    for (const auth::Permission& each : wanted.permissions) {
      const std::string field = users::PermissionField(each);
      if (present.contains(field)) continue;
      plan_.BeginChain();
      plan_.Add(wanted, "grant " + users::DescribeRight(each) + " to " + wanted.name,
                AuthCall{"RoleGrantPermission", {role, field}});
    }
  }

  Status PlanOwnRole(const User& user, const std::string& own) {
    if (!PermissionsOf(own).empty())
      return Conflict(
          user,
          "an earlier user of this name has left permissions behind; run `cairn user rm role:" +
              own + "`");
    plan_.Add(user.where, "",
              {AuthCall{"RoleAdd", {own}, Reason::kRoleExists},
               AuthCall{"UserGrantRole", {user.name, own}}});
    return OkStatus();
  }

  void PlanLimit(const User& user, const auth::LimitChange& change) {
    const auto found = facts_.limits.find(user.name);
    const auth::Limit before = found != facts_.limits.end() ? found->second : auth::Limit();
    const auth::Limit after = change.AppliedTo(before);
    if (after != before)
      plan_.Add(user, "set the limit of " + user.name + " to " + users::DescribeLimit(after),
                change);
  }

  Status PlanUser(const User& user) {
    std::set<std::string_view> roles;
    if (const auto found = facts_.roles_of_user.find(user.name);
        found != facts_.roles_of_user.end()) {
      roles.insert(found->second.begin(), found->second.end());
      if (Status s = user.password ? PlanPassword(user, *user.password) : OkStatus(); !s.ok())
        return s;
    } else {
      authpb::UserAddOptions options;
      options.set_no_password(!user.password);
      plan_.Add(user, "create the user " + user.name,
                AuthCall{"UserAdd",
                         {user.name, user.password.value_or(""), options.SerializeAsString()}});
    }
    if (user.limit) PlanLimit(user, *user.limit);
    for (const std::string& role : user.roles) {
      if (!roles.insert(role).second) continue;
      if (role != auth::kRoot && !facts_.permissions_of_role.contains(role) &&
          !declared_roles_.contains(role))
        return Conflict(user, "there is no role " + Quoted(role) + "; declare it under `roles`");
      plan_.Add(user, "give the role " + role + " to " + user.name,
                AuthCall{"UserGrantRole", {user.name, role}});
    }
    if (user.permissions.empty()) return OkStatus();
    const std::string own = users::OwnRole(user.name);
    return roles.contains(own) ? OkStatus() : PlanOwnRole(user, own);
  }

  Status CheckUserOf(const Key& key) const {
    const std::string& user = key.key.user();
    if (user.empty()) return OkStatus();
    if (!facts_.closed && !all_.root)
      return Conflict(
          key, "a user's key needs a closed cluster; declare `closed`, or run `cairn user close`");
    if (user == auth::kRoot || facts_.roles_of_user.contains(user) ||
        declared_users_.contains(user))
      return OkStatus();
    return Conflict(key, "there is no user " + Quoted(user) + "; declare it under `users`");
  }

  const Declaration& all_;
  const UserFacts& facts_;
  const Login& login_;
  Plan& plan_;
  const std::set<std::string_view> declared_roles_ = NamesOf(all_.roles),
                                   declared_users_ = NamesOf(all_.users);
};

}  // namespace

Status PlanUsers(const Declaration& all, const UserFacts& facts, const Login& login, Plan* plan) {
  return UsersPlanner(all, facts, login, plan).Run();
}

Status CheckNamesakes(const Declaration& all, const Facts& facts) {
  if (all.merges_users) return OkStatus();
  const Named* first = nullptr;
  std::vector<std::string> taken;
  const auto note = [&](const char* kind, const Named& thing) {
    if (first == nullptr) first = &thing;
    taken.push_back(kind + Quoted(thing.name));
  };
  for (const Role& role : all.roles) {
    if (RoleDiffers(facts.users, role.name, role)) note("role ", role);
  }
  for (const User& user : all.users) {
    if (UserDiffers(facts.users, user)) note("user ", user);
  }
  std::map<std::string_view, std::string_view> user_of_key;
  for (const catalogpb::AccessKey& key : facts.objects.keys) user_of_key[key.name()] = key.user();
  for (const Key& key : all.keys) {
    const auto found = user_of_key.find(key.name);
    if (found != user_of_key.end() && found->second != key.key.user()) note("key ", key);
  }
  if (first == nullptr) return CheckSelfContained(all);
  return Conflict(*first, "the cluster has a different " + monitor::Listed(taken) +
                              ". Choose other names, or remove those that exist. To merge them, or "
                              "to go on with an interrupted run, delete `merge-users: false`");
}

}  // namespace cairn::declare
