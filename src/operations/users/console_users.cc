#include "src/operations/users/console_users.h"

#include <utility>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/base/invalid.h"
#include "src/base/proto.h"
#include "src/cluster/apply/file_rights.h"
#include "src/operations/users/right.h"
#include "src/operations/users/user_calls.h"
#include "src/services/etcd/wiring/console_calls.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/store/auth/rights.h"

namespace cairn::users {
namespace {

// The parameter `target` is a user, or role:NAME, as for `cairn user`.
struct UserOrRole {
  static constexpr std::string_view kMark = "role:";

  explicit UserOrRole(const std::string& who)
      : is_role(who.starts_with(kMark)),
        name(is_role ? who.substr(kMark.size()) : who),
        role(is_role ? name : OwnRole(name)) {}
  Status CheckExists(const auth::Directory& all) const {
    if (is_role ? all.FindRole(name) != nullptr : all.FindUser(name) != nullptr) return OkStatus();
    return {StatusCode::kNotFound,
            (is_role ? "there is no role " : "there is no user ") + Quoted(name)};
  }

  const bool is_role;
  const std::string name;
  const std::string role;  // that has its own permissions
};

// ---- Reads

// Each permission names the role that brings it, unless it is the subject's own.
std::string UserOrRoleAsJson(member::StoreCopy& group, const std::string& who, size_t most) {
  const auth::Directory& all = group.directory();
  const UserOrRole subject(who);
  const auth::User* const user = subject.is_role ? nullptr : all.FindUser(subject.name);
  const bool keys_open_files = apply::KeysOpenFiles(all, group.versions());
  std::vector<std::string> roles, rights;
  size_t count = 0;
  for (const std::string& name : user != nullptr ? user->roles : std::vector{subject.role}) {
    if (name != subject.role) roles.push_back(Quoted(name));
    const auth::Role* const role = all.FindRole(name);
    if (role == nullptr || name == auth::kRoot) continue;
    for (const auth::Permission& each : role->permissions) {
      if (++count > most) continue;
      const mvcc::KeyRange keys{each.key, each.range_end};
      const bool files =
          keys_open_files && !each.key.starts_with(auth::kRightsRoot) &&
          auth::Intervals(std::vector{keys}).Contain({auth::FileSystemRight("a"), {}});
      JsonObject right;
      right.Text("text", DescribeRight(each) + (files ? " and so fs:*" : ""));
      if (name != subject.role) right.Text("role", name);
      rights.push_back(right.Bytes("key", each.key).Bytes("end", each.range_end).End());
    }
  }
  JsonObject json;
  json.Text("name", subject.name).List("roles", roles).List("rights", rights);
  json.Bool("root", user != nullptr ? user->HasRole(auth::kRoot) : subject.name == auth::kRoot);
  if (user != nullptr) json.Bool("password", !user->no_password);
  return json.Number("more", count - rights.size()).End();
}

// The target; without one, the caller.
console::ConsoleAnswer ShowUserOrRole(member::HostView& host,
                                      const console::ConsoleRequest& request) {
  constexpr size_t kMostRights = 2000;
  const std::string who = request.Get("target").empty() ? request.user.name : request.Get("target");
  if (!request.root && (who != request.user.name || UserOrRole(who).is_role))
    co_return console::NoRight("see other users: only root has");
  if (Status s = UserOrRole(who).CheckExists(host.group().directory()); !s.ok()) co_return s;
  co_return UserOrRoleAsJson(host.group(), who, kMostRights);
}

// One page of the users, or with `roles` of those, whose names have the text `filter`. With `target`,
// only the users that have this role.
console::ConsoleAnswer ShowUsers(member::HostView& host, const console::ConsoleRequest& request) {
  constexpr size_t kRows = 200, kRightsOfARow = 6;
  const auth::Directory& all = host.group().directory();
  const std::string filter = request.Get("filter"), after = request.Get("after");
  std::vector<std::string> rows;
  size_t count = 0;
  const auto add = [&](std::string_view mark, const std::string& name) {
    if (name > after && name.find(filter) != std::string::npos && ++count <= kRows)
      rows.push_back(UserOrRoleAsJson(host.group(), std::string(mark) + name, kRightsOfARow));
  };
  if (request.Number("roles") == 0) {
    const std::string role = request.Get("target");
    for (const auto& [name, user] : all.users()) {
      if (role.empty() || user.HasRole(role)) add("", name);
    }
  } else {
    for (const auto& [name, role] : all.roles()) {
      if (name != auth::kRoot && !name.starts_with(OwnRole(""))) add(UserOrRole::kMark, name);
    }
  }
  co_return JsonObject().List("rows", rows).Number("more", count - rows.size()).End();
}

// ---- Changes

// The calls of etcd that make up one change. Each may be repeated after a failure.
class AuthSteps {
 public:
  struct Step {
    std::string path, message;
    Reason harmless;  // this error counts as Ok
  };

  // `fields` are those of the method's request, from number 1 on.
  AuthSteps& Add(std::string_view method, std::initializer_list<std::string_view> fields,
                 Reason harmless = Reason::kNone) {
    std::string message;
    uint32_t number = 0;
    for (const std::string_view field : fields) ProtoWriter(&message).Bytes(++number, field);
    all.push_back({"/etcdserverpb.Auth/" + std::string(method), std::move(message), harmless});
    return *this;
  }

  std::vector<Step> all;
};

Result<AuthSteps> StepsToAdd(const auth::Directory&, const console::ConsoleRequest& request) {
  const std::string name = request.Get("target"), password = request.Get("password");
  if (Status s = CheckNewName(name); !s.ok()) return s;
  const bool none = request.Number("no_password") != 0;
  if (none != password.empty()) return Invalid("give a password, or choose to have none");
  authpb::UserAddOptions options;
  options.set_no_password(none);
  return AuthSteps().Add("UserAdd", {name, password, options.SerializeAsString()});
}

Result<AuthSteps> StepsToRemove(const auth::Directory& all,
                                const console::ConsoleRequest& request) {
  const UserOrRole subject(request.Get("target"));
  if (Status s = subject.CheckExists(all); !s.ok()) return s;
  if (subject.name == auth::kRoot) return Invalid("root cannot be removed; change its password");
  AuthSteps steps;
  if (all.FindRole(subject.role) != nullptr) steps.Add("RoleDelete", {subject.role});
  if (!subject.is_role) steps.Add("UserDelete", {subject.name});
  return steps;
}

Result<AuthSteps> StepsToSetPassword(const auth::Directory& all,
                                     const console::ConsoleRequest& request) {
  const std::string name = request.Get("target"), password = request.Get("password");
  if (password.empty()) return Invalid("the password is empty");
  // etcd's call would say Ok, and change nothing.
  if (const auth::User* const user = all.FindUser(name); user != nullptr && user->no_password)
    return Invalid("this user was added without a password, and cannot get one; add it anew");
  return AuthSteps().Add("UserChangePassword", {name, password});
}

// `key` is a permission as `cairn user grant` takes it. With `only_new`, the role must not exist.
Result<AuthSteps> StepsToGrant(const auth::Directory& all, const console::ConsoleRequest& request) {
  const UserOrRole subject(request.Get("target"));
  const Result<auth::Permission> right = ParseRight(request.Get("access"), request.Get("key"));
  if (!right.ok()) return right.status();
  if (Status s = CheckGrantable(request.Get("key")); !s.ok()) return s;
  AuthSteps steps;
  if (subject.is_role) {
    const bool only_new = request.Number("only_new") != 0;
    const bool exists = subject.role == auth::kRoot || all.FindRole(subject.role) != nullptr;
    if (exists && only_new)
      return Status(StatusCode::kAlreadyExists,
                    "the role " + Quoted(subject.role) + " exists already");
    if (subject.role == auth::kRoot) return Invalid("the role root may do everything already");
    if (!exists) {
      if (Status s = CheckNewName(subject.role); !s.ok()) return s;
      steps.Add("RoleAdd", {subject.role}, only_new ? Reason::kNone : Reason::kRoleExists);
    }
  } else if (Status s = subject.CheckExists(all); !s.ok()) {
    return s;
  } else if (!all.FindUser(subject.name)->HasRole(subject.role)) {
    // etcdctl has removed an earlier user of this name, and left its permissions behind.
    const auth::Role* const old = all.FindRole(subject.role);
    if (old != nullptr && !old->permissions.empty()) steps.Add("RoleDelete", {subject.role});
    steps.Add("RoleAdd", {subject.role}, Reason::kRoleExists);
    steps.Add("UserGrantRole", {subject.name, subject.role});
  }
  authpb::Permission message;
  message.set_permtype(static_cast<authpb::Permission::Type>(right->access));
  message.set_key(right->key);
  message.set_range_end(right->range_end);
  return steps.Add("RoleGrantPermission", {subject.role, message.SerializeAsString()});
}

// It takes the range as it was shown, so it also reaches what only etcdctl can grant.
Result<AuthSteps> StepsToRevoke(const auth::Directory&, const console::ConsoleRequest& request) {
  const UserOrRole subject(request.Get("target"));
  return AuthSteps().Add("RoleRevokePermission",
                         {subject.role, request.Get("key"), request.Get("end")});
}

Result<AuthSteps> StepsToJoin(const auth::Directory&, const console::ConsoleRequest& request) {
  return AuthSteps().Add("UserGrantRole", {request.Get("target"), request.Get("key")});
}

Result<AuthSteps> StepsToLeave(const auth::Directory&, const console::ConsoleRequest& request) {
  return AuthSteps().Add("UserRevokeRole", {request.Get("target"), request.Get("key")},
                         Reason::kRoleNotGranted);
}

console::ConsoleAnswer ChangeUsers(http::Routes& server, member::HostView& host,
                                   decltype(&StepsToAdd) plan,
                                   const console::ConsoleRequest& request) {
  const Result<AuthSteps> steps = plan(host.group().directory(), request);
  if (!steps.ok()) co_return steps.status();
  JsonObject json;
  Status incomplete;
  for (const AuthSteps::Step& step : steps->all) {
    const Result<std::string> answer =
        co_await etcd::CallAsUser(server, host.executor(), request, step.path, step.message);
    const Status status = answer.status();
    // The change is made, but some store lacks it yet.
    if (status.code() == StatusCode::kAborted) {
      incomplete = status;
    } else if (!status.ok() &&
               (step.harmless == Reason::kNone || !etcd::IsEtcdError(status, step.harmless))) {
      co_return status;
    }
  }
  co_return json.Text("warning", incomplete.message()).End();
}

}  // namespace

void AddUserCalls(http::Routes& server, console::ConsoleCalls& calls) {
  constexpr console::ConsoleCall kUser{"user", "target", console::Level::kUser,
                                       audit::Kind::kAccess};
  constexpr console::ConsoleCall kUsers{"users", "target filter after roles", console::Level::kRoot,
                                        audit::Kind::kAccess};
  // etcd's calls check for root too, but the errors of a plan would tell others which users exist.
  constexpr console::ConsoleCall kUsersAdd{"users/add", "target password no_password",
                                           console::Level::kRoot, audit::Kind::kChange};
  constexpr console::ConsoleCall kUsersDelete{"users/delete", "target", console::Level::kRoot,
                                              audit::Kind::kChange};
  constexpr console::ConsoleCall kUsersPassword{"users/password", "target password",
                                                console::Level::kRoot, audit::Kind::kChange};
  constexpr console::ConsoleCall kUsersGrant{"users/grant", "target access key only_new",
                                             console::Level::kRoot, audit::Kind::kChange};
  constexpr console::ConsoleCall kUsersRevoke{"users/revoke", "target key end",
                                              console::Level::kRoot, audit::Kind::kChange};
  constexpr console::ConsoleCall kUsersJoin{"users/join", "target key", console::Level::kRoot,
                                            audit::Kind::kChange};
  constexpr console::ConsoleCall kUsersLeave{"users/leave", "target key", console::Level::kRoot,
                                             audit::Kind::kChange};

  const auto change = std::bind_front(ChangeUsers, std::ref(server), std::ref(calls.host));
  calls.Add(kUser, std::bind_front(ShowUserOrRole, std::ref(calls.host)));
  calls.Add(kUsers, std::bind_front(ShowUsers, std::ref(calls.host)));
  calls.Add(kUsersAdd, std::bind_front(change, StepsToAdd));
  calls.Add(kUsersDelete, std::bind_front(change, StepsToRemove));
  calls.Add(kUsersPassword, std::bind_front(change, StepsToSetPassword));
  calls.Add(kUsersGrant, std::bind_front(change, StepsToGrant));
  calls.Add(kUsersRevoke, std::bind_front(change, StepsToRevoke));
  calls.Add(kUsersJoin, std::bind_front(change, StepsToJoin));
  calls.Add(kUsersLeave, std::bind_front(change, StepsToLeave));
}

}  // namespace cairn::users
