// Directory: users, roles and permissions, and whether calls must be authenticated. These are
// records in the store, next to the keys. Only log entries change them, so every member has the
// same directory at the same entry. The rules and errors are etcd's.
//
// It judges what a caller may do. Passwords, tokens and certificates, which say who the caller is,
// are checked elsewhere.
//
// The users of the default store are those of the cluster. Once that is closed, the directory of every
// other group also has a copy of them: docs/internals/store.md#users.
//
// Invariants:
// - Permissions are judged on the applied state. A change counts from the entry on that makes it.
// - revision() rises with each change, except that of enabling, and never falls. It is at least 1.
// - While own_enabled(), the user root exists and has the role root.
// - A refused change changes nothing.
//
// Use on the executor's thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/store/auth/intervals.h"
#include "src/store/mvcc/observer_list.h"
#include "src/store/mvcc/store.h"

namespace cairn::auth {

// The user that must exist before authentication can be switched on, and the role that may do
// everything. The role needs no record: it can be granted before it is added.
inline constexpr std::string_view kRoot = "root";

inline constexpr size_t kSecretBytes = 32;

// authpb.Permission.Type. A client may send another number. It is stored and permits nothing.
enum class Access : int32_t { kRead = 0, kWrite = 1, kReadWrite = 2 };

// `range_end` as in mvcc::KeyRange: empty = one key, "\0" = every key from `key` on.
struct Permission {
  Access access = Access::kRead;
  std::string key;
  std::string range_end;
  friend bool operator==(const Permission&, const Permission&) = default;
};

struct User {
  // The hash as crypt(3) writes it, such as "$2a$10$...". Empty: nobody can log in with a password.
  std::string password_hash;
  // The user was added without a password and never gets one: only a certificate proves who it is.
  bool no_password = false;
  // The revision() at which the user was added or got its present password. No two users, and no
  // two passwords of a user, have the same.
  uint64_t since = 0;
  std::vector<std::string> roles;  // sorted
  // Like `since`, but it outlives a change of the password. 0 until the cluster is closed.
  uint64_t id = 0;
  bool HasRole(std::string_view role) const;
  friend bool operator==(const User&, const User&) = default;
};

struct Role {
  // Sorted by key. Those with the same key are in the order in which they were granted.
  std::vector<Permission> permissions;
  friend bool operator==(const Role&, const Role&) = default;
};

// The user that a token or a certificate names.
struct Caller {
  std::string name;  // empty: the call says nothing about it
  // User::since at the login. So a token ends with its user and with its password. 0: any user of
  // this name, as for a certificate.
  uint64_t since = 0;
  friend bool operator==(const Caller&, const Caller&) = default;
};

// Which state of the cluster's users a group has.
struct CopyMark {
  uint64_t origin = 0;    // the group's cluster id, which a restore and a recovery change
  uint64_t revision = 0;  // of the default store's directory; 0: there has never been a copy
};

class Directory {
 public:
  // `store` must outlive the directory. No transaction may be open. A `named` store is never closed(),
  // although it may have begun with a backup of the default one.
  explicit Directory(const mvcc::Store& store, bool named = false);
  // An empty one, which follows another through Replace.
  Directory() = default;
  Directory(const Directory&) = delete;
  Directory& operator=(const Directory&) = delete;

  // ---- What is there

  // Whether authentication is on. Cheap, because every call asks.
  bool enabled() const { return enabled_ || cluster_ != nullptr; }
  // Whether the store's own users count.
  bool own_enabled() const { return enabled_; }
  // In the default store: whether its users guard all services.
  bool closed() const { return closed_; }
  // In any other: the copy of the cluster's users. Null unless that is closed. Valid until the next
  // change. The functions below pass a ClusterUser (rights.h) on to it.
  const Directory* cluster() const { return cluster_.get(); }
  const CopyMark& copy_mark() const { return copy_mark_; }
  // etcd's auth revision, as AuthStatus shows it.
  uint64_t revision() const { return revision_; }
  // That of the directory to which this name belongs.
  uint64_t RevisionFor(std::string_view user) const { return HomeOf(&user).revision_; }
  // Rises with each change, also when authentication is switched on. It starts anew with the
  // process. Code that remembers a decision, for instance for a watch, must ask again when this has
  // risen.
  uint64_t generation() const { return generation_; }
  // Signs the tokens of all members: kSecretBytes random bytes, new each time that authentication
  // is switched on. Empty at first, also after a restore. Must never get into a log or an answer.
  const std::string& token_secret() const;
  // They run after each change, within the entry that makes it.
  mvcc::ObserverList<>& observers() { return observers_; }

  // Sorted by name, as etcd lists them.
  using Users = std::map<std::string, User, std::less<>>;
  using Roles = std::map<std::string, Role, std::less<>>;
  const Users& users() const { return users_; }
  const Roles& roles() const { return roles_; }
  // Null if there is none. Valid until the next change.
  const User* FindUser(std::string_view name) const;
  // As in etcd, the role root has one permission, for everything, whatever was granted to it.
  const Role* FindRole(std::string_view name) const;

  // ---- What somebody may do

  // All of these return Ok while authentication is off. Else the errors are, in this order:
  //   kUserEmpty         the caller has no name
  //   kInvalidAuthToken  the caller's user is gone, is another one, or has another password by now
  //   kPermissionDenied  the user may not do this, or there is no such user
  // MayAdminister says kUserNotFound instead if there is no such user.

  // Whether the caller is somebody. Some calls need no more.
  Status CheckCaller(const Caller& caller) const;
  // Whether the caller may read, or change, every key of the range. Costs a binary search and no
  // allocation; the first question about a user after a change merges its permissions.
  Status MayRead(const Caller& caller, mvcc::KeyRange range) const;
  Status MayWrite(const Caller& caller, mvcc::KeyRange range) const;
  // The same for a set of keys, such as those of a lease.
  Status MayReadAll(const Caller& caller, SortedKeys keys) const;
  Status MayWriteAll(const Caller& caller, SortedKeys keys) const;
  // Whether the user has the role root.
  Status MayAdminister(const Caller& caller) const;

  // ---- Changes

  // Call these in an entry's transaction. Hashes are taken as they are.
  // Errors: kNoRootUser, kNoRootRole. Does nothing if it is on already and has a secret.
  Status Enable(mvcc::WriteTxn& txn, std::string_view secret);
  void Disable(mvcc::WriteTxn& txn);
  // Ends all login tokens. `secret` has twice kSecretBytes. Its second half reaches the other stores with
  // their copies of the users, and renews their secrets too.
  void RenewSecret(mvcc::WriteTxn& txn, std::string_view secret);
  // Closing switches authentication on, and has the errors of Enable.
  Status SetClosed(mvcc::WriteTxn& txn, bool closed);

  // kUserEmpty, kUserExists.
  Status AddUser(mvcc::WriteTxn& txn, std::string_view name, std::string_view password_hash,
                 bool no_password);
  // kInvalidAuthManagement (root, while authentication is on), kUserNotFound.
  Status DeleteUser(mvcc::WriteTxn& txn, std::string_view name);
  // kUserNotFound. A user without a password stays one, as in etcd, but its tokens end.
  Status ChangePassword(mvcc::WriteTxn& txn, std::string_view name, std::string_view password_hash);
  // kUserNotFound, kRoleNotFound. Does nothing if the user has the role.
  Status GrantRole(mvcc::WriteTxn& txn, std::string_view name, std::string_view role);
  // kInvalidAuthManagement (root from root, while authentication is on), kUserNotFound,
  // kRoleNotGranted.
  Status RevokeRole(mvcc::WriteTxn& txn, std::string_view name, std::string_view role);

  // kRoleEmpty, kRoleExists.
  Status AddRole(mvcc::WriteTxn& txn, std::string_view name);
  // Takes the role from all its users. kInvalidAuthManagement (root, while authentication is on),
  // kRoleNotFound.
  Status DeleteRole(mvcc::WriteTxn& txn, std::string_view name);
  // Replaces the access if the role has a permission for exactly this range. kInvalidAuthManagement
  // (no key, or an empty range), kRoleNotFound.
  Status GrantPermission(mvcc::WriteTxn& txn, std::string_view name, const Permission& permission);
  // Takes away the permission for exactly this range. kRoleNotFound, kPermissionNotGranted.
  Status RevokePermission(mvcc::WriteTxn& txn, std::string_view name, mvcc::KeyRange range);

  // ---- Copies

  // Everything in the directory, also the secret.
  std::string Export() const;
  // Makes this one equal to the exported one, and runs the observers. `txn` is null if it has no
  // store. False: the bytes are malformed, and nothing has changed.
  bool Replace(mvcc::WriteTxn* txn, std::string_view exported);
  // For a directory without a store, which shows that of the default store to another loop.
  void Mirror(std::string_view exported, bool closed);

  // What a group needs of the cluster's users.
  struct Scope {
    enum class Kind : uint8_t {
      kAll,               // all users, and their permissions below kRightsRoot
      kPrefix,            // those with permissions below `key`, which is cut off
      kFileSystem,        // those with a permission below kRightsRoot that covers `key`
      kFileSystemByKeys,  // those with any permission that covers `key`
    };
    Kind kind = Kind::kAll;
    std::string key = {};
  };
  // The body of command::Kind::kClusterUsers. `secret` signs tokens, unless the group has one.
  std::string CopyFor(uint64_t origin, const Scope& scope, std::string_view secret) const;
  // Ignores a copy that is not newer. False: it is malformed.
  bool TakeCopy(mvcc::WriteTxn& txn, std::string_view copy);

 private:
  // The directory that has users of this name, and their name there.
  const Directory& HomeOf(std::string_view* name) const;
  // The record of the copy. Empty: there is none.
  std::string EncodeCopy() const;
  bool LoadCopy(std::string_view record);

  // What a user may do, merged from all its roles.
  struct Rights {
    uint64_t generation = 0;  // when they were merged: stale once generation_ has risen
    uint64_t since = 0;       // User::since
    bool root = false;
    Intervals read, write;
  };
  // Null if there is no such user.
  const Rights* RightsOf(std::string_view name) const;
  Rights Merge(const User& user) const;
  // The errors of CheckCaller. *rights is null if there is no such user.
  Status Identify(const Caller& caller, const Rights** rights) const;
  // `allows`: whether rights that are not root's suffice.
  template <class Allows>
  Status May(const Caller& caller, Allows allows) const;

  // The next revision. Call it after each change, because it runs the observers.
  void Changed(mvcc::WriteTxn& txn);
  void SaveState(mvcc::WriteTxn& txn) const;

  mvcc::ObserverList<> observers_;
  bool enabled_ = false;
  bool closed_ = false;
  CopyMark copy_mark_;
  std::unique_ptr<Directory> cluster_;
  uint64_t revision_ = 1;
  uint64_t generation_ = 1;
  std::string token_secret_;
  Users users_;
  Roles roles_;
  // By name. Made when somebody asks, so a change of a role costs the same however many have it.
  mutable std::map<std::string, Rights, std::less<>> rights_;
};

}  // namespace cairn::auth
