#include "src/replication/replica/log/disk_watch.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"

namespace cairn::replica {
namespace {

// The state machine's disk counts as stalled when it has made nothing durable for this long though
// committed entries wait for that. On a busy machine, a flush of a full window (32 MiB) takes about
// a second, and may wait two more for a merge of the files. But one request may delete a quarter of
// the memory, which is one window.
constexpr env::Duration kStateStallAfter = env::seconds(60);

}  // namespace

env::Duration DiskWatch::LogAgeAt(uint64_t tick) const {
  uint64_t oldest = tick;
  for (size_t i = 0; i < writes_begun_.size() && oldest == tick; ++i) {
    oldest = std::min(oldest, writes_begun_[i]);
  }
  return (tick - oldest) * ticks_.length();
}

env::Duration DiskWatch::StateAge(bool entries_wait) {
  // (A state that is damaged is never written.)
  const bool waiting = entries_wait && machine_.overloaded() && options_.damage.ok();
  const LogIndex durable = machine_.durable().index;
  if (!waiting || durable != state_durable_) state_moved_ = ticks_.count();
  state_durable_ = durable;
  return (ticks_.count() - state_moved_) * ticks_.length();
}

std::optional<bool> DiskWatch::Poll(bool entries_wait) {
  const env::Duration log_age = LogAgeAt(ticks_.count());
  const env::Duration earlier_age = LogAgeAt(std::exchange(last_poll_, ticks_.count()));
  const env::Duration state_age = StateAge(entries_wait);
  // A pause of the process adds up to a heartbeat to the ticks, and a heartbeat may be longer than
  // the limit. So the write must have been slow at the previous poll already.
  const bool log_stalled =
      log_age >= options_.disk_stall_after && earlier_age >= options_.disk_stall_after / 2;
  const bool stalled =
      (log_stalled || state_age >= kStateStallAfter) && !MUTATION("disk-stall-ignored");
  if (stalled == stalled_) return std::nullopt;
  stalled_ = stalled;
  if (stalled) {
    log::Warn("the disk takes no writes: this member does not lead until it does again",
              {{"member", options_.self},
               {"disk-of", log_stalled ? "log" : "state"},
               {"write_ms", (log_stalled ? log_age : state_age) / env::milliseconds(1)},
               {"group", options_.group.value}});
  } else {
    log::Warn("the disk takes writes again",
              {{"member", options_.self}, {"group", options_.group.value}});
  }
  return stalled;
}

}  // namespace cairn::replica
