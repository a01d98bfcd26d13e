#include "src/operations/logs/log_sink.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "src/operations/logs/log_file.h"
#include "src/operations/logs/log_line.h"
#include "src/operations/logs/log_output.h"

namespace cairn::logging {
namespace {

using config::LogFormat;

// By log::Level. The journal takes these off the line, and `journalctl -p` selects by them.
constexpr std::array<const char*, 4> kPriorities = {"<7>", "<6>", "<4>", "<3>"};

// See $JOURNAL_STREAM in systemd.exec(5).
bool IsJournal(int fd) {
  const char* const journal = std::getenv("JOURNAL_STREAM");
  struct stat file = {};
  return journal != nullptr && ::fstat(fd, &file) == 0 &&
         std::to_string(file.st_dev) + ':' + std::to_string(file.st_ino) == journal;
}

LogFormat FormatOf(int fd, std::optional<LogFormat> given) {
  return given.value_or(::isatty(fd) == 1 ? LogFormat::kText : LogFormat::kJson);
}

// One of --log-outputs.
class Destination {
 public:
  // `file` owns `fd`. It is null for stdout and stderr.
  Destination(int fd, std::unique_ptr<LogFile> file, std::optional<LogFormat> format,
              UnixClock clock, const LogNames& names)
      : file_(std::move(file)),
        format_(FormatOf(fd, format)),
        journal_(IsJournal(fd)),
        clock_(std::move(clock)),
        names_(names),
        output_(fd, kLogBufferBytes, [this](uint64_t lines) {
          return Warning("log lines were dropped: the output accepted none", {"lines", lines});
        }) {}

  void Write(const LogEvent& event) {
    const std::string line = Line(event);
    const std::lock_guard lock(mutex_);
    const Status status = file_ ? file_->Prepare(line.size(), event.unix_nanos) : OkStatus();
    if (std::exchange(rotates_, status.ok()) && !status.ok()) {
      output_.Write(Warning("this file cannot be rotated, and grows", {"error", status}));
    }
    output_.Write(line);
  }

 private:
  std::string Line(const LogEvent& event) const {
    const char* const priority = journal_ ? kPriorities[static_cast<size_t>(event.level)] : "";
    return priority + FormatLogLine(format_, event, names_);
  }
  std::string Warning(std::string_view message, const log::Field& field) const {
    return Line({clock_(), log::Level::kWarn, message, {&field, 1}});
  }

  const std::unique_ptr<LogFile> file_;
  const LogFormat format_;
  const bool journal_;
  const UnixClock clock_;
  const LogNames& names_;
  std::mutex mutex_;  // for file_ and rotates_
  bool rotates_ = true;
  LogOutput output_;  // last, because it formats a line when it ends
};

}  // namespace

Result<log::Sink> MakeLogSink(const config::LogConfig& config, UnixClock clock,
                              const LogNames& names) {
  // Copies of the sink share them.
  std::vector<std::shared_ptr<Destination>> destinations;
  for (const std::string& name : config.outputs) {
    int fd = name == "stdout" ? STDOUT_FILENO : STDERR_FILENO;
    std::unique_ptr<LogFile> file;
    if (name != "stdout" && name != "stderr") {
      auto opened = LogFile::Open(name, config.rotation);
      if (!opened.ok()) return opened.status();
      file = *std::move(opened);
      fd = file->fd();
    }
    destinations.push_back(
        std::make_shared<Destination>(fd, std::move(file), config.format, clock, names));
  }
  return log::Sink(
      [destinations = std::move(destinations), clock = std::move(clock)](
          log::Level level, std::string_view message, std::span<const log::Field> fields) {
        const LogEvent event{clock(), level, message, fields};
        for (const auto& destination : destinations) destination->Write(event);
      });
}

bool LogsTextToStderr(const config::LogConfig& config) {
  return std::ranges::count(config.outputs, "stderr") > 0 &&
         FormatOf(STDERR_FILENO, config.format) == LogFormat::kText;
}

}  // namespace cairn::logging
