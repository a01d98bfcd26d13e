#include "src/replication/replica/write_window.h"

#include <algorithm>
#include <utility>

#include "src/base/mutation.h"

namespace cairn::replica {
namespace {

// The window for commits that take up to kQuickCommit. Smaller ones cost rate and gain little.
constexpr WriteWindow::Size kLeastWindow{.entries = 96, .bytes = 144 << 10};
constexpr env::Duration kQuickCommit = env::milliseconds(1);
// A large window makes commits slower itself. So they are timed anew this often, beginning with some
// in the least window.
constexpr env::Duration kQuickestRemembered = env::seconds(10);
constexpr int kFirstCommits = 8;
// If the disk becomes slow, the window follows at once. Only in part, or it would feed its own growth.
constexpr int kPartOfLatest = 8;
constexpr env::Duration kLongestGap = env::milliseconds(200);

}  // namespace

WriteWindow::Size WriteWindow::size() const {
  if (MUTATION("window-limits-rate")) return kLeastWindow;
  const env::Duration quickest = commits_ < kFirstCommits ? kQuickCommit : quickest_;
  const env::Duration commit = std::max({kQuickCommit, quickest, latest_ / kPartOfLatest});
  const auto grown = [commit](uint64_t least) {
    return static_cast<uint64_t>(static_cast<int64_t>(least) * commit / kQuickCommit);
  };
  return {grown(kLeastWindow.entries), grown(kLeastWindow.bytes)};
}

void WriteWindow::Watch(raft::EntryId last, LogIndex committed, env::Time now) {
  // After a pause of the window, nobody knows when the probe was committed.
  if (now - std::exchange(watched_, now) > kLongestGap) probe_.reset();
  if (now >= forget_at_) {
    forget_at_ = now + kQuickestRemembered;
    commits_ = 0;
    probe_.reset();
  }
  if (probe_ && probe_->id.term != last.term) probe_.reset();
  if (probe_ && probe_->id.index <= committed) {
    latest_ = now - probe_->appended;
    quickest_ = commits_ == 0 ? latest_ : std::min(quickest_, latest_);
    commits_ = std::min(commits_ + 1, kFirstCommits);
    probe_.reset();
  }
  if (!probe_ && last != last_ && last.index > committed) probe_ = Probe{last, now};
  last_ = last;
}

}  // namespace cairn::replica
