#include "src/services/etcd/state/machine.h"

#include "src/base/check.h"
#include "src/cluster/apply/fence.h"
#include "src/cluster/apply/map_applier.h"
#include "src/cluster/apply/settings_applier.h"
#include "src/cluster/apply/trust_applier.h"
#include "src/cluster/apply/version_applier.h"
#include "src/services/etcd/state/appliers/alarm_applier.h"
#include "src/services/etcd/state/appliers/auth_applier.h"
#include "src/services/etcd/state/appliers/guard_applier.h"
#include "src/services/etcd/state/appliers/kv_applier.h"
#include "src/services/etcd/state/appliers/lease_applier.h"
#include "src/services/etcd/state/appliers/membership_applier.h"
#include "src/services/etcd/state/appliers/once_applier.h"
#include "src/services/etcd/state/expected_keys.h"

namespace cairn::etcd {

Machine::Machine(mvcc::Store& store, membership::Cluster& cluster, alarm::Alarms& alarms,
                 auth::Directory& directory, lease::Lessor& lessor, version::Versions& versions,
                 GroupId group, std::function<void()> map_changed)
    : store_(store) {
  std::unique_ptr<apply::CommandApplier> chain = std::make_unique<apply::UnknownApplier>();
  chain = std::make_unique<AuthApplier>(directory, std::move(chain));
  if (group == kFirstGroup) {
    chain = std::make_unique<apply::TrustApplier>(cluster, directory, std::move(chain));
    chain = std::make_unique<apply::SettingsApplier>(versions, cluster, std::move(chain));
    chain = std::make_unique<apply::SiteApplier>(versions, alarms, std::move(chain));
    chain = std::make_unique<apply::MapApplier>(cluster, std::move(map_changed), std::move(chain));
    chain = std::make_unique<MembershipApplier>(cluster, std::move(chain));
  }
  chain = std::make_unique<LeaseApplier>(lessor, std::move(chain));
  chain = std::make_unique<KvApplier>(lessor, late_, past_, std::move(chain));
  chain = std::make_unique<AlarmApplier>(alarms, std::move(chain));
  if (group == kFirstGroup) {
    chain = std::make_unique<apply::VersionApplier>(versions, cluster, directory, std::move(chain));
  }
  chain_ = std::make_unique<GuardApplier>(directory, lessor, std::move(chain));
  once_ = std::make_unique<OnceApplier>(*chain_, late_, past_);
  loaded_ = once_->records().Load(store);
}

RequestRecords& Machine::requests() { return once_->records(); }

Machine::~Machine() = default;

Result<std::string> Machine::Apply(apply::Context& context, command::Kind kind,
                                   std::string_view body) {
  late_.reset();
  last_command_ = context.entry().index;
  if (kind == kOnce || kind == kForgetRequests) [[unlikely]]
    return once_->Apply(context, kind, body);
  return chain_->Apply(context, kind, body);
}

std::unique_ptr<LateTxn> Machine::TakeLateTxn() {
  CHECK(late_ == nullptr || store_.applied().index <= last_command_, "a later entry is applied");
  return std::move(late_);
}

void Machine::DropLateTxn() { late_.reset(); }

void Machine::Expect(command::Kind kind, std::string_view body) {
  if (const std::string_view first = FirstKey(kind, body); !first.empty())
    store_.AnnounceWrite(first);
  if (!store_.expects()) return;
  VisitExpectedKeys(kind, body, [this](std::string_view key) { store_.Expect(key); });
}

bool Machine::MayBatch(command::Kind kind, std::string_view body) const {
  return HasOnlySingleKeys(kind, body);
}

}  // namespace cairn::etcd
