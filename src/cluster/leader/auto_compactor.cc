#include "src/cluster/leader/auto_compactor.h"

#include <algorithm>
#include <string>
#include <utility>

#include "src/base/check.h"
#include "src/base/log.h"
#include "src/store/command/compaction.h"

namespace cairn::leader {
namespace {

constexpr env::Duration kRevisionInterval = env::seconds(300);
constexpr env::Duration kLongestPause = env::seconds(3600);
constexpr int64_t kNotesAPause = 10;
constexpr env::Duration kTimeout = env::seconds(10);

env::Duration Pause(env::Duration period) { return std::min(period, kLongestPause); }

env::Duration IntervalOf(const AutoCompaction& options) {
  if (options.keep_revisions > 0) return kRevisionInterval;
  // At least 1 ms. With a period of a few nanoseconds this would be 0, and the timer would run
  // without end.
  return std::max(Pause(options.period) / kNotesAPause, env::Duration(env::milliseconds(1)));
}

}  // namespace

AutoCompactor::AutoCompactor(env::Executor& executor, replica::Replica& replica,
                             const mvcc::Store& store, NodeId self, AutoCompaction options)
    : executor_(executor),
      replica_(replica),
      store_(store),
      self_(self),
      options_(options),
      interval_(IntervalOf(options)),
      last_success_(executor.Now()),
      pause_(options.period) {
  CHECK(options_.on());
  Note();
  Wait();
}

void AutoCompactor::Wait() {
  timer_.After(interval_, [this] { OnTimer(); });
}

// Keeps as many revisions as there are checks in a period, so that the first one is a period old.
void AutoCompactor::Note() {
  if (options_.keep_revisions > 0) return;
  noted_.push_back(Revision());
  const auto most = static_cast<size_t>(options_.period / interval_) + 1;
  if (noted_.size() > most) noted_.pop_front();
}

void AutoCompactor::OnTimer() {
  if (replica_.leader() == self_) {
    if (const int64_t revision = Due(); revision > 0) return Compact(revision);
  }
  Note();
  Wait();
}

int64_t AutoCompactor::Due() const {
  int64_t revision = 0;
  if (options_.keep_revisions > 0) {
    revision = Revision() - options_.keep_revisions;
  } else if (executor_.Now() - last_success_ >= pause_) {
    revision = noted_.front();
  }
  return revision == last_revision_ ? 0 : revision;
}

void AutoCompactor::Compact(int64_t revision) {
  log::Info("starting automatic compaction", {{"revision", revision}});
  const std::string command = command::CompactionCommand(revision);
  auto done = lifetime_.Guard([this, revision](const Result<std::string>& reply) {
    OnCompacted(revision, reply.status());
  });
  const env::Time deadline = executor_.Now() + kTimeout;
  if (log_ != nullptr) return log_->ProposeDuty(command, deadline, std::move(done));
  replica_.Propose(command, deadline, std::move(done));
}

void AutoCompactor::OnCompacted(int64_t revision, const Status& status) {
  // If another compaction has gone as far or further, that counts as success.
  if (status.ok() || store_.compacted_revision() >= revision) {
    last_revision_ = revision;
    last_success_ = executor_.Now();
    pause_ = Pause(options_.period);
  } else {
    log::Warn("automatic compaction failed; will retry",
              {{"revision", revision}, {"error", status}});
  }
  Note();
  Wait();
}

}  // namespace cairn::leader
