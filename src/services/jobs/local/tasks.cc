#include "src/services/jobs/local/tasks.h"

#include <chrono>
#include <utility>

#include "src/base/quoted.h"
#include "src/env/posix/file.h"
#include "src/env/posix/thread.h"
#include "src/services/jobs/local/notes.h"
#include "src/services/jobs/programs/shipping.h"

namespace cairn::jobs {
namespace {

constexpr size_t kMaxWarnings = 20;

bool ProgramFailed(const Status& status) {
  return status.code() == StatusCode::kAborted || status.code() == StatusCode::kDeadlineExceeded;
}

std::string FirstLine(const Status& status) {
  return status.message().substr(0, status.message().find('\n'));
}

}  // namespace

LocalTasks::LocalTasks(const Spec& spec, LocalPlan plan, const OutputFolder& output)
    : spec_(spec),
      plan_(std::move(plan)),
      output_(output),
      map_outputs_(plan_.splits.size()),
      maps_{spec.map, true, static_cast<uint32_t>(plan_.splits.size())},
      reduces_{spec.reduce, false, spec.reducers} {}

Result<Counters> LocalTasks::Run() {
  if (!spec_.shipped.empty()) {
    Status status = env::posix::PosixFileSystem().CreateDirectories(plan_.setting.shipped);
    for (const Shipped& item : spec_.shipped) {
      if (status.ok()) status = StageShipped(item, item.path, plan_.setting, staging_);
    }
    if (!status.ok()) return status;
  }
  RunPhase(maps_);
  RunPhase(reduces_);
  const std::lock_guard lock(mutex_);
  if (!failure_.ok()) return failure_;
  for (std::string& note :
       NotesOnOutput(maps_.tasks, maps_.given_up + reduces_.given_up, counters_, spec_.output))
    notes_.push_back(std::move(note));
  if (std::string note = NoteOnSmallFiles(spec_, maps_.tasks, counters_, times_); !note.empty())
    notes_.push_back(std::move(note));
  return counters_;
}

void LocalTasks::RunPhase(PhaseState& phase) {
  const Slots slots = SlotsFor(spec_, phase.settings, phase.tasks, machine_);
  std::vector<std::thread> threads;
  for (uint32_t i = 1; i < slots.count; ++i) {
    threads.push_back(
        env::posix::StartThread("task", [&, i] { RunSlot(phase, i, slots.buffers); }));
  }
  RunSlot(phase, 0, slots.buffers);
  for (std::thread& thread : threads) thread.join();
}

void LocalTasks::RunSlot(PhaseState& phase, uint32_t number, const Buffers& buffers) {
  env::posix::PosixFileSystem disk;
  Slot slot{buffers, {disk, plan_.scratch + "/maps-" + std::to_string(number) + "-"}};
  std::unique_lock lock(mutex_);
  while (failure_.ok() && phase.next < phase.tasks) {
    const uint32_t index = phase.next++;
    const auto entry = running_.emplace(running_.end());
    lock.unlock();
    const auto began = std::chrono::steady_clock::now();
    RunTask(phase, index, slot, *entry);
    lock.lock();
    (phase.maps ? times_.maps : times_.reduces) += std::chrono::steady_clock::now() - began;
    running_.erase(entry);
    if (failure_.ok()) ++phase.done;
  }
}

void LocalTasks::RunTask(PhaseState& phase, uint32_t index, Slot& slot, Progress& progress) {
  for (TaskIdentity task = IdentityOf(phase.maps, index);; ++task.attempt) {
    progress.set_fraction(0);
    TaskResult result = RunAttempt(task, slot, progress);
    if (!result.status.ok() || !plan_.orphans->ReapAll() || !slot.programs->Reset())
      slot.programs.reset();
    for (std::string& warning : result.warnings) Warn("warning: " + std::move(warning));
    if (progress.cancelled()) return;
    if (result.status.ok()) return Accept(task, result);
    if (!ProgramFailed(result.status) || task.attempt + 1 == phase.settings.max_attempts)
      return GiveUp(phase, task, result.status);
    Warn(FirstLine(result.status) + "; trying again");
  }
}

TaskResult LocalTasks::RunAttempt(const TaskIdentity& task, Slot& slot, Progress& progress) {
  std::unique_ptr<ChildPrograms>& programs = slot.programs;
  if (programs != nullptr) {
    programs->Continue(task);
  } else {
    // Short, because programs put sockets into their TMPDIR, and such a path has at most 107 bytes.
    const std::string folder = plan_.scratch + (task.is_map ? "/m" : "/r") +
                               std::to_string(task.index) + "." + std::to_string(task.attempt);
    programs = ChildPrograms::Make(spec_, task, folder, plan_.setting);
  }
  env::posix::PosixFileSystem disk;
  env::FileSystem& files = task.is_map ? static_cast<env::FileSystem&>(slot.files) : disk;
  const TaskTools tools{spec_, files, *programs, progress, slot.buffers};
  TaskResult result =
      task.is_map ? AttemptMap(task, tools, slot.files) : AttemptReduce(task, tools);
  if (plan_.verbose && !progress.cancelled()) {
    std::string text = Describe(task) + ", attempt " + std::to_string(task.attempt + 1) + ": " +
                       (result.status.ok() ? "done" : FirstLine(result.status));
    if (const std::string status = programs->ReportedStatus(); !status.empty())
      text += "; its status: " + status;
    text += "\n" + programs->StderrTail();
    text.pop_back();
    Note(std::move(text));
  } else if (result.status.ok()) {
    NoteStderr(task, programs->StderrTail());
  }
  return result;
}

void LocalTasks::NoteStderr(const TaskIdentity& task, std::string_view text) {
  std::string note = NoteOnStderr(Describe(task), text, "-verbose");
  const std::lock_guard lock(mutex_);
  if (note.empty() || std::exchange((task.is_map ? maps_ : reduces_).noted_stderr, true)) return;
  notes_.push_back(std::move(note));
}

TaskResult LocalTasks::AttemptMap(const TaskIdentity& task, const TaskTools& tools,
                                  SharedMapFile& files) {
  const Split& split = plan_.splits[task.index];
  const InputFile& file = plan_.files[split.file];
  const std::string own = ScratchOfMap(task.index);
  MapTask map{
      .file = file,
      .split = split,
      .path = file.name,
      .output = spec_.reducers > 0 ? files.path() : output_.PathOf(PartName(spec_, task.index)),
      .scratch = own + "-scratch",
      .skipped = MaySkip(spec_, task.attempt) ? own + "-skipped" : ""};
  for (const InputFile& more : std::span(plan_.files).subspan(split.file + 1, split.more_files))
    map.more_files.push_back({more, more.name});
  TaskResult result = RunMap(tools, map);
  if (!result.status.ok() || spec_.reducers == 0) return result;
  const uint64_t start = files.Keep(result.output_bytes);
  for (MapRange& range : result.ranges) range.offset += start;
  map_outputs_[task.index] = {std::move(map.output), std::move(result.ranges)};
  return result;
}

TaskResult LocalTasks::AttemptReduce(const TaskIdentity& task, const TaskTools& tools) {
  ReduceTask reduce{
      .inputs = {},
      .output = output_.PathOf(PartName(spec_, task.index)),
      .scratch = plan_.scratch + "/reduce-" + std::to_string(task.index) + "-scratch"};
  for (const auto& [path, ranges] : map_outputs_) {
    if (!ranges.empty() && ranges[task.index].bytes > 0)
      reduce.inputs.push_back({path, ranges[task.index]});
  }
  return RunReduce(tools, reduce);
}

void LocalTasks::Accept(const TaskIdentity& task, const TaskResult& result) {
  Status status;
  if (result.has_output && !(task.is_map && spec_.reducers > 0))
    status = output_.Seal(PartName(spec_, task.index));
  if (status.ok() && result.skipped_bytes > 0)
    status = output_.Adopt(ScratchOfMap(task.index) + "-skipped", SkippedName(task.index));
  if (status.ok()) {
    const std::lock_guard lock(mutex_);
    status = counters_.Add(result.counters);
  }
  if (!status.ok()) Fail(std::move(status));
}

void LocalTasks::GiveUp(PhaseState& phase, const TaskIdentity& task, const Status& why) {
  std::string text = Describe(task) + " failed" +
                     (task.attempt > 0 ? " " + std::to_string(task.attempt + 1) + " times" : "") +
                     ": " + why.message();
  // A full disk or a missing interpreter is not the fault of this task's records.
  bool tolerated = ProgramFailed(why) || why.code() == StatusCode::kInvalidArgument;
  if (tolerated) {
    const std::lock_guard lock(mutex_);
    tolerated = uint64_t{++phase.given_up} * 100 <=
                uint64_t{phase.settings.max_failed_percent} * phase.tasks;
  }
  if (tolerated) return Warn("warning: " + text);
  if (why.code() == StatusCode::kResourceExhausted && text.find(plan_.scratch) != std::string::npos)
    text += "\nTemporary files are in $TMPDIR. Set it to a folder with more room.";
  Fail({why.code(), std::move(text)});
}

JobProgress LocalTasks::progress() const {
  const std::lock_guard lock(mutex_);
  double running = 0;
  for (const Progress& task : running_) running += task.fraction();
  const auto of = [&](const PhaseState& phase) {
    const double work = phase.done + (phase.maps == (maps_.done < maps_.tasks) ? running : 0);
    return PhaseProgress{phase.tasks, phase.done, phase.tasks == 0 ? 1 : work / phase.tasks};
  };
  return {of(maps_), of(reduces_)};
}

std::vector<std::string> LocalTasks::TakeNotes() {
  const std::lock_guard lock(mutex_);
  return std::exchange(notes_, {});
}

TaskIdentity LocalTasks::IdentityOf(bool is_map, uint32_t index) const {
  TaskIdentity task;
  task.job = plan_.id;
  task.is_map = is_map;
  task.index = index;
  task.maps = maps_.tasks;
  if (!is_map) return task;
  const Split& split = plan_.splits[index];
  task.input_file = "file:" + AbsolutePath(plan_.files[split.file].name);
  task.input_start = split.start;
  task.input_length = split.length;
  return task;
}

std::string LocalTasks::Describe(const TaskIdentity& task) const {
  if (!task.is_map) return "reduce " + std::to_string(task.index);
  const Split& split = plan_.splits[task.index];
  const InputFile& file = plan_.files[split.file];
  std::string text = "map " + std::to_string(task.index) + " (" + Quoted(file.name);
  if (split.length < file.bytes) {
    text += ", bytes " + std::to_string(split.start) + " to " +
            std::to_string(split.start + split.length);
  }
  if (split.more_files > 0) text += ", and the next " + std::to_string(split.more_files);
  return text + ")";
}

std::string LocalTasks::ScratchOfMap(uint32_t index) const {
  return plan_.scratch + "/map-" + std::to_string(index);
}

void LocalTasks::Note(std::string text) {
  const std::lock_guard lock(mutex_);
  notes_.push_back(std::move(text));
}

void LocalTasks::Warn(std::string text) {
  const std::lock_guard lock(mutex_);
  if (warned_.size() > kMaxWarnings || !warned_.insert(text).second) return;
  notes_.push_back(warned_.size() > kMaxWarnings ? "further warnings are left out"
                                                 : std::move(text));
}

void LocalTasks::Fail(Status why) {
  const std::lock_guard lock(mutex_);
  if (failure_.ok()) failure_ = std::move(why);
  staging_.Cancel();
  for (Progress& task : running_) task.Cancel();
}

}  // namespace cairn::jobs
