#include "src/cluster/apply/fence.h"

#include <optional>
#include <variant>

#include "src/cluster/apply/site.h"
#include "src/cluster/placement/map_commands.h"
#include "src/store/auth/limit_records.h"
#include "src/store/auth/own_password.h"
#include "src/store/auth/signed_on.h"

namespace cairn::apply {
namespace {

SiteRole RoleOfFence(const alarm::Alarms& alarms) {
  return SiteRecord::RoleOf(alarms.Get(alarm::Type::kFenced).back().member);
}

bool AddsOrRemovesStore(const alarm::Alarms& alarms, std::string_view body) {
  const std::optional<placement::MapCommand> change = placement::DecodeMapCommand(body);
  if (!change) return false;
  // A standby that gets its first disks needs the store `files`.
  if (const auto* create = std::get_if<placement::Create>(&*change))
    return create->name != create->kind || RoleOfFence(alarms) != SiteRole::kStandby;
  return std::holds_alternative<placement::Remove>(*change) ||
         std::holds_alternative<placement::MakeSharded>(*change) ||
         std::holds_alternative<placement::SetQuota>(*change) ||
         std::holds_alternative<placement::SetPort>(*change) ||
         std::holds_alternative<placement::Reseed>(*change);
}

}  // namespace

bool IsFenced(const mvcc::Store& store) {
  return alarm::Alarms(store).IsRaised(alarm::Type::kFenced);
}

std::vector<alarm::Alarm> AlarmsToDisarm(const alarm::Alarms& alarms) {
  std::vector<alarm::Alarm> raised = alarms.Get(alarm::Type::kNone);
  std::erase_if(raised, [](const alarm::Alarm& each) { return each.type == alarm::Type::kFenced; });
  return raised;
}

Status FencedError(const alarm::Alarms& alarms) {
  const SiteRole role = RoleOfFence(alarms);
  const std::string why = role == SiteRole::kStandby       ? "it is a standby"
                          : role == SiteRole::kHandingOver ? "it hands over to another site"
                                                           : "another site has taken over from it";
  return {StatusCode::kFailedPrecondition, Reason::kOther,
          "this cluster takes no writes, because " + why + "; see `cairn status`"};
}

bool FenceRefuses(const alarm::Alarms& alarms, command::Kind kind, std::string_view body) {
  using command::Kind;
  switch (kind) {
    case Kind::kPut:
    case Kind::kDeleteRange:
    case Kind::kTxn:
    case Kind::kLeaseGrant:
    case Kind::kLeaseRevoke:
    case Kind::kLeaseExpire:
    case Kind::kSetClosed:
      return true;
    case Kind::kStoreMap:
      return AddsOrRemovesStore(alarms, body);
    default:
      return (kind >= Kind::kAuthEnable && kind <= Kind::kRoleRevokePermission) ||
             kind == auth::kOwnPassword || kind == auth::kSignOn || kind == auth::kSetLimit;
  }
}

Result<std::string> SiteApplier::Apply(Context& context, command::Kind kind,
                                       std::string_view body) {
  if (kind != command::Kind::kSite || versions_.agreed() < kSites)
    return next_->Apply(context, kind, body);
  const std::optional<SiteRecord> record = codec::Parse<SiteRecord>(body);
  if (!record) return command::Malformed();
  if (record->number != ReadSite(context.store(), record->owner).number + 1)
    return Status(StatusCode::kAborted, "the site's record has changed meanwhile");
  context.txn().SetSystem(kSiteKey, body);
  for (const alarm::Alarm& raised : alarms_.Get(alarm::Type::kFenced))
    alarms_.Deactivate(context.txn(), raised);
  if (record->fence != NodeId())
    alarms_.Activate(context.txn(), {alarm::Type::kFenced, record->fence});
  return std::string();
}

}  // namespace cairn::apply
