// UserCalls: etcd's calls for users and roles, as `cairn user` needs them.
#pragma once

#include <initializer_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/services/frontend/client/output.h"
#include "src/services/frontend/command.h"
#include "src/store/auth/directory.h"

namespace cairn::users {

// etcd gives permissions only to roles. The rights of one user are in a role of this name.
inline std::string OwnRole(const std::string& user) { return "user:" + user; }

// For code that makes the calls itself. `fields` are those of the request, from number 1 on.
std::string AuthPath(std::string_view method);
std::string AuthRequest(std::span<const std::string> fields);
std::string PermissionField(const auth::Permission& permission);
// Of UserList, RoleList or UserGet.
Result<std::vector<std::string>> ListIn(const Result<std::string>& answer);
// Of RoleGet.
Result<std::vector<auth::Permission>> PermissionsIn(const Result<std::string>& answer);

class UserCalls {
 public:
  explicit UserCalls(frontend::RootClient& cluster) : cluster_(cluster) {}
  frontend::RootClient& cluster() { return cluster_; }

  // Finds a member, and reads the names. Call it first.
  Status Begin();
  const std::vector<std::string>& users() const { return users_; }
  const std::vector<std::string>& roles() const { return roles_; }
  Result<std::vector<std::string>> RolesOf(const std::string& user);
  Result<std::vector<auth::Permission>> PermissionsOf(const std::string& role);
  // A row with the roles and all rights of each user, or "role:NAME".
  // Only operators may leave it to this call to find out whether keys open file systems.
  Result<client::Listing> Describe(const std::vector<std::string>& names,
                                   std::optional<bool> keys_open_files = std::nullopt);

  // `fields` are those of the method's request, from number 1 on. The error `harmless` counts as Ok.
  // So does a change that some store lacks, because the next one may still be needed.
  Status Change(std::string_view method, std::initializer_list<std::string_view> fields,
                Reason harmless = Reason::kNone);
  Status Grant(const std::string& role, const auth::Permission& permission);
  // With the password that the command line asks for. It replaces a user of this name.
  Status Add(const frontend::Invocation& call, const std::string& user);
  // Not Ok: a change has not reached all stores.
  const Status& incomplete() const { return incomplete_; }

 private:
  Result<std::string> Call(std::string_view method, std::initializer_list<std::string_view> fields);

  frontend::RootClient& cluster_;
  std::vector<std::string> users_, roles_;
  Status incomplete_;
};

// From --new-password-file, or else from the terminal.
Result<std::string> NewPassword(const frontend::Invocation& call, const std::string& user);

}  // namespace cairn::users
