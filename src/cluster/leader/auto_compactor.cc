#include "src/cluster/leader/auto_compactor.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/check.h"
#include "src/base/log.h"
#include "src/cluster/background/proposal.h"
#include "src/store/command/compaction.h"
#include "src/store/mvcc/skips.h"

namespace cairn::leader {
namespace {

constexpr env::Duration kRevisionInterval = env::seconds(300);
constexpr env::Duration kLongestPause = env::seconds(3600);
constexpr int64_t kNotesAPause = 10;
constexpr env::Duration kTimeout = env::seconds(10);
constexpr env::Duration kLongestCompactorTick = env::seconds(10);

env::Duration Pause(env::Duration period) { return std::min(period, kLongestPause); }

env::Duration IntervalOf(const AutoCompaction& options) {
  if (options.keep_revisions > 0) return kRevisionInterval;
  // At least 1 ms. With a period of a few nanoseconds this would be 0, and the timer would run
  // without end.
  return std::max(Pause(options.period) / kNotesAPause, env::Duration(env::milliseconds(1)));
}

}  // namespace

AutoCompactor::AutoCompactor(env::Executor& executor, replica::Replica& replica,
                             const mvcc::Store& store, std::string store_name, NodeId self,
                             AutoCompaction options)
    : executor_(executor),
      replica_(replica),
      store_(store),
      self_(self),
      options_(options),
      interval_(IntervalOf(options)),
      tick_(background::TickDividing(interval_, kLongestCompactorTick)),
      last_success_(executor.Now()),
      pause_(options.period),
      runner_(executor, std::move(store_name), tick_),
      job_(runner_, "compact old revisions", "compactions",
           std::bind_front(&AutoCompactor::CompactIfDue, this)) {
  CHECK(options_.on());
  job_.PauseFor(interval_ / tick_ * tick_);
  Note();
}

// Keeps as many revisions as there are checks in a period, so that the first one is a period old.
void AutoCompactor::Note() {
  if (options_.keep_revisions > 0) return;
  noted_.push_back(Revision());
  const auto most = static_cast<size_t>(options_.period / interval_) + 1;
  if (noted_.size() > most) noted_.pop_front();
}

env::Routine<Status> AutoCompactor::CompactIfDue(background::Job& job) {
  job.PauseFor(interval_ / tick_ * tick_);
  const env::Time began = executor_.Now();
  const int64_t revision = replica_.leader() == self_ ? Due() : 0;
  Note();
  if (revision <= 0) co_return OkStatus();
  log::Info("starting automatic compaction", {{"revision", revision}});
  const std::string command = command::CompactionCommand(revision);
  const env::Future<Status> applied;
  if (log_ != nullptr) {
    log_->ProposeDuty(command, began + kTimeout, background::StatusSetter(applied));
  } else {
    replica_.Propose(command, began + kTimeout, background::StatusSetter(applied));
  }
  const Status status = co_await applied;
  // If another compaction has gone as far or further, that counts as success.
  if (!status.ok() && store_.compacted_revision() < revision) co_return status;
  last_revision_ = revision;
  last_success_ = began;
  pause_ = Pause(options_.period);
  co_return OkStatus();
}

int64_t AutoCompactor::Due() const {
  int64_t revision = 0;
  if (options_.keep_revisions > 0) {
    revision = Revision() - options_.keep_revisions;
    // Skipped revisions do not count. Otherwise all history before a restore would go at once.
    const std::vector<mvcc::Skip> skips =
        mvcc::DecodeSkips(store_.System(mvcc::kSkipsRecord).value_or(""));
    for (auto skip = skips.rbegin(); skip != skips.rend() && revision < skip->to; ++skip)
      revision -= skip->to - skip->from;
  } else if (executor_.Now() - last_success_ >= pause_) {
    revision = noted_.front();
  }
  return revision == last_revision_ ? 0 : revision;
}

}  // namespace cairn::leader
