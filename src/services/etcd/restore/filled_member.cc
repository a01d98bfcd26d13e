#include "src/services/etcd/restore/filled_member.h"

#include <utility>

#include "src/cluster/apply/skip.h"
#include "src/services/etcd/restore/close_store.h"

namespace cairn::etcd::restore {
namespace {

std::string Count(size_t n, std::string_view what) {
  return std::to_string(n) + " " + std::string(what) + (n == 1 ? "" : "s");
}

}  // namespace

FilledMember::FilledMember(env::Env env, const datadir::OfflineFolder& folder,
                           datadir::Identity identity)
    : executor_(env.executor), folder_(folder), writer_(env, folder, std::move(identity)) {}

Status FilledMember::Begin() {
  if (Status s = writer_.BeginNew(); !s.ok()) return s;
  auto files = writer_.OpenStore(folder_.group);
  if (!files.ok()) return files.status();
  files_ = *std::move(files);
  history_.emplace(*files_, folder_.memory, executor_.random().Next());
  return OkStatus();
}

env::Routine<Result<MemberSummary>> FilledMember::Finish(const BackupRecords& records,
                                                         mvcc::DurablePoint point,
                                                         ClusterId cluster, bool skips) {
  if (Status s = skips ? apply::MarkSkipDue(*files_) : OkStatus(); !s.ok()) co_return s;
  auto store = mvcc::Store::Open(executor_, std::move(files_), {});
  if (!store.ok()) co_return store.status();
  WriteRecords(records, history_->leased_keys(), **store);
  history_.reset();
  datadir::FolderPlan plan{.cluster = cluster, .skips = skips};
  plan.logs.push_back(datadir::LogStart::After(folder_.group, (*store)->applied()));
  Status written = co_await FlushAndClose(executor_, *std::move(store));
  if (written.ok()) written = co_await writer_.Finish(plan);
  if (!written.ok()) co_return written;

  MemberSummary summary;
  summary.data_dir = folder_.data_dir;
  summary.identity = writer_.identity();
  summary.point = point;
  summary.leases = records.leases.size();
  summary.users = records.users.size();
  summary.roles = records.roles.size();
  summary.alarms = records.alarms.size();
  summary.authentication = records.auth.enabled;
  summary.warnings = WarningsAbout(records);
  co_return summary;
}

void FilledMember::Abandon() {
  history_.reset();
  files_.reset();
  writer_.Abandon();
}

std::string Describe(const MemberSummary& member) {
  std::string out = "revision " + std::to_string(member.point.revision) + ", " +
                    Count(static_cast<size_t>(member.point.keys), "key") + ", " +
                    Count(member.leases, "lease") + ", " + Count(member.users, "user") + ", " +
                    Count(member.roles, "role") + ", " + Count(member.alarms, "alarm") + "\n";
  if (member.authentication) out += "authentication is on, with the same users as before\n";
  for (const std::string& warning : member.warnings) out += "warning: " + warning + "\n";
  return out + DescribePlace(member);
}

}  // namespace cairn::etcd::restore
