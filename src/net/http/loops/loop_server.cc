#include "src/net/http/loops/loop_server.h"

#include <algorithm>
#include <deque>
#include <map>
#include <utility>
#include <vector>

#include "src/base/check.h"
#include "src/net/http/loops/loop_handle.h"
#include "src/net/http/loops/loop_networks.h"

namespace cairn::http {
namespace {

// The server's state for one loop: the main loop or a lane.
struct ServerSide {
  ServerSide(const env::Env& env, const Options& options, SharedCounts* shared)
      : context(env, options), calls(context, shared), flush(env.executor, [this] { Flush(); }) {
    context.request_flush = [this] { flush.Request(); };
    context.end_stalled = [this](env::Duration time) {
      for (LoopHandle& handle : handles) handle.EndStalled(time);
    };
    if (shared == nullptr) return;
    context.update_unseen = [this] { calls.ShareBudget(); };
    context.room.ShareReservations(&shared->reserved);
  }

  void Flush() {
    calls.Recycle();
    context.admission.Review();
    context.room.OnFreed();
    Send();
    if (shutdown_done && std::ranges::all_of(handles, &LoopHandle::shut_down))
      context.env.executor.Post(std::exchange(shutdown_done, nullptr));
  }
  void Send() {
    calls.ShareBudget();
    for (LoopHandle& handle : handles) handle.Flush();
    if (context.env.executor.lane() == env::kMainLoop)
      context.options.memory.SetUsed(context.stats.budget_used);
    if (!context.crowded) return;
    size_t connections = 0;
    for (const LoopHandle& handle : handles)
      connections += handle.connections() + handle.arriving();
    context.NoteConnections(connections);
  }

  ServerContext context;
  RemoteCalls calls;
  std::deque<LoopHandle> handles;  // one for each connection loop
  env::Task shutdown_done;
  env::TurnTask flush;
};

class LoopServerImpl final : public LoopServer {
 public:
  LoopServerImpl(const env::Env& env, std::span<env::Executor* const> lanes, const Options& options)
      : main_(sides_.emplace_back(env, options, lanes.size() > 1 ? &shared_ : nullptr)),
        outlet_(env.network) {
    for (size_t lane = 1; lane < lanes.size(); ++lane)
      sides_.emplace_back(env::Env{*lanes[lane], env.files, env.network}, options, &shared_);
  }
  ~LoopServerImpl() override {
    listeners_.clear();
    for (const auto& loop : loops_) loop->Stop();
    forwarders_.clear();
    for (ServerSide& side : sides_) {
      for (LoopHandle& handle : side.handles) handle.Stop();
    }
    for (ServerSide& side : sides_) side.calls.Recycle();
  }

  Status Start(const ConnectionLoops& loops) {
    if (loops.wrap) {
      auto wrapped = loops.wrap({context_.env.executor, context_.env.files, outlet_});
      if (!wrapped.ok()) return wrapped.status();
      wrapped_ = *std::move(wrapped);
    }
    const Slack slack(context_.options, loops.count, sides_.size());
    for (size_t i = 0; i < loops.count; ++i) {
      env::SideLoop& loop = *loops_.emplace_back(loops.source->NewLoop("connections"));
      Forwarder& forwarder = forwarders_.emplace_back(loop, slack, shared_);
      for (ServerSide& side : sides_) {
        side.handles.emplace_back(side.context, side.calls, shared_, slack, loop, forwarder);
        forwarder.AddLink(side.handles.back().Inbox());
      }
      if (Status s = forwarder.Open(context_.options, loops.wrap); !s.ok()) return s;
      loop.Start();
    }
    return OkStatus();
  }

  void HandleUnary(std::string path, UnaryHandler handler) override {
    context_.router.AddUnary(path, std::move(handler));
    ShareMethod(path, /*stream=*/false);
  }
  void HandleStream(std::string path, StreamFactory factory) override {
    context_.router.AddStream(path, std::move(factory));
    ShareMethod(path, /*stream=*/true);
  }
  void HandleHttp(std::string prefix, HttpHandler handler) override {
    AddHttp(prefix, {std::move(handler)});
  }
  void HandleHttpStream(std::string path, HttpHandler handler) override {
    AddHttp(path, {std::move(handler), HttpRoute::Body::kGrowing});
  }
  void HandleHttpUpload(std::string path, HttpHandler handler) override {
    AddHttp(path, {std::move(handler), HttpRoute::Body::kUpload});
  }
  void SetGatekeeper(Gatekeeper gatekeeper) override {
    context_.gatekeeper = std::move(gatekeeper);
  }
  Result<std::unique_ptr<LocalCall>> StartLocal(const CallInfo& info,
                                                LocalReceiver* receiver) override {
    return context_.StartLocal(info, receiver);
  }

  Result<env::Address> ListenFor(std::string site, const env::Address& address) override {
    const uint32_t port = ++last_port_;
    outlet_.Prepare(
        [this, port](std::unique_ptr<env::Stream> stream) { Accept(port, std::move(stream)); });
    env::Network& network = wrapped_ != nullptr ? *wrapped_ : outlet_;
    auto listener = network.Listen(address, [](std::unique_ptr<env::Stream>) {});
    if (!listener.ok()) return listener.status();
    PostToAll([port, site, address, bound = outlet_.last_bound()](Forwarder& forwarder) {
      forwarder.Listen(port, site, address, bound);
    });
    return listeners_.emplace(std::move(site), *std::move(listener))->second->BoundTo();
  }

  void StopListeningFor(const std::string& site) override {
    if (listeners_.erase(site) == 0) return;
    PostToAll([site](Forwarder& forwarder) { forwarder.StopListeningFor(site); });
  }

  void Shutdown(env::Duration grace, env::Task done) override {
    CHECK(!context_.draining, "Shutdown was called twice");
    context_.draining = true;
    main_.shutdown_done = std::move(done);
    listeners_.clear();
    for (LoopHandle& handle : handles_) handle.Shutdown(grace);
  }

  void DestroyRetired() override { DestroyRetiredOn(env::kMainLoop); }

  env::Time ReadUntil() override {
    env::Time until = env::Time::Never();
    for (LoopHandle& handle : handles_) until = std::min(until, handle.ReadUntil());
    return until;
  }

  void AllowOnLanes(const std::string& path) override {
    PostToAll([number = context_.router.FindMethod(path)->number](Forwarder& forwarder) {
      forwarder.AllowOnLanes(number);
    });
  }
  void Steer(env::Lane lane, const std::string& site, bool on) override {
    if (lane >= sides_.size()) return;
    for (LoopHandle& handle : sides_[lane].handles)
      handle.Post([lane, site, on](Forwarder& forwarder) { forwarder.Steer(lane, site, on); });
  }
  void DestroyRetiredOn(env::Lane lane) override {
    if (lane < sides_.size()) sides_[lane].calls.DestroyHandlers();
  }
  uint64_t RequestsOn(env::Lane lane) const override {
    return lane < sides_.size() ? sides_[lane].context.stats.requests : 0;
  }
  std::vector<MethodStats> MethodStatsOn(env::Lane lane) const override {
    return lane < sides_.size() ? sides_[lane].calls.method_stats() : std::vector<MethodStats>();
  }

  const Options& options() const override { return context_.options; }
  ServerStats stats() const override {
    context_.env.executor.AssertCurrent();
    ServerStats all = context_.stats;
    for (const LoopHandle& handle : handles_) {
      all.streams += handle.stats().streams;
      all.bytes_received += handle.stats().bytes_received;
      all.bytes_sent += handle.stats().bytes_sent;
    }
    return all;
  }
  std::vector<MethodStats> method_stats() const override {
    context_.env.executor.AssertCurrent();
    std::vector<MethodStats> all = context_.router.method_stats();
    AddMethodStats(main_.calls.method_stats(), &all);
    return all;
  }

 private:
  template <class Task>
  void PostToAll(const Task& task) {
    for (LoopHandle& handle : handles_) handle.Post(task);
  }
  void ShareMethod(const std::string& path, bool stream) {
    PostToAll([path, stream, method = context_.router.FindMethod(path)](Forwarder& forwarder) {
      forwarder.AddMethod(path, stream, method);
    });
  }
  void AddHttp(const std::string& prefix, HttpRoute route) {
    const HttpRoute::Body body = route.body;
    context_.router.AddHttp(prefix, std::move(route));
    PostToAll([prefix, body, added = context_.router.FindHttp(prefix)](Forwarder& forwarder) {
      forwarder.AddHttp(prefix, body, added);
    });
  }

  // The loop with the fewest connections gets it. Those with equally few take turns.
  void Accept(uint32_t port, std::unique_ptr<env::Stream> stream) {
    size_t all = 0, fewest = SIZE_MAX;
    const size_t first = chosen_ + 1;
    for (size_t i = 0; i < handles_.size(); ++i) {
      const size_t at = (first + i) % handles_.size();
      const size_t count = handles_[at].connections() + handles_[at].arriving();
      all += count;
      if (count >= fewest) continue;
      fewest = count;
      chosen_ = at;
    }
    const bool crowded = !context_.HasRoomForConnection(all);
    // Only a loop knows its idle connections. Those on their way there use descriptors too.
    const size_t most = context_.options.max_connections;
    if (crowded && all - most > most / 16) return;
    if (crowded) chosen_ = first % handles_.size();
    handles_[chosen_].Hand(port, std::move(stream), crowded);
  }

  SharedCounts shared_;
  std::vector<std::unique_ptr<env::SideLoop>> loops_;
  std::deque<Forwarder> forwarders_;
  std::deque<ServerSide> sides_;  // by lane
  ServerSide& main_;
  ServerContext& context_ = main_.context;
  std::deque<LoopHandle>& handles_ = main_.handles;
  Outlet outlet_;
  std::unique_ptr<env::Network> wrapped_;  // only listens; it never gets a connection
  std::multimap<std::string, std::unique_ptr<env::Listener>> listeners_;  // by site
  uint32_t last_port_ = 0;
  size_t chosen_ = 0;
};

}  // namespace

Result<std::unique_ptr<LoopServer>> LoopServer::Create(const ConnectionLoops& loops,
                                                       const Options& options) {
  CHECK(loops.count > 0);
  for (size_t lane = 1; lane < loops.lanes.size(); ++lane)
    CHECK(loops.lanes[lane]->lane() == lane, "ConnectionLoops::lanes begins with the main loop");
  auto server = std::make_unique<LoopServerImpl>(loops.source->env(), loops.lanes, options);
  if (Status s = server->Start(loops); !s.ok()) return s;
  return std::unique_ptr<LoopServer>(std::move(server));
}

}  // namespace cairn::http
