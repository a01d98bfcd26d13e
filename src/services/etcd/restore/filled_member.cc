#include "src/services/etcd/restore/filled_member.h"

#include <utility>

namespace cairn::etcd::restore {
namespace {

std::string Count(size_t n, std::string_view what) {
  return std::to_string(n) + " " + std::string(what) + (n == 1 ? "" : "s");
}

}  // namespace

FilledMember::FilledMember(env::Env env, const datadir::OfflineFolder& folder,
                           datadir::Identity identity)
    : random_(env.executor.random()),
      memory_(folder.memory),
      member_(env, folder, std::move(identity)) {}

void FilledMember::Begin(Done done) {
  member_.Begin([this, tell = std::move(done)](const Status& status) mutable {
    if (status.ok()) history_.emplace(member_.files(), memory_, random_.Next());
    tell(status);
  });
}

void FilledMember::Finish(const BackupRecords& records, const mvcc::DurablePoint& point,
                          std::string_view origin, Done done) {
  summary_.point = point;
  summary_.leases = records.leases.size();
  summary_.users = records.users.size();
  summary_.roles = records.roles.size();
  summary_.alarms = records.alarms.size();
  summary_.authentication = records.auth.enabled;
  summary_.warnings = WarningsAbout(records);
  member_.Finish([&](mvcc::Store& store) { WriteRecords(records, history_->leased_keys(), store); },
                 {}, origin,
                 [this, tell = std::move(done)](const Status& status) mutable {
                   summary_.data_dir = member_.made().data_dir;
                   summary_.identity = member_.made().identity;
                   tell(status);
                 });
  history_.reset();
}

void FilledMember::Abandon() {
  history_.reset();
  member_.Abandon();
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
