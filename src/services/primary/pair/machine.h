// Machine: the program of one copy, with its Memory. It gives the program one line at a time, and
// limits how long the answer may take. It stays when a backup becomes the primary.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "src/env/timer.h"
#include "src/services/primary/pair/program.h"

namespace cairn::primary {

inline constexpr std::string_view kAdviceToSkip =
    "If one request crashes every copy, see `cairn pair log` and `cairn pair skip`";

class Machine {
 public:
  // After an error the program is gone. The message is a clause without its subject.
  using Done = Program::OnAnswer;

  // `fatal` gets failures that no line is to blame for. The machine then stays busy.
  Machine(env::Executor& executor, const PairOptions& options, StartProgram start,
          std::function<void(const Status&)> fatal);
  Machine(const Machine&) = delete;
  Machine& operator=(const Machine&) = delete;
  ~Machine() { Stop(); }

  Memory& memory() { return memory_; }
  bool busy() const { return busy_; }
  // A backup gets longer, because it must finish whatever the primary has only just finished.
  void SetLongTimeout(bool on) { long_timeout_ = on; }

  // These need a machine that is not busy. The program sees the time of memory().
  //
  // Starts the program anew. With a save line, the state is its first line. Without one, `done` runs
  // at once.
  void Restart(const Checkpoint& checkpoint, Done done);
  void Ask(std::string_view line, Done done);
  void AskForState(Done done);

  // Kills the program. No callback follows.
  void Stop();

 private:
  void Send(std::string_view line, size_t max_answer_bytes, int ticks, Done done);
  void OnAnswer(Result<std::string> answer);
  void Tick();
  void Fatal(const Status& why);

  env::Executor& executor_;
  const PairOptions& options_;
  const StartProgram start_;
  const std::function<void(const Status&)> fatal_;
  Memory memory_;
  std::unique_ptr<Program> program_;
  bool checked_ = false;  // this run has answered, and is known to be replayable
  bool long_timeout_ = false;
  bool busy_ = false;
  Done done_;
  // Time is counted in ticks, so that a pause of this process does not count against the program.
  int ticks_ = 0;
  int most_ticks_ = 0;
  env::Timer timer_{executor_};
};

}  // namespace cairn::primary
