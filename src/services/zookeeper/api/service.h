// Service: what all sessions of this member share while its copy of the store is open.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "src/env/log_limit.h"
#include "src/services/frontend/sliced_work.h"
#include "src/services/zookeeper/api/announcer.h"
#include "src/services/zookeeper/api/child_lists.h"
#include "src/services/zookeeper/api/front_end.h"
#include "src/services/zookeeper/api/reconfig.h"
#include "src/services/zookeeper/api/sweeper.h"
#include "src/services/zookeeper/api/watch_table.h"
#include "src/services/zookeeper/machine/machine.h"

namespace cairn::zookeeper {

// The connection that has a session on this member.
class SessionHolder {
 public:
  // Another connection has the session now, or it has ended.
  virtual void OnSessionLost() = 0;

 protected:
  ~SessionHolder() = default;
};

class Service final : private MachineObserver {
 public:
  // `settings` must outlive the service.
  Service(env::Executor& loop, const Options& settings, Copy own);
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;
  ~Service();

  // Whether the copy may be read.
  bool sound() const;
  // Whether a new client should stay, and not try another member.
  bool serving() const;

  // Call Hold as soon as the entry that opens or attaches the session is applied.
  void Hold(int64_t session, SessionHolder* holder) { holders_[session] = holder; }
  void Release(int64_t session, SessionHolder* holder);
  bool has_sessions() const { return !holders_.empty(); }

  void WarnOfLaterZxid(std::string_view client, int64_t seen);
  void Describe(ServerFacts* facts) const;

  env::Executor& executor;
  const Options& options;
  const Copy copy;
  const std::shared_ptr<frontend::SliceQueue> slices;
  Reader reader;
  ChildLists children{ChildLists::Limits()};
  WatchTable watches;
  Reconfig reconfig;
  bool draining = false;  // no more requests begin
  // Members only to avoid allocations:
  RequestsCommand requests;
  std::string command;

 private:
  void OnSessionMoved(const SessionMove& move) override;
  void OnChanges(const Changes& changes) override;
  void OnOverQuota(std::string_view path) override;

  absl::flat_hash_map<int64_t, SessionHolder*> holders_;
  Announcer announcer_;
  Sweeper sweeper_;
  env::LogLimit quota_warnings_, zxid_warnings_;
};

}  // namespace cairn::zookeeper
