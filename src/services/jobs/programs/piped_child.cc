#include "src/services/jobs/programs/piped_child.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <optional>
#include <utility>

#include "src/env/posix/error.h"
#include "src/services/jobs/spec/properties.h"
#include "src/services/jobs/spec/words.h"

namespace cairn::jobs {
namespace {

using env::posix::ChildExit;
using env::posix::Descriptor;

constexpr size_t kPipeBytes = 256 << 10;
constexpr env::Duration kLongestWait = env::milliseconds(100);  // then it looks for Cancel
constexpr env::Duration kShortestNap = env::microseconds(50);
constexpr env::Duration kLongestNap = env::milliseconds(2);

std::string ExitText(const ChildExit& exit) {
  const int signal = exit.status - ChildRules::kAnyStatus;
  if (signal <= 0 || signal >= 32) return exit.ToString();
  return exit.ToString() + ", as if it " + ChildExit{.signal = signal}.ToString();
}

class OwnChild final : public StartedProgram {
 public:
  explicit OwnChild(std::unique_ptr<env::posix::Child> child) : child_(std::move(child)) {}

  int descriptor() const override { return child_->pidfd(); }
  Result<ChildExit> End() override {
    child_->Signal(SIGKILL);
    child_->SignalLeader(SIGKILL);
    return child_->Wait();
  }

 private:
  const std::unique_ptr<env::posix::Child> child_;
};

class PipedChild final : public Program {
 public:
  PipedChild(ChildRules rules, StderrLog& log, const Progress& progress)
      : rules_(std::move(rules)), progress_(progress), reader_(rules_.reporter_prefix, log) {}

  // Keeps what a killed program has written last.
  ~PipedChild() override { (void)DrainStderr(); }

  Status Start(env::posix::ChildOptions options) {
    std::array<Descriptor, 3> theirs;
    for (int fd = 0; fd < 3; ++fd) {
      auto pipe = env::posix::MakePipe();
      if (!pipe.ok()) return pipe.status();
      Descriptor& ours = fd == 0 ? stdin_ : fd == 1 ? stdout_ : stderr_;
      ours = std::move(fd == 0 ? pipe->write : pipe->read);
      theirs[fd] = std::move(fd == 0 ? pipe->read : pipe->write);
      ::fcntl(ours.get(), F_SETFL, O_NONBLOCK);
      // If the user's quota for pipes is used up, a small one works too.
      if (fd < 2) ::fcntl(ours.get(), F_SETPIPE_SZ, static_cast<int>(kPipeBytes));
      options.descriptors.push_back({fd, theirs[fd].get()});
    }
    if (!rules_.stages.empty()) {
      auto pipe = env::posix::MakePipe();
      if (!pipe.ok()) return pipe.status();
      report_pipe_ = *std::move(pipe);
      ::fcntl(report_pipe_.read.get(), F_SETFL, O_NONBLOCK);
      options.descriptors.push_back({kStageReportDescriptor, report_pipe_.write.get()});
    }
    pipe_bytes_ = static_cast<size_t>(
        std::min(::fcntl(stdin_.get(), F_GETPIPE_SZ), ::fcntl(stdout_.get(), F_GETPIPE_SZ)));
    auto child = rules_.confinement != nullptr
                     ? rules_.confinement->Start(rules_.folders, std::move(options))
                     : StartAsChild(options);
    if (child.ok()) {
      child_ = *std::move(child);
      return OkStatus();
    }
    return {child.status().code(), rules_.subject + " cannot run: " + child.status().message()};
  }

  Result<Moved> Pump(std::string_view input, std::span<char> output) override {
    // Programs read and write a few KiB at a time. To wake up for each piece would cost more than
    // the copy, so let the pipes fill first.
    if (caught_up_ && nap_ > env::Duration(0) && !exit_) {
      if (Status s = Wait(nap_, /*for_pipes=*/false, false); !s.ok()) return s;
    }
    for (;;) {
      if (Status s = CheckLimits(); !s.ok()) return s;
      const Moved moved{Write(input), Read(output), !stdout_.is_open()};
      if (moved.taken > 0 || moved.given > 0 || (moved.ended && input.empty())) {
        idle_ = {};
        if (caught_up_) AdaptNap(std::max(moved.taken, moved.given));
        caught_up_ = moved.given < output.size() && (input.empty() || moved.taken < input.size());
        return moved;
      }
      if (Status s = CheckTimeout(); !s.ok()) return s;
      if (Status s = Wait(kLongestWait, /*for_pipes=*/true, !input.empty()); !s.ok()) return s;
    }
  }

  void CloseInput() override { stdin_.Close(); }

  Result<Counters> Finish() override {
    while (!exit_) {
      Status status = CheckLimits();
      if (status.ok()) status = CheckTimeout();
      if (status.ok()) status = Wait(kLongestWait, /*for_pipes=*/false, false);
      if (!status.ok()) return status;
    }
    return reader_.counters();
  }

  std::string Warning() const override { return warning_; }

 private:
  using Clock = std::chrono::steady_clock;

  size_t Write(std::string_view input) {
    if (input.empty() || !stdin_.is_open()) return input.size();
    const ssize_t written = ::write(stdin_.get(), input.data(), input.size());
    if (written >= 0) return static_cast<size_t>(written);
    if (errno == EAGAIN || errno == EINTR) return 0;
    CHECK(errno == EPIPE, env::posix::ErrnoText(errno));
    stdin_.Close();
    return input.size();
  }

  // Closes the pipe at its end. After the exit it waits for no process that has escaped the kill.
  size_t ReadFrom(Descriptor& pipe, std::span<char> into) {
    if (!pipe.is_open()) return 0;
    const ssize_t got = ::read(pipe.get(), into.data(), into.size());
    if (got > 0) return static_cast<size_t>(got);
    CHECK(got == 0 || errno == EAGAIN, env::posix::ErrnoText(errno));
    if (got == 0 || exit_) pipe.Close();
    return 0;
  }

  size_t Read(std::span<char> output) { return ReadFrom(stdout_, output); }

  void AdaptNap(size_t moved) {
    if (moved < pipe_bytes_ / 4) nap_ = std::clamp(2 * nap_, kShortestNap, kLongestNap);
    if (moved > pipe_bytes_ / 2) nap_ = nap_ > kShortestNap ? nap_ / 2 : env::Duration(0);
  }

  // Also ends early if a pipe is closed, if stderr has bytes, or if the program exits.
  Status Wait(env::Duration longest, bool for_pipes, bool has_input) {
    std::array<pollfd, 5> fds = {{{child_->descriptor(), POLLIN, 0},
                                  {stderr_.get(), POLLIN, 0},
                                  {stdout_.get(), static_cast<short>(for_pipes ? POLLIN : 0), 0},
                                  {has_input ? stdin_.get() : -1, POLLOUT, 0},
                                  {report_pipe_.read.get(), POLLIN, 0}}};
    const timespec timeout{0, static_cast<long>(longest.count())};
    const Clock::time_point before = Clock::now();
    if (::ppoll(fds.data(), fds.size(), &timeout, nullptr) < 0 && errno != EINTR)
      return env::posix::FileError("wait for", rules_.subject, errno);
    // Any more time has passed while this process was suspended.
    idle_ += std::min<env::Duration>(Clock::now() - before, longest);
    if (fds[0].revents != 0 && !exit_) return OnExit();
    if (fds[4].revents != 0) ReadReports();
    return fds[1].revents != 0 ? ReadStderr() : OkStatus();
  }

  Status ReadStderr() {
    std::array<char, 16 << 10> bytes;
    const size_t got = ReadFrom(stderr_, bytes);
    if (got > 0) idle_ = {};
    return reader_.Feed({bytes.data(), got});
  }

  bool ReadReports() {
    std::array<char, 16 << 10> bytes;
    const size_t got = ReadFrom(report_pipe_.read, bytes);
    reports_.Feed({bytes.data(), got});
    return got > 0;
  }

  // Ends the program, if it still runs, and all that it has started.
  Status DrainStderr() {
    if (child_ == nullptr) return OkStatus();
    if (!exit_) exit_ = child_->End();
    stdin_.Close();
    Status status;
    // A pipe holds at most 1 MiB. Any more would come from a process that has escaped.
    for (int i = 0; i <= 64 && stderr_.is_open() && status.ok(); ++i) status = ReadStderr();
    stderr_.Close();
    return status.ok() ? reader_.End() : status;
  }

  Status OnExit() {
    if (Status s = DrainStderr(); !s.ok()) return s;
    if (Status s = CheckConfinement(); !s.ok()) return s;
    if (!exit_->ok()) return Failure(StatusCode::kAborted, exit_->status().message());
    return Judge(**exit_);
  }

  Status Judge(const ChildExit& exit) {
    for (int i = 0; i <= 64 && ReadReports(); ++i) {  // bounded as for stderr
    }
    const bool found_nothing =
        exit.status == 1 && (rules_.is_grep || reports_.ends_with_empty_grep());
    if (exit.signal == 0 && (exit.status <= rules_.highest_good_status || found_nothing))
      return CheckStages();
    std::string cause = ExitText(exit);
    if (exit.signal == 0 && cause == exit.ToString() && rules_.advise) {
      const std::string advice = rules_.advise(exit.status, !reader_.LastLines().empty());
      if (!advice.empty()) cause += "\n" + advice;
    }
    return Failure(StatusCode::kAborted, cause);
  }

  Status CheckStages() {
    const std::optional<FailedStage>& failed = reports_.failed();
    if (!failed) return OkStatus();
    const std::string cause = "has a stage that " + ExitText({.status = failed->status}) + ": " +
                              CommandText(rules_.stages[failed->index].command);
    if (rules_.pipefail) {
      return Failure(StatusCode::kAborted,
                     cause + "\nIf that is no failure, write the stage as { STAGE || true; }, or " +
                         "add -D " + std::string(property::kPipefail) + "=false");
    }
    warning_ = rules_.task + " may lack records: " + Explained(cause);
    return OkStatus();
  }

  Status CheckLimits() {
    if (progress_.cancelled()) return {StatusCode::kCancelled, "cancelled"};
    if (rules_.confinement == nullptr || Clock::now() < next_check_) return OkStatus();
    return CheckConfinement();
  }

  Status CheckConfinement() {
    if (rules_.confinement == nullptr) return OkStatus();
    next_check_ = Clock::now() + env::seconds(1);
    const Status status = rules_.confinement->Check();
    if (status.ok() || status.code() == StatusCode::kResourceExhausted) return status;
    return Failure(StatusCode::kAborted, status.message());
  }

  Status CheckTimeout() {
    if (rules_.timeout == env::Duration(0) || idle_ < rules_.timeout) return OkStatus();
    return Failure(StatusCode::kDeadlineExceeded,
                   "neither read nor wrote for " +
                       std::to_string(rules_.timeout / env::milliseconds(1)) +
                       " ms\nIf it needs that long, raise -D mapreduce.task.timeout, or let it "
                       "write reporter:status:TEXT to stderr.");
  }

  Status Failure(StatusCode code, const std::string& cause) {
    (void)DrainStderr();
    return {code, Explained(cause)};
  }

  std::string Explained(const std::string& cause) const {
    const std::string lines = reader_.LastLines();
    return rules_.subject + " " + cause + (lines.empty() ? "" : "\nIts stderr ends with:" + lines);
  }

  const ChildRules rules_;
  const Progress& progress_;
  StderrReader reader_;
  Descriptor stdin_;
  Descriptor stdout_;
  Descriptor stderr_;
  env::posix::PipeEnds report_pipe_;
  StageReports reports_{rules_.stages, rules_.highest_good_status};
  std::string warning_;
  size_t pipe_bytes_ = 0;
  std::unique_ptr<StartedProgram> child_;
  std::optional<Result<ChildExit>> exit_;
  env::Duration idle_{0};
  env::Duration nap_{0};
  bool caught_up_ = false;  // the last Pump left stdin full and stdout empty
  Clock::time_point next_check_ = Clock::now() + env::seconds(1);
};

}  // namespace

Result<std::unique_ptr<StartedProgram>> StartAsChild(const env::posix::ChildOptions& options) {
  int exec_error = 0;
  auto child = env::posix::Child::Start(options, &exec_error);
  if (exec_error != 0) return Status(StatusCode::kFailedPrecondition, child.status().message());
  if (!child.ok()) return child.status();
  return std::unique_ptr<StartedProgram>(std::make_unique<OwnChild>(*std::move(child)));
}

Result<std::unique_ptr<Program>> StartPipedChild(env::posix::ChildOptions options, ChildRules rules,
                                                 StderrLog& log, const Progress& progress) {
  auto child = std::make_unique<PipedChild>(std::move(rules), log, progress);
  if (Status s = child->Start(std::move(options)); !s.ok()) return s;
  return std::unique_ptr<Program>(std::move(child));
}

Status RunPipedChild(env::posix::ChildOptions options, ChildRules rules, const Progress& progress) {
  StderrLog log;
  auto child = StartPipedChild(std::move(options), std::move(rules), log, progress);
  if (!child.ok()) return child.status();
  (*child)->CloseInput();
  std::array<char, 4096> unused{};
  for (bool ended = false; !ended;) {
    const auto moved = (*child)->Pump({}, unused);
    if (!moved.ok()) return moved.status();
    ended = moved->ended;
  }
  return (*child)->Finish().status();
}

}  // namespace cairn::jobs
