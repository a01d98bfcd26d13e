#include "src/services/jobs/programs/stderr_log.h"

#include <absl/strings/numbers.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/text.h"
#include "src/services/jobs/programs/child_programs.h"

namespace cairn::jobs {
namespace {

constexpr size_t kShownStderrBytes = 2048;
constexpr size_t kShownStderrLines = 15;
constexpr size_t kMaxStatusBytes = 512;

std::string_view LastBytes(std::string_view text, size_t bytes) {
  return text.substr(text.size() - std::min(text.size(), bytes));
}

// It may grow to twice the size, so that few appends move it.
void AppendToTail(std::string& tail, std::string_view bytes, size_t size) {
  tail += LastBytes(bytes, size);
  if (tail.size() > 2 * size) tail.erase(0, tail.size() - size);
}

}  // namespace

void StderrLog::Append(std::string_view bytes) {
  const std::lock_guard lock(mutex_);
  AppendToTail(tail_, bytes, kKeptStderrBytes);
}

void StderrLog::SetStatus(std::string_view text) {
  const std::lock_guard lock(mutex_);
  status_ = text.substr(0, kMaxStatusBytes);
}

void StderrLog::Clear() {
  const std::lock_guard lock(mutex_);
  tail_.clear();
  status_.clear();
}

std::string StderrLog::Tail() const {
  const std::lock_guard lock(mutex_);
  return std::string(LastBytes(tail_, kKeptStderrBytes));
}

std::string StderrLog::status() const {
  const std::lock_guard lock(mutex_);
  return status_;
}

Status StderrReader::Feed(std::string_view bytes) {
  while (!bytes.empty()) {
    const size_t size = std::min(bytes.find('\n'), bytes.size() - 1) + 1;
    line_ += bytes.substr(0, size);
    bytes.remove_prefix(size);
    const bool whole = line_.ends_with('\n');
    if (line_too_long_ || line_.size() > kMaxLineBytes) {
      Keep(std::exchange(line_, {}));
      line_too_long_ = !whole;
    } else if (whole) {
      Status taken = TakeLine();
      line_.clear();
      if (!taken.ok()) return taken;
    }
  }
  return OkStatus();
}

Status StderrReader::End() { return line_.empty() && !line_too_long_ ? OkStatus() : Feed("\n"); }

Status StderrReader::TakeLine() {
  constexpr std::string_view kCounter = "counter:";
  constexpr std::string_view kStatus = "status:";
  if (!line_.starts_with(prefix_)) {
    Keep(line_);
    return OkStatus();
  }
  const std::string_view report = std::string_view(line_).substr(prefix_.size());
  if (report.starts_with(kStatus)) {
    log_.SetStatus(Trim(report.substr(kStatus.size())));
    return OkStatus();
  }
  if (report.starts_with(kCounter)) {
    const std::vector<std::string_view> fields = Split(Trim(report.substr(kCounter.size())), ',');
    int64_t amount = 0;
    if (fields.size() == 3 && absl::SimpleAtoi({fields[2].data(), fields[2].size()}, &amount))
      return counters_.Add(fields[0], fields[1], amount);
  }
  if (!prefix_.empty()) Keep("cairn: neither counter:GROUP,NAME,AMOUNT nor status:TEXT: ");
  Keep(line_);
  return OkStatus();
}

void StderrReader::Keep(std::string_view bytes) {
  log_.Append(bytes);
  AppendToTail(recent_, bytes, kShownStderrBytes);
}

std::string StderrReader::LastLines() const {
  std::vector<std::string_view> lines = Split(LastBytes(recent_, kShownStderrBytes), '\n');
  std::erase_if(lines, [](std::string_view line) { return Trim(line).empty(); });
  std::string text;
  for (size_t i = lines.size() - std::min(lines.size(), kShownStderrLines); i < lines.size(); ++i) {
    if (lines[i].ends_with('\r')) lines[i].remove_suffix(1);
    text += "\n  " + std::string(lines[i]);
  }
  return text;
}

}  // namespace cairn::jobs
