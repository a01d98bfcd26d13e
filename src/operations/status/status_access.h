// StatusAccess: who may see the report of the cluster. With users on, any user may.
//
// The report matters most without a majority, when no ordinary login is possible. So passwords are
// judged by what this member knows, which may be outdated. Therefore such a login never yields a
// token. The page gets a *session* instead, which counts only at this member. Beyond the report, the
// Console judges its user again with a majority.
#pragma once

#include <absl/functional/any_invocable.h>

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "src/env/executor.h"
#include "src/services/etcd/api/calls/callers.h"
#include "src/store/auth/directory.h"
#include "src/store/auth/login/login.h"

namespace cairn::status {

class StatusAccess {
 public:
  // The first that is not empty counts: user, token, common name.
  struct Credentials {
    std::string user = {}, password = {};
    std::string_view token = {};  // or a session
    std::string_view common_name = {};
    std::string_view peer = {};
  };
  // The caller has no name while users are off. Unauthenticated: the credentials do not suffice.
  using Done = absl::AnyInvocable<void(const Result<auth::Caller>& caller)>;

  // `knows_users` fails while this member cannot even tell whether users are on. The references must
  // outlive this object.
  StatusAccess(env::Executor& executor, const auth::Directory& directory, auth::Login& login,
               const etcd::Callers& callers, std::function<Status()> knows_users)
      : executor_(executor),
        directory_(directory),
        login_(login),
        callers_(callers),
        knows_users_(std::move(knows_users)) {}

  // `done` may run inside this call.
  void Admit(const Credentials& credentials, Done done);
  // The same, but it ignores a password.
  Result<auth::Caller> AdmitAtOnce(const Credentials& credentials);

  // A session ends with its user, with that user's password, and when it is not used for an hour.
  std::string OpenSession(const auth::Caller& caller);
  void CloseSession(std::string_view session);

 private:
  struct Session {
    auth::Caller caller;
    env::Time used;
  };

  Result<auth::Caller> Judge(const auth::Caller& caller) const;

  env::Executor& executor_;
  const auth::Directory& directory_;
  auth::Login& login_;
  const etcd::Callers& callers_;
  const std::function<Status()> knows_users_;
  // By the hash of their text, so that the time of a search tells nothing.
  std::map<std::string, Session> sessions_;
};

}  // namespace cairn::status
