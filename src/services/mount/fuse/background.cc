#include "src/services/mount/fuse/background.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <syslog.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <ctime>
#include <string>

#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/env/posix/child.h"
#include "src/env/posix/error.h"
#include "src/services/frontend/command.h"

namespace cairn::mount {
namespace {

std::string LogText(std::string_view message, std::span<const log::Field> fields) {
  std::string text(message);
  for (const log::Field& field : fields)
    text.append(" ").append(field.key).append("=") += field.raw ? field.value : Quoted(field.value);
  return text;
}

void LogToSyslog() {
  ::openlog("cairn-mount", LOG_PID, LOG_DAEMON);
  log::SetSink(
      [](log::Level level, std::string_view message, std::span<const log::Field> fields) {
        constexpr std::array kPriorities = {LOG_DEBUG, LOG_INFO, LOG_WARNING, LOG_ERR};
        ::syslog(kPriorities[static_cast<size_t>(level)], "%s", LogText(message, fields).c_str());
      },
      log::Level::kInfo);
}

}  // namespace

void LogToStderr() {
  log::SetSink(
      [](log::Level /*level*/, std::string_view message, std::span<const log::Field> fields) {
        const std::time_t now = std::time(nullptr);
        std::tm parts = {};
        std::array<char, 32> time = {};
        std::strftime(time.data(), time.size(), "%FT%TZ", ::gmtime_r(&now, &parts));
        std::fprintf(stderr, "%s %s\n", time.data(), LogText(message, fields).c_str());
      },
      log::Level::kInfo);
}

std::optional<int> Background::Fork() {
  // A caller that reads one of its inherited pipes to the end would wait for the daemon.
  ::close_range(STDERR_FILENO + 1, ~0U, 0);
  Result<env::posix::PipeEnds> pipe = env::posix::MakePipe();
  const pid_t daemon = pipe.ok() ? ::fork() : -1;
  if (daemon < 0) {
    return frontend::Complain("cannot start a process: " + env::posix::ErrnoText(errno),
                              frontend::kFailed);
  }
  if (daemon == 0) {
    ready_ = std::move(pipe->write);
    return std::nullopt;
  }
  pipe->write.Close();
  if (char ready = 0; ::read(pipe->read.get(), &ready, 1) == 1) return 0;
  int status = 0;
  ::waitpid(daemon, &status, 0);
  return WIFEXITED(status) && WEXITSTATUS(status) != 0 ? WEXITSTATUS(status) : frontend::kFailed;
}

void Background::TellReady() {
  if (!ready_.is_open()) return;
  // Until now, Ctrl-C had to reach both processes.
  ::setsid();
  LogToSyslog();
  const env::posix::Descriptor nowhere(::open("/dev/null", O_RDWR | O_CLOEXEC));
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) ::dup2(nowhere.get(), fd);
  [[maybe_unused]] const ssize_t written = ::write(ready_.get(), "1", 1);
  ready_.Close();
}

}  // namespace cairn::mount
