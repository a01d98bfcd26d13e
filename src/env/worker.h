// OnWorker: runs work on another thread, and brings its result back to the loop.
#pragma once

#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "src/env/routine.h"

namespace cairn::env {

// Runs `work` on `worker`, and gives its result to `done` on the loop. `worker` is a Worker, or has
// the same Run. A shared worker may outlive the caller; then guard `done` with a Lifetime.
template <class Work, class Done>
void OnWorker(auto& worker, Work work, Done done) {
  const auto result = std::make_shared<std::optional<std::invoke_result_t<Work&>>>();
  worker.Run([result, job = std::move(work)]() mutable { result->emplace(job()); },
             [result, then = std::move(done)]() mutable { then(std::move(**result)); });
}

// The result of `work`, which runs on `worker`. Cancelling the routine does not stop the work. So it
// must not refer to the routine's variables, and the worker must end before what it uses.
template <class Work>
auto OnWorker(Worker& worker, Work&& work) {
  Future<std::invoke_result_t<Work&>> result;
  OnWorker(worker, std::forward<Work>(work), result.Setter());
  return result;
}

}  // namespace cairn::env
