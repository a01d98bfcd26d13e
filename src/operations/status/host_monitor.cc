#include "src/operations/status/host_monitor.h"

#include "src/cluster/monitor/words.h"
#include "src/env/worker.h"
#include "src/services/frontend/process_stats.h"

namespace cairn::status {
namespace {

using Disks = google::protobuf::RepeatedPtrField<cairnpb::Disk>;

constexpr env::Duration kHostPollInterval = env::seconds(1);

// Leaves out a file system that does not tell its size.
Disks Measure(env::FileSystem& files,
              const std::vector<std::pair<std::string, std::string>>& folders) {
  Disks disks;
  for (const auto& [use, path] : folders) {
    const Result<env::DiskSpace> space = files.Space(path);
    if (!space.ok() || space->total_bytes == 0) continue;
    cairnpb::Disk* const disk = disks.Add();
    disk->set_use(use);
    disk->set_path(monitor::Printable(path));
    disk->set_free_bytes(space->free_bytes);
    disk->set_total_bytes(space->total_bytes);
  }
  return disks;
}

}  // namespace

HostMonitor::HostMonitor(env::Env env, env::Network& clients, const config::Config& config,
                         RestartWatch::Trial trial)
    : env_(env),
      name_(config.name),
      clients_(clients),
      peers_(env.network),
      trial_(std::move(trial)) {
  Poll();
}

void HostMonitor::WatchDisks(const std::string& data, const std::string& log) {
  folders_ = {{"data", data}};
  if (!log.empty()) folders_.emplace_back("log", log);
  *machine_.mutable_disks() = Measure(env_.files, folders_);
  worker_ = env_.executor.NewWorker("host-monitor", env::Priority::kOrdinary);
}

void HostMonitor::WatchRestart(const std::string& name, RestartWatch::AskForReport ask) {
  if (trial_) restart_.emplace(env_.executor, name, std::move(trial_), std::move(ask));
}

void HostMonitor::Describe(cairnpb::Vitals* vitals) const {
  vitals->mutable_machine()->MergeFrom(machine_);
  if (restart_) monitor::AddEvidence(restart_->evidence(), vitals);
}

void HostMonitor::Poll() {
  const env::Time now = env_.executor.Now();
  ReadCertificates();
  MeasureLater();
  monitor::Risks risks =
      monitor::RisksOfMachine(name_, machine_, env_.executor.UnixNanos() / 1'000'000);
  if (restart_) restart_->AddRisks(&risks);
  log_.Follow(risks, now);
  timer_.At(now + kHostPollInterval, [this] { Poll(); });
}

void HostMonitor::ReadCertificates() {
  machine_.clear_certificates();
  certificates_.clear();
  for (tls::Expiry* const network : {&clients_, &peers_}) {
    for (const tls::Validity& validity : network->ReadValidities()) {
      cairnpb::Certificate* const to = machine_.add_certificates();
      to->set_flag(validity.flag);
      to->set_number(validity.number);
      to->set_subject(monitor::Printable(validity.subject));
      to->set_begins_ms(validity.begins * 1000);
      to->set_ends_ms(validity.ends * 1000);
      to->set_spare(validity.spare);
      certificates_.emplace_back(validity).subject = to->subject();
    }
  }
}

void HostMonitor::MeasureLater() {
  if (worker_ == nullptr || std::exchange(measuring_, true)) return;
  env::OnWorker(
      *worker_, [this] { return Measure(env_.files, folders_); },
      [this](Disks disks) {
        measuring_ = false;
        machine_.mutable_disks()->Swap(&disks);
      });
}

void HostMonitor::AddMetrics(frontend::MetricsText* page) const {
  frontend::AddCertificateMetrics(certificates_, page);
  const auto add_sizes = [&](const char* name, const char* help, auto bytes) {
    for (const cairnpb::Disk& disk : machine_.disks())
      page->Gauge(name, help, static_cast<double>((disk.*bytes)()), {{"dir", disk.use()}});
  };
  add_sizes("cairn_disk_free_bytes", "Free space for this directory", &cairnpb::Disk::free_bytes);
  add_sizes("cairn_disk_total_bytes", "Size of this directory's file system",
            &cairnpb::Disk::total_bytes);
}

}  // namespace cairn::status
