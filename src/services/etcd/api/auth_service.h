// etcdserverpb.Auth: switches authentication on and off, manages users and roles, and gives tokens
// to those who know their password.
//
// Changes go through the log. Passwords are hashed before that, so no log ever contains one.
#pragma once

#include <string>
#include <string_view>

#include "src/cluster/version/versions.h"
#include "src/env/executor.h"
#include "src/net/http/server.h"
#include "src/services/etcd/api/calls/callers.h"
#include "src/services/etcd/api/calls/methods.h"
#include "src/services/etcd/api/this_member.h"
#include "src/store/auth/directory.h"
#include "src/store/auth/login/login.h"
#include "src/store/command/command.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

// Calls `done` with Ok when all stores have the users as this member knows them now, or else at the
// deadline. That may be inside the call.
using AwaitUserCopies =
    std::function<void(env::Time deadline, std::function<void(const Status&)> done)>;

// The refusal of a named store's own users while the default store is open. Anybody could then save or
// remove that store, or become the cluster's root.
Status OwnUsersNeedTheClusters();

class AuthService {
 public:
  // Registers the methods with the server. This object must outlive their use by the server and the
  // replica.
  AuthService(Methods& methods, const Callers& callers, env::Executor& executor,
              const mvcc::Store& store, const auth::Directory& directory,
              const version::Versions& versions, auth::Login& login, const ThisMember& member,
              AwaitUserCopies await_copies, std::function<bool()> cluster_is_open);
  AuthService(const AuthService&) = delete;
  AuthService& operator=(const AuthService&) = delete;

 private:
  void Authenticate(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void AuthStatus(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void AuthEnable(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void AuthDisable(const http::CallInfo& info, std::string_view message, http::UnaryCall call);

  void GetClosed(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void SetClosed(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void UserAdd(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void UserChangePassword(const http::CallInfo& info, std::string_view message,
                          http::UnaryCall call);
  void UserGet(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void UserList(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void RoleGet(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void RoleList(const http::CallInfo& info, std::string_view message, http::UnaryCall call);

  void LogIn(std::string_view message, http::UnaryCall call);
  std::string DrawSecret();

  struct Change {
    command::Kind kind;
    Conditions conditions;
    env::Time deadline;
    std::string message;
  };
  // Proposes a change once all members know such changes.
  void ProposeChange(Change change, http::UnaryCall call);
  void ProposeNow(const Change& change, const http::UnaryCall& call);
  void AnswerChange(command::Kind kind, env::Time deadline, Result<std::string> reply,
                    http::UnaryCall call);
  // For methods whose message is the command.
  template <command::Kind kind>
  void ChangeAsAsked(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  // Proposes the request with the hash of its password, if the caller has the role root.
  template <command::Kind kind, class Request>
  void ChangeHashed(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  // Runs `work` with the caller and the request, once this member has caught up.
  template <class Request, class Work>
  void Read(const http::CallInfo& info, std::string_view message, http::UnaryCall call, Work work);
  template <class Response>
  void Reply(Response* response, http::UnaryCall& call) const;

  const Methods& methods_;
  const Callers& callers_;
  env::Executor& executor_;
  const mvcc::Store& store_;
  const auth::Directory& directory_;
  const version::Versions& versions_;
  auth::Login& login_;
  const ThisMember& member_;
  const AwaitUserCopies await_copies_;           // only the default store has it
  const std::function<bool()> cluster_is_open_;  // as in Parts
};

}  // namespace cairn::etcd
