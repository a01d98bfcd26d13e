#include "src/services/jobs/local/run_job.h"

#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>

#include <array>
#include <optional>
#include <utility>

#include "src/env/posix/child.h"
#include "src/env/posix/file.h"
#include "src/env/posix/thread.h"
#include "src/services/jobs/local/local_tree.h"
#include "src/services/jobs/local/staged_job.h"
#include "src/services/jobs/local/tasks.h"

namespace cairn::jobs {
namespace {

// Each pair of a map and a reducer takes a MapRange of memory.
constexpr uint64_t kMaxShufflePairs = 10'000'000;

// Holds back the signals that would end the process, as long as it lives. A pending one then does.
class HeldSignals {
 public:
  HeldSignals() {
    // With these ignored, a write fails with an error instead.
    ::signal(SIGPIPE, SIG_IGN);
    ::signal(SIGXFSZ, SIG_IGN);
    sigemptyset(&held_);
    for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
      struct sigaction action {};
      ::sigaction(number, nullptr, &action);
      if (action.sa_handler != SIG_IGN) sigaddset(&held_, number);  // as under nohup
    }
    pthread_sigmask(SIG_BLOCK, &held_, nullptr);
    pending_ = env::posix::Descriptor(::signalfd(-1, &held_, SFD_CLOEXEC));
  }
  HeldSignals(const HeldSignals&) = delete;
  HeldSignals& operator=(const HeldSignals&) = delete;
  ~HeldSignals() { pthread_sigmask(SIG_UNBLOCK, &held_, nullptr); }

  // Readable while one is pending.
  int descriptor() const { return pending_.get(); }

 private:
  sigset_t held_{};
  env::posix::Descriptor pending_;
};

std::string TemporaryFolder(std::span<const std::string> environment) {
  for (const std::string& variable : environment) {
    if (variable.starts_with("TMPDIR=") && variable.size() > 7) return variable.substr(7);
  }
  return "/tmp";
}

Status PlanSplits(const Spec& spec, LocalPlan& plan) {
  env::posix::PosixFileSystem disk;
  auto splits = MakeSplits(spec, plan.files, disk);
  if (!splits.ok()) return splits.status();
  plan.splits = *std::move(splits);
  if (plan.splits.size() * spec.reducers <= kMaxShufflePairs) return OkStatus();
  return {StatusCode::kInvalidArgument, std::to_string(plan.splits.size()) + " maps times " +
                                            std::to_string(spec.reducers) +
                                            " reducers are over 10 million; use fewer reducers"};
}

// Runs the tasks on other threads, and shows them on this one.
Result<Counters> Watch(LocalTasks& tasks, Orphans& orphans, const HeldSignals& signals,
                       Display& display) {
  auto running = env::posix::MakePipe();
  if (!running.ok()) return running.status();
  std::optional<Result<Counters>> result;
  std::thread thread = env::posix::StartThread("task", [&] {
    result = tasks.Run();
    running->write.Close();
  });
  std::array<pollfd, 2> events = {
      {{running->read.get(), POLLIN, 0}, {signals.descriptor(), POLLIN, 0}}};
  while (events[0].revents == 0) {
    display.Update(tasks.progress());
    ::poll(events.data(), events.size(), 100);
    orphans.ReapAll();  // a program may wait for the end of its daemon
    if (events[1].revents != 0) {
      tasks.Cancel();
      events[1].fd = -1;
    }
    for (const std::string& note : tasks.TakeNotes()) display.Note(note);
  }
  thread.join();
  if (events[1].fd < 0) return Status(StatusCode::kCancelled, "the job was interrupted");
  return *std::move(result);
}

// AlreadyExists is about the output.
Result<Counters> RunInFolders(const Spec& spec, LocalPlan plan, const HeldSignals& signals,
                              Display& display) {
  auto output = OutputFolder::Begin(spec.output);
  if (!output.ok()) return output.status();
  if (Status s = LocalTree().MakeFolder(plan.scratch); !s.ok()) return s;
  plan.setting.shipped = plan.scratch + "/shipped";
  Orphans orphans;
  plan.orphans = &orphans;
  LocalTasks tasks(spec, std::move(plan), *output);
  Result<Counters> counters = Watch(tasks, orphans, signals, display);
  if (!counters.ok()) return Status(StatusCode::kAborted, counters.status().message());
  if (Status s = output->Publish(); !s.ok()) return s;
  return counters;
}

ExitStatus RunPlan(const Spec& spec, LocalPlan plan, const HeldSignals& signals, Display& display,
                   Counters* counters) {
  const auto fail = [&](const Status& why, StatusCode special, ExitStatus status) {
    display.Note(why.message());
    return why.code() == special ? status : kJobFailed;
  };
  auto files = FindLocalInputs(spec);
  if (!files.ok()) return fail(files.status(), StatusCode::kNotFound, kInputMissing);
  plan.files = *std::move(files);
  if (Status s = PlanSplits(spec, plan); !s.ok())
    return fail(s, StatusCode::kNotFound, kInputMissing);
  display.Began(plan.id);
  Result<Counters> counted = RunInFolders(spec, std::move(plan), signals, display);
  if (!counted.ok()) return fail(counted.status(), StatusCode::kAlreadyExists, kOutputExists);
  *counters = *std::move(counted);
  return kJobSucceeded;
}

}  // namespace

int RunLocalJob(const Spec& spec, std::span<const std::string> environment, bool verbose,
                Display& display) {
  LocalPlan plan;
  plan.id = "job_local" + std::to_string(::getpid()) + "_0001";
  plan.setting.environment.assign(environment.begin(), environment.end());
  // As on a worker, so that both give the same output.
  plan.setting.environment.emplace_back("LC_ALL=C.UTF-8");
  plan.setting.callers_folder = AbsolutePath(".");
  plan.verbose = verbose;

  const HeldSignals signals;
  // It comes first, so that it inherits no lock of a folder.
  const auto guardian = env::posix::Guardian::Start();
  if (!guardian.ok()) {
    display.Note(guardian.status().message());
    return kJobFailed;
  }
  plan.setting.guardian = guardian->get();
  const auto scratch = JobFolder::Make(TemporaryFolder(environment));
  if (!scratch.ok()) {
    display.Note(scratch.status().message() + "; check $TMPDIR");
    return kJobFailed;
  }
  LocalTree tree;
  Runner runner{display, tree, (*scratch)->path(), [&](const Spec& each, Counters* counted) {
                  plan.scratch = (*scratch)->path() + (each.sampled_parts > 0 ? "/s" : "");
                  return RunPlan(each, plan, signals, display, counted);
                }};
  Counters counters;
  const int status = RunStaged(runner, spec, &counters);
  if (status == kJobSucceeded) display.Succeeded(counters, spec.output);
  return status;
}

}  // namespace cairn::jobs
