// Mailbox: the way from any thread to an executor's thread, and back to callers that wait.
//
// Waking a thread costs more than replicating a command. So tasks cross in batches. The executor is
// woken once for each batch, and wakes a batch's callers together at the end of a turn.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "src/env/executor.h"
#include "src/env/posix/event_count.h"

namespace cairn::library {

class Mailbox {
 public:
  explicit Mailbox(env::Executor& executor) : executor_(executor) {}

  // Tasks run in order, never inside the call. False: the mailbox is closed.
  bool Send(env::Task task) { return Add(std::move(task), /*last=*/false) != nullptr; }
  // Sends one last task.
  void Close(env::Task task) { Add(std::move(task), /*last=*/true); }

  // Sends `begin`, and waits until the function that it gets is called on the executor's thread.
  // nullopt: the mailbox is closed.
  template <class T, class Begin>
  std::optional<T> Await(Begin begin) {
    std::optional<T> answer;
    std::atomic<bool> answered = false;
    const auto task = [&] {
      // The caller may return as soon as it has its answer, and `begin` ends with it.
      Begin own = std::move(begin);
      own([this, to = &answer, done = &answered, batch = running_](T value) {
        WakeAtTurnEnd(batch);
        *to = std::move(value);
        *done = true;
      });
    };
    const std::shared_ptr<Batch> batch = Add(task, /*last=*/false);
    if (batch == nullptr) return std::nullopt;
    batch->answers.Await(answered);
    return answer;
  }

 private:
  struct Batch {
    std::vector<env::Task> tasks;
    env::posix::EventCount answers;
    bool waking = false;
  };

  std::shared_ptr<Batch> Add(env::Task task, bool last) {
    std::unique_lock lock(mutex_);
    if (closed_) return nullptr;
    closed_ = last;
    const bool first = filling_ == nullptr;
    if (first) filling_ = std::make_shared<Batch>();
    std::shared_ptr<Batch> batch = filling_;
    batch->tasks.push_back(std::move(task));
    lock.unlock();  // the woken thread may take this one's core
    if (first) executor_.Post([this] { RunBatch(); });
    return batch;
  }

  void RunBatch() {
    {
      const std::lock_guard lock(mutex_);
      running_ = std::exchange(filling_, nullptr);
    }
    for (env::Task& task : std::exchange(running_->tasks, {})) task();
  }

  void WakeAtTurnEnd(const std::shared_ptr<Batch>& batch) {
    if (std::exchange(batch->waking, true)) return;
    executor_.AtTurnEnd([batch] {
      batch->waking = false;
      batch->answers.Notify();
    });
  }

  env::Executor& executor_;
  std::shared_ptr<Batch> running_;  // belongs to the executor's thread

  std::mutex mutex_;  // guards the rest
  std::shared_ptr<Batch> filling_;
  bool closed_ = false;
};

}  // namespace cairn::library
