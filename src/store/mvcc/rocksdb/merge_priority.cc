#include "src/store/mvcc/rocksdb/merge_priority.h"

#include <sys/resource.h>

#include <system_error>
#include <thread>
#include <utility>

namespace cairn::mvcc {
namespace {

// Merges must not slow the loop, but they must progress even if the processors are never idle. The
// lowest priority would give them only 1% then, and files would pile up until each write waits.
constexpr int kMergeNice = 7;

class MergeThreads final : public rocksdb::EnvWrapper {
 public:
  explicit MergeThreads(std::unique_ptr<rocksdb::Env> env) : EnvWrapper(std::move(env)) {
    // EnvWrapper would use the old interface, which hides from our guard why a folder is synced.
    file_system_ = target()->GetFileSystem();
    system_clock_ = target()->GetSystemClock();
  }
  const char* Name() const override { return "MergeThreads"; }

  void Schedule(void (*run)(void*), void* argument, Priority pool, void* tag,
                void (*drop)(void*)) override {
    if (pool != LOW) return target()->Schedule(run, argument, pool, tag, drop);
    target()->Schedule(&Run, new Job{run, drop, argument}, pool, tag, &Drop);
  }

 private:
  struct Job {
    void (*run)(void*);
    void (*drop)(void*);  // may be null
    void* argument;
  };

  static void Run(void* owned) {
    const std::unique_ptr<Job> job(static_cast<Job*>(owned));
    std::thread thread;
    try {
      thread = std::thread(job->run, job->argument);
    } catch (const std::system_error&) {
      return job->run(job->argument);  // the system has no thread left
    }
    thread.join();
  }
  static void Drop(void* owned) {
    const std::unique_ptr<Job> job(static_cast<Job*>(owned));
    if (job->drop != nullptr) job->drop(job->argument);
  }
};

}  // namespace

std::unique_ptr<rocksdb::Env> WithThreadForEachMerge(std::unique_ptr<rocksdb::Env> env) {
  return std::make_unique<MergeThreads>(std::move(env));
}

// On Linux this lowers the calling thread only. If it fails, merges still work.
void YieldToLoop() { (void)setpriority(PRIO_PROCESS, 0, kMergeNice); }

}  // namespace cairn::mvcc
