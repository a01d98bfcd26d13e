#include "src/services/primary/pair/machine.h"

#include <utility>

namespace cairn::primary {
namespace {

constexpr int kTicksPerTimeout = 10;
// Starting, saving a state, or being a backup, each allows this many times as long.
constexpr int kTimeoutFactor = 4;

}  // namespace

Machine::Machine(env::Executor& executor, const PairOptions& options, StartProgram start,
                 std::function<void(const Status&)> fatal)
    : executor_(executor), options_(options), start_(std::move(start)), fatal_(std::move(fatal)) {}

void Machine::Restart(const Checkpoint& checkpoint, Done done) {
  Stop();
  auto started = start_(checkpoint.seed, memory_.time(),
                        [this](Result<std::string> answer) { OnAnswer(std::move(answer)); });
  if (!started.ok()) return Fatal(started.status());
  program_ = *std::move(started);
  checked_ = false;
  if (options_.save_line.empty()) return done(std::string());
  Send(checkpoint.state, kMaxAnswerBytes, kTicksPerTimeout * kTimeoutFactor, std::move(done));
}

void Machine::Ask(std::string_view line, Done done) {
  // Until its first answer, the program may still be starting.
  const int ticks = checked_ ? kTicksPerTimeout : kTicksPerTimeout * kTimeoutFactor;
  Send(line, kMaxAnswerBytes, ticks, std::move(done));
}

void Machine::AskForState(Done done) {
  Send(options_.save_line, kMaxStateBytes, kTicksPerTimeout * kTimeoutFactor, std::move(done));
}

void Machine::Stop() {
  timer_.Cancel();
  program_.reset();
  done_ = nullptr;
  busy_ = false;
}

void Machine::Send(std::string_view line, size_t max_answer_bytes, int ticks, Done done) {
  CHECK(!busy_ && program_ != nullptr);
  busy_ = true;
  done_ = std::move(done);
  ticks_ = -1;  // the next tick may come at once
  most_ticks_ = long_timeout_ ? ticks * kTimeoutFactor : ticks;
  if (!timer_.waiting()) Tick();
  program_->Send(line, memory_.time(), max_answer_bytes);
}

void Machine::Tick() {
  if (!busy_) return;
  if (ticks_++ < most_ticks_) {
    timer_.After(options_.answer_timeout / kTicksPerTimeout, [this] { Tick(); });
    return;
  }
  const env::Duration limit = options_.answer_timeout * (most_ticks_ / kTicksPerTimeout);
  OnAnswer(
      Status(StatusCode::kDeadlineExceeded,
             "did not finish within " + std::to_string(limit / env::milliseconds(1)) +
                 " ms. It must answer every line, flush its output, and read the next line. If "
                 "it is just slow, raise --answer-timeout"));
}

void Machine::OnAnswer(Result<std::string> answer) {
  if (!busy_) {
    return Fatal({StatusCode::kAborted, "after request " + std::to_string(memory_.requests()) +
                                            ", the program " + answer.status().message() + ". " +
                                            std::string(kAdviceToSkip)});
  }
  if (!std::exchange(checked_, true)) {
    if (Status s = program_->CheckReplayable(); !s.ok()) return Fatal(s);
  }
  Done done = std::exchange(done_, nullptr);
  busy_ = false;
  if (!answer.ok()) Stop();
  done(std::move(answer));
}

void Machine::Fatal(const Status& why) {
  Stop();
  busy_ = true;
  fatal_(why);
}

}  // namespace cairn::primary
