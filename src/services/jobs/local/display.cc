#include "src/services/jobs/local/display.h"

#include <absl/strings/str_replace.h>
#include <absl/time/clock.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <cstdlib>

#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/terminal.h"
#include "src/services/jobs/spec/spec.h"

namespace cairn::jobs {
namespace {

constexpr auto kBetweenBars = std::chrono::milliseconds(200);
constexpr auto kBetweenLines = std::chrono::seconds(5);
constexpr size_t kBarCells = 24;
// A program may work for any time after it has read its input.
constexpr double kNearlyDone = 0.995;

void WriteToStderr(const std::string& text) { std::fwrite(text.data(), 1, text.size(), stderr); }

bool CanShowBar() {
  const char* kind = std::getenv("TERM");
  return env::posix::TerminalColumns() && (kind == nullptr || std::string_view(kind) != "dumb");
}

// Maps read, run and sort. They are taken to be two thirds of the work.
double FractionOf(const JobProgress& progress) {
  const double maps = progress.maps.tasks == 0 ? 1 : progress.maps.fraction;
  const double all =
      progress.reduces.tasks == 0 ? maps : (2 * maps + progress.reduces.fraction) / 3;
  return std::clamp(all, 0.0, kNearlyDone);
}

std::string TasksText(std::string_view name, const PhaseProgress& phase) {
  if (phase.tasks == 0) return "";
  return "  " + std::string(name) + " " + std::to_string(phase.done) + "/" +
         std::to_string(phase.tasks);
}

std::string HadoopLogPrefix() {
  return absl::FormatTime("%Y-%m-%d %H:%M:%S INFO mapreduce.Job: ", absl::Now(),
                          absl::LocalTimeZone());
}

std::string PercentText(double fraction) {
  return std::to_string(static_cast<int>(fraction * 100)) + "%";
}

}  // namespace

Display::Display(bool as_hadoop) : as_hadoop_(as_hadoop), terminal_(!as_hadoop && CanShowBar()) {}

Display::~Display() { ClearBar(); }

void Display::Update(const JobProgress& progress) {
  const Clock::time_point now = Clock::now();
  const double fraction = FractionOf(progress);
  // The phases have speeds of their own, and tasks that begin again set a job back.
  const bool reducing = progress.maps.done == progress.maps.tasks;
  if (!mark_ || mark_->reducing != reducing || fraction < mark_->fraction)
    mark_ = Mark{now, fraction, reducing};
  if (now - shown_ < (terminal_ ? Clock::duration(kBetweenBars) : kBetweenLines)) return;

  std::string line = PercentText(fraction) + TasksText("maps", progress.maps) +
                     TasksText("reduces", progress.reduces);
  if (!terminal_ && line == line_) return;
  line_ = line;
  shown_ = now;
  if (as_hadoop_)
    return Note(" map " + PercentText(progress.maps.fraction) + " reduce " +
                PercentText(progress.reduces.fraction));
  const double seconds = std::chrono::duration<double>(now - mark_->time).count();
  const double gained = fraction - mark_->fraction;
  if (seconds >= 1 && gained > 1e-6 && fraction < kNearlyDone) {
    const double left = std::ceil(seconds * (1 - fraction) / gained);
    line += "  " + monitor::Span(static_cast<uint64_t>(left)) + " left";
  }
  if (!terminal_) return WriteToStderr("cairn: " + line + "\n");

  // A line that wraps could not be overwritten.
  size_t columns = env::posix::TerminalColumns().value_or(0);
  if (columns == 0) columns = 80;
  if (line.size() + kBarCells + 4 <= columns) {
    const auto full = static_cast<size_t>(fraction * kBarCells);
    line = "[" + std::string(full, '#') + std::string(kBarCells - full, '.') + "] " + line;
  }
  WriteToStderr("\r" + line.substr(0, columns - 1) + "\033[K");
  bar_visible_ = true;
}

void Display::Note(std::string_view text) {
  ClearBar();
  std::string out = as_hadoop_ ? HadoopLogPrefix() : "cairn: ";
  for (const std::string_view line : Split(text, '\n'))
    out += monitor::Printable(absl::StrReplaceAll(std::string(line), {{"\t", "    "}})) + "\n";
  WriteToStderr(out);
}

void Display::Began(const std::string& id) {
  if (as_hadoop_) Note("Running job: " + id);
}

void Display::Succeeded(const Counters& counters, std::string_view output) {
  if (as_hadoop_) {
    Note(" map 100% reduce 100%");
    std::string text =
        "Counters: " + std::to_string(counters.all().size()) + "\n" + CountersText(counters);
    text.pop_back();
    WriteToStderr(HadoopLogPrefix() +
                  absl::StrReplaceAll(text, {{"\n  ", "\n\t\t"}, {"\n", "\n\t"}}) + "\n");
    return Note("Output directory: " + std::string(output));
  }
  ClearBar();
  WriteToStderr(CountersText(counters));
  const double seconds = std::chrono::duration<double>(Clock::now() - began_).count();
  Note("the job took " +
       (seconds < 100 ? monitor::Rounded(seconds) + " s"
                      : monitor::Span(static_cast<uint64_t>(seconds))) +
       (output == kStandardStream ? "" : "; its output is in " + std::string(output)));
}

void Display::ClearBar() {
  if (bar_visible_) WriteToStderr("\r\033[K");
  bar_visible_ = false;
}

std::string CountersText(const Counters& counters) {
  std::string text;
  const std::string* group = nullptr;
  for (const auto& [name, amount] : counters.all()) {
    if (group == nullptr || *group != name.first) text += monitor::Printable(name.first) + "\n";
    group = &name.first;
    text += "  " + monitor::Printable(name.second) + "=" + std::to_string(amount) + "\n";
  }
  return text;
}

}  // namespace cairn::jobs
