#include "src/services/jobs/wiring/sandboxed_programs.h"

#include <string>
#include <utility>

#include "src/services/jobs/programs/shipping.h"

namespace cairn::jobs {
namespace {

// Adds the cell's hint to the error of a program.
class HintedProgram final : public Program {
 public:
  HintedProgram(std::unique_ptr<Program> program, const Cell& cell)
      : program_(std::move(program)), cell_(cell) {}

  Result<Moved> Pump(std::string_view input, std::span<char> output) override {
    return Hinted(program_->Pump(input, output));
  }
  void CloseInput() override { program_->CloseInput(); }
  Result<Counters> Finish() override { return Hinted(program_->Finish()); }
  std::string Warning() const override { return program_->Warning(); }

 private:
  template <class T>
  Result<T> Hinted(Result<T> result) const {
    if (result.ok()) return result;
    const Status error = result.status();
    const std::string hint = cell_.HintFor(error.message());
    if (error.code() != StatusCode::kAborted || hint.empty()) return result;
    return Status(error.code(), error.message() + "\n" + hint);
  }

  const std::unique_ptr<Program> program_;
  const Cell& cell_;
};

class SandboxedPrograms final : public AttemptPrograms {
 public:
  SandboxedPrograms(std::unique_ptr<Cell> cell, std::unique_ptr<ChildPrograms> children)
      : cell_(std::move(cell)), children_(std::move(children)) {}

  Result<std::unique_ptr<Program>> Start(Role role, const Progress& progress) override {
    Result<std::unique_ptr<Program>> program = children_->Start(role, progress);
    if (!program.ok()) return program;
    return std::unique_ptr<Program>(std::make_unique<HintedProgram>(*std::move(program), *cell_));
  }
  bool Reset() override { return cell_->IsClean() && children_->Reset(); }
  void Continue(const AttemptSetup& setup) override {
    cell_->Continue(std::bind_front(setup.charge, setup.folder));
    children_->Continue(setup.task);
  }
  std::string Stderr() const override { return children_->StderrTail(); }
  std::string ReportedStatus() const override { return children_->ReportedStatus(); }

 private:
  const std::unique_ptr<Cell> cell_;
  const std::unique_ptr<ChildPrograms> children_;
};

// Returns the folder of the job's shipped files. The first attempts of a job may all stage them at
// once. The folder of the fastest is kept, so no attempt waits for another that may be cancelled.
Result<std::string> StageOnce(env::FileSystem& files, const AttemptSetup& setup,
                              ProgramSetting setting) {
  const std::string shared = setup.job_folder + "/staged";
  if (files.Exists(shared)) return shared;
  setting.shipped = setup.folder + "/staged";
  if (Status s = files.CreateDirectories(setting.shipped); !s.ok()) return s;
  for (const Shipped& item : setup.shipped) {
    if (Status s = StageShipped(item, item.path, setting, setup.progress); !s.ok()) return s;
  }
  static_cast<void>(setup.charge(setup.folder, 0));  // it had the archive that was unpacked last
  if (Status s = setup.charge(shared, Sandbox::DiskBytesOf(setting.shipped)); !s.ok()) return s;
  const Status moved = files.Rename(setting.shipped, shared);
  if (!moved.ok() && RemoveProgramsFolder(setting.shipped).ok())
    static_cast<void>(setup.charge(shared, 0));
  if (moved.ok() || files.Exists(shared)) return shared;
  return moved;
}

}  // namespace

Result<std::unique_ptr<AttemptPrograms>> MakeSandboxedPrograms(const Sandbox& sandbox,
                                                               env::FileSystem& files,
                                                               const AttemptSetup& setup) {
  const Phase& phase = setup.task.is_map ? setup.spec.map : setup.spec.reduce;
  std::unique_ptr<Cell> cell =
      sandbox.NewCell(phase.memory_bytes, std::bind_front(setup.charge, setup.folder));
  ProgramSetting setting = sandbox.SettingFor(*cell);
  if (!setup.shipped.empty()) {
    Result<std::string> staged = StageOnce(files, setup, setting);
    if (!staged.ok()) return staged.status();
    setting.shipped = *std::move(staged);
  }
  auto children =
      ChildPrograms::Make(setup.spec, setup.task, setup.folder + "/run", std::move(setting));
  return std::unique_ptr<AttemptPrograms>(
      std::make_unique<SandboxedPrograms>(std::move(cell), std::move(children)));
}

}  // namespace cairn::jobs
