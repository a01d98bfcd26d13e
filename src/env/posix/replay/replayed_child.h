// ReplayedChild: a program that answers each line with one line, and sees only the time and the
// random bytes that it is given. The same lines, times and seed give the same answers.
//
// An answer counts only when the program waits for input again. So a request is to blame for a second
// line or a crash that follows its answer, and never gets into a log that others would replay.
#pragma once

#include <absl/functional/any_invocable.h>

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/env/posix/child.h"
#include "src/env/posix/fd_watch.h"

namespace cairn::env::posix {

struct SharedPage;

class ReplayedChild {
 public:
  // An answer without its line break, or why there will be none; that may also come unasked. The
  // message is a clause without its subject. The callback may destroy the child, and must after an
  // error.
  using OnAnswer = absl::AnyInvocable<void(Result<std::string>)>;

  // Sets the descriptors of `options`, and adds to its environment. Times are in nanoseconds since
  // 1970.
  static Result<std::unique_ptr<ReplayedChild>> Start(Loop& loop, ChildOptions options,
                                                      const std::array<char, 32>& seed,
                                                      int64_t time, OnAnswer on_answer);
  ReplayedChild(const ReplayedChild&) = delete;
  ReplayedChild& operator=(const ReplayedChild&) = delete;
  // Kills it.
  ~ReplayedChild();

  int pid() const { return child_->pid(); }
  // The last line must have been answered. If the answer is `hasty`, it counts at once.
  void Send(std::string_view line, int64_t time, size_t max_answer_bytes, bool hasty = false);

 private:
  ReplayedChild(Loop& loop, OnAnswer on_answer) : loop_(loop), on_answer_(std::move(on_answer)) {}
  Result<Descriptor> MakePage(const std::array<char, 32>& seed, int64_t time);
  void Write();
  void Read();
  bool WaitsForInput(bool search);
  void AwaitNextRead(Duration waited);
  void Deliver();
  void Fail(std::string why);

  Loop& loop_;
  OnAnswer on_answer_;
  SharedPage* page_ = nullptr;
  PipeEnds input_;  // we keep both ends, so a write never raises SIGPIPE
  Descriptor output_;
  std::unique_ptr<Child> child_;
  std::optional<FdWatch> writable_;
  std::optional<FdWatch> readable_;
  std::optional<FdWatch> ended_;

  bool asked_ = false;
  std::string line_;
  size_t written_ = 0;  // of line_
  int64_t time_ = 0;    // of line_
  std::string answer_;
  size_t max_answer_bytes_ = 0;
  bool hasty_ = false;
  int reader_ = 0;      // the process that was last seen to wait for input
  bool blind_ = false;  // none was, so it is not waited for
  TimerId poll_;
  Descriptor reader_syscall_;  // kept open, because opening costs more than reading
};

// Programs that this thread starts from now on have the same addresses in each run.
Status SwitchOffAddressRandomization();

// Those variables that programs need to run, in a fixed order. Others often differ between two
// machines, and their size moves the addresses of objects.
std::vector<std::string> ReplayEnvironment(std::span<const std::string> all);

}  // namespace cairn::env::posix
