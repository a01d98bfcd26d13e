// etcdserverpb.Watch: connects clients' streams with the member's WatchHub.
//
// Events go from the hub directly into the connection's output buffer. The buffer is limited. If a
// client does not read, its stream pauses, and continues from the store once the buffer is sent.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "src/env/executor.h"
#include "src/net/http/server.h"
#include "src/services/etcd/api/budgets.h"
#include "src/services/etcd/api/calls/callers.h"
#include "src/services/etcd/api/calls/methods.h"
#include "src/services/etcd/api/calls/open_streams.h"
#include "src/services/etcd/api/leader_loss.h"
#include "src/services/etcd/api/limits.h"
#include "src/services/etcd/api/read_failures.h"
#include "src/services/etcd/api/this_member.h"
#include "src/services/etcd/api/watch/waiting_watches.h"
#include "src/services/etcd/api/watch/watch_responses.h"
#include "src/services/frontend/catch_up.h"
#include "src/store/mvcc/store.h"
#include "src/store/mvcc/watch/watch_hub.h"

namespace cairn::etcd {

class WatchService {
 public:
  // Registers the method with the server. The hub must outlive the server and therefore the
  // streams.
  //
  // `max_message_bytes`: the largest message that the server can always send.
  WatchService(Methods& methods, const Callers& callers, env::Executor& executor,
               mvcc::Store& store, mvcc::WatchHub& hub, const ThisMember& member,
               const ReadFailures& failures, const frontend::CatchUp& catch_up,
               size_t max_message_bytes, const Limits& limits, Budgets& budgets);
  WatchService(const WatchService&) = delete;
  WatchService& operator=(const WatchService&) = delete;
  ~WatchService();

  // Call this when the replica's leader or health changes. A member that has stopped ends all
  // streams. If there has been no leader for a while, it ends the streams whose clients require one
  // (`hasleader`).
  void OnReplicaChanged();
  // Call this after each change of users and roles. It ends the watches whose users may no longer
  // read their keys.
  void OnPermissionsChanged() {
    judged_ = 0;
    judge_.Request();
  }
  // Ends all streams before the process exits, so that clients immediately go to another member.
  void EndAll(const Status& why);

 private:
  class Stream;
  using Streams = OpenStreams<WatchService, Stream>;

  std::unique_ptr<http::StreamHandler> Watch(const http::CallInfo& info, http::StreamCall call);
  // For the memory of watches. False: all of it is in use.
  bool TakeMemory(size_t bytes);
  void GiveMemory(size_t bytes) { watch_bytes_ -= bytes; }
  void JudgeStreams();

  const Callers& callers_;
  env::Executor& executor_;
  mvcc::Store& store_;
  mvcc::WatchHub& hub_;
  const ThisMember& member_;
  const ReadFailures& failures_;
  const size_t max_message_bytes_;
  const Limits& limits_;
  WatchResponses responses_;
  std::shared_ptr<Streams> streams_;
  LeaderLoss leader_loss_;
  WaitingWatches waiting_;
  std::atomic<size_t>& watch_bytes_;  // memory of all watches
  uint64_t judged_ = 0;               // the last stream that JudgeStreams has dealt with; 0: all
  env::TurnTask judge_;
};

}  // namespace cairn::etcd
