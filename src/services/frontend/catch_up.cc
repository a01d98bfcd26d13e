#include "src/services/frontend/catch_up.h"

namespace cairn::frontend {
namespace {

constexpr env::Duration kCatchUpRetry = env::milliseconds(100);
// How long to wait for a leader, in election timeouts.
constexpr int kElections = 2;

}  // namespace

CatchUp::CatchUp(const Source& source)
    : source_(source),
      // Use NowExact, because the turn may have started before the files were opened.
      began_(source.executor.NowExact()),
      known_(source.replica.status().commit_index) {
  Ask();
}

void CatchUp::Ask() {
  // Use no deadline. Each new question requires a later index, so a member that stays behind would
  // never get an answer.
  source_.replica.ReadIndex(env::Time::Never(), [this](const Status& status) {
    done_ = status.ok();
    if (done_) return;
    retry_.After(kCatchUpRetry, [this] { Ask(); });
  });
}

bool CatchUp::AloneAndDone() const {
  return !source_.has_leader() &&
         source_.executor.Now() >= began_ + kElections * source_.election_timeout &&
         source_.state.applied().index >= known_;
}

}  // namespace cairn::frontend
