#include "src/operations/users/user_command.h"

#include <algorithm>
#include <span>

#include "src/base/invalid.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/terminal.h"
#include "src/operations/users/closing.h"
#include "src/operations/users/limits.h"
#include "src/operations/users/right.h"
#include "src/operations/users/user_calls.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/client/own_calls.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/store/auth/rights.h"

namespace cairn::users {
namespace {

using client::Printed;
using frontend::Invocation;

constexpr std::string_view kRoleMark = "role:";

bool Has(const std::vector<std::string>& names, const std::string& name) {
  return std::ranges::count(names, name) > 0;
}
std::string WithoutMark(const std::string& role) {
  return role.starts_with(kRoleMark) ? role.substr(kRoleMark.size()) : role;
}
// The role that has the rights of a user, or of "role:NAME".
std::string RoleFor(const std::string& who) {
  return who.starts_with(kRoleMark) ? WithoutMark(who) : OwnRole(who);
}

Status CheckExists(const UserCalls& calls, const std::string& who) {
  const bool role = who.starts_with(kRoleMark);
  if (who == "role:root" || Has(role ? calls.roles() : calls.users(), WithoutMark(who)))
    return OkStatus();
  return {StatusCode::kNotFound, std::string("there is no ") + (role ? "role " : "user ") +
                                     Quoted(WithoutMark(who)) + "; see `cairn user ls`"};
}

// The operator sees what is left, also through roles. That fails if it has given up its own rights.
Printed Row(UserCalls& calls, const std::string& who) {
  const Result<client::Listing> listing = calls.Describe({who});
  return listing.ok() ? listing->Table() : "done\n";
}

Printed Add(const Invocation& call, UserCalls& calls) {
  const std::string& name = call.operands[0];
  if (name.find(':') != name.npos)
    return Invalid("a user needs a name without a colon; give a password by --new-password-file");
  if (Status s = CheckNewName(name); !s.ok()) return s;
  if (Has(calls.users(), name))
    return Status(StatusCode::kAlreadyExists, "the user " + Quoted(name) + " already exists");
  if (Status s = calls.Add(call, name); !s.ok()) return s;
  return "added " + monitor::Printable(name) + "; it has no permissions yet\n";
}

Printed List(const Invocation& call, UserCalls& calls) {
  std::vector<std::string> names = calls.users();
  for (const std::string& role : calls.roles()) {
    if (!role.starts_with(OwnRole("")) && role != auth::kRoot)
      names.push_back(std::string(kRoleMark) + role);
  }
  if (call.Is("status")) names = call.operands;
  for (const std::string& who : call.operands) {
    if (Status s = CheckExists(calls, who); !s.ok()) return s;
  }
  Result<client::Listing> listing = calls.Describe(names);
  if (!listing.ok()) return listing.status();
  if (call.On("json")) return client::JsonList("users", listing->objects());
  const Result<bool> closed = IsClosed(calls);
  if (!closed.ok()) return listing->Table();
  if (*closed) return listing->Table() + "The cluster is closed.\n";
  if (call.Is("status"))
    return listing->Table() + "The cluster is not closed; see `cairn user close`.\n";
  const Result<std::string> open = RightsOfAnybody(calls);
  if (!open.ok()) return open.status();
  listing->Add({std::string("(anybody)"), std::string("-"), *open});
  return listing->Table() +
         "The cluster is not closed. `cairn user close` revokes the permissions of (anybody).\n";
}

Printed SetPassword(const Invocation& call, UserCalls& calls) {
  const std::string& name = call.operands[0];
  if (Status s = CheckExists(calls, name); !s.ok()) return s;
  const Result<std::string> password = NewPassword(call, name);
  if (!password.ok()) return password.status();
  if (Status s = calls.Change("UserChangePassword", {name, *password}); !s.ok()) return s;
  // etcd's call says Ok for such a user, and changes nothing.
  if (etcd::IsEtcdError(calls.Change("Authenticate", {name, *password}), Reason::kAuthFailed)) {
    return Status(StatusCode::kFailedPrecondition,
                  "this user was added with --no-password, and cannot get one; add it anew");
  }
  return std::string("changed the password; logins with the old one have ended\n");
}

Printed Remove(const Invocation& call, UserCalls& calls) {
  const std::string& who = call.operands[0];
  if (Status s = CheckExists(calls, who); !s.ok()) return s;
  if (WithoutMark(who) == auth::kRoot)
    return Status(StatusCode::kFailedPrecondition, "root cannot be removed; change its password");
  if (Status s = client::ConfirmAlways(call, "Remove " + Quoted(who) + ", and end its access?");
      !s.ok())
    return s;
  if (Has(calls.roles(), RoleFor(who))) {
    if (Status s = calls.Change("RoleDelete", {RoleFor(who)}); !s.ok()) return s;
  }
  if (!who.starts_with(kRoleMark)) {
    if (Status s = calls.Change("UserDelete", {who}); !s.ok()) return s;
  }
  return "removed " + monitor::Printable(who) + "\n";
}

Result<std::vector<auth::Permission>> ParseRights(std::string_view access,
                                                  std::span<const std::string> words) {
  std::vector<auth::Permission> permissions;
  for (const std::string& word : words) {
    const Result<auth::Permission> permission = ParseRight(access, word);
    if (!permission.ok()) return permission.status();
    permissions.push_back(*permission);
  }
  return permissions;
}

Status PrepareRole(UserCalls& calls, const std::string& who) {
  const std::string role = RoleFor(who);
  if (role == auth::kRoot) return Invalid("the role root may do everything already");
  if (who.starts_with(kRoleMark)) {
    if (Has(calls.roles(), role)) return OkStatus();
    if (Status s = CheckNewName(role); !s.ok()) return s;
    return calls.Change("RoleAdd", {role}, Reason::kRoleExists);
  }
  if (Status s = CheckExists(calls, who); !s.ok()) return s;
  const auto roles = calls.RolesOf(who);
  if (!roles.ok() || Has(*roles, role)) return roles.status();
  // etcdctl has removed an earlier user of this name, and left its rights behind.
  if (const auto old = calls.PermissionsOf(role);
      old.ok() && !old->empty() && Has(calls.roles(), role)) {
    if (Status s = calls.Change("RoleDelete", {role}); !s.ok()) return s;
  }
  if (Status s = calls.Change("RoleAdd", {role}, Reason::kRoleExists); !s.ok()) return s;
  return calls.Change("UserGrantRole", {who, role});
}

Printed Grant(const Invocation& call, UserCalls& calls) {
  const std::string& who = call.operands[0];
  const auto permissions = ParseRights(call.operands[1], std::span(call.operands).subspan(2));
  if (!permissions.ok()) return permissions.status();
  for (const std::string& what : std::span(call.operands).subspan(2)) {
    if (Status s = CheckGrantable(what); !s.ok()) return s;
  }
  if (Status s = PrepareRole(calls, who); !s.ok()) return s;
  for (const auth::Permission& permission : *permissions) {
    if (Status s = calls.Grant(RoleFor(who), permission); !s.ok()) return s;
  }
  return Row(calls, who);
}

Printed Revoke(const Invocation& call, UserCalls& calls) {
  const std::string& who = call.operands[0];
  const auto permissions = ParseRights("readwrite", std::span(call.operands).subspan(1));
  if (!permissions.ok()) return permissions.status();
  if (Status s = CheckExists(calls, who); !s.ok()) return s;
  std::vector<std::string> missing;
  for (size_t i = 0; i < permissions->size(); ++i) {
    const auth::Permission& each = (*permissions)[i];
    Status s = calls.Change("RoleRevokePermission", {RoleFor(who), each.key, each.range_end});
    if (etcd::IsEtcdError(s, Reason::kPermissionNotGranted) ||
        etcd::IsEtcdError(s, Reason::kRoleNotFound)) {
      missing.push_back(Quoted(call.operands[i + 1]));
    } else if (!s.ok()) {
      return s;
    }
  }
  if (missing.empty()) return Row(calls, who);
  return Status(StatusCode::kNotFound,
                Quoted(who) + " itself was not granted " + monitor::Listed(missing) +
                    "; `cairn user ls` shows the spelling of its permissions, and its roles");
}

Printed ChangeRole(const Invocation& call, UserCalls& calls) {
  const std::string &name = call.operands[0], role = WithoutMark(call.operands[1]);
  if (Status s = CheckExists(calls, name); !s.ok()) return s;
  if (Status s = CheckExists(calls, std::string(kRoleMark) + role); !s.ok()) return s;
  const Status changed = calls.Change(call.Is("join") ? "UserGrantRole" : "UserRevokeRole",
                                      {name, role}, Reason::kRoleNotGranted);
  return changed.ok() ? Row(calls, name) : changed;
}

Printed ShowSelf(const Invocation& call, UserCalls& calls, const client::Identity& me) {
  const Result<client::Listing> listing = calls.Describe({me.user}, me.keys_open_files);
  if (!listing.ok()) return listing.status();
  return call.On("json") ? client::JsonList("users", listing->objects()) : listing->Table();
}

Result<std::string> OldPassword(const Invocation& call, const client::Options& login) {
  if (call.Has("old-password-file")) return client::ReadPassword(call.Get("old-password-file"));
  if (!login.user.empty()) return login.password;
  if (auto typed = env::posix::AskForSecret("Old password: ")) return *std::move(typed);
  return Invalid("a certificate cannot change a password; give --old-password-file");
}

Printed ChangeOwnPassword(const Invocation& call, UserCalls& calls, const client::Identity& me) {
  if (me.signed_on) {
    return Status(StatusCode::kFailedPrecondition,
                  "you have signed on with a provider; change your password there");
  }
  const Result<client::Options> login = client::ReadOptions(call);
  const Result<std::string> old = login.ok() ? OldPassword(call, *login) : login.status();
  const Result<std::string> next = old.ok() ? NewPassword(call, me.user) : old;
  if (!next.ok()) return next;
  const Status changed = calls.cluster().Tell(client::kOwnPasswordCall, {*old, *next}).status();
  if (changed.code() == StatusCode::kUnavailable || changed.code() == StatusCode::kDeadlineExceeded)
    return Status(changed.code(), changed.message() + "; the password may still change");
  if (!changed.ok()) return changed;
  return "changed your password; logins with the old one have ended. Your access keys and "
         "certificates stay\n" +
         (login->password_file.empty() ? ""
                                       : "put the new one into " + login->password_file + "\n");
}

using OperatorVerb = Printed (*)(const Invocation&, UserCalls&);

Result<int> AsOperator(const Invocation& call, UserCalls& calls, OperatorVerb run) {
  if (Status s = calls.Begin(); !s.ok()) return client::Failed(s);
  const Printed printed = run(call, calls);
  return client::Finish(printed.ok() && !calls.incomplete().ok() ? Printed(calls.incomplete())
                                                                 : printed);
}

template <OperatorVerb Run>
Result<int> WithUsers(const Invocation& call) {
  const auto cluster = call.connect();
  if (!cluster.ok()) return cluster.status();
  UserCalls calls(**cluster);
  return AsOperator(call, calls, Run);
}

// For a verb that any user may apply to itself: without a name, or with its own.
template <OperatorVerb Run, Printed (*Own)(const Invocation&, UserCalls&, const client::Identity&)>
Result<int> WithUsersOrSelf(const Invocation& call) {
  const auto cluster = call.connect();
  if (!cluster.ok()) return cluster.status();
  UserCalls calls(**cluster);
  const Result<client::Identity> me = (*cluster)->Ask(client::kWhoamiCall);
  if (!me.ok()) return client::Failed(me.status());
  if (!call.operands.empty() && (me->root || call.operands != std::vector{me->user}))
    return AsOperator(call, calls, Run);
  if (me->user.empty())
    return Invalid(
        "name a user; authentication is off, or this member is too old to tell who you are");
  return client::Finish(Own(call, calls, *me));
}

}  // namespace

frontend::Command UserCommand() {
  return {
      "user",
      frontend::Task::kCluster,
      "users and their permissions in all services",
      R"(WHO is a user, or role:NAME. ACCESS is read, write or readwrite. WHAT is
store:NAME[/PREFIX], bucket:NAME[/PREFIX], fs:NAME[/SUBTREE][,root_squash], volume:NAME,
zookeeper:/PATH or jobs. The NAME * means all, but store:* leaves out the default store. For a
bucket, the ACCESS objects reads and writes its objects, but cannot change the bucket itself.

The permissions apply once `close` or `etcdctl auth enable` has closed the cluster. With
authentication on, this command needs the role root, except to see yourself and your limit, and to
change your own password. See docs/operating/users.md.)",
      {{"create|add", "NAME", "add a user", WithUsers<Add>},
       {"ls", "", "list users and roles with their permissions", WithUsers<List>},
       {"status", "[WHO...]", "show yourself, or the named users and roles",
        WithUsersOrSelf<List, ShowSelf>},
       {"grant", "WHO ACCESS WHAT...", "grant permissions; creates the role if it is new",
        WithUsers<Grant>},
       {"revoke", "WHO WHAT...", "revoke permissions", WithUsers<Revoke>},
       {"join", "NAME ROLE", "give a role to a user", WithUsers<ChangeRole>},
       {"leave", "NAME ROLE", "take a role from a user", WithUsers<ChangeRole>},
       {"passwd", "[NAME]", "change your password, or set that of another user",
        WithUsersOrSelf<SetPassword, ChangeOwnPassword>},
       {"limit", "[NAME]", "limit a user's load in all services, or show the limits", RunLimit},
       {"rm", "WHO", "remove a role, or a user; its access keys stop working", WithUsers<Remove>},
       {"close", "", "show what is open, then refuse unauthenticated clients",
        WithUsers<CloseCluster>},
       {"open", "", "undo close, except for the default store and file systems",
        WithUsers<OpenCluster>}},
      {{"create passwd close",
        {{"new-password-file", "FILE", "read the new password from this file; for close, root's"}}},
       {"passwd",
        {{"old-password-file", "FILE", "your old password, if you log in with a certificate"}}},
       {"create close",
        {{"no-password", "", "the user authenticates only with a certificate or an access key"}}},
       {"limit",
        {{"requests", "N", "requests a second in the whole cluster, or none"},
         {"bytes", "SIZE", "bytes a second in both directions together, such as 20MB, or none"}}},
       {"ls status limit", {client::kJsonFlag}},
       {"rm close open", {{"yes", "", "do not ask; scripts need this"}}},
       client::ConnectionFlags()},
      "cairn user create anna\ncairn user grant anna readwrite store:shop fs:home\n"
      "cairn user close\ncairn user limit anna --requests=200 --bytes=20MB"};
}

}  // namespace cairn::users
