// TroubleLog: logs the states that an operator must know of and that no single part of a member
// sees, such as a lost majority. It warns when one begins and when it ends. While clients are
// refused, it repeats the warning every minute, so that the end of the log always tells the truth.
//
// It only looks at the member, a few times a second. On the way it tells LogNames who the members
// are. Use it on the first group's loop.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "src/base/lifetime.h"
#include "src/cluster/member/host.h"
#include "src/cluster/membership/member.h"
#include "src/env/timer.h"
#include "src/operations/logs/log_names.h"
#include "src/store/alarm/alarms.h"

namespace cairn::logging {

class TroubleLog {
 public:
  struct Options {
    env::Duration election_timeout = env::seconds(1);
    // --initial-cluster, for the names of members that have not published theirs.
    std::vector<membership::Member> listed = {};
    // The share of the space quota that the data takes; 1 is all of it.
    std::function<double()> quota_used = [] { return 0.0; };
  };

  // `host` and `names` outlive it.
  TroubleLog(env::Executor& executor, member::Host& host, LogNames& names, Options options);

 private:
  struct Trouble {
    env::Time began;
    std::string since;  // the same moment, for people
    env::Time next_warning;
    bool told = false;
  };

  void Poll();
  void LearnNames();
  void CheckPeers(const raft::NodeStatus& status);
  void CheckLeader(const raft::NodeStatus& status);
  void CheckSelf();
  void CheckAlarms();
  void AskForCopies();
  void CheckCopies(std::optional<uint32_t> copies);
  void CheckElections();
  void CheckSpace();
  void WarnOfNoLeader(const raft::ConfState& conf) const;

  // A trouble that begins now, and is worth a warning if it lasts for `timeout`.
  Trouble Begin(env::Duration timeout) const;
  // Whether a warning is due. If so, the next one is due in a minute.
  bool TakeWarning(Trouble& trouble) const;
  int64_t SecondsOf(const Trouble& trouble) const;
  size_t Reached(const std::vector<NodeId>& voters) const;
  bool ReachesMajority(const std::vector<NodeId>& voters) const;

  env::Executor& executor_;
  member::Host& host_;
  LogNames& names_;
  const Options options_;
  env::Timer timer_{executor_};
  uint64_t named_version_ = 0;             // of the list of members
  std::map<NodeId, std::string> missing_;  // voters without a connection, and since when
  std::optional<Trouble> no_leader_;
  bool had_majority_ = true;  // at the last poll
  std::optional<Trouble> not_serving_;
  std::map<alarm::Alarm, Trouble> alarms_;
  std::optional<Trouble> one_copy_;
  env::Time one_copy_seen_;  // the last time
  env::Time next_minute_;
  uint64_t leader_changes_ = 0;  // when this minute began
  bool restless_ = false;
  bool nearly_full_ = false;
  Lifetime lifetime_;
};

}  // namespace cairn::logging
