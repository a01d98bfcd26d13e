#include "src/net/http/loops/loop_handle.h"

#include <algorithm>
#include <utility>

#include "src/base/mutation.h"

namespace cairn::http {

LoopHandle::LoopHandle(ServerContext& server, RemoteCalls& calls, SharedCounts& shared,
                       const Slack& slack, env::SideLoop& loop, Forwarder& forwarder)
    : server_(server),
      calls_(calls),
      shared_(shared),
      slack_(slack),
      loop_(loop),
      executor_(loop.env().executor),
      forwarder_(forwarder),
      read_until_(server.env.executor.Now()) {}

Forwarder::Deliver LoopHandle::Inbox() const {
  return [&here = server_.env.executor, self = self_](LoopBatch batch) {
    here.Post([self, batch = std::move(batch)]() mutable {
      if (*self != nullptr) (*self)->Receive(batch);
    });
  };
}

void LoopHandle::Stop() {
  *self_ = nullptr;
  for (size_t number = 0; number < sessions_.size(); ++number) OnClosed(number);
}

// ---- To the loop.

void LoopHandle::Hand(uint32_t port, std::unique_ptr<env::Stream> stream, bool crowded) {
  ++handed_;
  loop_.Hand(std::move(stream),
             [to = &forwarder_, port, crowded](std::unique_ptr<env::Stream> moved) {
               to->Accept(port, std::move(moved), crowded);
             });
}

MainEvent& LoopHandle::Add(MainEvent::Kind kind, ConnectionId connection) {
  server_.request_flush();
  return outbox_.batch.Add(kind, {connection});
}

void LoopHandle::Shutdown(env::Duration grace) {
  Add(MainEvent::Kind::kShutdown).number = static_cast<uint64_t>(grace.count());
}

void LoopHandle::EndStalled(env::Duration time) {
  Add(MainEvent::Kind::kEndAllStalled).number = static_cast<uint64_t>(time.count());
}

env::Time LoopHandle::ReadUntil() {
  if (read_asked_ == env::Time::Never()) {
    read_asked_ = server_.env.executor.Now();
    Add(MainEvent::Kind::kRead);
  }
  return read_until_;
}

void LoopHandle::Flush() {
  const size_t all = lane_ == env::kMainLoop ? server_.CountedBytes() : 0;
  const size_t elsewhere = all - std::min(all, UsedBytes());
  if (outbox_.batch.events.empty() && totals_.weight - told_taken_ <= slack_.untold &&
      Distance(elsewhere, told_elsewhere_) <= slack_.step) {
    return;
  }
  told_elsewhere_ = elsewhere;
  told_taken_ = totals_.weight;
  const bool late = MUTATION("loop-batches-out-of-order") && outbox_.batch.texts.any_long();
  auto receive = [lane = lane_, batch = MainBatch{outbox_.batch.Take(), elsewhere, totals_.weight}](
                     Forwarder& forwarder) mutable { forwarder.Receive(lane, batch); };
  if (!late) return Post(std::move(receive));
  server_.env.executor.Schedule(server_.env.executor.Now() + env::milliseconds(1),
                                [self = self_, then = std::move(receive)]() mutable {
                                  if (*self != nullptr) (*self)->Post(std::move(then));
                                });
}

// ---- From the loop.

void LoopHandle::Receive(LoopBatch& from_loop) {
  server_.stats.budget_used -= UsedBytes();
  server_.stats.unsent_bytes -= UnsentBytes();
  calls_.OnReported(stats().budget_used, from_loop.totals.stats.budget_used);
  totals_ = from_loop.totals;
  server_.stats.budget_used += UsedBytes();
  server_.stats.unsent_bytes += UnsentBytes();
  // The reports come first, because handlers may answer at once. Those of new connections cannot.
  OnReports(from_loop);
  const uint64_t opened = server_.stats.connections_total;
  for (const LoopEvent& event : from_loop.batch.events) {
    OnEvent(event, {from_loop.batch.texts, event.texts});
  }
  if (server_.stats.connections_total != opened) OnReports(from_loop);
  if (lane_ != env::kMainLoop && from_loop.batch.events.empty()) --shared_.queued_reports[lane_];
  server_.request_flush();
}

void LoopHandle::OnReports(const LoopBatch& from_loop) {
  for (const ConnectionReport& report : from_loop.connections) {
    const size_t number = report.connection.number;
    if (number < sessions_.size() && sessions_[number]) sessions_[number]->OnReport(report);
  }
}

void LoopHandle::OnEvent(const LoopEvent& event, Texts::Reader texts) {
  using enum LoopEvent::Kind;
  const ConnectionId connection = event.call.connection;
  switch (event.kind) {
    case kOpened:
      return OnOpened(connection, texts);
    case kClosed:
      return OnClosed(connection.number);
    case kRefused:
      ++event.method->stats.started;
      return event.method->stats.CountHandled(event.code,
                                              server_.env.executor.Now() - event.started);
    case kRead:
      read_until_ = std::exchange(read_asked_, env::Time::Never());
      return;
    case kShutDown:
      shut_down_ = true;
      return;
    default:
      if (RemoteSession* const session = sessions_[connection.number].get()) {
        session->OnEvent(event, texts);
      }
  }
}

void LoopHandle::OnOpened(ConnectionId id, Texts::Reader texts) {
  if (id.number >= sessions_.size()) sessions_.resize(id.number + 1);
  // Others may have taken the room during its handshake.
  if (lane_ == env::kMainLoop && !server_.HasRoomForConnection(server_.stats.connections)) {
    Add(MainEvent::Kind::kClose, id);
    return;
  }
  sessions_[id.number] = std::make_unique<RemoteSession>(server_, calls_, outbox_, id, texts);
  ++connections_;
  ++server_.stats.connections;
  ++server_.stats.connections_total;
}

void LoopHandle::OnClosed(size_t number) {
  if (sessions_[number] == nullptr) return;
  sessions_[number]->OnConnectionClosed();
  sessions_[number].reset();
  --connections_;
  --server_.stats.connections;
}

}  // namespace cairn::http
