// LoopHandle: the end of one connection loop on the main loop or on a lane. It reaches that loop's
// Forwarder only through posted tasks.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "src/env/side_loop.h"
#include "src/net/http/loops/loop_forwarder.h"
#include "src/net/http/loops/remote_session.h"

namespace cairn::http {

class LoopHandle {
 public:
  // The references must outlive it.
  LoopHandle(ServerContext& server, RemoteCalls& calls, SharedCounts& shared, const Slack& slack,
             env::SideLoop& loop, Forwarder& forwarder);
  LoopHandle(const LoopHandle&) = delete;
  LoopHandle& operator=(const LoopHandle&) = delete;
  // The Forwarder's way here.
  Forwarder::Deliver Inbox() const;
  // Cancels all calls. Call it after the loop has stopped, and before destruction.
  void Stop();

  // Runs `task` with the Forwarder on its loop.
  template <class Task>
  void Post(Task task) {
    executor_.Post([to = &forwarder_, task = std::move(task)]() mutable { task(*to); });
  }
  // Sends a batch if there is something to tell. Call it at the end of a turn.
  void Flush();
  // Like ServerContext::end_stalled.
  void EndStalled(env::Duration time);

  // ---- On the main loop only.

  // `crowded`: the stream takes the place of an idle connection, or is closed.
  void Hand(uint32_t port, std::unique_ptr<env::Stream> stream, bool crowded);
  void Shutdown(env::Duration grace);
  // Like LoopServer's.
  env::Time ReadUntil();

  size_t connections() const { return connections_; }
  // Handed over, and not known to have arrived.
  size_t arriving() const { return handed_ - totals_.arrived; }
  const ServerStats& stats() const { return totals_.stats; }
  bool shut_down() const { return shut_down_; }

 private:
  void Receive(LoopBatch& from_loop);
  void OnReports(const LoopBatch& from_loop);
  void OnEvent(const LoopEvent& event, Texts::Reader texts);
  void OnOpened(ConnectionId id, Texts::Reader texts);
  void OnClosed(size_t number);
  MainEvent& Add(MainEvent::Kind kind, ConnectionId connection = {});
  // This loop's part of the budget, with what is on its way there.
  size_t UsedBytes() const { return stats().budget_used + outbox_.charged - totals_.received; }
  size_t UnsentBytes() const { return stats().unsent_bytes + outbox_.charged - totals_.received; }

  ServerContext& server_;
  RemoteCalls& calls_;
  SharedCounts& shared_;
  const env::Lane lane_ = server_.env.executor.lane();
  const Slack slack_;
  env::SideLoop& loop_;
  env::Executor& executor_;  // that loop's
  // Batches carry a copy, because they may arrive after Stop. Null from then on.
  const std::shared_ptr<LoopHandle*> self_ = std::make_shared<LoopHandle*>(this);
  Forwarder& forwarder_;

  std::vector<std::unique_ptr<RemoteSession>> sessions_;  // by number; null: closed or refused
  size_t connections_ = 0;
  uint64_t handed_ = 0;
  Outbox outbox_;
  LoopBatch::Totals totals_;
  size_t told_elsewhere_ = 0;
  uint64_t told_taken_ = 0;
  env::Time read_until_;
  env::Time read_asked_ = env::Time::Never();  // Never: no question is open
  bool shut_down_ = false;
};

}  // namespace cairn::http
