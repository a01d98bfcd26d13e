#include "src/cluster/background/runner.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <tuple>
#include <utility>

#include "src/base/log.h"

namespace cairn::background {
namespace {

constexpr int kLongestBackoffInTicks = 30;
constexpr env::Duration kLongestJobPause = env::seconds(15);
constexpr int kRestPerPass = 4;
// An election fails a pass or two.
constexpr uint32_t kFailuresForAWarning = 4;
constexpr env::Duration kIdleForgets = env::seconds(150);
constexpr env::Duration kLongPass = env::seconds(5);
constexpr env::Duration kRecentError = std::chrono::hours(1);

}  // namespace

JobReports Board::Reports() {
  JobReports all;
  const auto published = reports_.Lock();
  for (const auto& [runner, reports] : *published)
    all.insert(all.end(), reports.begin(), reports.end());
  std::ranges::sort(all, {}, [](const JobReport& job) { return std::tie(job.store, job.name); });
  return all;
}

Runner::Runner(env::Executor& executor, std::string store, env::Duration tick, env::Task on_tick)
    : executor_(executor), store_(std::move(store)), tick_(tick), on_tick_(std::move(on_tick)) {
  ScheduleTick();
}

Runner::~Runner() {
  CHECK(jobs_.empty(), "a job outlives its runner");
  Publish();
}

void Runner::SetTick(env::Duration tick) {
  tick_ = tick;
  if (executor_.Now() + tick < next_tick_) ScheduleTick();
}

void Runner::ScheduleTick() {
  next_tick_ = executor_.Now() + tick_;
  timer_.At(next_tick_, [this] {
    ScheduleTick();
    if (on_tick_) on_tick_();
    for (Job* job : jobs_) job->Poll();
    Publish();
  });
}

// A runner with nothing to report takes no lock.
void Runner::Publish() {
  if (board_ == nullptr) return;
  JobReports reports;
  AddReports(&reports);
  if (!std::exchange(on_board_, !reports.empty()) && reports.empty()) return;
  const auto published = board_->reports_.Lock();
  published->erase(this);
  if (on_board_) published->emplace(this, std::move(reports));
}

void Runner::AddReports(JobReports* reports) const {
  const env::Time now = executor_.Now();
  for (const Job* job : jobs_) {
    const bool slow = job->running_ && now - job->began_ >= kLongPass;
    const bool erred =
        job->failures_ > 0 || (!job->error_.ok() && now - job->error_at_ < kRecentError);
    if (!slow && !erred) continue;
    JobReport& report = reports->emplace_back();
    report.name = job->name_;
    report.store = store_;
    report.unit = job->unit_;
    if (job->running_) report.running_for = now - job->began_;
    report.done = job->done_;
    if (!erred) continue;
    report.failures = job->failures_;
    report.error = job->error_.message().empty() ? StatusCodeName(job->error_.code())
                                                 : std::string_view(job->error_.message());
    report.error_age = now - job->error_at_;
  }
}

Job::Job(Runner& runner, std::string name, std::string_view unit, Pass pass, When when)
    : runner_(runner),
      place_(runner.jobs_.insert(runner.jobs_.end(), this)),
      name_(std::move(name)),
      unit_(unit),
      pass_(std::move(pass)),
      when_(std::move(when)) {}

Job::~Job() { runner_.jobs_.erase(place_); }

void Job::Poll() {
  if (when_ && !when_()) {
    running_.reset();
    backoff_ = {};
    failures_ = 0;
    return;
  }
  if (running_ || now() < next_) return;
  began_ = now();
  done_ = 0;
  failed_ = rests_ = paused_ = waited_ = false;
  running_.emplace(pass_(*this)).Start([this] { End(); });
  waited_ = true;
}

void Job::End() {
  Note(running_->result());
  running_.reset();
  // A pass that had nothing to do says little about the next attempt.
  if (!failed_ && (waited_ || now() - error_at_ >= kIdleForgets)) failures_ = 0;
  runner_.Publish();
  const env::Duration tick = runner_.tick_;
  backoff_ = failed_ && !paused_ ? std::min(2 * backoff_ + tick, kLongestBackoffInTicks * tick)
                                 : env::Duration(0);
  if (paused_) return;
  const env::Duration rest = rests_ ? kRestPerPass * (now() - began_) : env::Duration(0);
  next_ = now() + std::min(backoff_ + rest, kLongestJobPause);
}

void Job::Note(const Status& status) {
  if (status.ok()) return;
  error_ = status;
  error_at_ = now();
  if (std::exchange(failed_, true) || !std::has_single_bit(++failures_)) return;
  log::Write(failures_ < kFailuresForAWarning ? log::Level::kInfo : log::Level::kWarn,
             "a background job has failed, and tries again",
             {{"job", name_}, {"store", runner_.store_}, {"times", failures_}, {"error", status}});
}

void Job::PauseFor(env::Duration time) {
  paused_ = true;
  next_ = now() + time;
}

}  // namespace cairn::background
