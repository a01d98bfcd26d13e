#include "src/objects/manager/manager.h"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "src/objects/manager/coder.h"
#include "src/objects/manager/mover.h"
#include "src/objects/manager/passes.h"
#include "src/objects/manager/watcher.h"
#include "src/store/alarm/alarms.h"

namespace cairn::objects {
namespace {

// The jobs of one leadership. They keep nothing that the next leader would miss.
class LeaderJobs {
 public:
  LeaderJobs(ManagerContext& context, background::Runner& runner)
      : context_(context), runner_(runner) {}

  void FollowDisks() {
    watcher_.FollowNodes();
    mover_.NoteChanges();
    coder_.NoteChanges();
    // Each node has one survey at a time, so that a slow node delays no other.
    std::map<uint64_t, Survey> wanted;
    for (const pb::NodeRecord& node : context_.nodes()) {
      for (const pb::DiskRecord& disk : node.disks()) {
        if (disk.surveyed() == disk.turn()) continue;
        if (auto begun = surveys_.extract(disk.turn())) wanted.insert(std::move(begun));
        wanted.try_emplace(disk.turn(), *this, node, disk);
        break;
      }
    }
    surveys_ = std::move(wanted);
  }

 private:
  struct Survey {
    Survey(LeaderJobs& jobs, const pb::NodeRecord& node, const pb::DiskRecord& disk)
        : state{disk, {node.address()}},
          job(jobs.runner_, "survey a disk of " + node.name(), "copies",
              std::bind_front(SurveyDisk, std::ref(jobs.context_), &state)) {}

    DiskSurvey state;
    background::Job job;
  };

  ManagerContext& context_;
  background::Runner& runner_;
  uint64_t swept_ = 0;
  Repairs repairs_;

  DiskWatcher watcher_{context_, runner_};
  std::map<uint64_t, Survey> surveys_;  // by turn, which no two disks share
  background::Job purge_{runner_, "purge the trash", "batches",
                         std::bind_front(PurgeTrash, std::ref(context_))};
  background::Job release_{runner_, "release ended sessions", "handles",
                           std::bind_front(ReleaseEndedSessions, std::ref(context_), &swept_)};
  background::Job collect_{runner_, "free space", "extents",
                           std::bind_front(CollectGarbage, std::ref(context_))};
  background::Job sweep_{runner_, "free remaining space", "extents",
                         std::bind_front(SweepGarbage, std::ref(context_))};
  background::Job repair_{runner_, "repair copies", "copies",
                          std::bind_front(RepairCopies, std::ref(context_), &repairs_)};
  Mover mover_{context_, runner_, repairs_};
  Coder coder_{context_, runner_, repairs_};
  background::Job scrub_{runner_, "scrub copies", "extents",
                         std::bind_front(ScrubCopies, std::ref(context_))};
  background::Job old_disks_{runner_, "read the old disks", "copies",
                             std::bind_front(ReadOldDisks, std::ref(context_))};
};

}  // namespace

struct Manager::Jobs {
  Jobs(Parts parts, const ManagerOptions& options)
      : context(std::move(parts), options),
        runner(context.parts.executor, std::string(context.parts.store_name), options.tick,
               [this] { Tick(); }) {}

  void Tick() {
    context.Observe();
    // Under that alarm the records may be wrong, and no order to a disk can be taken back.
    const bool corrupt = alarm::Alarms(context.parts.store).IsRaised(alarm::Type::kCorrupt);
    if (corrupt || !context.parts.leads()) return leader.reset();
    if (!leader) leader.emplace(context, runner);
    leader->FollowDisks();
  }

  ManagerContext context;
  background::Runner runner;
  std::optional<LeaderJobs> leader;
};

Manager::Manager(Parts parts, const ManagerOptions& options)
    : jobs_(std::make_unique<Jobs>(std::move(parts), options)) {}

Manager::~Manager() = default;

void Manager::SetOptions(const ManagerOptions& options) { jobs_->context.options = options; }

void Manager::ReportTo(background::Board& board) { jobs_->runner.ReportTo(board); }

}  // namespace cairn::objects
