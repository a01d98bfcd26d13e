#include "src/cluster/monitor/background.h"

#include <algorithm>
#include <utility>

#include "src/cluster/monitor/words.h"

namespace cairn::monitor {
namespace {

using cairnpb::BackgroundJob;

// Members send these to each other every second.
constexpr int kMostBackgroundJobs = 16;
constexpr size_t kMostErrorBytes = 200;

void KeepWorstJobs(google::protobuf::RepeatedPtrField<BackgroundJob>* jobs) {
  std::stable_sort(jobs->pointer_begin(), jobs->pointer_end(), [](const auto* a, const auto* b) {
    return std::pair(a->failures(), a->running_seconds()) >
           std::pair(b->failures(), b->running_seconds());
  });
  while (jobs->size() > kMostBackgroundJobs) jobs->RemoveLast();
}

uint64_t WholeSeconds(env::Duration time) { return static_cast<uint64_t>(time / env::seconds(1)); }

}  // namespace

void AddBackground(const background::JobReports& jobs, cairnpb::Vitals* vitals) {
  for (const background::JobReport& job : jobs) {
    BackgroundJob& to = *vitals->add_background();
    to.set_name(Printable(job.name));
    to.set_store(Printable(job.store));
    if (job.running_for) to.set_running_seconds(WholeSeconds(*job.running_for));
    to.set_done(job.done);
    to.set_unit(job.unit);
    to.set_failures(job.failures);
    if (job.error.empty()) continue;
    to.set_error(Printable(job.error.substr(0, kMostErrorBytes)));
    to.set_error_seconds(WholeSeconds(job.error_age));
  }
  KeepWorstJobs(vitals->mutable_background());
}

void MergeBackground(const std::string& member, const cairnpb::Vitals& vitals,
                     cairnpb::Report* report) {
  for (const BackgroundJob& job : vitals.background())
    (*report->add_background() = job).set_member(member);
  KeepWorstJobs(report->mutable_background());
}

std::vector<std::string> BackgroundLines(const cairnpb::Report& report) {
  std::vector<std::string> lines;
  for (const BackgroundJob& job : report.background()) {
    if (job.failures() == 0 && job.running_seconds() == 0) continue;
    std::string line =
        job.name() + (job.store().empty() ? "" : " (" + job.store() + ")") + " on " + job.member();
    if (job.running_seconds() > 0) {
      line += ": " +
              (job.unit().empty() ? "runs for " : Grouped(job.done()) + " " + job.unit() + " in ") +
              Span(job.running_seconds());
    }
    if (job.failures() > 0) {
      line += (job.running_seconds() > 0 ? "; failed " : ": failed ") +
              Counted(job.failures(), "time", "times") + ", last " + Span(job.error_seconds()) +
              " ago: " + job.error();
    }
    lines.push_back(Printable(line));
  }
  return lines;
}

}  // namespace cairn::monitor
