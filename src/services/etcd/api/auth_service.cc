#include "src/services/etcd/api/auth_service.h"

#include <memory>
#include <utility>

#include "proto/etcd/rpc.pb.h"
#include "src/base/check.h"
#include "src/base/mutation.h"
#include "src/services/etcd/api/calls/message.h"
#include "src/services/etcd/api/calls/propose.h"
#include "src/services/etcd/state/appliers/auth_applier.h"
#include "src/services/etcd/state/appliers/membership_applier.h"
#include "src/services/frontend/auth_calls.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/store/auth/closing.h"
#include "src/store/auth/object_access.h"
#include "src/store/auth/rights.h"

namespace cairn::etcd {
namespace {

// auth::kAndClose.
constexpr version::Version kEnableCloses = version::kSeventh;
// auth::kObjectAccess. Before that version, it would be stored and permit nothing.
constexpr version::Version kObjectAccessCounts = version::kSeventh;

bool GrantsObjectAccess(command::Kind kind, std::string_view message) {
  etcdserverpb::AuthRoleGrantPermissionRequest request;
  return kind == command::Kind::kRoleGrantPermission && Parse(message, &request) &&
         static_cast<auth::Access>(request.perm().permtype()) == auth::kObjectAccess;
}

}  // namespace

Status OwnUsersNeedTheClusters() {
  return {StatusCode::kFailedPrecondition, Reason::kOther,
          "a store's own users cannot guard it while the default store is open, because anybody "
          "can then save or remove it. Run `cairn user close` first; `cairn user open` then opens "
          "the other stores again, if they must stay open"};
}

AuthService::AuthService(Methods& methods, const Callers& callers, env::Executor& executor,
                         const mvcc::Store& store, const auth::Directory& directory,
                         const version::Versions& versions, auth::Login& login,
                         const ThisMember& member, AwaitUserCopies await_copies,
                         std::function<bool()> cluster_is_open)
    : methods_(methods),
      callers_(callers),
      executor_(executor),
      store_(store),
      directory_(directory),
      versions_(versions),
      login_(login),
      member_(member),
      await_copies_(std::move(await_copies)),
      cluster_is_open_(std::move(cluster_is_open)) {
  if (await_copies_) {
    methods.HandleWithLeader(methods.Declare(frontend::kGetClosedCall), this,
                             &AuthService::GetClosed);
    methods.HandleWithLeader(methods.Declare(frontend::kSetClosedCall), this,
                             &AuthService::SetClosed);
    methods.HandleWithLeader(methods.Declare(frontend::kListPasswordlessCall), this,
                             &AuthService::UserList);
  }
  methods.HandleUnary("/etcdserverpb.Auth/Authenticate", this, &AuthService::Authenticate,
                      Methods::Needs::kLogin);
  methods.HandleUnary("/etcdserverpb.Auth/AuthStatus", this, &AuthService::AuthStatus,
                      Methods::Needs::kLogin);
  methods.HandleWithLeader("/etcdserverpb.Auth/AuthEnable", this, &AuthService::AuthEnable);
  methods.HandleWithLeader("/etcdserverpb.Auth/AuthDisable", this, &AuthService::AuthDisable);
  methods.HandleWithLeader("/etcdserverpb.Auth/UserAdd", this, &AuthService::UserAdd);
  methods.HandleWithLeader("/etcdserverpb.Auth/UserChangePassword", this,
                           &AuthService::UserChangePassword);
  methods.HandleWithLeader("/etcdserverpb.Auth/UserGet", this, &AuthService::UserGet);
  methods.HandleWithLeader("/etcdserverpb.Auth/UserList", this, &AuthService::UserList);
  methods.HandleWithLeader("/etcdserverpb.Auth/RoleGet", this, &AuthService::RoleGet);
  methods.HandleWithLeader("/etcdserverpb.Auth/RoleList", this, &AuthService::RoleList);
  methods.HandleWithLeader("/etcdserverpb.Auth/UserDelete", this,
                           &AuthService::ChangeAsAsked<command::Kind::kUserDelete>);
  methods.HandleWithLeader("/etcdserverpb.Auth/UserGrantRole", this,
                           &AuthService::ChangeAsAsked<command::Kind::kUserGrantRole>);
  methods.HandleWithLeader("/etcdserverpb.Auth/UserRevokeRole", this,
                           &AuthService::ChangeAsAsked<command::Kind::kUserRevokeRole>);
  methods.HandleWithLeader("/etcdserverpb.Auth/RoleAdd", this,
                           &AuthService::ChangeAsAsked<command::Kind::kRoleAdd>);
  methods.HandleWithLeader("/etcdserverpb.Auth/RoleDelete", this,
                           &AuthService::ChangeAsAsked<command::Kind::kRoleDelete>);
  methods.HandleWithLeader("/etcdserverpb.Auth/RoleGrantPermission", this,
                           &AuthService::ChangeAsAsked<command::Kind::kRoleGrantPermission>);
  methods.HandleWithLeader("/etcdserverpb.Auth/RoleRevokePermission", this,
                           &AuthService::ChangeAsAsked<command::Kind::kRoleRevokePermission>);
}

// ---- Authentication

void AuthService::Authenticate(const http::CallInfo& info, std::string_view message,
                               http::UnaryCall call) {
  auto work = [this, deadline = methods_.Deadline(info)](std::string_view bytes,
                                                         http::UnaryCall& held) {
    if (!directory_.enabled() || !directory_.token_secret().empty()) return LogIn(bytes, held);
    // A restored cluster has no secret for tokens yet. The first one in the log counts.
    const Conditions as_root{
        .caller = std::make_shared<const auth::Caller>(auth::Caller{std::string(auth::kRoot)})};
    std::string command;
    ProposeCommand(methods_.proposer(), command::Kind::kAuthEnable, as_root, deadline,
                   DrawSecret() + kOnlyIfEnabled, &command,
                   [this, deadline, request = std::string(bytes),
                    held](const Result<std::string>& set) mutable {
                     if (!set.ok()) return held.Fail(ToEtcdError(set.status()));
                     // The leader of a root may answer before this copy has applied the secret.
                     methods_.CatchUp(deadline, [this, request, held](const Status& fresh) mutable {
                       fresh.ok() ? LogIn(request, held) : held.Fail(ToEtcdError(fresh));
                     });
                   });
  };
  methods_.AfterCatchUp(info, message, std::move(call), std::move(work));
}

void AuthService::LogIn(std::string_view message, http::UnaryCall call) {
  etcdserverpb::AuthenticateRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  // Clients with a user and a password continue without them, but only if the error has etcd's
  // exact text.
  if (!directory_.enabled()) return call.Fail(EtcdError(Reason::kAuthNotEnabled));
  login_.LogIn(request.name(), request.password(), [this, call](Result<std::string> token) mutable {
    if (!token.ok()) return call.Fail(ToEtcdError(token.status()));
    etcdserverpb::AuthenticateResponse response;
    response.set_token(*std::move(token));
    Reply(&response, call);
  });
}

std::string AuthService::DrawSecret() {
  std::string secret(auth::kSecretBytes, '\0');
  executor_.FillSecret(secret);
  return secret;
}

// A client asks this to learn whether it must log in.
void AuthService::AuthStatus(const http::CallInfo& info, std::string_view message,
                             http::UnaryCall call) {
  const auto answer = [this](std::string_view bytes, http::UnaryCall& held) {
    etcdserverpb::AuthStatusRequest request;
    if (!Parse(bytes, &request)) return held.Fail(MalformedRequest());
    etcdserverpb::AuthStatusResponse response;
    response.set_enabled(directory_.enabled());
    response.set_authrevision(directory_.revision());
    Reply(&response, held);
  };
  methods_.AfterCatchUp(info, message, std::move(call), answer);
}

void AuthService::AuthEnable(const http::CallInfo& info, std::string_view, http::UnaryCall call) {
  if (!await_copies_ && !directory_.enabled() && cluster_is_open_())
    return call.Fail(ToEtcdError(OwnUsersNeedTheClusters()));
  ChangeAsAsked<command::Kind::kAuthEnable>(info, DrawSecret(), std::move(call));
}

void AuthService::AuthDisable(const http::CallInfo& info, std::string_view, http::UnaryCall call) {
  ChangeAsAsked<command::Kind::kAuthDisable>(info, {}, std::move(call));
}

void AuthService::GetClosed(const http::CallInfo& info, std::string_view message,
                            http::UnaryCall call) {
  const auto answer = [this](const CallerPtr& caller, const auto&, http::UnaryCall& held) {
    if (Status s = callers_.MayAdminister(caller); !s.ok()) return held.Fail(s);
    held.Reply(std::string(directory_.closed() ? auth::kClosedMessage : ""));
  };
  Read<etcdserverpb::AuthStatusRequest>(info, message, std::move(call), answer);
}

void AuthService::SetClosed(const http::CallInfo& info, std::string_view message,
                            http::UnaryCall call) {
  ChangeAsAsked<command::Kind::kSetClosed>(info, message, std::move(call));
}

// ---- Changes of users and roles

void AuthService::ProposeChange(Change change, http::UnaryCall call) {
  const bool needs_version =
      change.kind == command::Kind::kAuthEnable || GrantsObjectAccess(change.kind, change.message);
  if (!needs_version || !await_copies_) return ProposeNow(change, call);
  // A member that is behind may not know the agreed version.
  const env::Time deadline = change.deadline;
  methods_.CatchUp(deadline, [this, change = std::move(change), call](const Status& fresh) mutable {
    if (!fresh.ok()) return call.Fail(ToEtcdError(fresh));
    if (change.kind == command::Kind::kAuthEnable) {
      if (versions_.Allows(kEnableCloses)) change.message += auth::kAndClose;
    } else if (Status s = versions_.Check(kObjectAccessCounts); !s.ok()) {
      return call.Fail(ToEtcdError(s));
    }
    ProposeNow(change, call);
  });
}

void AuthService::ProposeNow(const Change& change, const http::UnaryCall& call) {
  std::string command;
  ProposeCommand(
      methods_.proposer(), change.kind, change.conditions, change.deadline, change.message,
      &command,
      [this, kind = change.kind, until = change.deadline, call](Result<std::string> reply) {
        AnswerChange(kind, until, std::move(reply), call);
      });
}

// "There is no such user" waits too, because it may answer the repetition of a removal.
void AuthService::AnswerChange(command::Kind kind, env::Time deadline, Result<std::string> reply,
                               http::UnaryCall call) {
  using enum command::Kind;
  const bool only_adds = kind == kUserAdd || kind == kRoleAdd || kind == kUserGrantRole;
  const bool waits = await_copies_ &&
                     (directory_.closed() || kind == kSetClosed || kind == kAuthDisable) &&
                     (reply.ok() || reply.status().code() == StatusCode::kFailedPrecondition);
  auto answer = [only_adds, reply = std::move(reply), call](const Status& copied) mutable {
    if (!copied.ok() && !only_adds) return call.Fail(copied);
    reply.ok() ? call.ReplyToWrite(*std::move(reply)) : call.Fail(ToEtcdError(reply.status()));
  };
  if (!waits || MUTATION("revocation-answered-early")) return answer(OkStatus());
  // The client must still be there to read which store is missing.
  await_copies_(deadline - (deadline - executor_.Now()) / 8, std::move(answer));
}

template <command::Kind kind>
void AuthService::ChangeAsAsked(const http::CallInfo& info, std::string_view message,
                                http::UnaryCall call) {
  // Each try to switch authentication on brings another secret.
  const std::string_view same = kind == command::Kind::kAuthEnable ? std::string_view() : message;
  Result<Conditions> conditions = callers_.ConditionsOf(info, kind, same);
  if (!conditions.ok()) return call.Fail(conditions.status());
  ProposeChange({kind, *std::move(conditions), methods_.Deadline(info), std::string(message)},
                std::move(call));
}

template <command::Kind kind, class Request>
void AuthService::ChangeHashed(const http::CallInfo& info, std::string_view message,
                               http::UnaryCall call) {
  // The hash for a request id is quick to compute, so it must not cover the password.
  Request named;
  CHECK(Parse(message, &named), "the same bytes were parsed before");
  Result<Conditions> conditions = callers_.ConditionsOf(info, kind, named.name());
  if (!conditions.ok()) return call.Fail(conditions.status());
  // A hash is expensive, so only those who may change users get one.
  methods_.AfterCatchUp(
      info, message, std::move(call),
      [this, conditions = *std::move(conditions), deadline = methods_.Deadline(info)](
          std::string_view bytes, http::UnaryCall& held) mutable {
        if (Status s = callers_.MayAdminister(conditions.caller); !s.ok()) return held.Fail(s);
        Request request;
        CHECK(Parse(bytes, &request), "the same bytes were parsed before");
        const std::string password = std::move(*request.mutable_password());
        request.clear_password();
        login_.HashPassword(password, [this, deadline, request = std::move(request),
                                       conditions = std::move(conditions),
                                       call = held](Result<std::string> hash) mutable {
          if (!hash.ok()) return call.Fail(ToEtcdError(hash.status()));
          request.set_hashedpassword(*std::move(hash));
          ProposeChange({kind, std::move(conditions), deadline, request.SerializeAsString()},
                        std::move(call));
        });
      });
}

void AuthService::UserAdd(const http::CallInfo& info, std::string_view message,
                          http::UnaryCall call) {
  etcdserverpb::AuthUserAddRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  if (request.options().no_password()) {
    request.clear_password();
    request.clear_hashedpassword();
    return ChangeAsAsked<command::Kind::kUserAdd>(info, request.SerializeAsString(),
                                                  std::move(call));
  }
  ChangeHashed<command::Kind::kUserAdd, etcdserverpb::AuthUserAddRequest>(info, message,
                                                                          std::move(call));
}

void AuthService::UserChangePassword(const http::CallInfo& info, std::string_view message,
                                     http::UnaryCall call) {
  etcdserverpb::AuthUserChangePasswordRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  ChangeHashed<command::Kind::kUserChangePassword, etcdserverpb::AuthUserChangePasswordRequest>(
      info, message, std::move(call));
}

// ---- Reads of users and roles

template <class Request, class Work>
void AuthService::Read(const http::CallInfo& info, std::string_view message, http::UnaryCall call,
                       Work work) {
  Result<CallerPtr> caller = callers_.Of(info);
  if (!caller.ok()) return call.Fail(caller.status());
  methods_.AfterCatchUp(info, message, std::move(call),
                        [caller = *std::move(caller), work = std::move(work)](
                            std::string_view bytes, http::UnaryCall& held) {
                          Request request;
                          if (!Parse(bytes, &request)) return held.Fail(MalformedRequest());
                          work(caller, request, held);
                        });
}

template <class Response>
void AuthService::Reply(Response* response, http::UnaryCall& call) const {
  HeaderBase header = member_.header();
  FillHeader(header, response->mutable_header());
  response->mutable_header()->set_revision(store_.revision());
  call.Reply(response->SerializeAsString());
}

// A user may ask about itself and its roles.
void AuthService::UserGet(const http::CallInfo& info, std::string_view message,
                          http::UnaryCall call) {
  const auto answer = [this](const CallerPtr& caller,
                             const etcdserverpb::AuthUserGetRequest& request,
                             http::UnaryCall& held) {
    const std::string& name = request.name();
    const bool itself = caller != nullptr && caller->name == name;
    const Status may = itself ? callers_.IsSomebody(caller) : callers_.MayAdminister(caller);
    if (!may.ok()) return held.Fail(may);
    const auth::User* const user = directory_.FindUser(name);
    if (user == nullptr) return held.Fail(EtcdError(Reason::kUserNotFound));
    etcdserverpb::AuthUserGetResponse response;
    for (const std::string& role : user->roles) response.add_roles(role);
    Reply(&response, held);
  };
  Read<etcdserverpb::AuthUserGetRequest>(info, message, std::move(call), answer);
}

void AuthService::RoleGet(const http::CallInfo& info, std::string_view message,
                          http::UnaryCall call) {
  const auto answer = [this](const CallerPtr& caller,
                             const etcdserverpb::AuthRoleGetRequest& request,
                             http::UnaryCall& held) {
    const std::string& name = request.role();
    const auth::User* const user = caller != nullptr ? directory_.FindUser(caller->name) : nullptr;
    const bool own =
        user != nullptr && directory_.users().contains(caller->name) && user->HasRole(name);
    const Status may = own ? callers_.IsSomebody(caller) : callers_.MayAdminister(caller);
    if (!may.ok()) return held.Fail(may);
    const auth::Role* const role = directory_.FindRole(name);
    if (role == nullptr) return held.Fail(EtcdError(Reason::kRoleNotFound));
    etcdserverpb::AuthRoleGetResponse response;
    for (const auth::Permission& permission : role->permissions) {
      authpb::Permission& told = *response.add_perm();
      told.set_permtype(static_cast<authpb::Permission::Type>(permission.access));
      told.set_key(permission.key);
      told.set_range_end(permission.range_end);
    }
    Reply(&response, held);
  };
  Read<etcdserverpb::AuthRoleGetRequest>(info, message, std::move(call), answer);
}

void AuthService::UserList(const http::CallInfo& info, std::string_view message,
                           http::UnaryCall call) {
  const bool all = info.path != frontend::kListPasswordlessCall.path;
  const auto answer = [this, all](const CallerPtr& caller, const etcdserverpb::AuthUserListRequest&,
                                  http::UnaryCall& held) {
    if (Status s = callers_.MayAdminister(caller); !s.ok()) return held.Fail(s);
    etcdserverpb::AuthUserListResponse response;
    for (const auto& [name, user] : directory_.users()) {
      if (all || user.no_password) response.add_users(name);
    }
    Reply(&response, held);
  };
  Read<etcdserverpb::AuthUserListRequest>(info, message, std::move(call), answer);
}

void AuthService::RoleList(const http::CallInfo& info, std::string_view message,
                           http::UnaryCall call) {
  const auto answer = [this](const CallerPtr& caller, const etcdserverpb::AuthRoleListRequest&,
                             http::UnaryCall& held) {
    if (Status s = callers_.MayAdminister(caller); !s.ok()) return held.Fail(s);
    etcdserverpb::AuthRoleListResponse response;
    for (const auto& [name, role] : directory_.roles()) response.add_roles(name);
    Reply(&response, held);
  };
  Read<etcdserverpb::AuthRoleListRequest>(info, message, std::move(call), answer);
}

}  // namespace cairn::etcd
