#include "src/services/jobs/sandbox/sandbox.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <utility>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/control_group.h"
#include "src/env/posix/usage.h"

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

}  // namespace

class Sandbox::LimitedCell final : public Cell {
 public:
  LimitedCell(const Sandbox& sandbox, uint64_t memory_bytes, ChargeDisk charge)
      : sandbox_(sandbox),
        options_(sandbox.options_),
        memory_bytes_(memory_bytes),
        charge_(std::move(charge)) {}

  Status Wrap(const ProgramFolders& folders, env::posix::ChildOptions& child) override {
    writable_ = folders.writable;
    child.own_session = true;
    child.nice = kProgramsNice;
    child.limits.push_back({RLIMIT_CORE, 0});
    child.limits.push_back({RLIMIT_FSIZE, options_.disk_bytes + kFileSlackBytes});
    if (!std::exchange(has_wrapped_, true)) MakeGroup();
    if (group_ != nullptr) {
      child.control_group = group_->folder();
    } else {
      SetBackstops(child);
    }
    if (!sandbox_.bubblewrap_) return OkStatus();
    auto files = sandbox_.bubblewrap_->Wrap(folders, memory_bytes_, child);
    if (!files.ok()) return files.status();
    wrap_files_ = *std::move(files);
    return OkStatus();
  }

  Status Check() override {
    const env::posix::Descendants all;
    bool memory = false;
    bool processes = false;
    if (group_ != nullptr) {
      const env::posix::ControlGroup::Hits before = std::exchange(hits_, group_->ReadHits());
      memory = hits_.memory > before.memory;
      processes = hits_.processes > before.processes;
    } else {
      memory = all.UseMoreThan(memory_bytes_);
      processes = all.threads() > options_.processes;
    }
    if (memory) return Exceeded(MemoryLimit());
    if (processes) return Exceeded(ProcessLimit());
    if (writable_.empty()) return OkStatus();
    const uint64_t disk =
        all.NamelessBytes(writable_ + "/") + env::posix::TreeBytes(writable_, options_.disk_bytes);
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
    if (sandbox_.prlimit_.empty()) return;
    // Set inside the user namespace, it counts only the processes there.
    const uint64_t processes = std::min(2 * options_.processes, env::posix::MostProcesses());
    child.argv.front() = std::exchange(child.program, sandbox_.prlimit_);
    child.argv.insert(child.argv.begin(),
                      {"prlimit", "--nproc=" + std::to_string(processes), "--"});
  }

  const Sandbox& sandbox_;
  const SandboxOptions& options_;
  const uint64_t memory_bytes_;
  const ChargeDisk charge_;
  std::string writable_;
  bool has_wrapped_ = false;
  std::vector<env::posix::Descriptor> wrap_files_;
  std::unique_ptr<env::posix::ControlGroup> group_;  // null: the limits are measured
  env::posix::ControlGroup::Hits hits_;              // at the last check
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
  made->prlimit_ = env::posix::FindProgram("prlimit", kSandboxPath).value_or("");
  if (made->TryOut().ok()) return made;
  made->bubblewrap_->AllowNesting();
  if (Status s = made->TryOut(); !s.ok()) return s;
  return made;
}

Status Sandbox::TryOut() const {
  auto errors = env::posix::MakePipe();
  if (!errors.ok()) return errors.status();
  env::posix::ChildOptions options;
  options.program = "/bin/true";
  options.argv = {"true"};
  options.descriptors = {{2, errors->write.get()}};
  options.guardian = guardian_.get();
  const std::unique_ptr<Cell> cell = NewCell(uint64_t{64} << 20, nullptr);
  if (Status s = cell->Wrap({}, options); !s.ok()) return s;
  const auto child = env::posix::Child::Start(options);
  if (!child.ok()) return child.status();
  errors->write.Close();
  const env::posix::ChildExit exit = (*child)->Wait();
  if (exit.ok()) return OkStatus();
  (*child)->Signal(9);
  std::array<char, 512> text{};
  const auto size = std::max<ssize_t>(::read(errors->read.get(), text.data(), text.size()), 0);
  const std::string said(Trim({text.data(), static_cast<size_t>(size)}));
  return {StatusCode::kFailedPrecondition,
          (said.empty() ? "bwrap " + exit.ToString() : monitor::Printable(said)) +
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
