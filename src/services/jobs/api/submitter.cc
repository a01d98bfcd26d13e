#include "src/services/jobs/api/submitter.h"

#include <algorithm>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/client/session.h"
#include "src/services/jobs/api/answers.h"
#include "src/services/jobs/records/calls.h"
#include "src/services/jobs/records/limits.h"
#include "src/services/jobs/records/records.h"
#include "src/services/jobs/records/rights.h"

namespace cairn::jobs {
namespace {

static_assert(kMaxSplits <= kMaxJobMaps && kMaxReducers <= kMaxJobReduces);

constexpr int kMaxSubmitTries = 4;

// A worker makes this path in its scratch folder.
bool StaysBelow(std::string_view path) {
  return path.empty() || std::ranges::none_of(cairn::Split(path, '/'), [](std::string_view name) {
           return name.empty() || name == "." || name == ".." || name.find('\0') != name.npos;
         });
}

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
    if (StaysBelow(file.path())) continue;
    return Invalid("the shipped file " + Quoted(file.path()) +
                   " has a name that a folder cannot hold");
  }
  return OkStatus();
}

}  // namespace

void Submitter::Refuse(const Status& why) {
  const bool missing = why.code() == StatusCode::kNotFound;
  ReplyWith(call_, TroubleOf(missing ? jobspb::Trouble::INPUT_MISSING : jobspb::Trouble::INVALID,
                             why.message()));
}

// A repeated submission must not fail because its job has made the output, or its input is gone.
void Submitter::Start(std::string_view body, catalogpb::Body bundle) {
  bundle_ = std::move(bundle);
  if (!objects::ParseRecord(body, &submission_) || submission_.token().empty() ||
      submission_.token().size() > kMaxLabelBytes) {
    return Refuse(Invalid("the body is not a submission with a token"));
  }
  jobspb::Inquiry inquiry;
  inquiry.set_token(submission_.token());
  AskPlanner(call_, std::move(inquiry), [this](jobspb::Answer& answer) {
    if (!answer.jobs().empty()) return ReplyWith(call_, answer);
    if (const Status checked = Check(); !checked.ok()) return Refuse(checked);
    Begin();
  });
}

Status Submitter::Check() {
  Result<Spec> spec = MakeSpec(PropertiesOf(submission_.properties()));
  if (!spec.ok()) return spec.status();
  spec_ = *std::move(spec);
  if (!IsRemote(spec_.output) || !std::ranges::all_of(spec_.inputs, IsRemote)) {
    return Invalid("on a cluster, the input and the output must be s3:// paths");
  }
  // No client could read or delete such objects.
  if (!IsUtf8(spec_.output)) return Invalid("the output's name must be UTF-8");
  const size_t room = objects::kMaxKeyBytes - kMaxPartNameBytes;
  if (ObjectName(spec_.output).AsPrefix().size() > room) {
    return Invalid("the output's name must have less than " + std::to_string(room) + " bytes");
  }
  return OkStatus();
}

void Submitter::Begin() {
  draft_ = std::make_unique<Draft>(call_);
  *draft_->description.mutable_properties() = ListOfProperties(spec_.properties);
  Search();
}

void Submitter::BeginAgain(jobspb::Trouble why) {
  if (why.kind() != jobspb::Trouble::CHANGED || ++tries_ == kMaxSubmitTries) {
    return ReplyWith(call_, std::move(why));
  }
  Begin();
}

// ---- The files

void Submitter::Search() {
  Draft& draft = *draft_;
  const size_t inputs = spec_.inputs.size();
  for (; draft.searched < inputs + spec_.shipped.size(); ++draft.searched) {
    const Status searched = draft.searched < inputs
                                ? SearchInput(spec_.inputs[draft.searched])
                                : SearchShipped(static_cast<uint32_t>(draft.searched - inputs));
    if (draft.tree.lacks()) return draft.tree.Fetch([this] { Search(); });
    if (!searched.ok()) return Refuse(searched);
    if (draft.sources.size() >= kMaxJobFiles) {
      return Refuse(Invalid("a job must have fewer than " + std::to_string(kMaxJobFiles) +
                            " files; join small ones, or run several jobs"));
    }
  }
  for (const Status& checked : {AddBundle(), CheckDescription(draft.description)}) {
    if (!checked.ok()) return Refuse(checked);
  }
  if (spec_.input_format != Spec::InputFormat::kNLine) {
    return Prepare(MakeSplits(spec_, draft.inputs));
  }
  draft.lines.emplace(spec_);
  SplitNextByLines();
}

// One at a time, so that only this one is searched again after a Fetch.
Status Submitter::SearchInput(const std::string& input) {
  Spec one;
  one.inputs = {input};
  one.recursive = spec_.recursive;
  Result<std::vector<FoundInput>> found = FindInputs(one, draft_->tree);
  if (!found.ok() || draft_->tree.lacks()) return found.status();
  for (FoundInput& file : *found) {
    const jobspb::Prepare::Source& source = draft_->tree.SourceOf(file.path);
    draft_->sources.push_back(source);
    draft_->inputs.push_back({std::move(file.path), source.size()});
  }
  return OkStatus();
}

Status Submitter::SearchShipped(uint32_t item) {
  Draft& draft = *draft_;
  std::string root = spec_.shipped[item].path;
  if (!IsRemote(root)) {
    const auto is_of_item = [item](const auto& file) { return file.item() == item; };
    if (std::ranges::any_of(submission_.shipped(), is_of_item)) return OkStatus();
    return Invalid("the submission lacks the shipped file " + Quoted(root));
  }
  while (root.ends_with('/') && !root.ends_with("://")) root.pop_back();
  const Result<std::optional<InputTree::Entry>> entry = draft.tree.Find(root);
  if (!entry.ok()) return entry.status();
  if (!entry->has_value()) {
    return {StatusCode::kNotFound, "the shipped file " + Quoted(root) + " does not exist"};
  }
  std::vector<std::string> paths;
  if (!(*entry)->folder) paths.push_back(root);
  const Status found = (*entry)->folder ? FindBelow(root, &paths) : OkStatus();
  if (!found.ok() || draft.tree.lacks()) return found;
  if (paths.empty()) {
    jobspb::ShippedFile& folder = *draft.description.add_shipped();
    folder.set_item(item);
    folder.set_folder(true);
  }
  for (const std::string& path : paths) {
    jobspb::ShippedFile& file = *draft.description.add_shipped();
    file.set_item(item);
    file.set_path(path.substr(std::min(path.size(), root.size() + 1)));
    file.set_file(static_cast<uint32_t>(draft.sources.size()));
    file.set_length(draft.sources.emplace_back(draft.tree.SourceOf(path)).size());
  }
  return OkStatus();
}

Status Submitter::FindBelow(const std::string& folder, std::vector<std::string>* paths) {
  const Result<std::vector<InputTree::Entry>> entries = draft_->tree.List(folder);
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
    jobspb::ShippedFile& file = *draft_->description.add_shipped() = given;
    file.clear_content();
    file.set_file(static_cast<uint32_t>(draft_->sources.size()));
  }
  if (size == 0) return OkStatus();
  jobspb::Prepare::Source& source = draft_->sources.emplace_back();
  *source.mutable_bundle() = bundle_;
  source.set_session(call_.context().session.id().value);
  return OkStatus();
}

// ---- NLineInputFormat, whose splits depend on the bytes

void Submitter::SplitNextByLines() {
  Draft& draft = *draft_;
  draft.reader.reset();
  for (bool needs_bytes = false; !needs_bytes; ++draft.read) {
    if (draft.read == draft.inputs.size()) return Prepare(draft.lines->Finish());
    needs_bytes = draft.lines->Begin(draft.inputs[draft.read]);
  }
  const jobspb::Prepare::Source& source = draft.sources[draft.read - 1];
  catalogpb::Read read = call_.NewRead();
  read.set_bucket(source.bucket());
  read.set_key(source.key());
  read.mutable_get()->set_first(0);
  read.mutable_get()->set_last(source.size() - 1);
  call_.TryRead(std::move(read), [this, &source](catalogpb::ReadReply& reply) {
    if (reply.outcome() != catalogpb::OK || reply.object().id() != source.object()) {
      return BeginAgain(TroubleOfReading(reply.outcome(), PathOf(source.bucket(), source.key())));
    }
    draft_->found = std::move(reply);
    draft_->reader.emplace(call_.context(), draft_->found);
    ReadLines();
  });
}

void Submitter::ReadLines() {
  if (draft_->reader->at_end()) return SplitNextByLines();
  draft_->reader->Next(call_.Guard([this](const Result<s3::ObjectReader::Pieces>& pieces) {
    if (!pieces.ok()) return ReplyWith(call_, TroubleOfStore(pieces.status()));
    for (const SharedBytes& piece : *pieces) {
      if (const Status fed = draft_->lines->Feed(piece.view()); !fed.ok()) return Refuse(fed);
    }
    ReadLines();
  }));
}

// ---- The commands

void Submitter::Prepare(Result<std::vector<Split>> splits) {
  if (!splits.ok()) return Refuse(splits.status());
  draft_->splits = *std::move(splits);
  Step({});
}

void Submitter::Step(const jobspb::Reply& progress) {
  const Draft& draft = *draft_;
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
    job.set_max_setbacks(options_.max_setbacks);
    SetStage(spec_.map, draft.splits.size(), job.mutable_maps());
    SetStage(spec_.reduce, spec_.reducers, job.mutable_reduces());
  }
  step.set_first_file(progress.files());
  step.set_first_split(progress.splits());
  size_t file = progress.files(), split = progress.splits();
  for (; file < draft.sources.size() && step.sources_size() < kMaxStepSources; ++file) {
    *step.add_sources() = draft.sources[file];
  }
  if (file == draft.sources.size()) {
    for (; split < draft.splits.size() && step.splits_size() < kMaxStepSplits; ++split) {
      jobspb::Split& added = *step.add_splits();
      added.set_file(draft.splits[split].file);
      added.set_offset(draft.splits[split].start);
      added.set_length(draft.splits[split].length);
    }
    if (split == draft.splits.size()) *step.mutable_description() = draft.description;
  }
  ProposeForCall(call_, std::move(command), [this](jobspb::Reply& reply) {
    if (IsTrouble(reply.trouble())) return BeginAgain(reply.trouble());
    if (!reply.started()) return Step(reply);
    ReplyWithJob(call_, JobIdText(reply.job(), reply.submitted()));
  });
}

}  // namespace cairn::jobs
