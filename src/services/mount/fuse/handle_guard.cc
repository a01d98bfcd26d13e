#include "src/services/mount/fuse/handle_guard.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>
#include <sys/syscall.h>

#include <limits>
#include <string>
#include <utility>

#include "src/services/mount/fuse/signals.h"

namespace cairn::mount {
namespace {

// A thread sleeps right after it has sent its request, unless it was preempted in between.
constexpr env::Duration kSleepPoll = env::microseconds(200);
constexpr env::Duration kSleepTimeout = env::seconds(5);

}  // namespace

HandleUser HandleUserIn(std::string_view call) {
  if (call.starts_with("running")) return HandleUser::kRunning;
  // The call's number, six arguments, the stack pointer and the program counter.
  const std::vector<std::string> words = absl::StrSplit(std::string(call), ' ');
  int64_t number = 0;
  uint64_t stack = 0;
  if (words.size() != 9 || !absl::SimpleAtoi(words[0], &number) ||
      !absl::SimpleHexAtoi(words[7], &stack))
    return HandleUser::kServer;
  // The kernel's NFS server has no such stack, and 32-bit programs number their calls differently.
  if (stack <= std::numeric_limits<uint32_t>::max()) return HandleUser::kServer;
  return number == SYS_open_by_handle_at ? HandleUser::kServer : HandleUser::kOverlay;
}

HandleGuard::HandleGuard(env::Executor& executor)
    : HandleGuard(executor, [allowed = YamaAllowsTracing()](uint32_t thread) {
        return allowed ? ReadThreadFile(thread, "syscall") : "";
      }) {}

void HandleGuard::OnXattrRead(uint32_t thread, std::string_view name) {
  if (name.ends_with(".overlay.origin")) origin_readers_.insert(thread);
}

void HandleGuard::OnHandle(uint32_t thread, Verdict verdict) {
  if (origin_readers_.erase(thread) > 0) return verdict(false);
  Judge({thread, executor_.Now() + kSleepTimeout, std::move(verdict)});
}

void HandleGuard::Stop() {
  timer_.Cancel();
  waiting_.clear();
}

void HandleGuard::Judge(Waiting request) {
  const HandleUser user = HandleUserIn(read_call_(request.thread));
  if (user != HandleUser::kRunning || executor_.Now() > request.deadline)
    return request.verdict(user != HandleUser::kOverlay);
  waiting_.push_back(std::move(request));
  if (timer_.waiting()) return;
  timer_.After(kSleepPoll, [this] {
    for (Waiting& each : std::exchange(waiting_, {})) Judge(std::move(each));
  });
}

}  // namespace cairn::mount
