// etcdserverpb.Watch: connects clients' streams with the member's WatchHub.
//
// Events go from the hub directly into the connection's output buffer. The buffer is limited. If a
// client does not read, its stream pauses, and continues from the store once the buffer is sent.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/env/executor.h"
#include "src/etcd/api/budgets.h"
#include "src/etcd/api/callers.h"
#include "src/etcd/api/leader_loss.h"
#include "src/etcd/api/limits.h"
#include "src/etcd/api/methods.h"
#include "src/etcd/api/open_streams.h"
#include "src/etcd/api/read_failures.h"
#include "src/etcd/api/this_member.h"
#include "src/frontend/catch_up.h"
#include "src/http/server.h"
#include "src/mvcc/store.h"
#include "src/mvcc/watch_hub.h"

namespace cairn::etcd {

// Encodes WatchResponses. All streams share one encoder, to share its buffers.
class WatchResponses {
 public:
  explicit WatchResponses(const ThisMember& member) : member_(member) {}

  // A response without events.
  struct Plain {
    int64_t watch_id = 0;
    bool created = false, canceled = false;
    int64_t compact_revision = 0;
    std::string_view cancel_reason = {};
  };
  std::string Encode(int64_t revision, const Plain& response) const;
  // Encodes some events of a watch. The pieces are valid until the next call. `more`: the response
  // is a fragment, and others follow.
  std::span<const std::string_view> Encode(const mvcc::WatchEvents& events, size_t begin,
                                           size_t end, bool more);
  // Returns the end of the events, starting at `begin`, that fit into a message of `limit` bytes.
  // It always includes at least one event.
  static size_t EndOfFragment(const mvcc::WatchEvents& events, size_t begin, size_t limit);
  // An upper bound for the size of a response with these events, including headers.
  static size_t SizeBound(const mvcc::WatchEvents& events);
  static size_t SizeBound(size_t events, size_t bytes);
  // The same for the largest event alone.
  static size_t LargestEvent(const mvcc::WatchEvents& events);

 private:
  const ThisMember& member_;
  std::string heads_;  // everything except the events
  std::vector<size_t> head_ends_;
  std::vector<std::string_view> pieces_;
};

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
  // Keeps the request if it must wait. Returns false if it can be handled now.
  bool Hold(uint64_t stream, std::string_view message);
  void TakeHeld();
  // Requests that wait share a limit. A stream for whose request there is no room ends.
  bool TakeRoom(uint64_t stream, std::string_view message);
  void GiveRoom(const std::vector<std::string>& messages);
  void DropHeld(uint64_t stream);
  // Judges a refused request again when this member has caught up, because it may not know yet what
  // the user is allowed to read. The stream's later requests wait for it.
  void Reconsider(uint64_t stream, std::string_view message);
  void AskForRefused(uint64_t stream);
  void TakeRefused(uint64_t stream);
  void JudgeStreams();

  const Methods& methods_;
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
  const frontend::CatchUp& catch_up_;
  std::map<uint64_t, std::vector<std::string>> held_;  // requests, by stream
  // A refused request of a stream, and those after it.
  struct Refused {
    std::vector<std::string> requests;
    size_t asked_for = 0;  // how many of them came before this member asked the leader
  };
  std::map<uint64_t, Refused> refused_;
  size_t& held_bytes_;   // of both
  size_t& watch_bytes_;  // memory of all watches
  env::TimerId held_timer_;
  uint64_t judged_ = 0;  // the last stream that JudgeStreams has dealt with; 0: all
  env::TurnTask judge_;
};

}  // namespace cairn::etcd
