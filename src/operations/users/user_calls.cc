#include "src/operations/users/user_calls.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "proto/cairn/monitor.pb.h"
#include "proto/etcd/auth.pb.h"
#include "src/base/invalid.h"
#include "src/base/proto.h"
#include "src/base/text.h"
#include "src/cluster/apply/file_rights.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/terminal.h"
#include "src/operations/users/closing.h"
#include "src/operations/users/right.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/status_calls.h"
#include "src/store/auth/rights.h"

namespace cairn::users {
namespace {

client::Listing::Cell ListCell(std::vector<std::string> items) {
  const std::string shown = items.empty() ? "-" : monitor::Printable(Join(items, ", "));
  for (std::string& item : items) item = Quoted(item);
  return {shown, "[" + Join(items, ",") + "]"};
}

// As apply::KeysOpenFiles. Without an answer it says yes, so that an audit misses no right.
bool AskIfKeysOpenFiles(UserCalls& calls) {
  const Result<bool> closed = IsClosed(calls);
  return !closed.ok() || !*closed;
}

}  // namespace

std::string AuthPath(std::string_view method) {
  return "/etcdserverpb.Auth/" + std::string(method);
}

std::string AuthRequest(std::span<const std::string> fields) {
  std::string request;
  uint32_t number = 0;
  for (const std::string& field : fields) ProtoWriter(&request).Bytes(++number, field);
  return request;
}

std::string PermissionField(const auth::Permission& permission) {
  authpb::Permission message;
  message.set_permtype(static_cast<authpb::Permission::Type>(permission.access));
  message.set_key(permission.key);
  message.set_range_end(permission.range_end);
  return message.SerializeAsString();
}

// Each answer has a header, and then one list.
Result<std::vector<std::string>> ListIn(const Result<std::string>& answer) {
  if (!answer.ok()) return answer.status();
  std::vector<std::string> items;
  for (ProtoReader reader(*answer); reader.Next();) {
    if (reader.key() == ProtoKey(2, ProtoType::kBytes)) items.emplace_back(reader.bytes());
  }
  return items;
}

Result<std::vector<auth::Permission>> PermissionsIn(const Result<std::string>& answer) {
  const auto encoded = ListIn(answer);
  if (!encoded.ok()) return encoded.status();
  std::vector<auth::Permission> permissions;
  for (const std::string& bytes : *encoded) {
    authpb::Permission given;
    if (!given.ParseFromString(bytes))
      return Status(StatusCode::kInternal, "a role cannot be read");
    permissions.push_back(
        {static_cast<auth::Access>(given.permtype()), given.key(), given.range_end()});
  }
  return permissions;
}

Result<std::string> UserCalls::Call(std::string_view method,
                                    std::initializer_list<std::string_view> fields) {
  return cluster_.Tell(AuthPath(method),
                       AuthRequest(std::vector<std::string>(fields.begin(), fields.end())));
}

Status UserCalls::Begin() {
  auto all_users = ListIn(cluster_.Ask("/etcdserverpb.Auth/UserList", {}));
  if (!all_users.ok()) return all_users.status();
  auto all_roles = ListIn(cluster_.Ask("/etcdserverpb.Auth/RoleList", {}));
  if (!all_roles.ok()) return all_roles.status();
  users_ = *std::move(all_users);
  roles_ = *std::move(all_roles);
  return OkStatus();
}

Result<std::vector<std::string>> UserCalls::RolesOf(const std::string& user) {
  return ListIn(Call("UserGet", {user}));
}

Result<std::vector<auth::Permission>> UserCalls::PermissionsOf(const std::string& role) {
  return PermissionsIn(Call("RoleGet", {role}));
}

Result<client::Listing> UserCalls::Describe(const std::vector<std::string>& names,
                                            std::optional<bool> keys_open_files) {
  client::Listing listing({"NAME", "ROLES", "RIGHTS"});
  const auto opens_files = [&] {
    if (!keys_open_files) keys_open_files = AskIfKeysOpenFiles(*this);
    return *keys_open_files;
  };
  for (const std::string& name : names) {
    const bool is_role = name.starts_with("role:");
    const std::string own = is_role ? name.substr(name.find(':') + 1) : OwnRole(name);
    auto its_roles = is_role ? Result(std::vector{own}) : RolesOf(name);
    if (!its_roles.ok()) return its_roles.status();
    std::vector<std::string> rights;
    for (const std::string& role : *its_roles) {
      if (role == auth::kRoot) {
        rights = {"all"};
        break;
      }
      const auto permissions = PermissionsOf(role);
      if (!permissions.ok()) return permissions.status();
      for (const auth::Permission& each : *permissions) {
        rights.push_back(DescribeRight(each));
        const mvcc::KeyRange keys{each.key, each.range_end};
        if (!each.key.starts_with(auth::kRightsRoot) &&
            auth::Intervals(std::vector{keys}).Contain({auth::FileSystemRight("a"), {}}) &&
            opens_files())
          rights.back() += " and so fs:*";
      }
    }
    std::erase(*its_roles, own);
    listing.Add({{monitor::Printable(name), Quoted(name)}, ListCell(*its_roles), ListCell(rights)});
  }
  return listing;
}

Status UserCalls::Change(std::string_view method, std::initializer_list<std::string_view> fields,
                         Reason harmless) {
  Status status = Call(method, fields).status();
  if (status.code() == StatusCode::kAborted) incomplete_ = std::exchange(status, OkStatus());
  return harmless != Reason::kNone && etcd::IsEtcdError(status, harmless) ? OkStatus() : status;
}

Status UserCalls::Grant(const std::string& role, const auth::Permission& permission) {
  return Change("RoleGrantPermission", {role, PermissionField(permission)});
}

Result<std::string> NewPassword(const frontend::Invocation& call, const std::string& user) {
  if (call.Has("new-password-file")) return client::ReadPassword(call.Get("new-password-file"));
  const auto typed = env::posix::AskForSecret("New password of " + monitor::Printable(user) + ": ");
  if (!typed || typed->empty()) {
    return Invalid(
        "the user " + Quoted(user) + " needs a password; give --new-password-file" +
        (call.Is("passwd") ? "" : ", or --no-password if it has a certificate or a key"));
  }
  if (typed != env::posix::AskForSecret("Once more: "))
    return Status(StatusCode::kCancelled, "the two passwords differ; nothing was changed");
  return *typed;
}

Status UserCalls::Add(const frontend::Invocation& call, const std::string& user) {
  constexpr std::string_view kNoPasswordOption = "\x08\x01";
  const bool none = call.On("no-password");
  if (none && call.Has("new-password-file"))
    return Invalid("give --no-password or a password, not both");
  const Result<std::string> password = none ? std::string() : NewPassword(call, user);
  if (!password.ok()) return password.status();
  if (std::ranges::count(users_, user) > 0) {
    if (Status s = Change("UserDelete", {user}); !s.ok()) return s;
  }
  return Change("UserAdd", {user, *password, none ? kNoPasswordOption : ""});
}

}  // namespace cairn::users
