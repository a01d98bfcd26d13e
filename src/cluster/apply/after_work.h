// For an applier that passes a command on, and has more to do once that is complete.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "src/cluster/apply/context.h"

namespace cairn::apply {

// `reply` is what the next applier has returned. Calls `finish(context, final reply)` in the
// command's last slice, which may be this one. Its result is the entry's.
template <class Finish>
Result<std::string> AfterWork(Context& context, Result<std::string> reply, Finish finish) {
  struct Rest final : LongWork {
    Rest(std::unique_ptr<LongWork> first, Finish second)
        : work(std::move(first)), then(std::move(second)) {}
    replica::StateMachine::Reply Go(Context& later) override {
      replica::StateMachine::Reply result = work->Go(later);
      if (!result.has_value()) return std::nullopt;
      return then(later, *std::move(result));
    }
    std::unique_ptr<LongWork> work;
    Finish then;
  };
  if (context.rest == nullptr) return finish(context, std::move(reply));
  context.rest = std::make_unique<Rest>(std::move(context.rest), std::move(finish));
  return reply;
}

}  // namespace cairn::apply
