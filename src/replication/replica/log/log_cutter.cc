#include "src/replication/replica/log/log_cutter.h"

#include <algorithm>

#include "src/base/check.h"
#include "src/base/log.h"
#include "src/base/mutation.h"

namespace cairn::replica {

void LogCutter::Hold(std::optional<LogIndex> index) {
  if (index == asked_hold_) return;  // or whoever asks again and again would escape the limit
  held_at_ = asked_hold_ = index;
  own_before_hold_ = wal_.WrittenBytes(options_.group);
  all_before_hold_ = wal_.stats().bytes_written;
}

void LogCutter::Cut() {
  const LogIndex old = HoldingBack();
  if (std::max(flushed_, machine_.durable().index) < std::min(old, machine_.applied().index)) {
    flushed_ = machine_.applied().index;
    machine_.Flush();
  }
  const LogIndex worthwhile = last_cut_ + (old == LogIndex() ? options_.least_cut_entries : 1);
  if (machine_.applied().index < worthwhile && !held_at_) return;
  LimitHold();
  const raft::NodeStatus status = node_.status();
  LogIndex upto = machine_.durable().index;
  if (MUTATION("log-cut-ahead")) upto = machine_.applied().index;
  if (held_at_) upto = std::min(upto, *held_at_);
  LogIndex least = std::min(upto, KeptForOthers(status));
  if (const auto behind = options_.max_entries_behind; behind && upto.value > *behind) {
    least = std::max(least, LogIndex(upto.value - *behind));
  }
  upto = std::max(least, std::min(upto, status.everywhere));
  if (upto < worthwhile) return;
  const std::optional<Term> term = node_.TermAt(upto);
  CHECK(term.has_value(), "the log holds everything above its last cut");
  CutAt({*term, upto});
}

// The last of the entries that keep a very old segment, and with it all that other groups have
// written since. 0: there are none. The age differs by group, so that not all flush at once.
LogIndex LogCutter::HoldingBack() const {
  constexpr uint64_t kSteps = 64;
  const uint64_t most = options_.max_log_ahead_bytes;
  const uint64_t earlier = most / 2 / kSteps * (options_.group.value % kSteps);
  const wal::Reach reach = wal_.ReachOf(options_.group);
  return reach.bytes > most - earlier ? reach.oldest_until : LogIndex();
}

void LogCutter::CutThrough(LogIndex index) {
  LogIndex upto = machine_.durable().index;
  if (held_at_) upto = std::max(index, std::min(upto, *held_at_));
  CutAt({*node_.TermAt(upto), upto});
}

void LogCutter::CutAt(raft::EntryId upto) {
  wal_.Cut(options_.group, upto);
  node_.Compact(upto.index);
  last_cut_ = std::max(last_cut_, upto.index);
}

// Below this, a snapshot is cheaper for a member that lacks the entries. The writes of other groups
// count too, because these entries keep them on the disk. Assumes that all entries have one size.
LogIndex LogCutter::KeptForOthers(const raft::NodeStatus& status) const {
  const uint64_t most =
      std::min(options_.max_log_behind_bytes,
               std::max(options_.least_log_behind_bytes, machine_.snapshot_bytes()));
  const uint64_t retained = wal_.ReachOf(options_.group).bytes;
  if (retained <= most) return LogIndex(0);
  const double part = static_cast<double>(most) / static_cast<double>(retained);
  const auto entries = static_cast<double>(status.last_index.value - last_cut_.value);
  return LogIndex(status.last_index.value - static_cast<uint64_t>(part * entries));
}

// A member that fetches slowly, or starts over again and again, must not fill this one's disk.
// Other groups may write much more meanwhile, or a busy one would spoil every fetch of this one.
// Only writes since the hold began count: the oldest segment may be full of entries that are cut.
void LogCutter::LimitHold() {
  if (!held_at_) return;
  constexpr uint64_t kLogsAheadForOthers = 16;
  const uint64_t most = std::max(options_.max_log_behind_bytes, 2 * machine_.snapshot_bytes());
  const uint64_t own = std::min(wal_.RetainedBytes(options_.group),
                                wal_.WrittenBytes(options_.group) - own_before_hold_);
  const uint64_t of_all =
      std::min(wal_.ReachOf(options_.group).bytes, wal_.stats().bytes_written - all_before_hold_);
  const bool all_fit =
      of_all <= most || (of_all - most) / kLogsAheadForOthers <= options_.max_log_ahead_bytes;
  if (own <= most && all_fit) return;
  log::Warn(
      "the log is no longer kept for a member that fetches a snapshot: it has grown too large",
      {{"index", *held_at_},
       {"retained_bytes", wal_.stats().retained_bytes},
       {"group", options_.group.value}});
  held_at_.reset();
}

}  // namespace cairn::replica
