#include "src/services/jobs/wiring/cluster_command.h"

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/real_env.h"
#include "src/env/posix/signals.h"
#include "src/services/frontend/client/from_file.h"
#include "src/services/jobs/api/object_tree.h"
#include "src/services/jobs/local/display.h"
#include "src/services/jobs/local/staged_job.h"
#include "src/services/jobs/records/calls.h"
#include "src/services/jobs/records/records.h"
#include "src/services/jobs/wiring/api_link.h"
#include "src/services/jobs/wiring/bundle.h"
#include "src/services/jobs/wiring/job_verbs.h"
#include "src/services/jobs/wiring/store_tree.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/xml.h"

namespace cairn::jobs {
namespace {

constexpr size_t kSubmitTokenBytes = 16;

int ExitStatusOf(jobspb::Trouble::Kind kind, int otherwise) {
  if (kind == jobspb::Trouble::INPUT_MISSING) return kInputMissing;
  if (kind == jobspb::Trouble::INVALID) return kPropertyInvalid;
  return kind == jobspb::Trouble::OUTPUT_EXISTS ? kOutputExists : otherwise;
}

PhaseProgress PhaseOf(const jobspb::JobInfo::Progress& progress) {
  return {progress.tasks(), progress.done(), progress.fraction()};
}

// Plain deletes would leave old versions and delete markers in a versioned bucket.
Status RemoveStagedVersions(s3::GatewayLink& gateway, const ObjectName& staging) {
  const std::string bucket = "/" + staging.bucket, prefix = staging.key + "/";
  for (bool more = true; more;) {
    const auto listed = gateway.Call({"GET", bucket, {{"versions", ""}, {"prefix", prefix}}});
    if (!listed.ok()) return listed.status();
    s3::XmlElement page;
    if (s3::ParseXml(listed->body, "ListVersionsResult", &page))
      return Invalid("the gateway's answer is not a list of versions");
    more = false;
    for (const s3::XmlElement& item : page.children) {
      const std::string key(item.TextOf("Key").value_or("")),
          id(item.TextOf("VersionId").value_or(""));
      if (!key.starts_with(prefix)) continue;
      const auto removed = gateway.Call({"DELETE", bucket + "/" + key, {{"versionId", id}}});
      if (!removed.ok()) return removed.status();
      more = page.TextOf("IsTruncated") == "true";
    }
  }
  return OkStatus();
}

// A key that may not ask gets no warning.
bool LocksNewObjects(s3::GatewayLink& gateway, const std::string& bucket) {
  const auto answer = gateway.Call({"GET", "/" + bucket, {{"object-lock", ""}}});
  s3::XmlElement lock;
  return answer.ok() && !s3::ParseXml(answer->body, "ObjectLockConfiguration", &lock) &&
         lock.Child("Rule") != nullptr;
}

// The first signal kills the job. The second leaves at once.
class ClusterRun {
 public:
  ClusterRun(const RunOptions& options, const Spec& spec, Display& display)
      : options_(options), spec_(spec), display_(display) {
    struct sigaction action {};
    ::sigaction(SIGHUP, nullptr, &action);
    if (action.sa_handler == SIG_IGN) return;  // as under nohup
    // Both the shell and the kernel may send it.
    hangup_.emplace(real_.loop(), std::initializer_list<int>{SIGHUP}, [this](int signal) {
      signals_ = std::max(signals_, 1);
      signal_ = signal;
    });
  }

  int Run(std::span<const std::string> environment) {
    auto gateway =
        MakeApiLink(real_.env(), environment,
                    {.run_turn = [this](env::Duration wait) { real_.loop().RunTurn(wait); },
                     .gives_up = [this] { return GivesUp(); },
                     .note = [this](const std::string& text) { display_.Note(text); }});
    if (!gateway.ok()) return Stop(gateway.status().message(), kNotSubmitted);
    gateway_ = *std::move(gateway);
    const std::string staging = StagingFolderOf(spec_) + "/_cairn-staging-" + Hex(NewToken());
    const bool stages = !IsRemote(spec_.output) || !std::ranges::all_of(spec_.inputs, IsRemote);
    const std::string bucket = ObjectName(staging).bucket;
    if (stages && spec_.staging.empty() && LocksNewObjects(*gateway_, bucket)) {
      return Stop("the bucket " + Quoted(bucket) +
                      " locks new objects, so temporary copies of local files would stay there; "
                      "add -D cairn.staging=s3://OTHER-BUCKET/tmp",
                  kNotSubmitted);
    }
    Runner runner{display_, tree_.emplace(*gateway_), staging,
                  std::bind_front(&ClusterRun::Submit, this)};
    Counters counters;
    const int status = RunStaged(runner, spec_, &counters);
    clearing_ = true;
    // A job has frozen its input, so it may go on without these.
    if (const Status s = runner.has_staged ? Clear(staging) : OkStatus(); !s.ok()) {
      display_.Note("warning: cannot remove " + staging +
                    "; -D cairn.staging chooses another folder for temporary objects. " +
                    s.message());
    }
    if (status == kJobSucceeded && !options_.background) display_.Succeeded(counters, spec_.output);
    return signals_ > 0 && status != kJobSucceeded && status != kTrackLost ? 128 + signal_ : status;
  }

 private:
  // Rights or a lock may forbid deleting versions. An outage is waited for only once.
  Status Clear(const std::string& staging) {
    const Status status = RemoveStagedVersions(*gateway_, ObjectName(staging));
    return status.code() == StatusCode::kUnavailable ? status : tree_->Remove(staging);
  }

  // A closed terminal also ends the programs that write our input, so until that is whole, SIGHUP
  // counts as Ctrl-C. Later the job goes on anyway, and needs us to fetch its output and to clear up.
  void OutliveTerminal() {
    hangup_.reset();
    std::signal(SIGHUP, SIG_IGN);
    std::signal(SIGPIPE, SIG_IGN);
    sigset_t hangup{};
    sigemptyset(&hangup);
    sigaddset(&hangup, SIGHUP);
    pthread_sigmask(SIG_UNBLOCK, &hangup, nullptr);  // a blocked one would still become pending
  }

  int Submit(const Spec& spec, Counters* counters) {
    Bundle bundle(real_.env().files);
    if (const Status s = bundle.Collect(spec); !s.ok()) {
      return Stop(s.message(), s.code() == StatusCode::kNotFound ? kInputMissing : kNotSubmitted);
    }
    jobspb::Submission submission;
    submission.set_token(NewToken());
    Properties properties = spec.properties;
    // Workers of 0.5.0 have another default.
    SetProperty(properties, property::kPipefail, spec.pipefail ? "true" : "false");
    *submission.mutable_properties() = ListOfProperties(properties);
    const Result<RequestBody> body = bundle.BodyWith(std::move(submission));
    if (!body.ok()) return Stop(body.status().message(), kNotSubmitted);
    // Once it has answered, the link tries again when it fails.
    if (const Status s = gateway_->Call({.path = "/_cairn/health"}).status(); !s.ok()) {
      return Stop(s.message(), kNotSubmitted);
    }
    OutliveTerminal();
    submitting_ = true;
    Result<jobspb::Answer> answer =
        CallApi(*gateway_, "POST", "", {{"bundle", std::to_string(bundle.size())}}, *body);
    if (!answer.ok() && gateway_->in_doubt()) {
      return Stop(answer.status().message() + "\nThe job may run all the same; see `cairn job ls`.",
                  kTrackLost);
    }
    if (!answer.ok()) return Stop(answer.status().message(), kNotSubmitted);
    if (answer->jobs().empty()) {
      return Stop(answer->trouble().message(),
                  ExitStatusOf(answer->trouble().kind(), kNotSubmitted));
    }
    id_ = monitor::Printable(answer->jobs(0).id());
    submitting_ = false;
    display_.Began(id_);
    if (!options_.background || signals_ > 0 || spec.sampled_parts > 0)
      return Follow(*std::move(answer), counters);
    NoteWorkers(*answer);
    frontend::Say(id_);
    return kJobSucceeded;
  }

  // A job that is being made cannot be killed yet, so the first signal waits for it.
  bool GivesUp() const {
    const bool may_exist = !id_.empty() || (submitting_ && gateway_->in_doubt());
    return signals_ > (may_exist || clearing_ || tree_->aborting() ? 1 : 0);
  }

  int Stop(std::string_view why, int status) {
    display_.Note(why);
    return status;
  }

  std::string NewToken() {
    std::string token(kSubmitTokenBytes, '\0');
    real_.loop().FillSecret(token);
    return token;
  }

  void NoteWorkers(const jobspb::Answer& answer) {
    if (!answer.has_slots()) return;
    const bool none = answer.slots() == 0 && answer.jobs(0).state() == jobspb::Job::RUNNING;
    if (!std::exchange(lacks_workers_, none) && none) {
      display_.Note("the cluster has no worker, so the job waits; see `cairn help worker`");
    }
  }

  int Follow(jobspb::Answer first, Counters* counters) {
    display_.Note("the job " + id_ + " has " +
                  monitor::Counted(first.jobs(0).maps().tasks(), "map", "maps") + " and " +
                  monitor::Counted(first.jobs(0).reduces().tasks(), "reduce", "reduces"));
    std::set<std::string> warned;
    for (Result<jobspb::Answer> answer = std::move(first);;) {
      if (!answer.ok() || answer->jobs().empty()) {
        return Stop((answer.ok() ? answer->trouble().message() : answer.status().message()) +
                        "\nThe job may go on; see `cairn job ls " + id_ + "`.",
                    kTrackLost);
      }
      const jobspb::JobInfo& job = answer->jobs(0);
      for (const std::string& warning : job.warnings()) {
        if (warned.insert(warning).second) display_.Note("warning: " + warning);
      }
      if (job.state() != jobspb::Job::RUNNING) return Conclude(job, counters);
      NoteWorkers(*answer);
      if (!lacks_workers_ && !job.waits_for().empty() && warned.insert(job.waits_for()).second)
        display_.Note("the job waits for " + job.waits_for());
      display_.Update({PhaseOf(job.maps()), PhaseOf(job.reduces())});
      answer = signals_ > 0 ? CallApi(*gateway_, "DELETE", "/" + id_)
                            : CallApi(*gateway_, "GET", "/" + id_, {{"wait", ""}});
    }
  }

  int Conclude(jobspb::JobInfo job, Counters* counters) {
    if (job.state() == jobspb::Job::SUCCEEDED) {
      job.set_output(spec_.output);
      for (const std::string& note : NotesOnJob(*gateway_, &spec_, job)) display_.Note(note);
      *counters = CountersOf(job);
      id_.clear();
      return kJobSucceeded;
    }
    std::string message = job.trouble().message();
    if (job.trouble().kind() == jobspb::Trouble::FAILED) {
      if (!message.ends_with('\n')) message += '\n';
      message +=
          "The job has failed. `cairn job log " + id_ + "` shows the stderr of its attempts.";
    }
    return Stop(message, ExitStatusOf(job.trouble().kind(), kJobFailed));
  }

  const RunOptions& options_;
  const Spec& spec_;
  env::posix::RealEnv real_;
  int signals_ = 0, signal_ = 0;
  env::posix::SignalWatcher watcher_{real_.loop(), {SIGINT, SIGTERM}, [this](int signal) {
                                       ++signals_;
                                       signal_ = signal;
                                     }};
  std::optional<env::posix::SignalWatcher> hangup_;
  Display& display_;
  std::unique_ptr<GatewayLink> gateway_;
  std::optional<StoreTree> tree_;
  std::string id_;  // of the job that runs
  bool clearing_ = false;
  bool submitting_ = false;
  bool lacks_workers_ = false;
};

}  // namespace

// Beside the output, because a key may be limited to a prefix.
std::string StagingFolderOf(const Spec& spec) {
  if (!spec.staging.empty()) return spec.staging;
  if (IsRemote(spec.output))
    return ObjectName(spec.output).key.empty() ? spec.output
                                               : spec.output.substr(0, spec.output.rfind('/'));
  std::vector<std::string> paths = spec.inputs;
  for (const Shipped& item : spec.shipped) paths.push_back(item.path);
  const auto remote = std::ranges::find_if(paths, IsRemote);
  return remote == paths.end() ? "" : "s3://" + ObjectName(*remote).bucket;
}

int RunOnCluster(const frontend::Invocation& invocation, const RunOptions& options,
                 const Spec& spec, Display& display) {
  return ClusterRun(options, spec, display).Run(invocation.environment);
}

Result<int> ManageJobs(const frontend::Invocation& invocation) {
  const auto complain = [](const std::string& text, int status) {
    return frontend::Complain(monitor::Printable(text), status);
  };
  if (!invocation.operands.empty()) {
    const std::string& id = invocation.operands.front();
    if (!JobOfText(id) || id.find('/') != std::string::npos)
      return Invalid(Quoted(id) + " is neither a job's id nor the number at its end");
  }
  const bool as_operator = invocation.On("operator");
  if (!as_operator && invocation.Has("endpoints")) return Invalid("--endpoints needs --operator");
  env::posix::RealEnv real;
  const auto gateway =
      as_operator
          ? std::unique_ptr<GatewayLink>()
          : MakeApiLink(real.env(), client::EnvironmentOf(invocation),
                        {.run_turn = [&real](env::Duration wait) { real.loop().RunTurn(wait); },
                         .gives_up = [] { return false; },
                         .note = [&](const std::string& text) { complain(text, 0); }});
  if (!gateway.ok()) return complain(gateway.status().message(), frontend::kFailed);
  const auto print = [](std::string_view text) {
    std::fwrite(text.data(), 1, text.size(), stdout);
  };
  const Status done = DoJobVerb(gateway->get(), invocation, print);
  if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0) {
    return complain("the output cannot be written", frontend::kFailed);
  }
  return done.ok() ? 0 : complain(done.message(), frontend::kFailed);
}

}  // namespace cairn::jobs
