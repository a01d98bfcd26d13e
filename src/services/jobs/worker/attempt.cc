#include "src/services/jobs/worker/attempt.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/base/text.h"
#include "src/env/worker.h"
#include "src/services/jobs/records/calls.h"
#include "src/services/jobs/records/limits.h"
#include "src/services/jobs/records/records.h"

namespace cairn::jobs {
namespace {

using Failure = jobspb::Report::Failure;

// It keeps the last name, whose suffix tells the kind of an archive.
std::string PathOfCopy(const std::string& folder, const Spec& spec, size_t index) {
  const Shipped& item = spec.shipped[index];
  const std::string last = item.path.substr(item.path.rfind('/') + 1);
  return absl::StrCat(folder, "/", index, "/", StaysInFolder(last) ? last : item.name);
}

// The store keeps messages in plain, but the log is encrypted. After these words, a message of
// piped_child.cc or aggregate.cc may quote the input.
std::string MoveQuoteToLog(const std::string& message, std::string& log) {
  size_t quote = std::string::npos;
  for (const char* words : {"Its stderr ends with", "the mapper wrote ", "the sum for "})
    quote = std::min(quote, message.find(words));
  if (quote == std::string::npos) return message;
  absl::StrAppend(&log, "cairn: ", message, "\n");
  return message.substr(0, quote) + "`cairn job log` shows more.";
}

void MoveMessagesToLog(TaskResult& result, std::string& log) {
  for (std::string& warning : result.warnings) warning = MoveQuoteToLog(warning, log);
  if (result.status.ok()) return;
  result.status = {result.status.code(), MoveQuoteToLog(result.status.message(), log)};
}

// The attempt does not fail for that.
void NoteLostLog(const TaskIdentity& task, const Status& why) {
  log::Warn("the stderr of an attempt is lost", {{"task", TaskName(task)}, {"error", why}});
}

}  // namespace

WorkerAttempt::WorkerAttempt(WorkerContext& context, WorkerSlot& slot,
                             std::shared_ptr<WorkerJob> job, jobspb::Assignment assignment,
                             uint64_t session, OnChange on_change)
    : job_(std::move(job)),
      assignment_(std::move(assignment)),
      on_change_(std::move(on_change)),
      began_(context.executor.Now()),
      prefix_(absl::StrCat(job_->folder(), "/attempt-", ++context.folders, "-")),
      programs_folder_(absl::StrCat(context.root, "/programs-", context.folders)),
      output_(absl::StrCat(job_->folder(), MakesMapFile() ? "/map-" : "/part-", context.folders)),
      identity_{.job = job_->briefing().id(),
                .is_map = is_map(),
                .index = assignment_.attempt().task().index(),
                .attempt = assignment_.attempt().number(),
                .maps = job_->briefing().maps(),
                .input_file = assignment_.path(),
                .input_start = assignment_.offset(),
                .input_length = assignment_.length()},
      files_(context.files, context.disk),
      kept_programs_(slot.programs),
      tools_{context, *slot.thread, files_} {
  *report_.mutable_attempt() = assignment_.attempt();
  report_.set_session(session);
  report_.set_worker(context.options.name);
  working_.emplace(Work()).Start([this] { Conclude(); });
}

env::Routine<> WorkerAttempt::Work() {
  const auto make_folder = [this] { return files_.CreateDirectories(job_->folder()); };
  Status status = co_await tools_.Run(make_folder);
  if (!job_->spec().ok()) co_return Fail(Failure::JOB, job_->spec().status().message());
  if (!status.ok()) co_return Fail(Failure::MACHINE, status.message());
  if (HasPrograms()) co_await Ship();
  if (report_.has_failure()) co_return;

  // A reduce begins again after a damaged range.
  for (;;) {
    status = co_await GetInput();
    if (!status.ok()) co_return Fail(Failure::MACHINE, "cannot get its input: " + status.message());
    if (HasPrograms()) status = co_await MakeItsPrograms();
    if (!status.ok()) {
      const bool no_room = status.code() == StatusCode::kResourceExhausted;
      co_return Fail(no_room ? Failure::MACHINE : Failure::TASK, status.message());
    }
    step_ = Stage::kTask;
    const Outcome outcome = co_await RunTask();
    if (!outcome.result.damaged_input) {
      step_ = Stage::kUploading;
      co_await UploadOutputs(outcome);
      co_return;
    }
    step_ = Stage::kInput;
    on_change_(true);
    shuffle_->Discard(static_cast<uint32_t>(*outcome.result.damaged_input), outcome.result.status);
  }
}

// ---- For the worker

void WorkerAttempt::Cancel() {
  if (step_ < Stage::kReporting) Stop(Stage::kCancelled);
}

void WorkerAttempt::Abandon() {
  Cancel();
  reporting_.reset();
  on_change_(false);
}

void WorkerAttempt::OnPlaces() {
  if (shuffle_) shuffle_->Poll();
}

void WorkerAttempt::Describe(jobspb::Beat::Running* to) const {
  using Running = jobspb::Beat::Running;
  *to->mutable_attempt() = assignment_.attempt();
  to->set_progress(static_cast<float>(Fraction()));
  to->set_millis(Millis());
  if (job_->spec().ok()) to->set_memory_bytes(TaskMemory(spec(), !is_map()));
  if (!cleaned_) to->set_disk_bytes(files_.held());
  if (step_ == Stage::kInput && !is_map()) to->set_phase(Running::FETCHING);
  if (step_ == Stage::kReporting) to->set_phase(Running::REPORTING);
  if (step_ == Stage::kCancelled) to->set_phase(Running::CANCELLED);
  if (step_ == Stage::kTask && programs_ != nullptr) {
    to->set_status(programs_->ReportedStatus().substr(0, kMaxStatusBytes));
  }
  if (shuffle_) shuffle_->AddComplaints(to);
}

double WorkerAttempt::Fraction() const {
  const double input_share = is_map() ? 0.1 : 0.3;
  if (step_ > Stage::kInput) return input_share + (0.95 - input_share) * progress_.fraction();
  if (shuffle_) return input_share * shuffle_->fraction();
  return input_share * std::min(1.0, static_cast<double>(downloaded_) /
                                         static_cast<double>(assignment_.length() + 1));
}

uint64_t WorkerAttempt::Millis() const {
  return (tools_.context.executor.Now() - began_) / env::milliseconds(1);
}

// ---- Input

env::Routine<> WorkerAttempt::Ship() {
  ShippedCopies& shipped = job_->shipped();
  while (shipped.downloading) {
    const env::Future<> ended;
    shipped.waiting.emplace_back(ended.Setter());
    co_await ended;
  }
  if (shipped.items) co_return;
  shipped.downloading = true;
  shipping_to_ = absl::StrCat(job_->folder(), "/shipped-", ++tools_.context.folders);
  for (const jobspb::ShippedFile& file : job_->briefing().description().shipped()) {
    if (file.item() >= spec().shipped.size() ||
        !(file.path().empty() || StaysInFolder(file.path()))) {
      co_return Fail(Failure::JOB,
                     "the shipped file " + Quoted(file.path()) + " has an invalid name");
    }
    const std::string path = absl::StrCat(PathOfCopy(shipping_to_, spec(), file.item()),
                                          file.path().empty() ? "" : "/", file.path());
    Status got;
    if (file.folder()) {
      const auto make = [this, path] { return files_.CreateDirectories(path); };
      got = co_await tools_.Run(make);
    } else {
      uint64_t written = 0;
      got = co_await DownloadContent(tools_, file.content(), nullptr, path, written);
    }
    if (!got.ok()) co_return Fail(Failure::MACHINE, "cannot get a shipped file: " + got.message());
  }
  std::vector<Shipped>& items = shipped.items.emplace(spec().shipped);
  for (size_t i = 0; i < items.size(); ++i) items[i].path = PathOfCopy(shipping_to_, spec(), i);
  EndShipping();
}

void WorkerAttempt::EndShipping() {
  shipping_to_.clear();
  job_->shipped().downloading = false;
  for (env::Task& waiting : std::exchange(job_->shipped().waiting, {})) {
    tools_.context.executor.Post(std::move(waiting));
  }
}

env::Routine<Status> WorkerAttempt::GetInput() {
  const std::string path = prefix_ + (is_map() ? "split" : "fetched");
  if (!is_map()) {
    if (!shuffle_)
      shuffle_.emplace(tools_, *job_, assignment_.attempt(), path, [this] { on_change_(true); });
    co_return co_await shuffle_->Gather();
  }
  map_.file = {assignment_.path(), SizeOfContent(assignment_.content())};
  map_.split = {0, assignment_.offset(), assignment_.length()};
  SplitDownload split(spec(), map_.file, map_.split);
  map_.path = path;
  map_.path_offset = split.first();
  map_.output = output_;
  map_.scratch = prefix_ + "spill";
  if (MaySkip(spec(), assignment_.failures())) map_.skipped = prefix_ + "skipped";
  for (const jobspb::Assignment::Input& more : assignment_.more_files()) {
    const std::string copy = absl::StrCat(path, "-", map_.more_files.size());
    map_.more_files.push_back({{more.path(), SizeOfContent(more.content())}, copy});
    uint64_t written = 0;
    const Status got = co_await DownloadContent(tools_, more.content(), nullptr, copy, written);
    if (!got.ok()) co_return got;
  }
  co_return co_await DownloadContent(tools_, assignment_.content(), &split, path, downloaded_);
}

// ---- The task

// Each call gives them an empty folder.
env::Future<Status> WorkerAttempt::MakeItsPrograms() {
  return tools_.Run([this, shipped = *job_->shipped().items]() mutable {
    ReturnPrograms(/*succeeded=*/false);
    setup_.emplace(AttemptSetup{spec(), identity_, programs_folder_, std::move(shipped), progress_,
                                job_->folder(),
                                std::bind_front(&ScratchFiles::SetCharge, &files_)});
    const Result<AttemptPrograms*> lent = kept_programs_.Lend(files_, *setup_);
    if (lent.ok()) programs_ = *lent;
    return lent.status();
  });
}

// On the thread.
void WorkerAttempt::ReturnPrograms(bool succeeded) {
  if (!setup_) return;
  programs_ = nullptr;
  kept_programs_.TakeBack(succeeded);
  static_cast<void>(files_.SetCharge(setup_->folder, 0));
}

env::Future<WorkerAttempt::Outcome> WorkerAttempt::RunTask() {
  std::vector<ReduceInput> inputs = is_map() ? std::vector<ReduceInput>() : shuffle_->inputs();
  const bool encrypted = !tools_.context.writer.session.is_plain();
  return tools_.Run([this, encrypted, inputs = std::move(inputs)]() mutable {
    return RunTaskOnThread(std::move(inputs), encrypted);
  });
}

WorkerAttempt::Outcome WorkerAttempt::RunTaskOnThread(std::vector<ReduceInput> inputs,
                                                      bool encrypted) {
  struct NoPrograms final : Programs {
    Result<std::unique_ptr<Program>> Start(Role, const Progress&) override {
      return Status(StatusCode::kInternal, "the task has no program");
    }
  } none;
  Programs& programs = programs_ != nullptr ? static_cast<Programs&>(*programs_) : none;
  TaskTools tools{spec(), files_, programs, progress_, tools_.context.options.buffers};
  if (tools.buffers.sort_bytes == 0) tools.buffers.sort_bytes = WorkerSortBytes(spec());
  files_.ForgetTrouble();
  Outcome outcome;
  TaskResult& result = outcome.result;
  result = is_map() ? RunMap(tools, map_)
                    : RunReduce(tools, {std::move(inputs), output_, prefix_ + "merge"});
  if (result.status.ok() && MakesMapFile()) {
    result.status = MapFileOf(result).WriteIndex(files_, result.ranges);
  }
  outcome.machine_failed = files_.troubled();
  if (result.damaged_input) return outcome;

  std::string text = programs_ != nullptr ? programs_->Stderr() : "";
  if (encrypted) MoveMessagesToLog(result, text);
  result.warnings.insert(result.warnings.end(), spec().warnings.begin(), spec().warnings.end());
  const SharedBytes tail = SharedBytes::Copy(
      std::string_view(text).substr(text.size() - std::min(text.size(), kMaxLogBytes)));
  if (tail.empty()) return outcome;
  const Status written = WritePieces(files_, prefix_ + "log", 0, {&tail, 1});
  if (written.ok()) {
    outcome.log_bytes = tail.size();
  } else {
    NoteLostLog(identity_, written);
  }
  return outcome;
}

KeptMapFile WorkerAttempt::MapFileOf(const TaskResult& result) const {
  return {output_, result.checksum, result.output_bytes, spec().reducers};
}

// ---- The report

env::Routine<> WorkerAttempt::UploadOutputs(const Outcome& outcome) {
  std::vector<Output> outputs;
  if (outcome.result.status.ok()) {
    outputs = Succeed(outcome.result);
  } else {
    FailTask(outcome);
  }
  for (const Output& output : outputs) {
    UploadedFile& file = uploads_.emplace_back();
    const Status stored = co_await UploadFile(tools_, output.path, output.bytes, file);
    if (!stored.ok())
      co_return Fail(Failure::MACHINE, "cannot store " + output.name + ": " + stored.message());
    jobspb::Report::Part& part = *report_.mutable_success()->add_parts();
    part.set_name(output.name);
    *part.mutable_body() = file.body;
    part.set_etag(file.etag);
  }
  if (outcome.log_bytes == 0) co_return;
  const std::string path = prefix_ + "log";
  UploadedFile& file = uploads_.emplace_back();
  const Status stored = co_await UploadFile(tools_, path, outcome.log_bytes, file);
  if (!stored.ok()) co_return NoteLostLog(identity_, stored);
  *report_.mutable_log() = file.body;
}

// Returns the files that become parts.
std::vector<WorkerAttempt::Output> WorkerAttempt::Succeed(const TaskResult& result) {
  jobspb::Report::Success& success = *report_.mutable_success();
  for (const auto& [name, value] : result.counters.all()) {
    jobspb::Counter& counter = *success.add_counters();
    counter.set_group(name.first);
    counter.set_name(name.second);
    counter.set_value(value);
  }
  for (const std::string& warning : result.warnings) success.add_warnings(warning);
  if (MUTATION("jobs-warning-lost")) success.clear_warnings();
  std::vector<Output> outputs;
  if (MakesMapFile()) {
    map_file_ = MapFileOf(result);
    success.set_address(tools_.context.address.text);
    success.set_checksum(result.checksum);
  } else if (result.has_output) {
    outputs.push_back({PartName(spec(), identity_.index), output_, result.output_bytes});
  }
  if (result.skipped_bytes > 0) {
    outputs.push_back({SkippedName(identity_.index), map_.skipped, result.skipped_bytes});
  }
  return outputs;
}

void WorkerAttempt::FailTask(const Outcome& outcome) {
  const Status& status = outcome.result.status;
  const bool hopeless = status.code() == StatusCode::kUnimplemented ||
                        (status.code() == StatusCode::kInvalidArgument &&
                         (is_map() ? spec().map : spec().reduce).max_failed_percent == 0);
  const bool machine = outcome.machine_failed || status.code() == StatusCode::kDataLoss;
  std::string cause = status.message();
  for (const std::string& warning : outcome.result.warnings) absl::StrAppend(&cause, "\n", warning);
  Fail(machine ? Failure::MACHINE : hopeless ? Failure::JOB : Failure::TASK, cause);
}

void WorkerAttempt::Fail(Blame blame, const std::string& cause) {
  std::string task = TaskName(identity_);
  if (is_map()) {
    absl::StrAppend(&task, " (", identity_.input_file, ", ", identity_.input_length, " bytes at ",
                    identity_.input_start,
                    assignment_.more_files().empty() ? ")" : ", and further files)");
  }
  if (blame == Failure::MACHINE && !files_.over_budget())
    log::Warn("an attempt failed", {{"task", task}, {"error", cause}});
  report_.mutable_failure()->set_blame(blame);
  report_.mutable_failure()->set_message(
      absl::StrCat(task, " failed on ", tools_.context.options.name, ": ", cause));
}

// An attempt without room is no failure while other jobs have that room, or other workers may.
void WorkerAttempt::Conclude() {
  const uint64_t wanted = files_.most_wanted();
  const bool lacks_room = report_.has_failure() && files_.over_budget() &&
                          assignment_.without_room() != jobspb::Assignment::SET_BACK;
  // It has not got to its end, so it needs more than it has asked for.
  job_->NoteNeed(!is_map(), lacks_room ? wanted + wanted / 2 : wanted);
  if (!lacks_room) return Stop(Stage::kReporting);
  const bool own_fault = assignment_.without_room() == jobspb::Assignment::FAIL &&
                         wanted + job_->held() > tools_.context.disk.limit();
  report_.mutable_failure()->set_blame(Failure::TASK);
  Stop(own_fault ? Stage::kReporting : Stage::kCancelled);
}

void WorkerAttempt::Stop(Stage stage) {
  step_ = stage;
  working_.reset();
  progress_.Cancel();
  shuffle_.reset();
  if (stage == Stage::kCancelled) uploads_.clear();
  if (stage == Stage::kCancelled || !report_.has_success()) map_file_.reset();
  // A reducer may ask for the file before the report's answer is here.
  if (map_file_) job_->AddMapFile(assignment_.attempt().id(), *map_file_);
  Clean();
  if (stage == Stage::kCancelled) return;
  report_.set_millis(Millis());
  reporting_.emplace(SendReport()).Start();
}

// The slot's next attempt waits behind this on the thread.
void WorkerAttempt::Clean() {
  auto clean = [this, succeeded = step_ == Stage::kReporting && report_.has_success(),
                keep_output = map_file_.has_value(), half_shipped = shipping_to_] {
    ReturnPrograms(succeeded);
    // A file that cannot be removed now goes with the job's folder, or with the worker's.
    if (!keep_output) static_cast<void>(files_.Remove(output_));
    if (!half_shipped.empty()) static_cast<void>(env::RemoveTree(files_, half_shipped));
    files_.RemoveAll(prefix_);
    return files_.held();
  };
  env::OnWorker(tools_.thread, std::move(clean), [this](uint64_t held) {
    job_->Inherit(held);
    cleaned_ = true;
    on_change_(step_ == Stage::kCancelled);
  });
  if (!shipping_to_.empty()) EndShipping();
}

env::Routine<> WorkerAttempt::SendReport() {
  WorkerContext& context = tools_.context;
  for (;;) {
    const env::Future<Result<std::string>> proposed;
    context.writer.client.Propose(EncodeReport(report_, context.executor.UnixNanos() / 1'000'000),
                                  proposed.Setter());
    const Result<std::string> bytes = co_await proposed;
    const Result<jobspb::Reply> reply = DecodeJobsReply(bytes);
    if (reply.ok()) {
      const bool accepted = reply->verdict() == jobspb::Reply::ACCEPTED;
      if (!accepted) job_->RemoveMapFile(assignment_.attempt().id());
      co_return on_change_(!accepted);
    }
    context.NoteOutage("a report does not reach the store", reply.status());
    co_await env::Sleep(context.executor, context.options.retry);
  }
}

}  // namespace cairn::jobs
