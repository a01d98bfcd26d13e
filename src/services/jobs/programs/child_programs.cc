#include "src/services/jobs/programs/child_programs.h"

#include <filesystem>
#include <optional>
#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/env/posix/error.h"
#include "src/services/jobs/programs/diagnosis.h"
#include "src/services/jobs/programs/folder_reset.h"
#include "src/services/jobs/programs/piped_child.h"
#include "src/services/jobs/programs/shipping.h"
#include "src/services/jobs/spec/words.h"

namespace cairn::jobs {
namespace {

std::string SubjectOf(std::string_view role, const Step& step) {
  return "the " + std::string(role) + " " + CommandText(step.command);
}

// How the program of a step is started.
struct StepCommand {
  FoundProgram found;
  WatchedPipes pipes;
  bool shell = false;
};

Result<StepCommand> CommandOf(const Step& step, const ProgramSearch& search) {
  Result<FoundProgram> found = FindStepsProgram(step, search);
  if (!found.ok()) return found.status();
  StepCommand command{*std::move(found), {}, SplitCommand(step.command).NeedsShell()};
  if (const std::optional<size_t> script = ScriptAmong(command.found.argv)) {
    command.pipes = WatchPipes(command.found.argv[*script]);
    command.found.argv[*script] = std::move(command.pipes.script);
  }
  return command;
}

class AttemptChildren final : public ChildPrograms {
 public:
  AttemptChildren(const Spec& spec, TaskIdentity task, std::string folder, ProgramSetting setting)
      : spec_(spec),
        task_(std::move(task)),
        folder_(std::move(folder)),
        setting_(std::move(setting)) {
    AddVariables(setting_.environment, inherited_);
    AddVariables({"TMPDIR=" + folder_ + "/tmp", "PWD=" + folder_ + "/work"}, inherited_);
    inherited_.emplace("PATH", "/usr/local/bin:/usr/bin:/bin");
  }

  ~AttemptChildren() override {
    if (!made_folder_) return;
    if (const Status removed = RemoveProgramsFolder(folder_); !removed.ok())
      log::Warn("cannot remove the folder of an attempt", {{"error", removed}});
  }

  Result<std::unique_ptr<Program>> Start(Role role, const Progress& progress) override {
    if (!prepared_) prepared_ = MakeFolders();
    if (!prepared_->ok()) return *prepared_;
    if (variables_.empty()) SetVariables();
    const bool maps = role == Role::kMapper;
    const bool combines = role == Role::kCombiner;
    const Step& step = maps ? spec_.mapper : combines ? spec_.combiner : spec_.reducer;
    const std::string subject = SubjectOf(maps       ? "mapper"
                                          : combines ? "combiner"
                                                     : "reducer",
                                          step);
    // Each map begins with the same folder and PATH, so one search serves them all.
    Result<StepCommand> command = maps && mapper_ ? *mapper_ : CommandOf(step, search_);
    if (!command.ok()) {
      return Status(command.status().code(),
                    subject + " cannot run: " + command.status().message());
    }
    if (maps && !mapper_) mapper_ = *command;

    env::posix::ChildOptions options;
    options.program = std::move(command->found.program);
    options.argv = std::move(command->found.argv);
    options.folder = search_.working_folder;
    options.guardian = setting_.guardian;
    options.environment.reserve(variables_.size());
    // A shell must look into the working directory first too.
    for (const auto& [name, value] : variables_) {
      options.environment.push_back(name + (command->shell && name == "PATH" ? "=.:" : "=") +
                                    value);
    }
    return StartPipedChild(
        std::move(options),
        {.subject = subject,
         .highest_good_status = spec_.nonzero_exit_fails ? 0 : ChildRules::kAnyStatus,
         .timeout = spec_.timeout,
         .reporter_prefix = spec_.reporter_prefix,
         .stages = std::move(command->pipes.stages),
         .is_grep = command->pipes.is_grep || IsGrep(step.words),
         .pipefail = spec_.pipefail,
         .task = (task_.is_map ? "map " : "reduce ") + std::to_string(task_.index),
         .confinement = setting_.confinement,
         .folders = Folders(),
         .advise =
             [this, &step](int status, bool wrote_stderr) {
               return AdviceOnFailure(step, search_, status, wrote_stderr);
             }},
        log_, progress);
  }

  bool Reset() override { return !prepared_ || (reset_ && reset_->Run()); }

  void Continue(const TaskIdentity& task) override {
    task_ = task;
    if (!MUTATION("jobs-variables-of-last-attempt")) variables_.clear();
    log_.Clear();
  }

  std::string StderrTail() const override { return log_.Tail(); }
  std::string ReportedStatus() const override { return log_.status(); }

 private:
  ProgramFolders Folders() const {
    return {folder_, spec_.shipped.empty() ? "" : setting_.shipped};
  }

  void SetVariables() {
    variables_ = inherited_;
    AddVariables(TaskVariables(spec_, task_, inherited_), variables_);
    search_ = {folder_ + "/work", variables_["PATH"], setting_.callers_folder};
    if (setting_.confinement != nullptr)
      search_.visible = std::bind_front(&Confinement::Shows, setting_.confinement, Folders());
  }

  Status MakeFolders() {
    const std::string work = folder_ + "/work";
    std::error_code error;
    for (const std::string& path : {folder_, work, folder_ + "/tmp"}) {
      std::filesystem::create_directory(path, error);
      if (error) return env::posix::FileError("make the folder", path, error.value());
      made_folder_ = true;
    }
    for (const Shipped& item : spec_.shipped) {
      const std::string link = work + "/" + item.name;
      std::filesystem::create_symlink(setting_.shipped + "/" + item.name, link, error);
      if (error) return env::posix::FileError("make the link", link, error.value());
    }
    reset_.emplace(folder_);
    return OkStatus();
  }

  static void AddVariables(const std::vector<std::string>& lines, Variables& to) {
    for (const std::string& line : lines) {
      const size_t equals = line.find('=');
      if (equals != std::string::npos) to[line.substr(0, equals)] = line.substr(equals + 1);
    }
  }

  const Spec& spec_;
  TaskIdentity task_;
  const std::string folder_;
  const ProgramSetting setting_;
  std::optional<Status> prepared_;
  bool made_folder_ = false;
  std::optional<FolderReset> reset_;
  std::optional<StepCommand> mapper_;
  Variables inherited_;
  Variables variables_;  // empty until the attempt's first program
  ProgramSearch search_;
  StderrLog log_;
};

}  // namespace

std::unique_ptr<ChildPrograms> ChildPrograms::Make(const Spec& spec, const TaskIdentity& task,
                                                   std::string folder, ProgramSetting setting) {
  return std::make_unique<AttemptChildren>(spec, task, std::move(folder), std::move(setting));
}

}  // namespace cairn::jobs
