// LoopHandle: the main loop's end of one connection loop. It owns that loop and its Forwarder, but
// reaches the Forwarder only through posted tasks. Use it on the main loop.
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
  // `server` and `calls` must outlive it.
  LoopHandle(ServerContext& server, RemoteCalls& calls, const Slack& slack,
             std::unique_ptr<env::SideLoop> loop);
  LoopHandle(const LoopHandle&) = delete;
  LoopHandle& operator=(const LoopHandle&) = delete;
  Status Start(const WrapNetwork& wrap);
  // Ends the loop, closes its connections and cancels their calls. Call it before destruction.
  void Stop();

  // Runs `task` with the Forwarder on its loop.
  template <class Task>
  void Post(Task task) {
    executor_.Post([to = forwarder_.get(), task = std::move(task)]() mutable { task(*to); });
  }
  // `crowded`: the stream takes the place of an idle connection, or is closed.
  void Hand(uint32_t port, std::unique_ptr<env::Stream> stream, bool crowded);
  void Shutdown(env::Duration grace);
  // Like LoopServer's.
  env::Time ReadUntil();
  // Sends a batch if there is something to tell. Call it at the end of a turn.
  void Flush();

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

  ServerContext& server_;
  RemoteCalls& calls_;
  const Slack slack_;
  const std::unique_ptr<env::SideLoop> loop_;
  env::Executor& executor_;  // that loop's
  // Batches carry a copy, because they may arrive after Stop. Null from then on.
  const std::shared_ptr<LoopHandle*> self_ = std::make_shared<LoopHandle*>(this);
  std::unique_ptr<Forwarder> forwarder_;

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
