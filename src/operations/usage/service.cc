#include "src/operations/usage/service.h"

#include <algorithm>
#include <array>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/monitor/words.h"
#include "src/operations/usage/command.h"
#include "src/operations/usage/listing.h"
#include "src/operations/usage/rights.h"
#include "src/operations/usage/survey.h"
#include "src/services/console/calls.h"
#include "src/services/frontend/call_table.h"
#include "src/services/frontend/config/flag_reader.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/metrics_text.h"

namespace cairn::usage {
namespace {

constexpr int64_t kMostNames = 200;
constexpr uint64_t kRowsOfConsole = 100;

constexpr auto kUsageFlags = std::to_array<config::FlagSpec>({
    {"usage-metrics-names", config::FlagKind::kInteger, "0", config::FlagTopic::kLog,
     "the metrics, which need no login, name this many of the largest buckets and other things, of "
     "the fullest, and of the owners",
     &config::kSingleSetting},
});

Result<uint64_t> ReadNames(const config::FlagValues& values) {
  std::vector<std::string> warnings;
  config::Reader reader(values, &warnings);
  const int64_t names = reader.Integer(kUsageFlags[0].name, 0, kMostNames);
  if (!reader.status().ok()) return reader.status();
  return static_cast<uint64_t>(names);
}

// Those that are known. They add up to UsageRow::total.
std::vector<std::pair<std::string, double>> PartsOf(const UsageRow& row) {
  std::vector<std::pair<std::string, double>> parts;
  const auto add = [&parts](const char* name, const std::optional<uint64_t>& bytes) {
    if (bytes) parts.emplace_back(name, static_cast<double>(*bytes));
  };
  add("live", row.live());
  add("versions", row.versions);
  add("uploads", row.uploads);
  add("snapshots", row.snapshots);
  add("trash", row.trash);
  return parts;
}

void AddSumMetrics(const std::vector<UsageRow>& rows, frontend::MetricsText* page) {
  for (const UsageRow& sum : Choose(rows, {.by = "kind"}).rows) {
    page->Gauge("cairn_usage_things", "Buckets, file systems and so on, by kind",
                static_cast<double>(sum.count), {{"kind", sum.kind}});
    for (const auto& [part, bytes] : PartsOf(sum)) {
      page->Gauge("cairn_usage_bytes", "Space of all things of a kind, by part", bytes,
                  {{"kind", sum.kind}, {"part", part}});
    }
  }
}

// Prometheus refuses a whole page if a label is not UTF-8.
void AddNamedMetrics(const std::vector<UsageRow>& rows, uint64_t names,
                     frontend::MetricsText* page) {
  std::set<std::pair<std::string, std::string>> added;
  for (const bool fullest : {false, true}) {
    for (const UsageRow& row : Choose(rows, {.fullest = fullest, .most = names}).rows) {
      const std::string name = monitor::Printable(row.name);
      if (!added.emplace(row.kind, name).second) continue;
      for (const auto& [part, bytes] : PartsOf(row)) {
        page->Gauge("cairn_usage_thing_bytes", "Space of the largest and fullest things, by part",
                    bytes, {{"kind", row.kind}, {"name", name}, {"part", part}});
      }
      if (row.quota == 0) continue;
      page->Gauge("cairn_usage_thing_quota_bytes", "Quota of such a thing, if it has one",
                  static_cast<double>(row.quota), {{"kind", row.kind}, {"name", name}});
    }
  }
  for (const UsageRow& sum : Choose(rows, {.by = "owner", .most = names}).rows) {
    const std::string owner = sum.owners.empty() ? "" : monitor::Printable(sum.owners[0]);
    for (const auto& [part, bytes] : PartsOf(sum)) {
      page->Gauge("cairn_usage_owner_bytes", "Space of the largest owners, by part", bytes,
                  {{"owner", owner}, {"part", part}});
    }
  }
}

class RunningUsage final : public frontend::Running {
 public:
  RunningUsage(const frontend::Process& process, std::function<cairnpb::Report()> report)
      : host_(process.host), survey_(process, std::move(report), [this] { MakeMetrics(); }) {
    process.calls.Add(kListUsageCall, [this](const frontend::Incoming<kListUsageCall>& call) {
      return List(call.request, call.root ? nullptr : &call.caller, call.deadline);
    });
  }

  void Describe(cairnpb::Vitals*) const override {}
  void OnSettings(const config::FlagValues& values) override {
    const Result<uint64_t> names = ReadNames(values);
    if (names.ok() && std::exchange(names_, *names) != *names) MakeMetrics();
  }
  void AddMetrics(frontend::MetricsText* page) const override { page->Add(metrics_); }
  void AddConsoleCalls(console::ConsoleCalls& calls) override {
    constexpr console::ConsoleCall kUsage{"usage", "by kind owner fullest", console::Level::kUser,
                                          audit::Kind::kAccess};
    calls.Add(kUsage, std::bind_front(&RunningUsage::ListForConsole, this));
  }

 private:
  // `viewer` is null for root.
  env::Routine<Result<UsageList>> List(const UsageQuery& query, const auth::Caller* viewer,
                                       env::Time deadline) {
    // A certificate may have any name.
    if (viewer != nullptr && host_.group().directory().FindUser(viewer->name) == nullptr)
      co_return etcd::EtcdError(Reason::kPermissionDenied);
    if (Status s = CheckQuery(query); !s.ok()) co_return s;
    const Status fresh = co_await survey_.Refresh(deadline);
    if (!fresh.ok()) co_return fresh;
    UsageList list = Choose(RowsSeenBy(viewer), query);
    list.incomplete = survey_.table().incomplete;
    co_return list;
  }

  console::ConsoleAnswer ListForConsole(const console::ConsoleRequest& request) {
    const UsageQuery query{request.Get("by"), request.Get("kind"), request.Get("owner"),
                           request.Number("fullest") != 0, kRowsOfConsole};
    const auth::Caller* const viewer = request.root ? nullptr : &request.user;
    const Result<UsageList> list = co_await List(query, viewer, request.deadline);
    if (!list.ok()) co_return list.status();
    co_return ToJson(*list);
  }

  std::vector<UsageRow> RowsSeenBy(const auth::Caller* viewer) const {
    member::StoreCopy& first = host_.group();
    return RowsFor(viewer, survey_.table().rows, first.directory(), first.versions());
  }

  void MakeMetrics() {
    metrics_ = {};
    AddSumMetrics(survey_.table().rows, &metrics_);
    if (names_ > 0) AddNamedMetrics(RowsSeenBy(nullptr), names_, &metrics_);
  }

  member::HostView& host_;
  uint64_t names_ = 0;
  frontend::MetricsText metrics_;
  Survey survey_;
};

Result<frontend::Setup> ConfigureUsage(const config::FlagValues& values, config::TextOfFile,
                                       config::Common*) {
  if (const Result<uint64_t> names = ReadNames(values); !names.ok()) return names.status();
  return frontend::Setup();
}

}  // namespace

frontend::Service AsService() {
  return {.flags = {kUsageFlags}, .commands = {UsageCommand()}, .configure = ConfigureUsage};
}

std::unique_ptr<frontend::Running> ServeUsage(const frontend::Process& process,
                                              std::function<cairnpb::Report()> report) {
  return std::make_unique<RunningUsage>(process, std::move(report));
}

}  // namespace cairn::usage
