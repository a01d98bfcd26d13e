// HandleGuard: resolves file handles for NFS servers, but not for overlayfs.
//
// overlayfs finds the origin of a copied file by its handle. Recent kernels then refuse each use of
// that file, because they cannot revalidate a file without a name. Without the origin, it works.
// The request does not say who wants the handle, so the guard has to find out.
#pragma once

#include <absl/container/flat_hash_set.h>
#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/env/timer.h"

namespace cairn::mount {

enum class HandleUser : uint8_t {
  kServer,   // or anybody who cannot be told from one
  kOverlay,  // a program in a call that takes no handle
  kRunning,  // the thread has yet to sleep, and only then does /proc show its call
};

// `call` is the text of /proc/THREAD/syscall, or empty if the mount may not read that.
HandleUser HandleUserIn(std::string_view call);

class HandleGuard {
 public:
  using Verdict = absl::AnyInvocable<void(bool resolve)>;

  // Returns what HandleUserIn takes.
  using ReadCall = absl::AnyInvocable<std::string(uint32_t thread)>;

  // Reads /proc, if the mount may.
  explicit HandleGuard(env::Executor& executor);
  HandleGuard(env::Executor& executor, ReadCall read_call)
      : executor_(executor), read_call_(std::move(read_call)), timer_(executor) {}

  // If the upper layer is on this mount too, these two detect overlayfs without /proc. Call the
  // first for each request that does not go to OnHandle.
  void OnRequest(uint32_t thread) { origin_readers_.erase(thread); }
  void OnXattrRead(uint32_t thread, std::string_view name);
  // `verdict` may run inside this call.
  void OnHandle(uint32_t thread, Verdict verdict);

  // No further verdict runs.
  void Stop();

 private:
  struct Waiting {
    uint32_t thread;
    env::Time deadline;
    Verdict verdict;
  };

  void Judge(Waiting request);

  env::Executor& executor_;
  ReadCall read_call_;
  absl::flat_hash_set<uint32_t> origin_readers_;  // threads whose last request read an origin
  std::vector<Waiting> waiting_;
  env::Timer timer_;
};

}  // namespace cairn::mount
