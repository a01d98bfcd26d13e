// TrustApplier: keeps trust::Record, in the first group. The appliers behind it change the users.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "src/cluster/apply/kind_applier.h"
#include "src/cluster/trust/change.h"

namespace cairn::apply {

class TrustApplier final : public CommandApplier {
 public:
  TrustApplier(const membership::Cluster& cluster, auth::Directory& users,
               std::unique_ptr<CommandApplier> next)
      : cluster_(cluster), users_(users), next_(std::move(next)) {}

  Result<std::string> Apply(Context& context, command::Kind kind, std::string_view body) override {
    if (kind == command::Kind::kTrust) return EmptyReply(Change(context, body));
    const uint64_t generation = users_.generation();
    Result<std::string> reply = next_->Apply(context, kind, body);
    if (users_.generation() == generation) return reply;
    if (const auto stored = context.store().System(trust::kRecordName))
      Save(context, stored, trust::FollowUsers(trust::DecodeRecord(stored), users_));
    return reply;
  }

 private:
  Status Change(Context& context, std::string_view body) const {
    const auto command = codec::Parse<trust::Command>(body);
    if (!command) return command::Malformed();
    const auto stored = context.store().System(trust::kRecordName);
    trust::Record record = trust::DecodeRecord(stored);
    const uint64_t renewed = record.logins_renewed;
    const Result<trust::Record> next =
        trust::Apply(std::move(record), *command, {context.store(), cluster_, users_});
    if (!next.ok()) return next.status();
    Save(context, stored, *next);
    if (next->logins_renewed != renewed)
      users_.RenewSecret(context.txn(), std::get<trust::RenewLogins>(command->change).secret);
    return OkStatus();
  }

  static void Save(Context& context, const std::optional<std::string>& stored,
                   const trust::Record& next) {
    if (const std::string bytes = codec::Encode(next); bytes != stored)
      context.txn().SetSystem(trust::kRecordName, bytes);
  }

  const membership::Cluster& cluster_;
  auth::Directory& users_;
  const std::unique_ptr<CommandApplier> next_;
};

}  // namespace cairn::apply
