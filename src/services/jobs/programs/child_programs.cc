#include "src/services/jobs/programs/child_programs.h"

#include <filesystem>
#include <optional>
#include <utility>

#include "src/base/log.h"
#include "src/env/posix/error.h"
#include "src/services/jobs/programs/diagnosis.h"
#include "src/services/jobs/programs/piped_child.h"
#include "src/services/jobs/programs/shipping.h"
#include "src/services/jobs/spec/words.h"

namespace cairn::jobs {
namespace {

std::string SubjectOf(std::string_view role, const Step& step) {
  return "the " + std::string(role) + " " + CommandText(step.command);
}

class AttemptChildren final : public ChildPrograms {
 public:
  AttemptChildren(const Spec& spec, TaskIdentity task, std::string folder, ProgramSetting setting)
      : spec_(spec),
        task_(std::move(task)),
        folder_(std::move(folder)),
        setting_(std::move(setting)) {}

  ~AttemptChildren() override {
    if (!made_folder_) return;
    if (const Status removed = RemoveProgramsFolder(folder_); !removed.ok())
      log::Warn("cannot remove the folder of an attempt", {{"error", removed}});
  }

  Result<std::unique_ptr<Program>> Start(Role role, const Progress& progress) override {
    if (!prepared_) prepared_ = Prepare();
    if (!prepared_->ok()) return *prepared_;
    const bool maps = role == Role::kMapper;
    const bool combines = role == Role::kCombiner;
    const Step& step = maps ? spec_.mapper : combines ? spec_.combiner : spec_.reducer;
    const std::string subject = SubjectOf(maps       ? "mapper"
                                          : combines ? "combiner"
                                                     : "reducer",
                                          step);
    auto found = FindStepsProgram(step, search_);
    if (!found.ok())
      return Status(found.status().code(), subject + " cannot run: " + found.status().message());

    env::posix::ChildOptions options;
    options.program = std::move(found->program);
    options.argv = std::move(found->argv);
    options.folder = search_.working_folder;
    options.guardian = setting_.guardian;
    // A shell must look into the working directory first too.
    const bool shell = SplitCommand(step.command).NeedsShell();
    const std::optional<size_t> script = ScriptAmong(options.argv);
    WatchedPipes pipes = script ? WatchPipes(options.argv[*script]) : WatchedPipes();
    if (script) options.argv[*script] = std::move(pipes.script);
    options.environment.reserve(variables_.size());
    for (const auto& [name, value] : variables_)
      options.environment.push_back(name + (shell && name == "PATH" ? "=.:" : "=") + value);
    return StartPipedChild(
        std::move(options),
        {.subject = subject,
         .highest_good_status = spec_.nonzero_exit_fails ? 0 : ChildRules::kAnyStatus,
         .timeout = spec_.timeout,
         .reporter_prefix = spec_.reporter_prefix,
         .stages = std::move(pipes.stages),
         .is_grep = pipes.is_grep || IsGrep(step.words),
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

  std::string StderrTail() const override { return log_.Tail(); }
  std::string ReportedStatus() const override { return log_.status(); }

 private:
  ProgramFolders Folders() const {
    return {folder_, spec_.shipped.empty() ? "" : setting_.shipped};
  }

  Status Prepare() {
    const std::string work = folder_ + "/work";
    const std::string temporary = folder_ + "/tmp";
    AddVariables(setting_.environment);
    AddVariables({"TMPDIR=" + temporary, "PWD=" + work});
    variables_.emplace("PATH", "/usr/local/bin:/usr/bin:/bin");
    AddVariables(TaskVariables(spec_, task_, variables_));
    search_ = {work, variables_["PATH"], setting_.callers_folder};
    if (setting_.confinement != nullptr)
      search_.visible = std::bind_front(&Confinement::Shows, setting_.confinement, Folders());

    std::error_code error;
    for (const std::string& path : {folder_, work, temporary}) {
      std::filesystem::create_directory(path, error);
      if (error) return env::posix::FileError("make the folder", path, error.value());
      made_folder_ = true;
    }
    for (const Shipped& item : spec_.shipped) {
      const std::string link = work + "/" + item.name;
      std::filesystem::create_symlink(setting_.shipped + "/" + item.name, link, error);
      if (error) return env::posix::FileError("make the link", link, error.value());
    }
    return OkStatus();
  }

  void AddVariables(const std::vector<std::string>& lines) {
    for (const std::string& line : lines) {
      const size_t equals = line.find('=');
      if (equals != std::string::npos) variables_[line.substr(0, equals)] = line.substr(equals + 1);
    }
  }

  const Spec& spec_;
  const TaskIdentity task_;
  const std::string folder_;
  const ProgramSetting setting_;
  std::optional<Status> prepared_;
  bool made_folder_ = false;
  Variables variables_;
  ProgramSearch search_;
  StderrLog log_;
};

}  // namespace

std::unique_ptr<ChildPrograms> ChildPrograms::Make(const Spec& spec, const TaskIdentity& task,
                                                   std::string folder, ProgramSetting setting) {
  return std::make_unique<AttemptChildren>(spec, task, std::move(folder), std::move(setting));
}

}  // namespace cairn::jobs
