// Runs the work on a folder for a caller that is no routine itself.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "src/env/routine.h"

namespace cairn::datadir {

// `done` runs once, in a later turn. By then the routine is destroyed, and so are the locks among its
// parameters. Destroying the returned object cancels the work.
template <class T, class Done>
[[nodiscard]] std::shared_ptr<void> StartWork(env::Executor& executor, env::Routine<T> routine,
                                              Done done) {
  struct Work {
    std::optional<env::Routine<T>> routine;
    Done done;
  };
  const auto work = std::make_shared<Work>(Work{std::move(routine), std::move(done)});
  work->routine->Start([&executor, weak = std::weak_ptr(work)] {
    executor.Post([weak] {
      const auto ended = weak.lock();
      if (ended == nullptr) return;
      T result = ended->routine->result();
      ended->routine.reset();
      ended->done(std::move(result));
    });
  });
  return work;
}

}  // namespace cairn::datadir
