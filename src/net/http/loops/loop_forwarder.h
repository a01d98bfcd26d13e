// Forwarder: a connection loop's half of a LoopServer. It runs an ordinary server, whose handlers
// only pass each call on to the main loop or a lane, and applies the answers that come back.
//
// It is made and destroyed while its loop does not run. All else happens on that loop.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/env/side_loop.h"
#include "src/env/timer.h"
#include "src/net/http/connection.h"
#include "src/net/http/loops/loop_batch.h"
#include "src/net/http/loops/loop_networks.h"
#include "src/net/http/loops/loop_server.h"

namespace cairn::http {

class Forwarder final : private Forwarding {
 public:
  using Deliver = absl::AnyInvocable<void(LoopBatch)>;

  Forwarder(env::SideLoop& loop, const Slack& slack, SharedCounts& shared);
  Forwarder(const Forwarder&) = delete;
  Forwarder& operator=(const Forwarder&) = delete;
  ~Forwarder();
  // To the main loop, and then to each lane.
  void AddLink(Deliver deliver) { links_.emplace_back().deliver = std::move(deliver); }
  Status Open(Options options, const WrapNetwork& wrap);

  // `method` and `route` are the main loop's, and only passed back. Method::number never changes.
  void AddMethod(const std::string& path, bool stream, Method* method);
  void AddHttp(std::string prefix, HttpRoute::Body body, HttpRoute* route);
  // The main loop listens at `address` already. `bound` is that of its socket.
  void Listen(uint32_t port, std::string site, const env::Address& address, env::Address bound);
  void StopListeningFor(const std::string& site) { server_->StopListeningFor(site); }
  void Accept(uint32_t port, std::unique_ptr<env::Stream> stream, bool crowded);
  // Like LoopServer's.
  void AllowOnLanes(size_t method);
  void Steer(env::Lane lane, const std::string& site, bool on);
  void Receive(env::Lane lane, MainBatch& answers);

 private:
  class Messages;
  class Body;
  using Kind = LoopEvent::Kind;

  struct Entry {
    Connection* connection = nullptr;  // null: the number is free
    uint32_t serial = 0;
    uint64_t known = 0;      // a bit for each link that has heard of it
    uint64_t changed = 0;    // likewise: it is in Link::changed
    uint64_t held = 0;       // likewise: it has read in that link's round
    uint64_t owed_pass = 0;  // Kind::kRead waits until it is read in this pass or later
    bool paused = false;
    std::optional<uint32_t> ticket = {};                    // chooses among several lanes
    std::vector<std::pair<int32_t, env::Lane>> calls = {};  // by index, with the stream
  };
  // To the main loop or one lane.
  struct Link {
    // What its loop has not taken yet.
    size_t weight() const { return told.weight - taken + out.bytes(); }

    Deliver deliver;
    Batch<LoopEvent> out;
    std::vector<uint32_t> changed;      // connections
    std::vector<uint64_t> received_by;  // for each connection
    uint64_t received = 0, taken = 0;
    LoopBatch::Totals told;
    bool due = false;  // sends at the end of this turn
  };

  uint32_t OnOpened(Connection& connection) override;
  void OnClosed(Connection& connection) override;
  void OnChanged(Connection& connection) override;
  void OnRead(Connection& connection) override;
  void OnLarge(const Http2Stream& stream) override;
  void OnSent(const Connection& connection, CallRef call, size_t bytes, size_t window) override;
  void OnHandled(const Http2Stream& stream, StatusCode code) override;

  CallId IdOf(const Connection& connection, CallRef call = {}) const;
  CallId IdOf(CallRef call) const { return IdOf(*call.session()->connection(), call); }
  // For a new gRPC call.
  env::Lane Choose(const CallId& call, std::string_view site, const Method& method);
  void Pin(const CallId& call, env::Lane lane);
  // Calls that are not pinned are on the main loop.
  std::optional<env::Lane> PinOf(const CallId& call) const;
  Link& LinkOf(const CallId& call) { return links_[PinOf(call).value_or(env::kMainLoop)]; }
  Link& main() { return links_.front(); }
  void Introduce(uint32_t number, env::Lane lane);

  LoopEvent& Add(Link& link, Kind kind, const CallId& call);
  LoopEvent& AddCall(Link& link, Kind kind, const CallId& call, std::string_view site,
                     std::span<const std::string> metadata);
  Link& AddGrpc(Kind kind, CallRef call, const CallInfo& info, Method* method);

  void Apply(Link& link, const MainEvent& event, Texts::Reader texts);
  static void ApplyToCall(Session& session, const MainEvent& event, Texts::Reader texts);
  void NoteChanged(uint32_t number);

  size_t OwnBytes() const { return context_->stats.budget_used - elsewhere_; }
  // Charged since the last batch, without the main loop's knowledge.
  size_t Growth() const;
  // Sends a batch now or soon, because the totals have changed.
  void Report();
  void ReportLater();
  void RequestSend(Link& link);
  void SendDue();
  void Send(size_t lane);
  // Pauses and resumes connections, and begins a pass if a round or Kind::kRead needs one.
  void UpdateReading();
  void UpdatePause(Entry& entry);
  void AskToRead();
  void EndPass();

  env::SideLoop& loop_;
  env::Executor& executor_;
  const Slack slack_;
  SharedCounts& shared_;
  std::vector<Link> links_;                                             // by lane
  absl::flat_hash_map<std::string, std::vector<env::Lane>> steerings_;  // by site; sorted
  std::vector<bool> on_lanes_;                                          // by Method::number
  Inlet inlet_;
  std::unique_ptr<env::Network> wrapped_;
  std::unique_ptr<Server> server_;
  ServerContext* context_ = nullptr;
  absl::flat_hash_map<const Method*, Method*> main_methods_;

  std::vector<Entry> entries_;  // by number
  std::vector<uint32_t> free_;
  uint64_t arrived_ = 0;
  size_t newly_received_ = 0;  // over all links, since the last batch to the main loop
  size_t elsewhere_ = 0;       // included in the context's budget_used
  bool ending_ = false;        // applies an event with which the main loop has ended a call
  // These have a bit for each link. One that is full pauses the connections that it knows. That begins
  // its round, in which each of them reads only once. Otherwise those that come first could fill every
  // window. The round ends with a pass during which the link was never full.
  uint64_t full_ = 0, in_round_ = 0, interrupted_ = 0;
  // A pass gives each socket that is not paused a turn: SideLoop::AfterReading.
  uint64_t passes_ = 0;  // that have begun
  bool passing_ = false;
  bool pass_wanted_ = false;
  bool read_wanted_ = false;  // the main loop waits for Kind::kRead
  env::Timer report_timer_{executor_};
  env::TurnTask send_;
};

}  // namespace cairn::http
