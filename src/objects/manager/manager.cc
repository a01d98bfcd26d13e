#include "src/objects/manager/manager.h"

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "src/objects/manager/collector.h"
#include "src/objects/manager/desk.h"
#include "src/objects/manager/janitor.h"
#include "src/objects/manager/mover.h"
#include "src/objects/manager/repairer.h"
#include "src/objects/manager/scrubber.h"
#include "src/objects/manager/surveyor.h"
#include "src/objects/manager/watcher.h"
#include "src/store/alarm/alarms.h"

namespace cairn::objects {
namespace {

// The tasks of one leadership. They keep nothing that the next leader would miss.
class LeaderTasks {
 public:
  explicit LeaderTasks(ManagerDesk& desk) : desk_(desk) {}

  void Tick() {
    watcher_.Tick();
    Survey();
    janitor_.Tick();
    collector_.Tick();
    repairer_.Tick();
    mover_.Tick();
    scrubber_.Tick();
  }

 private:
  // Each node has one survey at a time, so that a slow node delays no other.
  void Survey() {
    std::map<uint64_t, DiskSurveyor> wanted;
    for (const pb::NodeRecord& node : desk_.nodes()) {
      for (const pb::DiskRecord& disk : node.disks()) {
        if (disk.surveyed() == disk.turn()) continue;
        if (auto begun = surveyors_.extract(disk.turn())) wanted.insert(std::move(begun));
        wanted.try_emplace(disk.turn(), desk_, disk, env::Address{node.address()});
        break;
      }
    }
    surveyors_ = std::move(wanted);
    for (auto& [turn, surveyor] : surveyors_) surveyor.Tick();
  }

  ManagerDesk& desk_;
  DiskWatcher watcher_{desk_};
  std::map<uint64_t, DiskSurveyor> surveyors_;  // by turn, which no two disks share
  Janitor janitor_{desk_};
  Collector collector_{desk_};
  Repairer repairer_{desk_};
  Mover mover_{desk_, repairer_};
  Scrubber scrubber_{desk_};
};

}  // namespace

struct Manager::Tasks {
  Tasks(Parts parts, const ManagerOptions& options) : desk(std::move(parts), options) {
    Schedule();
  }
  ~Tasks() { desk.parts.executor.Cancel(timer); }

  void Schedule() {
    timer = desk.parts.executor.Schedule(desk.now() + desk.options.tick, [this] {
      Schedule();
      desk.Observe();
      // Under that alarm the records may be wrong, and no order to a disk can be taken back.
      const bool corrupt = alarm::Alarms(desk.parts.store).IsRaised(alarm::Type::kCorrupt);
      if (corrupt || !desk.parts.leads()) return leader.reset();
      if (!leader) leader.emplace(desk);
      leader->Tick();
    });
  }

  ManagerDesk desk;
  std::optional<LeaderTasks> leader;
  env::TimerId timer;
};

Manager::Manager(Parts parts, const ManagerOptions& options)
    : tasks_(std::make_unique<Tasks>(std::move(parts), options)) {}

Manager::~Manager() = default;

}  // namespace cairn::objects
