#include "src/services/volumes/wiring/service.h"

#include <algorithm>
#include <deque>
#include <memory>

#include "src/cluster/monitor/service_rows.h"
#include "src/services/console/calls.h"
#include "src/services/frontend/metrics_text.h"
#include "src/services/router/etcd_front_end.h"
#include "src/services/volumes/wiring/store_kind.h"

namespace cairn::volumes {
namespace {

Result<std::string> VolumeAsJson(const console::ConsoleRequest& request, member::StoreCopy& group) {
  if (!request.root && !group.directory().CheckCaller(request.InStores()).ok())
    return console::NoRight("use this volume");
  const Machine& volume = MachineOf(group);
  JsonObject json;
  json.Number("bytes", volume.head().size).Number("commit_ms", volume.head().time_ms);
  return json.Number("keep_ms", volume.keep_ms()).End();
}

// The console's call for a volume.
void AddVolumeCalls(console::ConsoleCalls& calls) {
  constexpr console::ConsoleCall kVolume{"volume", "target", console::Level::kRead,
                                         audit::Kind::kAccess};
  calls.Add(kVolume, [&host = calls.host](const console::ConsoleRequest& request) {
    return console::ReadStore(host, request.Get("target"), placement::kVolumeKind, request.deadline,
                              std::bind_front(VolumeAsJson, request));
  });
}

// The gauges of one loop's volumes.
class VolumeGauges final : public frontend::Running {
 public:
  explicit VolumeGauges(member::HostView& host) : host_(host) {}

  void Describe(cairnpb::Vitals*) const override {}
  void AddMetrics(frontend::MetricsText* page) const override {
    for (member::StoreCopy* group : host_.OpenGroups()) {
      if (group->kind() != placement::kVolumeKind) continue;
      const Machine& volume = MachineOf(*group);
      page->Gauge("cairn_volume_size_bytes", "Size of the database",
                  static_cast<double>(volume.head().size), {{"store", group->name()}});
      page->Gauge("cairn_volume_uploading", "1: a large commit is unfinished",
                  volume.upload() ? 1 : 0, {{"store", group->name()}});
    }
  }

 private:
  member::HostView& host_;
};

class RunningVolumes final : public frontend::Running {
 public:
  explicit RunningVolumes(const frontend::Process& process) : host_(process.host) {
    ServeVolumes(process.clients, process.self,
                 {.request_timeout = process.clients.limits().request_timeout}, stats_);
    for (member::HostView* view : host_.views())
      process.add_part(*view, gauges_.emplace_back(*view));
  }

  // The client port gives up the sessions.
  void Stop(env::Duration, env::Task done) override {
    stats_->stopping = true;
    done();
  }

  void Describe(cairnpb::Vitals* vitals) const override {
    if (count() == 0) return;
    monitor::AddRow({.service = "SQLite",
                     .requests = stats_->requests,
                     .failed = stats_->failed,
                     .time = env::Duration(stats_->time.load()),
                     .own = {{"sessions", stats_->sessions.load()}},
                     .shared = {{"volumes", count()}}},
                    vitals);
  }

  void AddConsoleCalls(console::ConsoleCalls& calls) override { AddVolumeCalls(calls); }
  void AddMetrics(frontend::MetricsText* page) const override {
    if (count() == 0) return;
    const auto counter = [page](const char* name, const char* help, uint64_t value) {
      page->Counter(name, help, static_cast<double>(value));
    };
    const VolumeStats& stats = *stats_;
    page->Gauge("cairn_volume_sessions", "Sessions that this member's replicas serve",
                static_cast<double>(stats.sessions));
    counter("cairn_volume_requests_total", "Requests that were answered", stats.requests);
    counter("cairn_volume_commits_total", "Commits that this member took", stats.commits);
    counter("cairn_volume_conflicts_total", "Requests that conflicted with another commit",
            stats.conflicts);
    counter("cairn_volume_lock_waits_total", "Writers that had to queue", stats.lock_waits);
    counter("cairn_volume_read_blocks_total", "Blocks that sessions read", stats.blocks_read);
    counter("cairn_volume_written_bytes_total", "Bytes of commits that sessions sent",
            stats.bytes_written);
    counter("cairn_volume_abandoned_uploads_total", "Large commits that this leader began to undo",
            stats.uploads_abandoned);
  }

 private:
  uint64_t count() const {
    const auto is_volume = [](const auto& each) {
      return each.second.kind == placement::kVolumeKind;
    };
    return static_cast<uint64_t>(std::ranges::count_if(host_.stores().all(), is_volume));
  }

  member::HostView& host_;
  const std::shared_ptr<VolumeStats> stats_ = std::make_shared<VolumeStats>();
  std::deque<VolumeGauges> gauges_;
};

}  // namespace

// Its clients count as etcd's.
frontend::Service AsService() {
  return {.configure = frontend::WithoutFlags(
              {.largest_request = kMaxPartBytes,
               .add_store_kinds = [](auto& options) { AddStoreKind(options); },
               .start = frontend::Start<RunningVolumes>})};
}

}  // namespace cairn::volumes
