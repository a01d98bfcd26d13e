#include "src/operations/usage/command.h"

#include <cmath>
#include <optional>
#include <string>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/monitor/screen.h"
#include "src/cluster/monitor/words.h"
#include "src/operations/usage/listing.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/config/values.h"

namespace cairn::usage {
namespace {

std::string PartText(const std::optional<uint64_t>& bytes) {
  if (!bytes) return "?";
  return *bytes == 0 ? "-" : monitor::Size(*bytes);
}

std::string OwnersText(const std::vector<std::string>& owners) {
  if (owners.size() > 2) return owners[0] + " and " + monitor::Grouped(owners.size() - 1) + " more";
  return owners.empty() ? "-" : Join(owners, ", ");
}

std::string TableOf(const UsageList& list, const std::string& by) {
  std::vector<std::vector<std::string>> lines;
  const auto add = [&](std::vector<std::string> cells) {
    if (by.empty()) {
      cells.erase(cells.begin() + 3);
    } else {
      cells.erase(cells.begin() + (by == "kind" ? 1 : 0), cells.begin() + (by == "kind" ? 3 : 2));
    }
    lines.push_back(std::move(cells));
  };
  add({"KIND", "NAME", "OWNER", "COUNT", "USED", "QUOTA", "FULL", "VERSIONS", "UPLOADS",
       "SNAPSHOTS", "TRASH"});
  for (const UsageRow& row : list.rows) {
    const double percent = std::floor(100 * row.fullness() + 1e-9);
    add({row.kind, row.name, OwnersText(row.owners), monitor::Grouped(row.count),
         monitor::Size(row.used), client::QuotaCell(row.quota).text,
         row.quota > 0 ? monitor::Grouped(static_cast<uint64_t>(percent)) + "%" : "-",
         PartText(row.versions), PartText(row.uploads), PartText(row.snapshots),
         PartText(row.trash)});
  }
  return monitor::Table(lines) +
         (list.left_out > 0 ? "and " + monitor::Grouped(list.left_out) + " more\n" : "");
}

Result<int> ListUsage(const frontend::Invocation& call) {
  UsageQuery query{call.Get("by"), call.Get("kind"), call.Get("owner"), call.On("fullest")};
  if (Status s = CheckQuery(query); !s.ok()) return s;
  if (call.Has("top")) {
    const int64_t most = config::ParseInteger(call.Get("top")).value_or(0);
    if (most < 1) return Invalid("--top needs a number of rows, such as --top=20");
    query.most = static_cast<uint64_t>(most);
  }
  const auto cluster = call.connect();
  const auto list = cluster.ok() ? (*cluster)->Ask(kListUsageCall, query) : cluster.status();
  if (list.status().code() == StatusCode::kPermissionDenied)
    return frontend::Complain(
        "log in as a user of the cluster, with --user, or with --cert and --key",
        frontend::kFailed);
  if (!list.ok()) return client::Finish(list.status());
  const Result<int> printed =
      client::Finish(call.On("json") ? ToJson(*list) + "\n" : TableOf(*list, query.by));
  if (!list->incomplete) return printed;
  return frontend::Complain(
      "rows may be missing, because the member lacks the figures of some stores; see `cairn "
      "status`",
      frontend::kFailed);
}

}  // namespace

frontend::Command UsageCommand() {
  return {
      "usage",
      frontend::Task::kData,
      "show who uses the space, and how full the quotas are",
      R"(Lists buckets, file systems, subtrees, volumes and stores, the largest first. USED counts
towards the quota, and includes old VERSIONS and open UPLOADS. SNAPSHOTS and TRASH come on top. A
figure that is not known is a question mark.

You see a row if you may read all of that thing. Its owners are the users and roles with a
permission to write exactly it. See docs/operating/capacity.md#usage.)",
      {{"", "", "", ListUsage}},
      {{"",
        {{"by", "WORD", "add up the rows of each owner, or of each kind"},
         {"kind", "KIND", "only this kind: bucket, fs, subtree, volume, store or trash"},
         {"owner", "NAME", "only the things of this user, role:NAME or account:NAME"},
         {"fullest", "", "only those with a quota, the fullest first"},
         {"top", "N", "only the first N rows"},
         client::kJsonFlag}},
       client::ConnectionFlags()},
      "cairn usage --top=20\ncairn usage --by=owner",
      "0 if the list is complete. 1 if not; the message says why. 2 if the command line is wrong."};
}

}  // namespace cairn::usage
