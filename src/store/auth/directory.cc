#include "src/store/auth/directory.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/base/checksum.h"
#include "src/base/file_fields.h"
#include "src/base/mutation.h"
#include "src/base/wire.h"
#include "src/store/auth/records.h"

namespace cairn::auth {
namespace {

Status UserEmpty() {
  return {StatusCode::kInvalidArgument, Reason::kUserEmpty, "user name is empty"};
}
Status UserNotFound() {
  return {StatusCode::kFailedPrecondition, Reason::kUserNotFound, "user name not found"};
}
Status RoleNotFound() {
  return {StatusCode::kFailedPrecondition, Reason::kRoleNotFound, "role name not found"};
}
Status InvalidManagement() {
  return {StatusCode::kInvalidArgument, Reason::kInvalidAuthManagement, "invalid auth management"};
}
Status InvalidToken() {
  return {StatusCode::kUnauthenticated, Reason::kInvalidAuthToken, "invalid auth token"};
}
Status PermissionDenied() {
  return {StatusCode::kPermissionDenied, Reason::kPermissionDenied, "permission denied"};
}

template <class Map>
auto FindIn(Map& map, std::string_view name) -> decltype(&map.begin()->second) {
  const auto found = map.find(name);
  return found == map.end() ? nullptr : &found->second;
}

template <class Record>
void Save(mvcc::WriteTxn& txn, std::string_view prefix, std::string_view name,
          const Record& record) {
  txn.SetSystem(std::string(prefix).append(name), Encode(record));
}

// Whether a permission can be granted for the range.
bool IsRange(const Permission& permission) {
  if (permission.key.empty()) return false;
  return permission.range_end.empty() || permission.range_end == kOpenEnd ||
         permission.key < permission.range_end;
}

}  // namespace

bool User::HasRole(std::string_view role) const { return std::ranges::binary_search(roles, role); }

Directory::Directory(const mvcc::Store& store, bool named) {
  if (const std::optional<std::string> record = store.System(kStateKey)) {
    State state = DecodeState(*record);
    enabled_ = state.enabled;
    revision_ = state.revision;
    token_secret_ = std::move(state.token_secret);
  }
  store.VisitSystem(kUserPrefix, [this](std::string_view key, std::string_view record) {
    users_.emplace(key.substr(kUserPrefix.size()), DecodeUser(record));
  });
  store.VisitSystem(kRolePrefix, [this](std::string_view key, std::string_view record) {
    roles_.emplace(key.substr(kRolePrefix.size()), DecodeRole(record));
  });
  closed_ = !named && store.System(kClosedKey).has_value();
  CHECK(LoadCopy(store.System(kCopyKey).value_or("")), "record of the cluster's users");
}

std::string Directory::Export() const {
  std::string bytes;
  WireWriter writer(&bytes);
  writer.String(Encode(State{enabled_, revision_, token_secret_}));
  const auto write = [&](const auto& records) {
    writer.Varint(records.size());
    for (const auto& [name, record] : records) {
      writer.String(name);
      writer.String(Encode(record));
    }
  };
  write(users_);
  write(roles_);
  writer.Bytes(EncodeCopy());
  return codec::WithChecksum(std::move(bytes));  // the records' decoders trust their input
}

bool Directory::Replace(mvcc::WriteTxn* txn, std::string_view exported) {
  const std::optional<std::string_view> body = codec::WithoutChecksum(exported);
  if (!body) return false;
  WireReader reader(*body);
  State state = DecodeState(reader.String());
  enabled_ = state.enabled;
  revision_ = state.revision;
  token_secret_ = std::move(state.token_secret);
  const auto replace = [&](auto& records, std::string_view prefix, auto decode) {
    for (const auto& old : std::exchange(records, {})) {
      if (txn != nullptr) txn->EraseSystem(std::string(prefix).append(old.first));
    }
    for (uint64_t left = reader.Varint(); left > 0; --left) {
      const std::string_view name = reader.String();
      const auto& record = records[std::string(name)] = decode(reader.String());
      if (txn != nullptr) Save(*txn, prefix, name, record);
    }
  };
  replace(users_, kUserPrefix, DecodeUser);
  replace(roles_, kRolePrefix, DecodeRole);
  const bool had_copy = copy_mark_.revision != 0;
  CHECK(LoadCopy(reader.rest()), "the checksum is right");
  if (txn != nullptr && (had_copy || !reader.rest().empty()))
    txn->SetSystem(kCopyKey, reader.rest());
  ++generation_;
  observers_.Notify();
  if (txn != nullptr) SaveState(*txn);
  return true;
}

void Directory::Mirror(std::string_view exported, bool closed) {
  closed_ = closed;
  CHECK(Replace(nullptr, exported), "this process has exported it");
}

const User* Directory::FindUser(std::string_view name) const {
  const Directory& home = HomeOf(&name);
  return FindIn(home.users_, name);
}

const Role* Directory::FindRole(std::string_view name) const {
  static const Role kMayDoEverything{{{Access::kReadWrite, "", std::string(kOpenEnd)}}};
  const Role* const found = FindIn(roles_, name);
  return found != nullptr && name == kRoot ? &kMayDoEverything : found;
}

// ---- What somebody may do

const Directory::Rights* Directory::RightsOf(std::string_view name) const {
  const auto merged = rights_.find(name);
  if (merged != rights_.end() &&
      (merged->second.generation == generation_ || MUTATION("old-permissions-remembered"))) {
    return &merged->second;
  }
  const User* const user = FindUser(name);
  if (user == nullptr) return nullptr;
  return &rights_.insert_or_assign(std::string(name), Merge(*user)).first->second;
}

Directory::Rights Directory::Merge(const User& user) const {
  std::vector<mvcc::KeyRange> read, write;
  for (const std::string& name : user.roles) {
    const Role* const role = FindRole(name);
    if (role == nullptr) continue;
    for (const Permission& permission : role->permissions) {
      const mvcc::KeyRange range{permission.key, permission.range_end};
      const Access access = permission.access;
      if (access == Access::kRead || access == Access::kReadWrite) read.push_back(range);
      if (access == Access::kWrite || access == Access::kReadWrite) write.push_back(range);
    }
  }
  return {.generation = generation_,
          .since = user.since,
          .root = user.HasRole(kRoot),
          .read = Intervals(std::move(read)),
          .write = Intervals(std::move(write))};
}

Status Directory::Identify(const Caller& caller, const Rights** rights) const {
  if (caller.name.empty()) return UserEmpty();
  std::string_view name = caller.name;
  const Directory& home = HomeOf(&name);
  // Anybody may have added users to a store that was open.
  *rights = home.enabled_ ? home.RightsOf(name) : nullptr;
  const uint64_t since = *rights == nullptr ? 0 : (*rights)->since;
  return caller.since == 0 || caller.since == since ? OkStatus() : InvalidToken();
}

template <class Allows>
Status Directory::May(const Caller& caller, Allows allows) const {
  if (!enabled()) return OkStatus();
  const Rights* rights = nullptr;
  if (Status s = Identify(caller, &rights); !s.ok()) return s;
  if (rights == nullptr) return PermissionDenied();
  return rights->root || allows(*rights) ? OkStatus() : PermissionDenied();
}

Status Directory::CheckCaller(const Caller& caller) const {
  return May(caller, [](const Rights&) { return true; });
}

Status Directory::MayRead(const Caller& caller, mvcc::KeyRange range) const {
  return May(caller, [&](const Rights& rights) { return rights.read.Contain(range); });
}

Status Directory::MayWrite(const Caller& caller, mvcc::KeyRange range) const {
  return May(caller, [&](const Rights& rights) { return rights.write.Contain(range); });
}

Status Directory::MayReadAll(const Caller& caller, SortedKeys keys) const {
  return May(caller, [&](const Rights& rights) { return rights.read.ContainAll(keys); });
}

Status Directory::MayWriteAll(const Caller& caller, SortedKeys keys) const {
  return May(caller, [&](const Rights& rights) { return rights.write.ContainAll(keys); });
}

Status Directory::MayAdminister(const Caller& caller) const {
  if (!enabled()) return OkStatus();
  const Rights* rights = nullptr;
  if (Status s = Identify(caller, &rights); !s.ok()) return s;
  if (rights == nullptr) return UserNotFound();
  return rights->root ? OkStatus() : PermissionDenied();
}

// ---- Changes

void Directory::SaveState(mvcc::WriteTxn& txn) const {
  txn.SetSystem(kStateKey, Encode(State{enabled_, revision_, token_secret_}));
}

void Directory::Changed(mvcc::WriteTxn& txn) {
  ++revision_;
  ++generation_;
  observers_.Notify();
  SaveState(txn);
}

Status Directory::Enable(mvcc::WriteTxn& txn, std::string_view secret) {
  if (enabled_ && !token_secret_.empty()) return OkStatus();
  const User* const root = FindUser(kRoot);
  if (root == nullptr) {
    return {StatusCode::kFailedPrecondition, Reason::kNoRootUser, "root user does not exist"};
  }
  if (!root->HasRole(kRoot)) {
    return {StatusCode::kFailedPrecondition, Reason::kNoRootRole,
            "root user does not have root role"};
  }
  enabled_ = true;
  token_secret_ = secret;
  ++generation_;
  observers_.Notify();
  SaveState(txn);
  return OkStatus();
}

void Directory::RenewSecret(mvcc::WriteTxn& txn, std::string_view secret) {
  if (!enabled_) return;
  token_secret_ = secret;
  Changed(txn);
}

void Directory::Disable(mvcc::WriteTxn& txn) {
  if (!enabled_) return;
  enabled_ = false;
  Changed(txn);
}

Status Directory::SetClosed(mvcc::WriteTxn& txn, bool closed) {
  if (closed == closed_) return OkStatus();
  // As after a restore, the first login brings the secret.
  if (Status s = Enable(txn, {}); !s.ok()) return s;
  closed_ = closed;
  closed ? txn.SetSystem(kClosedKey, {}) : txn.EraseSystem(kClosedKey);
  for (auto& [name, user] : users_) {
    if (user.id != 0) continue;
    user.id = user.since;
    Save(txn, kUserPrefix, name, user);
  }
  Changed(txn);
  return OkStatus();
}

Status Directory::AddUser(mvcc::WriteTxn& txn, std::string_view name,
                          std::string_view password_hash, bool no_password) {
  if (name.empty()) return UserEmpty();
  if (FindUser(name) != nullptr) {
    return {StatusCode::kFailedPrecondition, Reason::kUserExists, "user name already exists"};
  }
  const User user{.password_hash = std::string(password_hash),
                  .no_password = no_password,
                  .since = revision_ + 1,
                  .roles = {},
                  .id = closed_ ? revision_ + 1 : 0};
  Save(txn, kUserPrefix, name, user);
  users_.emplace(name, user);
  Changed(txn);
  return OkStatus();
}

Status Directory::DeleteUser(mvcc::WriteTxn& txn, std::string_view name) {
  if (enabled_ && name == kRoot) return InvalidManagement();
  const auto found = users_.find(name);
  if (found == users_.end()) return UserNotFound();
  txn.EraseSystem(std::string(kUserPrefix).append(name));
  users_.erase(found);
  if (const auto rights = rights_.find(name); rights != rights_.end()) rights_.erase(rights);
  Changed(txn);
  return OkStatus();
}

Status Directory::ChangePassword(mvcc::WriteTxn& txn, std::string_view name,
                                 std::string_view password_hash) {
  User* const user = FindIn(users_, name);
  if (user == nullptr) return UserNotFound();
  if (!user->no_password) user->password_hash = password_hash;
  user->since = revision_ + 1;
  Save(txn, kUserPrefix, name, *user);
  Changed(txn);
  return OkStatus();
}

Status Directory::GrantRole(mvcc::WriteTxn& txn, std::string_view name, std::string_view role) {
  User* const user = FindIn(users_, name);
  if (user == nullptr) return UserNotFound();
  if (role != kRoot && FindRole(role) == nullptr) return RoleNotFound();
  const auto at = std::ranges::lower_bound(user->roles, role);
  if (at != user->roles.end() && *at == role) return OkStatus();
  user->roles.emplace(at, role);
  Save(txn, kUserPrefix, name, *user);
  Changed(txn);
  return OkStatus();
}

Status Directory::RevokeRole(mvcc::WriteTxn& txn, std::string_view name, std::string_view role) {
  if (enabled_ && name == kRoot && role == kRoot) return InvalidManagement();
  User* const user = FindIn(users_, name);
  if (user == nullptr) return UserNotFound();
  if (std::erase(user->roles, role) == 0) {
    return {StatusCode::kFailedPrecondition, Reason::kRoleNotGranted,
            "role is not granted to the user"};
  }
  Save(txn, kUserPrefix, name, *user);
  Changed(txn);
  return OkStatus();
}

Status Directory::AddRole(mvcc::WriteTxn& txn, std::string_view name) {
  if (name.empty()) {
    return {StatusCode::kInvalidArgument, Reason::kRoleEmpty, "role name is empty"};
  }
  const auto [at, added] = roles_.try_emplace(std::string(name));
  if (!added) {
    return {StatusCode::kFailedPrecondition, Reason::kRoleExists, "role name already exists"};
  }
  Save(txn, kRolePrefix, name, at->second);
  Changed(txn);
  return OkStatus();
}

Status Directory::DeleteRole(mvcc::WriteTxn& txn, std::string_view name) {
  if (enabled_ && name == kRoot) return InvalidManagement();
  const auto found = roles_.find(name);
  if (found == roles_.end()) return RoleNotFound();
  txn.EraseSystem(std::string(kRolePrefix).append(name));
  roles_.erase(found);
  for (auto& [user_name, user] : users_) {
    if (MUTATION("deleted-role-stays-granted")) break;
    if (std::erase(user.roles, name) > 0) Save(txn, kUserPrefix, user_name, user);
  }
  Changed(txn);
  return OkStatus();
}

Status Directory::GrantPermission(mvcc::WriteTxn& txn, std::string_view name,
                                  const Permission& permission) {
  if (!IsRange(permission)) return InvalidManagement();
  Role* const role = FindIn(roles_, name);
  if (role == nullptr) return RoleNotFound();
  std::vector<Permission>& all = role->permissions;
  const auto [first, last] =
      std::equal_range(all.begin(), all.end(), permission,
                       [](const Permission& a, const Permission& b) { return a.key < b.key; });
  const auto same = std::find_if(first, last, [&](const Permission& present) {
    return present.range_end == permission.range_end;
  });
  if (same != last) {
    same->access = permission.access;
  } else {
    all.insert(last, permission);
  }
  Save(txn, kRolePrefix, name, *role);
  Changed(txn);
  return OkStatus();
}

Status Directory::RevokePermission(mvcc::WriteTxn& txn, std::string_view name,
                                   mvcc::KeyRange range) {
  Role* const role = FindIn(roles_, name);
  if (role == nullptr) return RoleNotFound();
  const size_t erased = std::erase_if(role->permissions, [&](const Permission& permission) {
    return permission.key == range.key && permission.range_end == range.range_end;
  });
  if (erased == 0) {
    return {StatusCode::kFailedPrecondition, Reason::kPermissionNotGranted,
            "permission is not granted to the role"};
  }
  Save(txn, kRolePrefix, name, *role);
  Changed(txn);
  return OkStatus();
}

}  // namespace cairn::auth
