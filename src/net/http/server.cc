#include "src/net/http/server.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "src/base/check.h"
#include "src/env/timer.h"
#include "src/net/http/connection.h"
#include "src/net/http/http2/http2_session.h"

namespace cairn::http {
namespace {

class ServerImpl final : public Server {
 public:
  ServerImpl(const env::Env& env, const Options& options)
      : context_(env, options), flush_(env.executor, [this] { Flush(); }) {
    context_.request_flush = [this] { flush_.Request(); };
    context_.close_idle_connection = [this] { return CloseIdleConnection(); };
    context_.end_stalled = [this](env::Duration time) {
      stall_timeout_ = time;
      flush_.Request();
    };
  }

  ~ServerImpl() override {
    for (Connection* connection : InOrder()) connections_.erase(connection);
  }

  void HandleUnary(std::string path, UnaryHandler handler) override {
    context_.router.AddUnary(path, std::move(handler));
  }
  void HandleStream(std::string path, StreamFactory factory) override {
    context_.router.AddStream(path, std::move(factory));
  }
  void HandleHttp(std::string prefix, HttpHandler handler) override {
    context_.router.AddHttp(std::move(prefix), {std::move(handler)});
  }
  void HandleHttpStream(std::string path, HttpHandler handler) override {
    context_.router.AddHttp(std::move(path), {std::move(handler), HttpRoute::Body::kGrowing});
  }
  void HandleHttpUpload(std::string path, HttpHandler handler) override {
    context_.router.AddHttp(std::move(path), {std::move(handler), HttpRoute::Body::kUpload});
  }

  void SetGatekeeper(Gatekeeper gatekeeper) override {
    context_.gatekeeper = std::move(gatekeeper);
  }

  Result<std::unique_ptr<LocalCall>> StartLocal(const CallInfo& info,
                                                LocalReceiver* receiver) override {
    return context_.StartLocal(info, receiver);
  }

  Result<env::Address> ListenFor(std::string site, const env::Address& address) override {
    Result<std::unique_ptr<env::Listener>> listener = context_.env.network.Listen(
        address,
        [this, site](std::unique_ptr<env::Stream> stream) { Accept(std::move(stream), site); });
    if (!listener.ok()) return listener.status();
    return listeners_.emplace(std::move(site), *std::move(listener))->second->BoundTo();
  }

  void StopListeningFor(const std::string& site) override {
    if (listeners_.erase(site) == 0) return;
    for (Connection* connection : InOrder()) {
      if (connection->site() == site) connection->Close();
    }
  }

  void Shutdown(env::Duration grace, env::Task done) override {
    CHECK(!context_.draining, "Shutdown was called twice");
    context_.draining = true;
    shutdown_done_ = std::move(done);
    listeners_.clear();
    for (Connection* connection : InOrder()) connection->StartDrain();
    grace_timer_.After(grace, [this] {
      for (Connection* connection : InOrder()) connection->Close();
    });
    flush_.Request();  // needed if there is no connection
  }

  void DestroyRetired() override { std::exchange(context_.retired, {}).clear(); }

  const Options& options() const override { return context_.options; }
  ServerStats stats() const override { return context_.stats; }
  std::vector<MethodStats> method_stats() const override { return context_.router.method_stats(); }
  ServerContext& context() { return context_; }

 private:
  void Accept(std::unique_ptr<env::Stream> stream, const std::string& site) {
    if (context_.draining) return;
    if (!context_.HasRoomForConnection(connections_.size()) && !CloseIdleConnection()) return;
    auto connection = std::make_unique<Connection>(context_, std::move(stream), site);
    Connection* key = connection.get();
    connections_.emplace(key, Accepted{++accepted_, std::move(connection)});
  }

  bool CloseIdleConnection() {
    if (CloseNextIdle()) return true;
    FindIdle();
    return CloseNextIdle();
  }

  bool CloseNextIdle() {
    while (!idle_.empty()) {
      const Idle idle = idle_.back();
      idle_.pop_back();
      const auto found = connections_.find(idle.connection);
      if (found == connections_.end() || found->second.number != idle.number ||
          std::min(idle.connection->IdleSince(), idle.connection->SlowSince()) != idle.since) {
        continue;
      }
      // Its descriptor is freed now. Many may arrive in one turn, and the log needs the spare ones.
      idle.connection->Close();
      std::erase(context_.dirty, idle.connection);
      connections_.erase(found);
      return true;
    }
    return false;
  }

  // There are three crowds: connections that have never asked anything, those between requests, and
  // those of slow clients. The largest makes room, so strangers push out neither regular clients nor
  // each newcomer. One search serves many arrivals.
  void FindIdle() {
    const env::Time now = context_.env.executor.Now();
    if (now == none_idle_at_) return;
    std::vector<Idle> silent, resting, slow;
    for (const auto& [connection, accepted] : connections_) {
      const env::Time idle_since = connection->IdleSince();
      const env::Time since = std::min(idle_since, connection->SlowSince());
      if (since == env::Time::Never()) continue;
      std::vector<Idle>& crowd = since != idle_since       ? slow
                                 : connection->HasServed() ? resting
                                                           : silent;
      crowd.push_back({since, accepted.number, connection});
    }
    idle_ = std::move(silent.size() > resting.size() ? silent : resting);
    if (slow.size() > idle_.size()) idle_ = std::move(slow);
    if (idle_.empty()) none_idle_at_ = now;
    std::ranges::sort(idle_, std::greater<>(),
                      [](const Idle& idle) { return std::pair(idle.since, idle.number); });
    idle_.erase(idle_.begin(), idle_.begin() + static_cast<ptrdiff_t>(idle_.size() * 3 / 4));
  }

  // In the order of acceptance. The table's own order depends on addresses, which differ between
  // processes. The output must not depend on it.
  std::vector<Connection*> InOrder() const {
    std::vector<std::pair<uint64_t, Connection*>> numbered;
    for (const auto& [key, accepted] : connections_) numbered.emplace_back(accepted.number, key);
    std::sort(numbered.begin(), numbered.end());
    std::vector<Connection*> connections;
    connections.reserve(numbered.size());
    for (const auto& [number, connection] : numbered) connections.push_back(connection);
    return connections;
  }

  void EndStalled(env::Duration time) {
    for (const Connection* connection : InOrder()) {
      Session* const session = connection->session();
      if (session != nullptr && connection->unsent() > 0)
        session->EndStalled(session->self(), time);
    }
  }

  // Runs at the end of a turn, so that each connection needs only one write.
  void Flush() {
    if (const auto time = std::exchange(stall_timeout_, std::nullopt)) EndStalled(*time);
    DestroyRetired();
    context_.admission.Review();
    flushing_.swap(context_.dirty);
    for (Connection* connection : flushing_) {
      connection->Flush(scratch_);
      if (connection->closed()) doomed_.push_back(connection);
    }
    flushing_.clear();
    for (Connection* connection : doomed_) connections_.erase(connection);
    if (!doomed_.empty()) {  // they may have requested another flush too
      std::ranges::sort(doomed_);
      std::erase_if(context_.dirty,
                    [this](Connection* c) { return std::ranges::binary_search(doomed_, c); });
      doomed_.clear();
    }
    context_.NoteConnections(connections_.size());
    if (context_.forwarding == nullptr) context_.options.memory.SetUsed(context_.stats.budget_used);
    if (!context_.dirty.empty()) flush_.Request();
    if (context_.draining && connections_.empty() && shutdown_done_) {
      grace_timer_.Cancel();
      context_.env.executor.Post(std::exchange(shutdown_done_, nullptr));
    }
  }

  ServerContext context_;
  std::multimap<std::string, std::unique_ptr<env::Listener>> listeners_;  // by site
  struct Accepted {
    uint64_t number = 0;
    std::unique_ptr<Connection> connection;
  };
  absl::flat_hash_map<Connection*, Accepted> connections_;
  uint64_t accepted_ = 0;
  struct Idle {
    env::Time since;
    uint64_t number = 0;
    Connection* connection = nullptr;  // it may be gone
  };
  std::vector<Idle> idle_;  // the next to be closed is last
  env::Time none_idle_at_ = env::Time::Never();
  std::vector<Connection*> flushing_, doomed_;
  std::string scratch_;
  std::optional<env::Duration> stall_timeout_;  // EndStalled is due
  env::Task shutdown_done_;
  env::Timer grace_timer_{context_.env.executor};
  env::TurnTask flush_;
};

}  // namespace

std::unique_ptr<Server> NewServer(const env::Env& env, const Options& options,
                                  ServerContext** context) {
  auto server = std::make_unique<ServerImpl>(env, options);
  *context = &server->context();
  return server;
}

std::unique_ptr<Server> Server::Create(env::Env env, const Options& options) {
  return std::make_unique<ServerImpl>(env, options);
}

}  // namespace cairn::http
