// LocalTasks: runs the maps of a job and then its reduces, on a thread for each slot. A task is tried
// again if its program fails.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "src/services/jobs/core/task.h"
#include "src/services/jobs/local/display.h"
#include "src/services/jobs/local/local_files.h"
#include "src/services/jobs/local/notes.h"
#include "src/services/jobs/local/orphans.h"
#include "src/services/jobs/local/resources.h"
#include "src/services/jobs/local/shared_map_file.h"
#include "src/services/jobs/programs/child_programs.h"

namespace cairn::jobs {

struct LocalPlan {
  std::string id;  // of the job
  std::vector<InputFile> files;
  std::vector<Split> splits;
  std::string scratch;  // a folder
  ProgramSetting setting;
  Orphans* orphans = nullptr;  // outlives the tasks
  bool verbose = false;
};

class LocalTasks {
 public:
  // `spec` and `output` outlive it.
  LocalTasks(const Spec& spec, LocalPlan plan, const OutputFolder& output);

  // Blocks until all parts are sealed, or until the job has failed and all its programs have ended.
  Result<Counters> Run();

  // Any thread may call these.
  void Cancel() { Fail({StatusCode::kCancelled, "the job was interrupted"}); }
  JobProgress progress() const;
  std::vector<std::string> TakeNotes();  // for the user

 private:
  struct PhaseState {
    const Phase& settings;
    const bool maps;
    const uint32_t tasks;
    uint32_t next = 0;
    uint32_t done = 0;  // with those that were given up
    uint32_t given_up = 0;
    bool noted_stderr = false;
  };
  // For the tasks of one thread.
  struct Slot {
    const Buffers& buffers;
    SharedMapFile files;
    std::unique_ptr<ChildPrograms> programs = nullptr;  // kept after a success
  };
  struct MapOutputs {
    std::string path;
    std::vector<MapRange> ranges;  // by reducer; empty for a map that was given up
  };

  void RunPhase(PhaseState& phase);
  void RunSlot(PhaseState& phase, uint32_t number, const Buffers& buffers);
  void RunTask(PhaseState& phase, uint32_t index, Slot& slot, Progress& progress);
  TaskResult RunAttempt(const TaskIdentity& task, Slot& slot, Progress& progress);
  TaskResult AttemptMap(const TaskIdentity& task, const TaskTools& tools, SharedMapFile& files);
  TaskResult AttemptReduce(const TaskIdentity& task, const TaskTools& tools);
  void Accept(const TaskIdentity& task, const TaskResult& result);
  void GiveUp(PhaseState& phase, const TaskIdentity& task, const Status& why);

  TaskIdentity IdentityOf(bool is_map, uint32_t index) const;
  std::string Describe(const TaskIdentity& task) const;
  std::string ScratchOfMap(uint32_t index) const;
  void Note(std::string text);
  // Only for the first task of each phase that has any.
  void NoteStderr(const TaskIdentity& task, std::string_view text);
  // Each is said once, and only the first few are, because many tasks may have the same trouble.
  void Warn(std::string text);
  void Fail(Status why);

  const Spec& spec_;
  const LocalPlan plan_;
  const OutputFolder& output_;
  const Machine machine_ = ThisMachine();
  std::vector<MapOutputs> map_outputs_;  // each is set by its own task
  Progress staging_;

  mutable std::mutex mutex_;  // for all that follows
  PhaseState maps_;
  PhaseState reduces_;
  std::list<Progress> running_;  // of one phase
  Counters counters_;
  TaskTimes times_;
  Status failure_;  // the first
  std::vector<std::string> notes_;
  std::set<std::string> warned_;
};

}  // namespace cairn::jobs
