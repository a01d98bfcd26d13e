#include "src/services/jobs/sandbox/sandbox.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <list>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/control_group.h"
#include "src/env/posix/usage.h"
#include "src/services/jobs/programs/piped_child.h"
#include "src/services/jobs/sandbox/launcher.h"

namespace cairn::jobs {
namespace {

// The worker itself has 100 and 0, so that it answers while all slots are busy.
constexpr uint32_t kProgramsCpuWeight = 20;
constexpr int kProgramsNice = 10;
// A file may grow past the disk budget by this much. So the budget is named, and not SIGXFSZ.
constexpr uint64_t kFileSlackBytes = 1 << 20;
constexpr char kExceeded[] = "used over ";

bool MentionsAny(std::string_view text, std::initializer_list<std::string_view> words) {
  return std::ranges::any_of(
      words, [text](std::string_view word) { return text.find(word) != std::string_view::npos; });
}

struct KeptSandbox {
  ProgramFolders folders;
  std::unique_ptr<Launcher> launcher;
  bool busy = false;
};

class LaunchedProgram final : public StartedProgram {
 public:
  explicit LaunchedProgram(KeptSandbox& sandbox) : sandbox_(sandbox) { sandbox_.busy = true; }

  int descriptor() const override { return ended_ ? -1 : sandbox_.launcher->descriptor(); }
  Result<env::posix::ChildExit> End() override {
    ended_ = true;
    sandbox_.busy = false;
    return sandbox_.launcher->End();
  }

 private:
  KeptSandbox& sandbox_;  // may be gone after End
  bool ended_ = false;
};

}  // namespace

class Sandbox::LimitedCell final : public Cell {
 public:
  LimitedCell(const Sandbox& sandbox, uint64_t memory_bytes, ChargeDisk charge)
      : sandbox_(sandbox),
        options_(sandbox.options_),
        memory_bytes_(memory_bytes),
        charge_(std::move(charge)) {}

  Result<std::unique_ptr<StartedProgram>> Start(const ProgramFolders& folders,
                                                env::posix::ChildOptions child) override {
    writable_ = folders.writable;
    child.limits.push_back({RLIMIT_CORE, 0});
    child.limits.push_back({RLIMIT_FSIZE, options_.disk_bytes + kFileSlackBytes});
    if (!std::exchange(has_started_, true)) MakeGroup();
    if (group_ == nullptr) SetBackstops(child);
    if (!sandbox_.bubblewrap_) return StartAsChild(Subordinate(std::move(child)));
    const Result<KeptSandbox*> kept = SandboxFor(folders);
    if (!kept.ok()) return kept.status();
    if (Status s = (*kept)->launcher->Launch(child); !s.ok()) return s;
    return std::unique_ptr<StartedProgram>(std::make_unique<LaunchedProgram>(**kept));
  }

  bool IsClean() const override {
    return sandbox_.bubblewrap_ && !has_killed_ &&
           std::ranges::all_of(kept_, [](const auto& kept) { return kept.launcher->IsClean(); });
  }

  void Continue(ChargeDisk charge) override { charge_ = std::move(charge); }

  Status Check() override {
    // The walk through /proc costs as much as a small program, and finds nothing in idle sandboxes.
    std::optional<env::posix::Descendants> all;
    if (!sandbox_.bubblewrap_ || std::ranges::any_of(kept_, &KeptSandbox::busy)) all.emplace();
    bool memory = false;
    bool processes = false;
    if (group_ != nullptr) {
      const env::posix::ControlGroup::Hits before = std::exchange(hits_, group_->ReadHits());
      memory = hits_.memory > before.memory;
      processes = hits_.processes > before.processes;
    } else if (all) {
      memory = all->UseMoreThan(memory_bytes_);
      processes = all->threads() > options_.processes;
    }
    if (memory) return Exceeded(MemoryLimit());
    if (processes) return Exceeded(ProcessLimit());
    if (writable_.empty()) return OkStatus();
    const uint64_t disk = (all ? all->NamelessBytes(writable_ + "/") : 0) +
                          env::posix::TreeBytes(writable_, options_.disk_bytes);
    return disk > options_.disk_bytes ? Exceeded(DiskLimit()) : charge_(disk);
  }

  bool Shows(const ProgramFolders& folders, const std::string& path) const override {
    return !sandbox_.bubblewrap_ || sandbox_.bubblewrap_->Shows(folders, path);
  }

  std::string HintFor(std::string_view error) const override {
    if (MentionsAny(error, {kExceeded})) return "";
    if (MentionsAny(error, {"MemoryError", "bad_alloc", "out of memory", "Out of memory",
                            "memory exhausted", "allocate memory", "allocation failed"})) {
      return "It may use " + MemoryLimit() + ".";
    }
    if (MentionsAny(error, {"Cannot fork", "temporarily unavailable", "start new thread"}))
      return "It may use " + ProcessLimit() + ".";
    if (MentionsAny(error, {"File too large", "File size limit"}))
      return "It may use " + DiskLimit() + ".";
    if (sandbox_.bubblewrap_ &&
        MentionsAny(error, {"No such file", ": not found", "Read-only file"})) {
      return "In the sandbox it can read only the system, -files and the worker's --read-only. It "
             "can write to its working directory and $TMPDIR.";
    }
    return "";
  }

 private:
  static Status Exceeded(const std::string& limit) {
    return {StatusCode::kAborted, kExceeded + limit};
  }
  std::string MemoryLimit() const {
    return monitor::Size(memory_bytes_) +
           " of memory (mapreduce.map.memory.mb and mapreduce.reduce.memory.mb set this limit)";
  }
  std::string ProcessLimit() const {
    return std::to_string(options_.processes) +
           " processes and threads (the worker's --max-task-processes sets this limit)";
  }
  std::string DiskLimit() const {
    return monitor::Size(options_.disk_bytes) +
           " of disk (the worker's --max-task-disk sets this limit)";
  }

  // For the processes that the worker itself starts. Their descendants inherit it.
  env::posix::ChildOptions Subordinate(env::posix::ChildOptions process) const {
    process.own_session = true;
    process.nice = kProgramsNice;
    process.guardian = sandbox_.guardian_.get();
    if (group_ != nullptr) process.control_group = group_->folder();
    return process;
  }

  Result<KeptSandbox*> SandboxFor(const ProgramFolders& folders) {
    kept_.remove_if([&](const KeptSandbox& kept) {
      if (kept.busy) return false;
      const bool clean = kept.launcher->IsClean();
      has_killed_ |= !clean;
      return !clean || kept.folders != folders;
    });
    const auto idle = std::ranges::find(kept_, false, &KeptSandbox::busy);
    if (idle != kept_.end()) return &*idle;
    auto launcher = Launcher::Start(*sandbox_.bubblewrap_, folders, memory_bytes_, Subordinate({}));
    if (!launcher.ok()) return launcher.status();
    kept_.push_back({folders, *std::move(launcher)});
    return &kept_.back();
  }

  // This may fail at any time. For example, systemd takes back controllers that it has not delegated.
  void MakeGroup() {
    if (!sandbox_.groups_.ok()) return;
    auto group = env::posix::ControlGroup::Make(
        *sandbox_.groups_, {memory_bytes_, options_.processes, kProgramsCpuWeight});
    const bool known = sandbox_.lacks_groups_.exchange(!group.ok());
    if (group.ok()) {
      group_ = *std::move(group);
    } else if (!known) {
      log::Warn("no control group can be made, so the limits of tasks are measured each second",
                {{"error", group.status()}});
    }
  }

  // Check enforces the limits. These only stop a program that runs away between two checks.
  // RLIMIT_AS would keep Java, Node and Go from starting, because they reserve far more than they use.
  void SetBackstops(env::posix::ChildOptions& child) const {
    child.limits.push_back({RLIMIT_DATA, memory_bytes_ + sandbox_.spare_address_bytes_});
    // Set inside the user namespace, it counts only the processes there.
    if (sandbox_.bubblewrap_) child.limits.push_back({RLIMIT_NPROC, 2 * options_.processes});
  }

  const Sandbox& sandbox_;
  const SandboxOptions& options_;
  const uint64_t memory_bytes_;
  ChargeDisk charge_;
  std::string writable_;
  bool has_started_ = false;
  bool has_killed_ = false;  // the kernel may still be ending the processes of that sandbox
  std::unique_ptr<env::posix::ControlGroup> group_;  // null: the limits are measured
  env::posix::ControlGroup::Hits hits_;              // at the last check
  std::list<KeptSandbox> kept_;
};

// Java begins with a heap of 1/64 of the machine's memory, and each thread's stack counts in full.
Sandbox::Sandbox(SandboxOptions options)
    : options_(std::move(options)),
      groups_(env::posix::TakeOwnControlGroup()),
      spare_address_bytes_(std::max(uint64_t{1} << 30, env::posix::MachineMemory() / 32)) {}

Result<std::unique_ptr<Sandbox>> Sandbox::Make(SandboxOptions options) {
  auto made = std::make_unique<Sandbox>(std::move(options));
  const SandboxOptions& wanted = made->options_;
  auto guardian = env::posix::Guardian::Start();
  if (!guardian.ok()) return guardian.status();
  made->guardian_ = *std::move(guardian);
  if (::geteuid() == 0)
    log::Warn("this worker runs its programs as root; give it a user of its own");
  if (!wanted.isolates) return made;

  auto bubblewrap = Bubblewrap::Make(wanted.read_only, wanted.secrets, wanted.allow_network);
  if (!bubblewrap.ok()) return bubblewrap.status();
  made->bubblewrap_ = *std::move(bubblewrap);
  if (made->TryOut().ok()) return made;
  made->bubblewrap_->AllowNesting();
  if (Status s = made->TryOut(); !s.ok()) return s;
  return made;
}

Status Sandbox::TryOut() const {
  env::posix::ChildOptions options;
  options.program = "/bin/true";
  options.argv = {"true"};
  const std::unique_ptr<Cell> cell = NewCell(uint64_t{64} << 20, nullptr);
  const Status ran = RunPipedChild(
      std::move(options), {.subject = "a trial program", .confinement = cell.get()}, Progress());
  if (ran.ok()) return ran;
  return {StatusCode::kFailedPrecondition,
          ran.message() +
              "; it needs bubblewrap 0.8 or later, and a kernel that allows user namespaces"};
}

std::unique_ptr<Cell> Sandbox::NewCell(uint64_t memory_bytes, ChargeDisk charge) const {
  return std::make_unique<LimitedCell>(*this, memory_bytes, std::move(charge));
}

uint64_t Sandbox::DiskBytesOf(const std::string& folder) {
  return env::posix::TreeBytes(folder, uint64_t{1} << 50);
}

ProgramSetting Sandbox::SettingFor(Cell& cell) const {
  ProgramSetting setting;
  setting.environment = {std::string("PATH=") + kSandboxPath, "LC_ALL=C.UTF-8"};
  setting.confinement = &cell;
  setting.guardian = guardian_.get();
  return setting;
}

}  // namespace cairn::jobs
