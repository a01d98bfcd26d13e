#include "src/objects/node/store_kind.h"

#include <utility>

#include "src/cluster/member/member_options.h"
#include "src/cluster/member/service_store.h"
#include "src/objects/catalog/machine.h"
#include "src/objects/ledger/ledger.h"

namespace cairn::objects {
namespace {

// The backups of one hour share a hold, so there are never many.
void HoldForBackup(member::HostView& host, member::StoreCopy& group, env::Time deadline,
                   member::BeforeSaveDone done) {
  using std::chrono::milliseconds;
  const milliseconds now(host.UseClock().NowMs());
  pb::LedgerCommand command;
  command.mutable_hold()->set_id(1 + now / std::chrono::hours(1));
  command.mutable_hold()->set_until_ms(milliseconds(now + kBackupHoldTime).count());
  pb::LedgerCommand saved;
  saved.set_saved(group.env().executor.random().Next() | 1);
  command.mutable_hold()->set_backup(saved.saved());
  const member::AfterSave after{group.id(), EncodeCommand(saved)};
  group.replica().Propose(EncodeCommand(command), deadline,
                          [done = std::move(done), after](const Result<std::string>& held) {
                            done(held.status(), after);
                          });
}

}  // namespace

void AddStoreKind(member::HostOptions& options) {
  member::StoreKind& kind = options.kinds[std::string(kStoreName)];
  kind.make = [](const member::MachineParts& parts) {
    auto machine = NewMachine(parts.store, parts.lessor, parts.alarms);
    if (machine.ok()) DirectoryOf(**machine) = &parts.directory;
    return machine;
  };
  kind.adjust = member::KeepShortHistory;
  kind.before_save = HoldForBackup;
  kind.single = true;
}

std::string ResumeCommand(ClusterId cluster) {
  pb::LedgerCommand command;
  command.mutable_resume()->set_cluster(cluster.value);
  return EncodeCommand(command);
}

}  // namespace cairn::objects
