#include "src/services/s3/gateway/pace.h"

#include <algorithm>
#include <utility>

namespace cairn::s3 {
namespace {

constexpr env::Duration kPaceInterval = env::milliseconds(100);

}  // namespace

Pace::Pace(env::Executor& executor, Transfers::Ticket& ticket, Held held)
    : executor_(executor),
      ticket_(ticket),
      admitted_bytes_(ticket.bytes()),
      held_(std::move(held)) {
  PollLater();
}

MaybeError Pace::OnReceived(size_t bytes, size_t kept) {
  received_ += bytes;
  if (kept <= kSmallBodyBytes) return std::nullopt;
  if (kept > ticket_.bytes()) ticket_.Resize(std::min(admitted_bytes_, kept));
  if (!ticket_.MaybeRefuse()) return std::nullopt;
  return Error{ErrorCode::kSlowDown,
               "this member has no memory for the rest of the body; try again"};
}

// The next interval is likely to bring as much as the last.
void Pace::PollLater() {
  timer_.After(kPaceInterval, [this] {
    const size_t received = std::exchange(received_, 0);
    if (const std::optional<size_t> held = held_()) {
      ticket_.Resize(std::min(admitted_bytes_, *held + received));
    } else if (received > ticket_.bytes()) {
      ticket_.Resize(std::min(admitted_bytes_, received));
    }
    PollLater();
  });
}

}  // namespace cairn::s3
