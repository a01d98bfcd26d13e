// Transfers: shares the gateway's memory among large bodies. One that does not fit waits for its
// turn, and meanwhile nothing of it is read.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <list>

#include "src/base/memory_pool.h"
#include "src/env/timer.h"

namespace cairn::s3 {

// A body up to this size never waits, and is hashed on the loop.
inline constexpr size_t kSmallBodyBytes = 64 << 10;
// What a streaming body needs to begin. It gets more while few others stream.
inline constexpr size_t kStreamBytes = 128 << 10;

class Transfers {
 public:
  // A place in the queue, and then a share of the memory. Destroying it gives up either.
  class Ticket {
   public:
    explicit Ticket(Transfers& transfers) : transfers_(transfers) {}
    Ticket(const Ticket&) = delete;
    Ticket& operator=(const Ticket&) = delete;
    ~Ticket();

    // Call it once. `done` gets false if the timeout has passed. It may run inside this call.
    void Await(size_t bytes, absl::AnyInvocable<void(bool)> done);
    size_t bytes() const { return bytes_; }
    // Changes an admitted share. Growing never waits, but may make others wait.
    void Resize(size_t bytes);
    // True, which counts as a refusal: the shares exceed twice the memory and the credit.
    bool MaybeRefuse() const;

   private:
    friend class Transfers;
    void EndWait(bool admit);

    Transfers& transfers_;
    size_t bytes_ = 0;
    bool admitted_ = false;
    absl::AnyInvocable<void(bool)> done_;  // set while it is in the queue
    std::list<Ticket*>::iterator place_;
    env::Timer timer_{transfers_.executor_};
  };

  Transfers(env::Executor& executor, size_t memory_bytes, MemoryPool::Share share,
            env::Duration timeout);

  // How many bytes one streaming body may hold now.
  size_t window() const;
  size_t used_bytes() const { return used_bytes_; }

 private:
  size_t limit() const { return memory_bytes_ + share_.credit(); }
  void AdmitWaiting();

  env::Executor& executor_;
  const size_t memory_bytes_;
  const MemoryPool::Share share_;
  const env::Duration timeout_;
  size_t used_bytes_ = 0;
  size_t running_ = 0;
  std::list<Ticket*> waiting_;
  env::TurnTask admit_{executor_, [this] { AdmitWaiting(); }};
};

}  // namespace cairn::s3
