#include "src/operations/usage/survey.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "proto/cairn/monitor.pb.h"
#include "src/objects/node/store_kind.h"
#include "src/services/frontend/quota.h"
#include "src/services/mount/machine/machine.h"
#include "src/services/router/etcd_front_end.h"

namespace cairn::usage {
namespace {

constexpr env::Duration kSurveyTick = env::seconds(5), kBetweenSurveys = env::seconds(10);
constexpr env::Duration kFreshFor = env::seconds(1), kRefreshPoll = env::milliseconds(20);
constexpr env::Duration kLoopTimeout = env::seconds(2);

uint64_t QuotaOrNone(int64_t bytes) { return static_cast<uint64_t>(std::max<int64_t>(bytes, 0)); }

// A store's files hold its present keys and its history together, and compressed.
UsageRow RowOfStore(std::string_view kind, std::string_view name, uint64_t used, uint64_t quota) {
  return {.kind = std::string(kind),
          .name = std::string(name),
          .used = used,
          .quota = quota,
          .versions = std::nullopt};
}

std::vector<UsageRow> FileSystemsOn(member::HostView& loop) {
  std::vector<UsageRow> rows;
  for (member::StoreCopy* const copy : loop.OpenGroups()) {
    if (copy->kind() != mount::kStoreKind || !copy->serves()) continue;
    const mount::Machine& machine = mount::Machine::Of(copy->kind_applier());
    rows.push_back({.kind = std::string(kFileSystem),
                    .name = copy->name(),
                    .used = machine.head().used_bytes(),
                    .quota = QuotaOrNone(copy->record().quota_bytes),
                    .snapshots = machine.head().counts.held_bytes,
                    .trash = machine.head().counts.dead_bytes()});
    for (const auto& [top, subtree] : machine.subtrees()) {
      if (subtree.path.empty()) continue;
      rows.push_back({.kind = std::string(kSubtree),
                      .name = copy->name() + ":" + subtree.path,
                      .used = subtree.used_bytes,
                      .quota = subtree.quota,
                      .snapshots = std::nullopt,
                      .trash = std::nullopt});
    }
  }
  return rows;
}

}  // namespace

Survey::Survey(const frontend::Process& process, std::function<cairnpb::Report()> report,
               env::Task on_table)
    : host_(process.host),
      clients_(process.clients),
      report_(std::move(report)),
      on_table_(std::move(on_table)),
      buckets_(host_),
      runner_(host_.executor(), "", kSurveyTick),
      job_(runner_, "add up the usage", "", std::bind_front(&Survey::Pass, this),
           [this] { return clients_.first() != nullptr && host_.group().serves(); }) {}

env::Routine<Status> Survey::Refresh(env::Time deadline) {
  env::Executor& executor = host_.executor();
  const env::Time asked = executor.Now();
  while (!began_ || *began_ + kFreshFor < asked) {
    if (executor.Now() >= deadline)
      co_return Status(StatusCode::kUnavailable, "this member is too busy to add up the usage");
    job_.RunSoon();
    job_.Poll();
    co_await env::Sleep(executor, kRefreshPoll);
  }
  co_return OkStatus();
}

env::Routine<Status> Survey::Pass(background::Job& job) {
  const env::Time began = host_.executor().Now();
  UsageList table;
  AddStores(&table);
  co_await AddFileSystems(&table);
  Status read;
  if (host_.stores().Find(objects::kStoreName) != nullptr)
    read = co_await buckets_.AddRows(&table.rows);
  table.incomplete |= !read.ok();
  table_ = std::move(table);
  began_ = began;
  on_table_();
  job.PauseFor(kBetweenSurveys);
  // The status tells of a store that does not serve.
  co_return read.code() == StatusCode::kUnavailable ? OkStatus() : read;
}

// The report also has the stores of which this member has no copy.
void Survey::AddStores(UsageList* table) const {
  table->rows.push_back(RowOfStore(kStore, placement::kDefaultStore,
                                   frontend::DataBytes(host_.group().store().stats()),
                                   QuotaOrNone(clients_.QuotaOf(kFirstGroup))));
  const cairnpb::Report report = report_();
  for (const cairnpb::Store& store : report.stores()) {
    if (store.kind() == mount::kStoreKind) continue;
    table->incomplete |= !store.has_data_bytes();
    if (!store.has_data_bytes()) continue;
    table->rows.push_back(RowOfStore(store.kind() == placement::kVolumeKind ? kVolume : kStore,
                                     store.name(), store.data_bytes(), store.quota_bytes()));
  }
  if (!report.has_objects()) return;
  table->rows.push_back(
      {.kind = std::string(kTrash), .name = "all", .trash = report.objects().trash_bytes()});
}

env::Routine<> Survey::AddFileSystems(UsageList* table) {
  using Answers = std::vector<std::optional<std::vector<UsageRow>>>;
  const env::Future<Answers> asked;
  host_.AskAll<std::vector<UsageRow>>(host_.executor().Now() + kLoopTimeout, FileSystemsOn,
                                      asked.Setter());
  const Answers answers = co_await asked;
  for (const auto& rows : answers) {
    if (rows) table->rows.insert(table->rows.end(), rows->begin(), rows->end());
  }
  const auto is_file_system = [](const auto& each) {
    return each.second.kind == mount::kStoreKind;
  };
  table->incomplete |= std::ranges::count(table->rows, kFileSystem, &UsageRow::kind) <
                       std::ranges::count_if(host_.stores().all(), is_file_system);
}

}  // namespace cairn::usage
