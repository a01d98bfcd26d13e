#include "sim/mount/computer.h"

#include <algorithm>

namespace cairn::sim::fs {

void Computer::Start() {
  if (host_.observed() != nullptr) return;
  host_.Start([this](env::sim::Process& process) {
    life_ = std::make_unique<Life>(process, setting_);
    process.OnDeath([this] { OnDeath(); });
    life_->device.client().Start(
        [this, &process](const Status& status) {
          status.ok() ? OnStarted(process) : host_.Kill(env::sim::CrashKind::kProcess);
        },
        [this](const Status& why) { setting_.violations.Report("mount", why.ToString()); });
  });
}

void Computer::OnStarted(env::sim::Process& process) {
  const Program::Place place{process.serial(), life_->device,       life_->kernel,
                             setting_.tree,    setting_.violations, setting_.counts};
  if (setting_.programs == 0) life_->programs.emplace_back(place, setting_.habits, 1).Survey();
  for (size_t i = 0; i < setting_.programs; ++i) {
    Program& program = life_->programs.emplace_back(place, setting_.habits, 2 * i + 1);
    if (stopping_) program.Stop();
    if (working_) program.Work();
  }
}

void Computer::Work() {
  working_ = true;
  for (Program& program : life_->programs) program.Work();
}

void Computer::Read(ExpectedSnapshot& snapshot) {
  if (!running() || life_->programs.empty() || (life_->reader && !life_->reader->done())) return;
  life_->reader.emplace(life_->device, snapshot, setting_.violations);
}

void Computer::OnDeath() {
  const mount::ClientStats& stats = life_->device.client().stats();
  setting_.counts["dropped names"] += stats.names_dropped;
  setting_.counts["lost sessions"] += stats.sessions_lost;
  setting_.counts["revocations"] += stats.revocations;
  setting_.counts["stored sizes"] += stats.sizes_stored;
  life_.reset();
}

void Computer::Interrupt() {
  if (running()) life_->device.InterruptAny();
}

void Computer::StopPrograms() {
  stopping_ = true;
  if (!running()) return;
  for (Program& program : life_->programs) program.Stop();
}

void Computer::ReclaimRemoved() {
  if (running()) life_->kernel.ReclaimRemoved();
}

void Computer::Unmount() {
  if (!running()) return;
  life_->device.Tell([this](mount::Client& client) {
    const Stamp last = setting_.tree.LastOf(client.session());
    client.Stop(env::seconds(30), [this, last](const Status& status) {
      if (status.ok()) setting_.tree.Promise(last);
      if (status.ok()) setting_.tree.OnCleanExit(host_.observed()->serial());
      host_.Kill(env::sim::CrashKind::kProcess);
    });
  });
}

bool Computer::idle() const {
  return running() && !life_->programs.empty() && (!life_->reader || life_->reader->done()) &&
         std::ranges::all_of(life_->programs, &Program::done);
}

uint64_t Computer::greetings() const {
  const mount::ClientStats& stats = life_->device.client().stats();
  return stats.links + stats.sessions_lost;
}

std::string Computer::Describe() const {
  if (idle()) return "";
  const bool started = running() && !life_->programs.empty();
  return host_.name() + (started ? " waits in " + life_->device.Describe() : " does not start; ");
}

}  // namespace cairn::sim::fs
