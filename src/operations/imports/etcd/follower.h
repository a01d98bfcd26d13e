// Follower: watches all keys of etcd, and gives the changes to a Replay. It also keeps asking how
// far etcd is, what it has compacted, and whether it is frozen.
//
// Losing etcd is no error, and never means that etcd has ended. The follower keeps trying.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "src/base/status.h"
#include "src/operations/imports/etcd/replay.h"
#include "src/operations/imports/etcd/source.h"
#include "src/services/frontend/client/client.h"

namespace cairn::etcd::migration {

class Follower {
 public:
  // All outlive it.
  Follower(client::Dialer& dialer, const Source& source, Replay& replay)
      : dialer_(dialer), source_(source), replay_(replay) {}

  // Call this between the turns of the loop. An error is the replay's, and is final.
  Status Step();

  // By how many revisions etcd was ahead when it last answered, or why it does not answer. No
  // value: neither is known yet.
  const std::optional<Result<int64_t>>& lag() const { return lag_; }
  // Since when etcd is known to be frozen.
  std::optional<env::Time> frozen_since() const { return frozen_since_; }

 private:
  void Watch();
  void OnEvents(std::string_view message);
  void AskForAlarms();
  void AskForRevision();
  void Lose(const Status& why);
  env::Time now() const { return dialer_.env().executor.Now(); }

  client::Dialer& dialer_;
  const Source& source_;
  Replay& replay_;
  Status failure_;
  std::optional<Result<int64_t>> lag_;
  std::optional<env::Time> frozen_since_;
  env::Time next_question_;  // Never: one is under way
  mvcc::Revision watched_;   // the last event of this watch
  bool lost_ = false;        // the client must go, and its events no longer count
  std::optional<client::Client> client_;
};

}  // namespace cairn::etcd::migration
