#include "src/services/etcd/state/appliers/auth_applier.h"

#include "proto/etcd/rpc.pb.h"
#include "src/services/etcd/state/answer.h"
#include "src/store/auth/closing.h"
#include "src/store/auth/limit_records.h"
#include "src/store/auth/own_password.h"
#include "src/store/auth/rights.h"
#include "src/store/auth/signed_on.h"
#include "src/store/command/command.h"

namespace cairn::etcd {
namespace {

using auth::Directory;

Status Do(Directory& directory, mvcc::WriteTxn& txn, const etcdserverpb::AuthUserAddRequest& r) {
  if (!r.password().empty()) return command::Malformed();
  const bool no_password = r.options().no_password();
  return directory.AddUser(txn, r.name(), no_password ? "" : r.hashedpassword(), no_password);
}

Status Do(Directory& directory, mvcc::WriteTxn& txn,
          const etcdserverpb::AuthUserChangePasswordRequest& r) {
  if (!r.password().empty()) return command::Malformed();
  return directory.ChangePassword(txn, r.name(), r.hashedpassword());
}

Status Do(Directory& directory, mvcc::WriteTxn& txn,
          const etcdserverpb::AuthUserGrantRoleRequest& r) {
  return directory.GrantRole(txn, r.user(), r.role());
}

Status Do(Directory& directory, mvcc::WriteTxn& txn,
          const etcdserverpb::AuthUserRevokeRoleRequest& r) {
  return directory.RevokeRole(txn, r.name(), r.role());
}

Status Do(Directory& directory, mvcc::WriteTxn& txn, const etcdserverpb::AuthRoleAddRequest& r) {
  return directory.AddRole(txn, r.name());
}

Status Do(Directory& directory, mvcc::WriteTxn& txn, const etcdserverpb::AuthRoleDeleteRequest& r) {
  return directory.DeleteRole(txn, r.role());
}

Status Do(Directory& directory, mvcc::WriteTxn& txn,
          const etcdserverpb::AuthRoleGrantPermissionRequest& r) {
  if (!r.has_perm()) {
    return {StatusCode::kInvalidArgument, Reason::kPermissionNotGiven, "permission not given"};
  }
  const auth::Access access{static_cast<int32_t>(r.perm().permtype())};
  return directory.GrantPermission(txn, r.name(), {access, r.perm().key(), r.perm().range_end()});
}

Status Do(Directory& directory, mvcc::WriteTxn& txn,
          const etcdserverpb::AuthRoleRevokePermissionRequest& r) {
  return directory.RevokePermission(txn, r.role(), {r.key(), r.range_end()});
}

template <class Request>
Status ParseAndDo(Directory& directory, apply::Context& context, std::string_view body) {
  Request request;
  if (!request.ParseFromArray(body.data(), static_cast<int>(body.size())))
    return command::Malformed();
  return Do(directory, context.txn(), request);
}

Status DeleteUser(Directory& directory, apply::Context& context, std::string_view body) {
  etcdserverpb::AuthUserDeleteRequest request;
  if (!request.ParseFromArray(body.data(), static_cast<int>(body.size())))
    return command::Malformed();
  if (Status s = directory.DeleteUser(context.txn(), request.name()); !s.ok()) return s;
  auth::SaveLimit(context.store(), context.txn(), request.name(), {});
  return OkStatus();
}

Status SetLimit(Directory& directory, apply::Context& context, std::string_view body) {
  return auth::ApplyLimit(directory, context.store(), context.txn(), body);
}

Status Enable(Directory& directory, apply::Context& context, std::string_view secret) {
  const char mark = secret.size() == auth::kSecretBytes + 1 ? secret.back() : '\0';
  if (mark == kOnlyIfEnabled || mark == auth::kAndClose) secret.remove_suffix(1);
  if (secret.size() != auth::kSecretBytes) return command::Malformed();
  const bool was_on = directory.own_enabled();
  if (mark == kOnlyIfEnabled && !was_on) return OkStatus();
  if (Status s = directory.Enable(context.txn(), secret); !s.ok()) return s;
  // Some programs repeat `auth enable` at each start. That must not end what an operator has left
  // open.
  if (mark == auth::kAndClose && !was_on) auth::CloseByEnable(directory, context.txn());
  return OkStatus();
}

Status Disable(Directory& directory, apply::Context& context, std::string_view body) {
  if (!body.empty()) return command::Malformed();
  if (auth::IsClosedByEnable(directory, context.store())) {
    if (Status s = directory.SetClosed(context.txn(), false); !s.ok()) return s;
  } else if (directory.closed()) {
    return {StatusCode::kFailedPrecondition, Reason::kOther,
            "the cluster is closed; run `cairn user open` first"};
  }
  directory.Disable(context.txn());
  return OkStatus();
}

Status SetClosed(Directory& directory, apply::Context& context, std::string_view body) {
  if (!body.empty() && body != auth::kClosedMessage) return command::Malformed();
  if (!body.empty() && auth::IsClosedByEnable(directory, context.store()))
    context.txn().SetSystem(auth::kClosedKey, {});
  return directory.SetClosed(context.txn(), !body.empty());
}

Status TakeCopy(Directory& directory, apply::Context& context, std::string_view body) {
  return directory.TakeCopy(context.txn(), body) ? OkStatus() : command::Malformed();
}

Status EndSignOns(Directory& directory, apply::Context& context, std::string_view body) {
  return auth::ApplyEndOfSignOns(directory, context.store(), context.txn(), body);
}

Status ChangeOwnPassword(Directory& directory, apply::Context& context, std::string_view body) {
  return auth::ApplyOwnPassword(directory, context.txn(), body);
}

using Change = Status (*)(Directory& directory, apply::Context& context, std::string_view body);

// Null: the command is not about users.
Change ChangeOf(command::Kind kind) {
  switch (kind) {
    case command::Kind::kAuthEnable:
      return Enable;
    case command::Kind::kAuthDisable:
      return Disable;
    case command::Kind::kSetClosed:
      return SetClosed;
    case command::Kind::kClusterUsers:
      return TakeCopy;
    case command::Kind::kUserAdd:
      return ParseAndDo<etcdserverpb::AuthUserAddRequest>;
    case command::Kind::kUserDelete:
      return DeleteUser;
    case command::Kind::kUserChangePassword:
      return ParseAndDo<etcdserverpb::AuthUserChangePasswordRequest>;
    case command::Kind::kUserGrantRole:
      return ParseAndDo<etcdserverpb::AuthUserGrantRoleRequest>;
    case command::Kind::kUserRevokeRole:
      return ParseAndDo<etcdserverpb::AuthUserRevokeRoleRequest>;
    case command::Kind::kRoleAdd:
      return ParseAndDo<etcdserverpb::AuthRoleAddRequest>;
    case command::Kind::kRoleDelete:
      return ParseAndDo<etcdserverpb::AuthRoleDeleteRequest>;
    case command::Kind::kRoleGrantPermission:
      return ParseAndDo<etcdserverpb::AuthRoleGrantPermissionRequest>;
    case command::Kind::kRoleRevokePermission:
      return ParseAndDo<etcdserverpb::AuthRoleRevokePermissionRequest>;
    default:
      if (kind == auth::kOwnPassword) return ChangeOwnPassword;
      if (kind == auth::kSetLimit) return SetLimit;
      return kind == auth::kEndSignOns ? EndSignOns : nullptr;
  }
}

}  // namespace

Result<std::string> AuthApplier::Apply(apply::Context& context, command::Kind kind,
                                       std::string_view body) {
  if (kind == auth::kSignOn)
    return auth::ApplySignOn(directory_, context.store(), context.txn(), body);
  const Change change = ChangeOf(kind);
  if (change == nullptr) return next_->Apply(context, kind, body);
  if (Status s = change(directory_, context, body); !s.ok()) return s;
  std::string answer;
  if (context.reply_wanted) AppendHeader(HeaderOf(context), context.revision(), &answer);
  return answer;
}

}  // namespace cairn::etcd
