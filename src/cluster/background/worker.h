// Work on another thread that has a result. Cancelling a routine does not stop that work, so destroy
// the worker before what the work uses.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <utility>

#include "src/base/status.h"
#include "src/env/routine.h"

namespace cairn::background {

// `done` gets the result on the loop.
void OnWorker(env::Worker& worker, absl::AnyInvocable<Status()> work, auto done) {
  const auto outcome = std::make_shared<Status>();
  worker.Run([outcome, job = std::move(work)]() mutable { *outcome = job(); },
             [outcome, then = std::move(done)]() mutable { then(*outcome); });
}

inline env::Future<Status> OnWorker(env::Worker& worker, absl::AnyInvocable<Status()> work) {
  env::Future<Status> ended;
  OnWorker(worker, std::move(work), ended.Setter());
  return ended;
}

}  // namespace cairn::background
