#include "src/services/jobs/api/submitter.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/json.h"
#include "src/base/text.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/client/session.h"
#include "src/services/jobs/api/answers.h"
#include "src/services/jobs/api/object_tree.h"
#include "src/services/jobs/core/splits.h"
#include "src/services/jobs/records/calls.h"
#include "src/services/jobs/records/limits.h"
#include "src/services/jobs/records/records.h"
#include "src/services/jobs/records/rights.h"
#include "src/services/s3/gateway/object_reader.h"

namespace cairn::jobs {
namespace {

static_assert(kMaxSplits <= kMaxJobMaps && kMaxReducers <= kMaxJobReduces);

constexpr int kMaxSubmitTries = 4;

void SetStage(const Phase& phase, size_t tasks, jobspb::Stage* stage) {
  stage->set_tasks(static_cast<uint32_t>(tasks));
  stage->set_max_attempts(phase.max_attempts);
  stage->set_max_failed_percent(std::min(phase.max_failed_percent, 100U));
  stage->set_speculative(phase.speculative);
}

Status CheckDescription(const jobspb::Description& description) {
  if (description.shipped_size() > kMaxShippedFiles) {
    return Invalid("a job can ship " + std::to_string(kMaxShippedFiles) +
                   " files; pack them, and use -archives");
  }
  if (description.ByteSizeLong() > kMaxDescriptionBytes) {
    return Invalid("the properties and the names of shipped files have over " +
                   std::to_string(kMaxDescriptionBytes >> 10) + " KiB; use folders or patterns");
  }
  for (const jobspb::ShippedFile& file : description.shipped()) {
    if (file.path().empty() || StaysInFolder(file.path())) continue;
    return Invalid("the shipped file " + Quoted(file.path()) +
                   " has a name that a folder cannot hold");
  }
  return OkStatus();
}

jobspb::Trouble RefusalOf(const Status& why) {
  const bool missing = why.code() == StatusCode::kNotFound;
  return TroubleOf(missing ? jobspb::Trouble::INPUT_MISSING : jobspb::Trouble::INVALID,
                   why.message());
}

Result<Spec> SpecOfSubmission(const jobspb::Submission& submission) {
  Result<Spec> spec = MakeSpec(PropertiesOf(submission.properties()));
  if (!spec.ok()) return spec;
  if (!IsRemote(spec->output) || !std::ranges::all_of(spec->inputs, IsRemote)) {
    return Invalid("on a cluster, the input and the output must be s3:// paths");
  }
  // No client could read or delete such objects.
  if (!IsUtf8(spec->output)) return Invalid("the output's name must be UTF-8");
  const size_t room = objects::kMaxKeyBytes - kMaxPartNameBytes;
  if (ObjectName(spec->output).AsPrefix().size() > room) {
    return Invalid("the output's name must have less than " + std::to_string(room) + " bytes");
  }
  return spec;
}

// For the audit log. The variables are left out, because they often have secrets.
std::string JsonOfJob(const Spec& spec, const std::string& id) {
  constexpr size_t kMostShownBytes = 2048;
  JsonObject json;
  json.Text("job", id);
  const auto add = [&json](const std::string& name, const std::string& text) {
    if (!text.empty()) json.Text(name, text.substr(0, kMostShownBytes));
    if (text.size() > kMostShownBytes) json.Number(name + "-bytes", text.size());
  };
  add("mapper", spec.mapper.command);
  add("combiner", spec.combiner.command);
  add("reducer", spec.reducer.command);
  add("input", Join(spec.inputs, ","));
  add("output", spec.output);
  return json.End();
}

// One try. All of it begins again if an input changes meanwhile.
class Submitter {
 public:
  Submitter(s3::Call& call, const ApiOptions& options, const jobspb::Submission& submission,
            const Spec& spec, const catalogpb::Body& bundle)
      : call_(call),
        options_(options),
        submission_(submission),
        spec_(spec),
        bundle_(bundle),
        tree_(call) {}

  // Without trouble, it has answered the call.
  env::Routine<jobspb::Trouble> Submit();

 private:
  env::Routine<jobspb::Trouble> Search();
  Status SearchInput(const std::string& input);
  Status SearchShipped(uint32_t item);
  Status FindBelow(const std::string& folder, std::vector<std::string>* paths);
  Status AddBundle();
  env::Routine<jobspb::Trouble> FeedLines(const jobspb::Prepare::Source& source,
                                          LineSplitter& lines);
  jobspb::Command NextStep(const std::vector<Split>& splits, const jobspb::Reply& progress) const;

  s3::Call& call_;
  const ApiOptions& options_;
  const jobspb::Submission& submission_;
  const Spec& spec_;
  const catalogpb::Body& bundle_;
  ObjectTree tree_;
  std::vector<InputFile> inputs_;
  std::vector<jobspb::Prepare::Source> sources_;  // the inputs first
  jobspb::Description description_;
};

env::Routine<jobspb::Trouble> Submitter::Submit() {
  *description_.mutable_properties() = ListOfProperties(spec_.properties);
  jobspb::Trouble trouble = co_await Search();
  if (IsTrouble(trouble)) co_return trouble;
  if (const Status s = AddBundle(); !s.ok()) co_return RefusalOf(s);
  if (const Status s = CheckDescription(description_); !s.ok()) co_return RefusalOf(s);

  // The splits of NLineInputFormat depend on the bytes.
  std::optional<LineSplitter> lines;
  if (spec_.input_format == Spec::InputFormat::kNLine) lines.emplace(spec_);
  for (size_t i = 0; lines && i < inputs_.size(); ++i) {
    if (lines->Begin(inputs_[i])) trouble = co_await FeedLines(sources_[i], *lines);
    if (IsTrouble(trouble)) co_return trouble;
  }
  const Result<std::vector<Split>> splits = lines ? lines->Finish() : MakeSplits(spec_, inputs_);
  if (!splits.ok()) co_return RefusalOf(splits.status());

  // The job may start although the call breaks off before it learns the id.
  call_.AuditRequest(JsonOfJob(spec_, ""));
  jobspb::Reply reply;
  while (!reply.started()) {
    reply = co_await ProposeForCall(call_, NextStep(*splits, reply));
    if (IsTrouble(reply.trouble())) co_return reply.trouble();
  }
  const std::string id = JobIdText(reply.job(), reply.submitted());
  call_.AuditRequest(JsonOfJob(spec_, id));
  const jobspb::Answer job = co_await AskAboutJob(call_, id);
  ReplyWith(call_, job);
  co_return jobspb::Trouble();
}

// The inputs, and then the shipped items.
env::Routine<jobspb::Trouble> Submitter::Search() {
  const size_t inputs = spec_.inputs.size();
  for (size_t next = 0; next < inputs + spec_.shipped.size();) {
    const Status searched = next < inputs ? SearchInput(spec_.inputs[next])
                                          : SearchShipped(static_cast<uint32_t>(next - inputs));
    if (tree_.lacks()) {
      const jobspb::Trouble trouble = co_await tree_.Fetch();
      if (IsTrouble(trouble)) co_return trouble;
      continue;
    }
    if (!searched.ok()) co_return RefusalOf(searched);
    if (sources_.size() >= kMaxJobFiles) {
      co_return RefusalOf(Invalid("a job must have fewer than " + std::to_string(kMaxJobFiles) +
                                  " files; join small ones, or run several jobs"));
    }
    ++next;
  }
  co_return jobspb::Trouble();
}

// One at a time, so that only this one is searched again after a Fetch.
Status Submitter::SearchInput(const std::string& input) {
  Spec one;
  one.inputs = {input};
  one.recursive = spec_.recursive;
  Result<std::vector<FoundInput>> found = FindInputs(one, tree_);
  if (!found.ok() || tree_.lacks()) return found.status();
  for (FoundInput& file : *found) {
    const jobspb::Prepare::Source& source = tree_.SourceOf(file.path);
    sources_.push_back(source);
    inputs_.push_back({std::move(file.path), source.size()});
  }
  return OkStatus();
}

Status Submitter::SearchShipped(uint32_t item) {
  std::string root = spec_.shipped[item].path;
  if (!IsRemote(root)) {
    const auto is_of_item = [item](const auto& file) { return file.item() == item; };
    if (std::ranges::any_of(submission_.shipped(), is_of_item)) return OkStatus();
    return Invalid("the submission lacks the shipped file " + Quoted(root));
  }
  while (root.ends_with('/') && !root.ends_with("://")) root.pop_back();
  const Result<std::optional<InputTree::Entry>> entry = tree_.Find(root);
  if (!entry.ok()) return entry.status();
  if (!entry->has_value()) {
    return {StatusCode::kNotFound, "the shipped file " + Quoted(root) + " does not exist"};
  }
  std::vector<std::string> paths;
  if (!(*entry)->folder) paths.push_back(root);
  const Status found = (*entry)->folder ? FindBelow(root, &paths) : OkStatus();
  if (!found.ok() || tree_.lacks()) return found;
  if (paths.empty()) {
    jobspb::ShippedFile& folder = *description_.add_shipped();
    folder.set_item(item);
    folder.set_folder(true);
  }
  for (const std::string& path : paths) {
    jobspb::ShippedFile& file = *description_.add_shipped();
    file.set_item(item);
    file.set_path(path.substr(std::min(path.size(), root.size() + 1)));
    file.set_file(static_cast<uint32_t>(sources_.size()));
    file.set_length(sources_.emplace_back(tree_.SourceOf(path)).size());
  }
  return OkStatus();
}

Status Submitter::FindBelow(const std::string& folder, std::vector<std::string>* paths) {
  const Result<std::vector<InputTree::Entry>> entries = tree_.List(folder);
  if (!entries.ok()) return entries.status();
  for (const InputTree::Entry& entry : *entries) {
    std::string path = folder + "/" + entry.name;
    if (!entry.folder) {
      paths->push_back(std::move(path));
    } else if (Status s = FindBelow(path, paths); !s.ok()) {
      return s;
    }
  }
  return OkStatus();
}

Status Submitter::AddBundle() {
  uint64_t size = bundle_.data().size();
  for (const objects::pb::Slice& slice : bundle_.slices()) size += slice.length();
  for (const jobspb::ShippedFile& given : submission_.shipped()) {
    if (given.item() >= spec_.shipped.size() || given.length() > size ||
        given.offset() > size - given.length()) {
      return Invalid("the bundle lacks the shipped file " + Quoted(given.path()));
    }
    jobspb::ShippedFile& file = *description_.add_shipped() = given;
    file.clear_content();
    file.set_file(static_cast<uint32_t>(sources_.size()));
  }
  if (size == 0) return OkStatus();
  jobspb::Prepare::Source& source = sources_.emplace_back();
  *source.mutable_bundle() = bundle_;
  source.set_session(call_.context().session.id().value);
  return OkStatus();
}

env::Routine<jobspb::Trouble> Submitter::FeedLines(const jobspb::Prepare::Source& source,
                                                   LineSplitter& lines) {
  catalogpb::Read read = call_.NewRead();
  read.set_bucket(source.bucket());
  read.set_key(source.key());
  read.mutable_get()->set_first(0);
  read.mutable_get()->set_last(source.size() - 1);
  const catalogpb::ReadReply found = co_await call_.TryRead(std::move(read));
  if (found.outcome() != catalogpb::OK || found.object().id() != source.object()) {
    co_return TroubleOfReading(found.outcome(), PathOf(source.bucket(), source.key()));
  }
  s3::ObjectReader reader(call_.context(), found);
  while (!reader.at_end()) {
    const Result<s3::ObjectReader::Pieces> pieces = co_await reader.Next();
    if (!pieces.ok()) co_return TroubleOfStore(pieces.status());
    for (const SharedBytes& piece : *pieces) {
      if (const Status fed = lines.Feed(piece.view()); !fed.ok()) co_return RefusalOf(fed);
    }
  }
  co_return jobspb::Trouble();
}

jobspb::Command Submitter::NextStep(const std::vector<Split>& splits,
                                    const jobspb::Reply& progress) const {
  jobspb::Command command;
  jobspb::Prepare& step = *command.mutable_prepare();
  *step.mutable_caller() = call_.NewRead().caller();
  if (progress.job() != 0) {
    step.set_job(progress.job());
  } else {
    const ObjectName output(spec_.output);
    jobspb::Job& job = *step.mutable_begin();
    job.set_name(spec_.name.substr(0, kMaxLabelBytes));
    job.set_token(submission_.token());
    job.set_bucket(output.bucket);
    job.set_prefix(output.AsPrefix());
    job.set_max_machine_failures(options_.max_machine_failures);
    SetStage(spec_.map, splits.size(), job.mutable_maps());
    SetStage(spec_.reduce, spec_.reducers, job.mutable_reduces());
  }
  step.set_first_file(progress.files());
  step.set_first_split(progress.splits());
  size_t file = progress.files(), split = progress.splits();
  for (; file < sources_.size() && step.sources_size() < kMaxStepSources; ++file) {
    *step.add_sources() = sources_[file];
  }
  if (file == sources_.size()) {
    for (; split < splits.size() && step.splits_size() < kMaxStepSplits; ++split) {
      jobspb::Split& added = *step.add_splits();
      added.set_file(splits[split].file);
      added.set_offset(splits[split].start);
      added.set_length(splits[split].length);
      added.set_more_files(splits[split].more_files);
    }
    if (split == splits.size()) *step.mutable_description() = description_;
  }
  return command;
}

}  // namespace

env::Routine<> SubmitJob(s3::Call& call, const ApiOptions& options, std::string_view body,
                         const catalogpb::Body& bundle) {
  jobspb::Submission submission;
  if (!objects::ParseRecord(body, &submission) || submission.token().empty() ||
      submission.token().size() > kMaxLabelBytes) {
    co_return ReplyWith(call, RefusalOf(Invalid("the body is not a submission with a token")));
  }
  // A repeated submission must not fail because its job has made the output, or its input is gone.
  const jobspb::Answer earlier = co_await AskAboutToken(call, submission.token());
  if (!earlier.jobs().empty()) co_return ReplyWith(call, earlier);
  const Result<Spec> spec = SpecOfSubmission(submission);
  if (!spec.ok()) co_return ReplyWith(call, RefusalOf(spec.status()));
  for (int tries = 1;; ++tries) {
    Submitter submitter(call, options, submission, *spec, bundle);
    const jobspb::Trouble trouble = co_await submitter.Submit();
    if (trouble.kind() == jobspb::Trouble::CHANGED && tries < kMaxSubmitTries) continue;
    if (IsTrouble(trouble)) ReplyWith(call, trouble);
    co_return;
  }
}

}  // namespace cairn::jobs
