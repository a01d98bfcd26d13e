#include "src/operations/backups/wiring/fenced_scheduling.h"

#include <utility>

#include "src/cluster/member/host_view.h"
#include "src/env/timer.h"

namespace cairn::backup {
namespace {

constexpr env::Duration kFencePollInterval = env::seconds(1);

class FencedScheduling final : public Scheduling {
 public:
  explicit FencedScheduling(const frontend::Process& process)
      : host_(process.host), schedule_(Scheduling::Make(process)) {}

  void Use(config::BackupConfig config) override {
    config_ = std::move(config);
    Poll(/*changed=*/true);
  }
  void Stop() override {
    timer_.Cancel();
    schedule_->Stop();
  }
  void Describe(cairnpb::Vitals* vitals) const override { schedule_->Describe(vitals); }
  void AddConsoleCalls(console::ConsoleCalls& calls) const override {
    schedule_->AddConsoleCalls(calls);
  }
  void AddMetrics(frontend::MetricsText* page) const override { schedule_->AddMetrics(page); }

 private:
  void Poll(bool changed) {
    member::StoreCopy* const first = host_.Find(kFirstGroup);
    const bool fenced = first != nullptr && first->alarms().IsRaised(alarm::Type::kFenced);
    if (std::exchange(fenced_, fenced) != fenced || changed)
      schedule_->Use(fenced ? config::BackupConfig() : config_);
    timer_.Cancel();
    if (config_.access.place.empty()) return;
    timer_.After(kFencePollInterval, [this] { Poll(false); });
  }

  member::HostView& host_;
  const std::unique_ptr<Scheduling> schedule_;
  config::BackupConfig config_;
  bool fenced_ = false;
  env::Timer timer_{host_.executor()};
};

}  // namespace

std::unique_ptr<Scheduling> MakeFencedScheduling(const frontend::Process& process) {
  return std::make_unique<FencedScheduling>(process);
}

}  // namespace cairn::backup
