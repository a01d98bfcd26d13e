// Plans the closing of the cluster, roles, users and their permissions.
#include <algorithm>
#include <utility>

#include "proto/etcd/rpc.pb.h"
#include "src/program/declare/plan.h"
#include "src/services/frontend/auth_calls.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/objects/verbs.h"
#include "src/services/users/right.h"
#include "src/services/users/user_calls.h"
#include "src/store/auth/rights.h"

namespace cairn::declare {
namespace {

using users::UserCalls;

bool Lists(const std::vector<std::string>& names, const std::string& name) {
  return std::ranges::count(names, name) > 0;
}

// While authentication was off, anybody may have added a root. So it is made anew.
Status RenewRoot(UserCalls& calls, const User& root) {
  if (Status s = calls.Change("UserDelete", {root.name}, Reason::kUserNotFound); !s.ok()) return s;
  if (Status s = calls.Change("UserAdd", {root.name, root.password.value_or("")}); !s.ok())
    return s;
  return calls.Change("UserGrantRole", {root.name, root.name});
}

class UsersPlanner {
 public:
  UsersPlanner(const Declaration& all, frontend::RootClient& cluster, const ApplyOptions& options,
               Plan* plan)
      : all_(all), options_(options), calls_(cluster), plan_(*plan) {}

  Status Run() {
    if (Status s = ReadAuthStatus(); !s.ok()) return s;
    if (Status s = all_.root && !closed_ ? PlanClosing(*all_.root) : OkStatus(); !s.ok()) return s;
    for (const Role& role : all_.roles) {
      if (!Lists(calls_.roles(), role.name)) {
        Add(role, "create the role " + role.name,
            [&role](UserCalls& calls) { return calls.Change("RoleAdd", {role.name}); });
      }
      if (Status s = PlanPermissions(role, role.name); !s.ok()) return s;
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
  void Add(const Named& thing, std::string text, std::function<Status(UserCalls&)> change) {
    plan_.push_back(
        {thing.where, std::move(text), [&cluster = calls_.cluster(), run = std::move(change)] {
           UserCalls calls(cluster);
           Status done = run(calls);
           if (!calls.incomplete().ok()) frontend::Complain(calls.incomplete().message(), 0);
           return done;
         }});
  }

  Status ReadAuthStatus() {
    const Result<std::string> closed = calls_.cluster().Ask(frontend::kGetClosedCall);
    if (!closed.ok()) return closed.status();
    closed_ = *closed == auth::kClosedMessage;
    const auto status = frontend::ParseAnswer<etcdserverpb::AuthStatusResponse>(
        calls_.cluster().Ask("/etcdserverpb.Auth/AuthStatus", {}));
    if (!status.ok()) return status.status();
    checks_passwords_ = status->enabled();
    return calls_.Begin();
  }

  Status PlanClosing(const User& root) {
    // Nobody checks the command's login yet, so it would fail only after this step.
    if (!checks_passwords_ && (options_.user != root.name || options_.password != root.password))
      return Conflict(
          root, "closing would lock this command out; run it without --user and ETCDCTL_USER");
    Add(root, "close the cluster", [&root, has_root = checks_passwords_](UserCalls& calls) {
      if (Status s = has_root ? OkStatus() : RenewRoot(calls, root); !s.ok()) return s;
      return calls.cluster()
          .Tell(frontend::kSetClosedCall, std::string(auth::kClosedMessage))
          .status();
    });
    return OkStatus();
  }

  // The cluster takes a password for a user that was added without one, and ignores it.
  Status CheckTakesPassword(const User& user) {
    const auto listed = calls_.cluster().Tell(frontend::kListPasswordlessCall);
    if (listed.status().code() == StatusCode::kUnimplemented)
      return Conflict(user,
                      "this member cannot tell whether the user takes a password; upgrade it");
    if (!listed.ok() || std::ranges::count(listed->users(), user.name) == 0) return listed.status();
    return Conflict(user,
                    "the user was added without a password, and cannot get one; remove it first");
  }

  // Setting the same password again would end the user's logins.
  Status PlanPassword(const User& user, const std::string& password) {
    if (checks_passwords_) {
      Status login = calls_.Change("Authenticate", {user.name, password}, Reason::kAuthNotEnabled);
      if (!etcd::IsEtcdError(login, Reason::kAuthFailed)) return login;
      if (user.name == options_.user)
        return Conflict(
            user, "a new password would lock this command out; run `cairn user passwd` first");
    }
    if (Status s = CheckTakesPassword(user); !s.ok()) return s;
    Add(user, checks_passwords_ ? "change the password of " + user.name : "",
        [&user, &password](UserCalls& calls) {
          return calls.Change("UserChangePassword", {user.name, password});
        });
    return OkStatus();
  }

  Result<std::vector<auth::Permission>> PermissionsOf(const std::string& role) {
    if (Lists(calls_.roles(), role)) return calls_.PermissionsOf(role);
    return std::vector<auth::Permission>();
  }

  Status PlanPermissions(const Role& wanted, const std::string& role) {
    const auto present = PermissionsOf(role);
    if (!present.ok()) return present.status();
    for (const auth::Permission& each : wanted.permissions) {
      if (std::ranges::count(*present, each) > 0) continue;
      Add(wanted, "grant " + users::DescribeRight(each) + " to " + wanted.name,
          [role, &each](UserCalls& calls) { return calls.Grant(role, each); });
    }
    return OkStatus();
  }

  Status PlanOwnRole(const User& user, const std::string& own) {
    const auto left = PermissionsOf(own);
    if (!left.ok()) return left.status();
    if (!left->empty())
      return Conflict(
          user,
          "an earlier user of this name has left permissions behind; run `cairn user rm role:" +
              own + "`");
    Add(user, "", [&user, own](UserCalls& calls) {
      if (Status s = calls.Change("RoleAdd", {own}, Reason::kRoleExists); !s.ok()) return s;
      return calls.Change("UserGrantRole", {user.name, own});
    });
    return OkStatus();
  }

  Status PlanUser(const User& user) {
    Result<std::vector<std::string>> roles = std::vector<std::string>();
    if (Lists(calls_.users(), user.name)) {
      roles = calls_.RolesOf(user.name);
      if (!roles.ok()) return roles.status();
      if (Status s = user.password ? PlanPassword(user, *user.password) : OkStatus(); !s.ok())
        return s;
    } else {
      Add(user, "create the user " + user.name, [&user](UserCalls& calls) {
        authpb::UserAddOptions options;
        options.set_no_password(!user.password);
        return calls.Change("UserAdd",
                            {user.name, user.password.value_or(""), options.SerializeAsString()});
      });
    }
    for (const std::string& role : user.roles) {
      if (Lists(*roles, role)) continue;
      if (role != auth::kRoot && !Lists(calls_.roles(), role) &&
          std::ranges::count(all_.roles, role, &Named::name) == 0)
        return Conflict(user, "there is no role " + Quoted(role) + "; declare it under `roles`");
      Add(user, "give the role " + role + " to " + user.name, [&user, &role](UserCalls& calls) {
        return calls.Change("UserGrantRole", {user.name, role});
      });
    }
    if (user.permissions.empty()) return OkStatus();
    const std::string own = users::OwnRole(user.name);
    if (Status s = Lists(*roles, own) ? OkStatus() : PlanOwnRole(user, own); !s.ok()) return s;
    return PlanPermissions(user, own);
  }

  Status CheckUserOf(const Key& key) const {
    const std::string& user = key.key.user();
    if (user.empty()) return OkStatus();
    if (!closed_ && !all_.root)
      return Conflict(
          key, "a user's key needs a closed cluster; declare `closed`, or run `cairn user close`");
    if (user == auth::kRoot || Lists(calls_.users(), user) ||
        std::ranges::count(all_.users, user, &Named::name) > 0)
      return OkStatus();
    return Conflict(key, "there is no user " + Quoted(user) + "; declare it under `users`");
  }

  const Declaration& all_;
  const ApplyOptions& options_;
  UserCalls calls_;
  Plan& plan_;
  bool closed_ = false;
  bool checks_passwords_ = false;
};

}  // namespace

Status PlanUsers(const Declaration& all, frontend::RootClient& cluster, const ApplyOptions& options,
                 Plan* plan) {
  return UsersPlanner(all, cluster, options, plan).Run();
}

}  // namespace cairn::declare
