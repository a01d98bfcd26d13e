#include "src/services/volumes/wiring/service.h"

#include <algorithm>
#include <memory>
#include <vector>

#include "src/cluster/monitor/background.h"
#include "src/cluster/monitor/service_rows.h"
#include "src/services/common/metrics_text.h"
#include "src/services/etcd/wiring/etcd_front_end.h"
#include "src/services/volumes/wiring/console_calls.h"
#include "src/services/volumes/wiring/store_kind.h"
#include "src/services/volumes/wiring/volume_command.h"

namespace cairn::volumes {
namespace {

class RunningVolumes final : public frontend::Running {
 public:
  explicit RunningVolumes(const frontend::Process& process) : host_(process.host) {
    ServeVolumes(process.clients, process.self,
                 {.request_timeout = process.clients.limits().request_timeout}, stats_);
  }

  // The client port gives up the sessions.
  void Stop(env::Duration, env::Task done) override {
    stats_->stopping = true;
    done();
  }

  void Describe(cairnpb::Vitals* vitals) const override {
    if (count() == 0) return;
    background::JobReports jobs;
    for (const background::Runner* runner : stats_->runners) runner->AddReports(&jobs);
    monitor::AddBackground(jobs, vitals);
    monitor::AddRow({.service = "SQLite",
                     .requests = stats_->requests,
                     .failed = stats_->failed,
                     .time = env::Duration(stats_->time.load()),
                     .own = {{"sessions", stats_->sessions.load()}},
                     .shared = {{"volumes", count()}}},
                    vitals);
  }

  void AddConsoleCalls(frontend::ConsoleCalls& calls) override { AddVolumeCalls(calls); }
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
    const auto gauge = [&](const char* name, const char* help, auto value) {
      for (member::GroupMember* group : host_.OpenGroups()) {
        if (group->kind() != placement::kVolumeKind) continue;
        page->Gauge(name, help, static_cast<double>(value(MachineOf(*group))),
                    {{"store", group->name()}});
      }
    };
    gauge("cairn_volume_size_bytes", "Size of the database",
          [](const Machine& volume) { return volume.head().size; });
    gauge("cairn_volume_uploading", "1: a large commit is unfinished",
          [](const Machine& volume) { return volume.upload().has_value(); });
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
};

}  // namespace

// Its clients count as etcd's.
frontend::Service AsService() {
  return {.commands = {VolumeCommand()},
          .configure = frontend::WithoutFlags(
              {.largest_request = kMaxPartBytes,
               .add_store_kinds = [](auto& options) { AddStoreKind(options); },
               .start = frontend::Start<RunningVolumes>})};
}

}  // namespace cairn::volumes
