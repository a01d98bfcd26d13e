#include "src/env/posix/worker.h"

#include <sys/resource.h>

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <list>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "src/env/posix/thread.h"

namespace cairn::env::posix {

class ThreadPool {
 public:
  struct Job {
    Task work;
    Task done;
  };
  // One worker's. It is in ready_ exactly when it has jobs and none of its own runs.
  struct Queue {
    Executor& executor;
    std::list<Job> jobs = {};  // guarded by mutex_
    bool running = false;      // guarded by mutex_
    // Shared with tasks posted to the loop, which may run after the worker is destroyed.
    const std::shared_ptr<bool> closed = std::make_shared<bool>(false);
  };

  ThreadPool(std::string_view name, Priority priority)
      : name_(name), background_(priority == Priority::kBackground) {
    AddThread();
  }
  ThreadPool(const ThreadPool&) = delete;
  ThreadPool& operator=(const ThreadPool&) = delete;

  ~ThreadPool() {
    {
      const std::lock_guard lock(mutex_);
      stop_ = true;
    }
    wake_.notify_all();
    for (std::thread& thread : threads_) thread.join();
  }

  void Add(Queue& queue, Job job) {
    std::unique_lock lock(mutex_);
    queue.jobs.push_back(std::move(job));
    if (queue.running || queue.jobs.size() > 1) return;
    ready_.push_back(&queue);
    const bool all_busy = running_ + ready_.size() > threads_.size();
    const size_t most = background_ ? WorkerPools::kMostBackground : WorkerPools::kMostOrdinary;
    if (all_busy && threads_.size() < most) AddThread();
    lock.unlock();
    wake_.notify_one();
  }

  void Close(Queue& queue) {
    *queue.closed = true;
    std::unique_lock lock(mutex_);
    std::list<Job> dropped = std::exchange(queue.jobs, {});
    std::erase(ready_, &queue);
    lock.unlock();
    dropped.clear();
    lock.lock();
    finished_.wait(lock, [&queue] { return !queue.running; });
  }

 private:
  void AddThread() {
    threads_.push_back(StartThread(name_, [this] { Main(); }));
  }

  void Main() {
    // Ignore errors, because the worker also works at normal priority.
    if (background_) (void)setpriority(PRIO_PROCESS, 0, background_nice_);
    std::unique_lock lock(mutex_);
    while (true) {
      wake_.wait(lock, [this] { return stop_ || !ready_.empty(); });
      if (stop_) return;
      Queue& queue = *ready_.front();
      ready_.pop_front();
      Job job = std::move(queue.jobs.front());
      queue.jobs.pop_front();
      queue.running = true;
      ++running_;
      lock.unlock();
      job.work();
      // Also returns the job to the loop, so that what it holds is destroyed on the thread that
      // created it.
      queue.executor.Post([closed = queue.closed, back = std::move(job)]() mutable {
        if (!*closed && back.done) back.done();
      });
      lock.lock();
      queue.running = false;
      --running_;
      if (!queue.jobs.empty()) ready_.push_back(&queue);
      finished_.notify_all();
    }
  }

  const std::string name_;
  const bool background_;
  // Above that of the other threads, also under `nice`, until the kernel caps it at 19. A negative
  // value is meant for serving clients, so these threads gain nothing from it.
  const int background_nice_ = std::max(getpriority(PRIO_PROCESS, 0), 0) + 10;
  std::vector<std::thread> threads_;  // grows under mutex_, because lanes add jobs too
  std::mutex mutex_;
  std::condition_variable wake_;      // the threads wait for it
  std::condition_variable finished_;  // the loops wait for it
  std::deque<Queue*> ready_;          // guarded by mutex_
  size_t running_ = 0;                // guarded by mutex_
  bool stop_ = false;                 // guarded by mutex_
};

namespace {

class PooledWorker final : public Worker {
 public:
  PooledWorker(std::shared_ptr<ThreadPool> pool, Executor& executor)
      : pool_(std::move(pool)), queue_{executor} {}
  PooledWorker(const PooledWorker&) = delete;
  PooledWorker& operator=(const PooledWorker&) = delete;
  ~PooledWorker() override { pool_->Close(queue_); }

  void Run(Task work, Task done) override {
    pool_->Add(queue_, {std::move(work), std::move(done)});
  }

 private:
  const std::shared_ptr<ThreadPool> pool_;
  ThreadPool::Queue queue_;
};

}  // namespace

std::unique_ptr<Worker> WorkerPools::NewWorker(Executor& executor, std::string_view name,
                                               Priority priority) {
  const auto pools = pools_.Lock();
  std::weak_ptr<ThreadPool>& known = (*pools)[{std::string(name), priority}];
  std::shared_ptr<ThreadPool> pool = known.lock();
  if (pool == nullptr) known = pool = std::make_shared<ThreadPool>(name, priority);
  return std::make_unique<PooledWorker>(std::move(pool), executor);
}

}  // namespace cairn::env::posix
