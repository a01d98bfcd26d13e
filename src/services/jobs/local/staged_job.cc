#include "src/services/jobs/local/staged_job.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "src/base/text.h"
#include "src/services/jobs/local/local_files.h"
#include "src/services/jobs/local/local_tree.h"
#include "src/services/jobs/spec/options.h"

namespace cairn::jobs {
namespace {

constexpr int kNobodyReads = 141;  // as a shell reports SIGPIPE

class StagedJob {
 public:
  StagedJob(Runner& runner, const Spec& spec)
      : runner_(runner), tree_(runner.tree), spec_(spec), properties_(spec.properties) {}

  int Run(Counters* counters) {
    if (const Status s = Prepare(); !s.ok()) return Fail(s);
    if (const int status = Samples() ? FindBounds() : 0) return status;
    if (Reaches(spec_.output)) return RunWith(properties_, counters);
    const std::string output = Staged("output");
    SetProperty(properties_, property::kOutput, output);
    if (const int status = RunWith(properties_, counters)) return status;
    Status copied = CopyOutput(output, "");
    if (copied.ok() && folder_) copied = folder_->Publish();
    return copied.ok() ? kJobSucceeded : Fail(copied);
  }

 private:
  bool Samples() const {
    return spec_.partitioner == Spec::Partitioner::kTotalOrder && spec_.reducers > 1 &&
           spec_.bounds.empty();
  }
  bool Reaches(const std::string& path) const {
    return path != kStandardStream && IsRemote(path) == IsRemote(runner_.staging);
  }
  std::string Staged(const std::string& name) {
    runner_.has_staged = true;
    return runner_.staging + "/" + name;
  }

  int Fail(const Status& why) const {
    if (why.code() == StatusCode::kCancelled) return kNobodyReads;  // or the caller has a signal
    runner_.display.Note(why.message());
    if (why.code() == StatusCode::kNotFound) return kInputMissing;
    return why.code() == StatusCode::kAlreadyExists ? kOutputExists : kJobFailed;
  }

  int RunWith(Properties properties, Counters* counters) const {
    const Result<Spec> spec = MakeSpec(std::move(properties));
    if (!spec.ok()) return Fail(spec.status());
    const int status = runner_.run(*spec, counters);
    runner_.display.ClearBar();  // the job's output, or the next job's id, may follow on stdout
    return status;
  }

  Status Prepare() {
    const auto is_read_in_place = [this](const std::string& input) {
      return Reaches(input) && !LocalTree::IsStream(UnescapeGlob(input));
    };
    const bool copies = !std::ranges::all_of(spec_.inputs, is_read_in_place);
    if (!Reaches(spec_.output) && spec_.output != kStandardStream) {
      Result<OutputFolder> begun = OutputFolder::Begin(spec_.output);
      if (!begun.ok()) return begun.status();
      folder_ = *std::move(begun);
    } else if (Reaches(spec_.output) && (copies || Samples())) {
      // The job finds this too, but stdin would be gone by then.
      const auto found = tree_.Find(spec_.output);
      if (found.ok() && found->has_value()) return OutputExists(spec_.output);
    }
    if (!copies) return OkStatus();
    std::vector<std::string> inputs = spec_.inputs;
    for (size_t i = 0; i < inputs.size(); ++i) {
      if (is_read_in_place(inputs[i])) continue;
      if (Status s = CopyInput(Staged("input-" + std::to_string(i)), inputs[i]); !s.ok()) return s;
    }
    SetProperty(properties_, property::kInput, Join(inputs, ","));
    return OkStatus();
  }

  // Makes `pattern` name the copies. Their paths end as before, because mappers look at them.
  Status CopyInput(const std::string& folder, std::string& pattern) {
    Spec one;
    one.inputs = {std::exchange(pattern, EscapeGlob(folder))};
    one.recursive = spec_.recursive;
    if (const std::string name = UnescapeGlob(one.inputs[0]); LocalTree::IsStream(name))
      return tree_.Write(folder + "/stdin", local_.SourceOf(name));
    const Result<std::vector<InputFile>> files = FindLocalInputs(one);
    if (!files.ok()) return files.status();
    if (files->empty()) return tree_.MakeFolder(folder);
    for (const InputFile& file : *files) {
      if (Status s = tree_.Write(folder + PlainPath(file.name), local_.SourceOf(file.name));
          !s.ok())
        return s;
    }
    const std::string& given = one.inputs[0];
    pattern +=
        PlainPath(given.starts_with('/') ? given : EscapeGlob(AbsolutePath(".")) + "/" + given);
    return OkStatus();
  }

  int FindBounds() {
    runner_.display.Note("a first job samples the keys, for the total order");
    Properties sampling = properties_;
    SetProperty(sampling, property::kSample, "true");
    SetProperty(sampling, property::kOutput, Staged("sample"));
    Counters unused;
    if (const int status = RunWith(std::move(sampling), &unused)) return status;
    std::string bounds;
    const Status read = tree_.Read(Staged("sample/part-00000"), [&](std::string_view piece) {
      bounds += piece;
      return OkStatus();
    });
    SetProperty(properties_, property::kBounds, Trim(bounds));
    return read.ok() ? kJobSucceeded : Fail(read);
  }

  // `prefix` is empty, or "_skipped/".
  Status CopyOutput(const std::string& from, const std::string& prefix) {
    auto entries = tree_.List(from);
    if (!entries.ok()) return entries.status();
    std::ranges::sort(*entries, {}, &InputTree::Entry::name);
    for (const InputTree::Entry& entry : *entries) {
      const std::string path = from + "/" + entry.name, name = prefix + entry.name;
      Status status = entry.folder ? CopyOutput(path, name + "/")
                                   : local_.Write(folder_ ? folder_->PathOf(name) : spec_.output,
                                                  tree_.SourceOf(path));
      if (status.ok() && folder_ && !entry.folder) status = folder_->Seal(name);
      if (!status.ok()) return status;
    }
    return OkStatus();
  }

  Runner& runner_;
  FileTree& tree_;
  LocalTree local_;
  const Spec& spec_;
  Properties properties_;
  std::optional<OutputFolder> folder_;  // the local output of a job on a cluster
};

}  // namespace

int RunStaged(Runner& runner, const Spec& spec, Counters* counters) {
  return StagedJob(runner, spec).Run(counters);
}

}  // namespace cairn::jobs
