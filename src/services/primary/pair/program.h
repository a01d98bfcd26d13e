// Program: one run of the user's program. It is a process (wiring/pair_command.cc), or a function in
// the simulator. The same seed, lines and times must give the same answers.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/services/primary/pair/memory.h"

namespace cairn::primary {

class Program {
 public:
  // An answer, or why the program is of no use any more; that may also come unasked. The message is
  // a clause without its subject. It never runs inside Send, and may destroy the program.
  using OnAnswer = absl::AnyInvocable<void(Result<std::string>)>;

  virtual ~Program() = default;  // kills it
  // The last line must have been answered. Times are in nanoseconds since 1970.
  virtual void Send(std::string_view line, int64_t time, size_t max_answer_bytes) = 0;
  // An error if the running program has turned out to see the real time.
  virtual Status CheckReplayable() = 0;
};

using StartProgram = std::function<Result<std::unique_ptr<Program>>(const Seed& seed, int64_t time,
                                                                    Program::OnAnswer on_answer)>;

}  // namespace cairn::primary
