#include "src/services/jobs/records/machine.h"

#include <optional>
#include <string>
#include <vector>

#include "src/cluster/apply/common_commands.h"
#include "src/objects/catalog/machine.h"
#include "src/services/jobs/records/calls.h"
#include "src/services/jobs/records/ending.h"
#include "src/services/jobs/records/entry.h"
#include "src/services/jobs/records/limits.h"
#include "src/services/jobs/records/preparing.h"
#include "src/services/jobs/records/reports.h"
#include "src/store/alarm/alarms.h"
#include "src/store/lease/lessor.h"

namespace cairn::jobs {
namespace {

bool IsWellFormedCommand(const jobspb::Command& command) {
  if (command.time() < 0 || command.time() >= int64_t{1} << 60) return false;
  if (command.has_prepare()) return IsWellFormedStep(command.prepare());
  if (command.has_report()) return FaultOfReport(command.report()).empty();
  for (const jobspb::Command::Lose::Map& map : command.lose().maps()) {
    if (map.complaint().size() > kMaxMessageBytes) return false;
  }
  return command.lose().maps_size() <= kMaxLostAtOnce &&
         command.fail().message().size() <= kMaxMessageBytes &&
         command.what_case() != jobspb::Command::WHAT_NOT_SET;
}

class JobsMachine final : public Machine {
 public:
  JobsMachine(std::unique_ptr<apply::KindApplier> files, const lease::Lessor& lessor,
              const alarm::Alarms& alarms)
      : files_(std::move(files)), lessor_(lessor), alarms_(alarms) {}

  Result<std::string> Apply(apply::Context& context, command::Kind kind,
                            std::string_view body) override {
    if (kind != kJobsCommand) return files_->Apply(context, kind, body);
    if (alarms_.IsRaised(alarm::Type::kCorrupt)) return apply::CorruptCluster();
    jobspb::Command command;
    if (!objects::ParseRecord(body, &command) || !IsWellFormedCommand(command)) {
      return command::Malformed();
    }
    JobEntry& entry = entry_.emplace(context, objects::LedgerOf(*files_), command.time(), changes_);
    entry.records.directory = objects::DirectoryOf(*files_);
    if (command.has_publish()) return context.Do(Publish(entry, command.publish()));
    const jobspb::Reply reply = Do(entry, command);
    entry.Finish();
    return reply.SerializeAsString();
  }

  void Expect(command::Kind kind, std::string_view body) override { files_->Expect(kind, body); }
  bool PassesFence(command::Kind kind, std::string_view body) const override {
    return files_->PassesFence(kind, body);
  }

  void Committed() override {
    files_->Committed();
    if (changes_.empty()) return;
    for (const RecordChange& change : std::exchange(changes_, {})) {
      if (observer_) observer_(change);
    }
  }

  void SetObserver(std::function<void(const RecordChange&)> observer) override {
    observer_ = std::move(observer);
  }

 private:
  jobspb::Reply Do(JobEntry& entry, const jobspb::Command& command) {
    jobspb::Reply reply;
    if (command.has_prepare()) {
      reply = PrepareJob(entry, command.prepare(), alarms_.IsRaised(alarm::Type::kNoSpace));
    } else if (command.has_report()) {
      const bool lives = lessor_.Find(static_cast<int64_t>(command.report().session())).has_value();
      reply.set_verdict(TakeReport(entry, command.report(), lives));
    } else if (command.has_kill()) {
      *reply.mutable_trouble() = KillJob(entry, command.kill());
    } else if (command.has_lose()) {
      LoseMaps(entry, command.lose());
    } else if (command.has_fail()) {
      FailRunningJob(entry, command.fail());
    } else if (command.has_abandon()) {
      AbandonJob(entry, command.abandon());
    } else if (command.has_clean()) {
      CleanJob(entry, command.clean());
    } else {
      ForgetJob(entry, command.forget());
    }
    return reply;
  }

  const std::unique_ptr<apply::KindApplier> files_;
  const lease::Lessor& lessor_;
  const alarm::Alarms& alarms_;
  std::optional<JobEntry> entry_;  // the latest, which may take several turns
  std::vector<RecordChange> changes_;
  std::function<void(const RecordChange&)> observer_;
};

}  // namespace

std::unique_ptr<Machine> Machine::Make(std::unique_ptr<apply::KindApplier> files,
                                       const lease::Lessor& lessor, const alarm::Alarms& alarms) {
  return std::make_unique<JobsMachine>(std::move(files), lessor, alarms);
}

}  // namespace cairn::jobs
