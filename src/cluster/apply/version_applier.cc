#include "src/cluster/apply/version_applier.h"

#include <optional>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/cluster/apply/file_rights.h"
#include "src/store/auth/closing.h"
#include "src/store/command/command.h"

namespace cairn::apply {
namespace {

// auth::kFromEtcdKey.
constexpr version::Version kRestoredUsersClose = version::kSeventh;

}  // namespace

Result<std::string> VersionApplier::Apply(Context& context, command::Kind kind,
                                          std::string_view body) {
  switch (kind) {
    case command::Kind::kMemberVersion:
      return Publish(context, body);
    case command::Kind::kClusterVersion:
      return Agree(context, body);
    case command::Kind::kRehearsal:
      return Rehearse(context, body);
    default:
      return next_->Apply(context, kind, body);
  }
}

Result<std::string> VersionApplier::Publish(Context& context, std::string_view body) {
  const auto published = version::DecodePublished(body);
  if (!published.has_value()) return command::Malformed();
  if (!cluster_.Find(published->member).has_value())
    return Status(StatusCode::kNotFound, Reason::kMemberNotFound, "member not found");
  version::Versions::Publish(context.txn(), published->member, published->speaks);
  cluster_.Changed();  // the member may get copies of stores now
  return std::string();
}

Result<std::string> VersionApplier::Agree(Context& context, std::string_view body) {
  const std::optional<version::Version> to = version::DecodeAgreed(body);
  if (!to.has_value()) return command::Malformed();
  if (*to <= versions_.agreed()) return std::string();
  for (const membership::Member& member : cluster_.Members()) {
    const std::optional<version::Range> speaks = versions_.Of(member.id);
    if (speaks.has_value() && speaks->Contains(*to)) continue;
    if (MUTATION("version-agreed-by-leader")) continue;
    return Status(StatusCode::kFailedPrecondition, Reason::kOther,
                  "not all members speak version " + std::to_string(to->value));
  }
  // This member has published more than this program supports: an older program has replaced a
  // newer one.
  if (!versions_.speaks().Contains(*to)) {
    context.halt = version::DoesNotSpeak(*to, versions_.speaks());
    return context.halt;
  }
  // This comes first, because the directory's observers judge running mounts after each grant.
  if (versions_.agreed() < kSeparateFileRights && *to >= kSeparateFileRights)
    KeepFileRights(users_, context.txn());
  if (*to >= kRestoredUsersClose && context.store().System(auth::kFromEtcdKey).has_value()) {
    context.txn().EraseSystem(auth::kFromEtcdKey);
    // In any later version, clients may use further stores without a login.
    if (versions_.agreed() < version::kManyGroups && users_.own_enabled())
      auth::CloseByEnable(users_, context.txn());
  }
  versions_.Agree(context.txn(), *to);
  cluster_.Changed();
  log::Info("the cluster has agreed on a version of its formats", {{"version", to->value}});
  return std::string();
}

// A put in the format of the rehearsal version. Programs that do not support this version treat the
// command as unknown.
Result<std::string> VersionApplier::Rehearse(Context& context, std::string_view body) {
  if (!versions_.speaks().Contains(version::kRehearsal))
    return next_->Apply(context, command::Kind::kRehearsal, body);
  if (body.empty() || body[0] != version::kRehearsedPut) return command::Malformed();
  return next_->Apply(context, command::Kind::kPut, body.substr(1));
}

}  // namespace cairn::apply
