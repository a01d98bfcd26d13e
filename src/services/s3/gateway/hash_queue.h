// Threads for the hashes of large bodies. MD5 alone would take most of the data loop.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "src/base/lifetime.h"
#include "src/env/routine.h"

namespace cairn::s3 {

class HashWorkers {
 public:
  HashWorkers(env::Executor& executor, size_t count);

 private:
  friend class HashQueue;
  struct Slot {
    std::unique_ptr<env::Worker> worker;  // made when it is first needed
    size_t queued_bytes = 0;
  };
  Slot& LeastBusy();

  env::Executor& executor_;
  std::vector<Slot> slots_;
};

// The jobs of one body. They run in order, and never two at once.
class HashQueue {
 public:
  // `on_progress` runs on the loop after each job, unless the queue is destroyed.
  explicit HashQueue(HashWorkers& workers, env::Task on_progress = nullptr);

  // `work` hashes this many bytes. It may outlive the queue, so it must own all that it uses.
  void Run(size_t bytes, env::Task work);
  // For a routine, in place of `on_progress`.
  env::Future<> OneEnded();
  size_t queued_bytes() const { return queued_bytes_; }
  bool idle() const { return jobs_ == 0; }

 private:
  HashWorkers& workers_;
  env::Task on_progress_;
  env::Task waiter_;  // may destroy the queue
  HashWorkers::Slot* slot_ = nullptr;
  size_t jobs_ = 0;
  size_t queued_bytes_ = 0;
  Lifetime lifetime_;
};

}  // namespace cairn::s3
