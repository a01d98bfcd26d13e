// Plans the closing of the cluster, roles, users and their permissions.
#include <algorithm>
#include <utility>

#include "proto/etcd/rpc.pb.h"
#include "src/operations/declare/plan.h"
#include "src/operations/users/right.h"
#include "src/operations/users/user_calls.h"
#include "src/store/auth/rights.h"

namespace cairn::declare {
namespace {

bool Lists(const std::vector<std::string>& names, const std::string& name) {
  return std::ranges::count(names, name) > 0;
}

class UsersPlanner {
 public:
  UsersPlanner(const Declaration& all, const UserFacts& facts, const Login& login, Plan* plan)
      : all_(all), facts_(facts), login_(login), plan_(*plan) {}

  Status Run() {
    if (Status s = all_.root && !facts_.closed ? PlanClosing(*all_.root) : OkStatus(); !s.ok())
      return s;
    for (const Role& role : all_.roles) {
      if (!facts_.permissions_of_role.contains(role.name))
        plan_.Add(role, "create the role " + role.name, AuthCall{"RoleAdd", {role.name}});
      PlanPermissions(role, role.name);
    }
    for (const User& user : all_.users) {
      if (Status s = PlanUser(user); !s.ok()) return s;
    }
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
    plan_.steps.push_back({root.where, "close the cluster", std::move(actions)});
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
    const std::vector<auth::Permission> present = PermissionsOf(role);
    for (const auth::Permission& each : wanted.permissions) {
      if (std::ranges::count(present, each) > 0) continue;
      plan_.Add(wanted, "grant " + users::DescribeRight(each) + " to " + wanted.name,
                Grant{role, each});
    }
  }

  Status PlanOwnRole(const User& user, const std::string& own) {
    if (!PermissionsOf(own).empty())
      return Conflict(
          user,
          "an earlier user of this name has left permissions behind; run `cairn user rm role:" +
              own + "`");
    plan_.steps.push_back({user.where,
                           "",
                           {AuthCall{"RoleAdd", {own}, Reason::kRoleExists},
                            AuthCall{"UserGrantRole", {user.name, own}}}});
    return OkStatus();
  }

  Status PlanUser(const User& user) {
    std::vector<std::string> roles;
    if (const auto found = facts_.roles_of_user.find(user.name);
        found != facts_.roles_of_user.end()) {
      roles = found->second;
      if (Status s = user.password ? PlanPassword(user, *user.password) : OkStatus(); !s.ok())
        return s;
    } else {
      authpb::UserAddOptions options;
      options.set_no_password(!user.password);
      plan_.Add(user, "create the user " + user.name,
                AuthCall{"UserAdd",
                         {user.name, user.password.value_or(""), options.SerializeAsString()}});
    }
    for (const std::string& role : user.roles) {
      if (Lists(roles, role)) continue;
      if (role != auth::kRoot && !facts_.permissions_of_role.contains(role) &&
          std::ranges::count(all_.roles, role, &Named::name) == 0)
        return Conflict(user, "there is no role " + Quoted(role) + "; declare it under `roles`");
      plan_.Add(user, "give the role " + role + " to " + user.name,
                AuthCall{"UserGrantRole", {user.name, role}});
    }
    if (user.permissions.empty()) return OkStatus();
    const std::string own = users::OwnRole(user.name);
    if (Status s = Lists(roles, own) ? OkStatus() : PlanOwnRole(user, own); !s.ok()) return s;
    PlanPermissions(user, own);
    return OkStatus();
  }

  Status CheckUserOf(const Key& key) const {
    const std::string& user = key.key.user();
    if (user.empty()) return OkStatus();
    if (!facts_.closed && !all_.root)
      return Conflict(
          key, "a user's key needs a closed cluster; declare `closed`, or run `cairn user close`");
    if (user == auth::kRoot || facts_.roles_of_user.contains(user) ||
        std::ranges::count(all_.users, user, &Named::name) > 0)
      return OkStatus();
    return Conflict(key, "there is no user " + Quoted(user) + "; declare it under `users`");
  }

  const Declaration& all_;
  const UserFacts& facts_;
  const Login& login_;
  Plan& plan_;
};

}  // namespace

Status PlanUsers(const Declaration& all, const UserFacts& facts, const Login& login, Plan* plan) {
  return UsersPlanner(all, facts, login, plan).Run();
}

}  // namespace cairn::declare
