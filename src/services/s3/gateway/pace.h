// Pace: keeps a body's share of the memory close to what it uses. A body is admitted with enough for
// a fast sender. A slow one gives the rest back, so it keeps nobody else waiting.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <optional>

#include "src/env/timer.h"
#include "src/services/s3/gateway/transfers.h"
#include "src/services/s3/protocol/errors.h"

namespace cairn::s3 {

class Pace {
 public:
  // Returns the bytes that the body keeps in memory. Nothing: it is not waiting for its sender.
  using Held = absl::AnyInvocable<std::optional<size_t>()>;

  // `ticket` has just been admitted, and must outlive this object.
  Pace(env::Executor& executor, Transfers::Ticket& ticket, Held held);

  // `kept` is the part of the body that stays in memory until its end. Waiting would not free that,
  // so a large one is refused if too many bodies have taken their shares back.
  MaybeError OnReceived(size_t bytes, size_t kept);

 private:
  void PollLater();

  env::Executor& executor_;
  Transfers::Ticket& ticket_;
  const size_t admitted_bytes_;
  Held held_;
  size_t received_ = 0;  // since the last poll
  env::Timer timer_{executor_};
};

}  // namespace cairn::s3
