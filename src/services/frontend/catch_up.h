// CatchUp: whether this member has applied everything that clients may have seen before it started.
//
// After a start, the state is that of the last flush, which may be days old on a quiet cluster. The
// log then brings it up to date. Until that is done, a read would go back in time, and a watch
// "from now on" would report old events.
//
// Runs on the executor's thread.
#pragma once

#include "src/base/types.h"
#include "src/env/timer.h"
#include "src/replication/replica/replica.h"

namespace cairn::frontend {

// What a front end reads from: the state of one group, and the replica that keeps it current. All
// of these must outlive the front end.
struct Source {
  env::Executor& executor;
  replica::Replica& replica;
  const replica::StateMachine& state;
  env::Duration election_timeout;

  bool has_leader() const { return replica.leader() != kNobody; }
};

class CatchUp {
 public:
  // Starts to ask the leader. The replica must make no more callbacks when this is destroyed.
  explicit CatchUp(const Source& source);

  // Whether this member has applied everything that was acknowledged anywhere before it started.
  // Without a leader for a while, nobody knows what that is. Then it suffices to have applied what
  // its own log knew to be committed.
  bool done() const { return done_ || AloneAndDone(); }

 private:
  void Ask();
  bool AloneAndDone() const;

  const Source source_;
  const env::Time began_;
  const LogIndex known_;  // committed according to the log at the start
  bool done_ = false;
  env::Timer retry_{source_.executor};
};

}  // namespace cairn::frontend
