// Forwarder: a connection loop's half of a LoopServer. It runs an ordinary server, whose handlers
// only pass each call on to the main loop, and applies the answers that come back.
//
// It is made and destroyed while its loop does not run. All else happens on that loop.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <memory>
#include <string>
#include <vector>

#include "src/env/side_loop.h"
#include "src/net/http/connection.h"
#include "src/net/http/loops/loop_batch.h"
#include "src/net/http/loops/loop_networks.h"
#include "src/net/http/loops/loop_server.h"

namespace cairn::http {

class Forwarder final : private Forwarding {
 public:
  using Deliver = absl::AnyInvocable<void(LoopBatch)>;

  Forwarder(env::SideLoop& loop, const Slack& slack, Deliver deliver);
  Forwarder(const Forwarder&) = delete;
  Forwarder& operator=(const Forwarder&) = delete;
  ~Forwarder();
  Status Open(Options options, const WrapNetwork& wrap);

  // `method` and `route` are the main loop's, and only passed back.
  void AddMethod(const std::string& path, bool stream, Method* method);
  void AddHttp(std::string prefix, HttpRoute::Body body, HttpRoute* route);
  // The main loop listens at `address` already. `bound` is that of its socket.
  void Listen(uint32_t port, std::string site, const env::Address& address, env::Address bound);
  void Accept(uint32_t port, std::unique_ptr<env::Stream> stream, bool crowded);
  void Receive(MainBatch& from_main);

 private:
  class Messages;
  class Body;
  using Kind = LoopEvent::Kind;

  struct Entry {
    Connection* connection = nullptr;  // null: the number is free
    uint32_t serial = 0;
    uint64_t received = 0;
    bool changed = false;  // is in changed_
  };

  uint32_t OnOpened(Connection& connection) override;
  void OnClosed(Connection& connection) override;
  void OnChanged(Connection& connection) override;
  void OnRead(Connection& connection) override;
  void OnLarge(const Http2Stream& stream) override;
  void OnSent(const Connection& connection, CallRef call, size_t bytes) override;
  void OnHandled(const Http2Stream& stream, StatusCode code) override;

  CallId IdOf(const Connection& connection, CallRef call = {}) const;
  CallId IdOf(CallRef call) const { return IdOf(*call.session()->connection(), call); }
  LoopEvent& Add(Kind kind, const CallId& call);
  LoopEvent& AddCall(Kind kind, CallRef call, std::string_view site,
                     std::span<const std::string> metadata);
  void AddGrpc(Kind kind, CallRef call, const CallInfo& info, Method* method);

  void Apply(const MainEvent& event, Texts::Reader texts);
  static void ApplyToCall(Session& session, const MainEvent& event, Texts::Reader texts);
  void NoteChanged(uint32_t number);

  size_t OwnBytes() const { return context_->stats.budget_used - elsewhere_; }
  // Charged since the last batch, without the main loop's knowledge.
  size_t Growth() const;
  // Sends a batch now or soon, because the totals have changed.
  void Report();
  void Send();
  void UpdateReading();
  void EndRound();

  env::SideLoop& loop_;
  env::Executor& executor_;
  const Slack slack_;
  Deliver deliver_;
  Inlet inlet_;
  std::unique_ptr<env::Network> wrapped_;
  std::unique_ptr<Server> server_;
  ServerContext* context_ = nullptr;
  absl::flat_hash_map<const Method*, Method*> main_methods_;

  std::vector<Entry> entries_;  // by number
  std::vector<uint32_t> free_, changed_;
  Batch<LoopEvent> out_;
  LoopBatch::Totals told_;
  uint64_t received_ = 0, arrived_ = 0;
  size_t elsewhere_ = 0;  // included in the context's budget_used
  uint64_t taken_ = 0;
  bool ending_ = false;  // applies an event with which the main loop has ended a call
  // A pause begins a round, in which each connection reads only once. Otherwise those that come
  // first could fill every window. The round ends when all sockets have had a turn without a pause.
  bool in_round_ = false;
  bool any_held_ = false;
  bool passing_ = false;       // waits for SideLoop::AfterReading
  bool interrupted_ = false;   // a pause has begun meanwhile
  bool read_wanted_ = false;   // the main loop has asked
  bool read_covered_ = false;  // it asked before any connection was held, so this round answers it
  env::TimerId report_timer_;
  env::TurnTask send_;
};

}  // namespace cairn::http
