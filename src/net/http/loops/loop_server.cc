#include "src/net/http/loops/loop_server.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/check.h"
#include "src/net/http/loops/loop_handle.h"
#include "src/net/http/loops/loop_networks.h"

namespace cairn::http {
namespace {

class LoopServerImpl final : public LoopServer {
 public:
  LoopServerImpl(const env::Env& env, const Options& options)
      : context_(env, options), outlet_(env.network), flush_(env.executor, [this] { Flush(); }) {
    context_.request_flush = [this] { flush_.Request(); };
  }
  ~LoopServerImpl() override {
    listeners_.clear();
    for (const auto& handle : handles_) handle->Stop();
    calls_.Recycle();
  }

  Status Start(const ConnectionLoops& loops) {
    if (loops.wrap) {
      auto wrapped = loops.wrap({context_.env.executor, context_.env.files, outlet_});
      if (!wrapped.ok()) return wrapped.status();
      wrapped_ = *std::move(wrapped);
    }
    const Slack slack(context_.options, loops.count);
    for (size_t i = 0; i < loops.count; ++i) {
      handles_.push_back(std::make_unique<LoopHandle>(context_, calls_, slack,
                                                      loops.source->NewLoop("connections")));
      if (Status s = handles_.back()->Start(loops.wrap); !s.ok()) return s;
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
    listeners_.push_back(*std::move(listener));
    PostToAll([port, site, address, bound = outlet_.last_bound()](Forwarder& forwarder) {
      forwarder.Listen(port, site, address, bound);
    });
    return listeners_.back()->BoundTo();
  }

  void Shutdown(env::Duration grace, env::Task done) override {
    CHECK(!context_.draining, "Shutdown was called twice");
    context_.draining = true;
    shutdown_done_ = std::move(done);
    listeners_.clear();
    for (const auto& handle : handles_) handle->Shutdown(grace);
  }

  void DestroyRetired() override { calls_.DestroyHandlers(); }

  env::Time ReadUntil() override {
    env::Time until = env::Time::Never();
    for (const auto& handle : handles_) until = std::min(until, handle->ReadUntil());
    return until;
  }

  const Options& options() const override { return context_.options; }
  ServerStats stats() const override {
    ServerStats all = context_.stats;
    for (const auto& handle : handles_) {
      all.streams += handle->stats().streams;
      all.bytes_received += handle->stats().bytes_received;
      all.bytes_sent += handle->stats().bytes_sent;
    }
    return all;
  }
  std::vector<MethodStats> method_stats() const override { return context_.router.method_stats(); }

 private:
  template <class Task>
  void PostToAll(const Task& task) {
    for (const auto& handle : handles_) handle->Post(task);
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
      const size_t count = handles_[at]->connections() + handles_[at]->arriving();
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
    handles_[chosen_]->Hand(port, std::move(stream), crowded);
  }

  void Flush() {
    calls_.Recycle();
    context_.admission.Review();
    size_t connections = 0;
    bool shut_down = true;
    for (const auto& handle : handles_) {
      handle->Flush();
      connections += handle->connections() + handle->arriving();
      shut_down = shut_down && handle->shut_down();
    }
    context_.NoteConnections(connections);
    if (shut_down && shutdown_done_) {
      context_.env.executor.Post(std::exchange(shutdown_done_, nullptr));
    }
  }

  ServerContext context_;
  RemoteCalls calls_{context_};
  Outlet outlet_;
  std::unique_ptr<env::Network> wrapped_;  // only listens; it never gets a connection
  std::vector<std::unique_ptr<env::Listener>> listeners_;
  uint32_t last_port_ = 0;
  std::vector<std::unique_ptr<LoopHandle>> handles_;
  size_t chosen_ = 0;
  env::Task shutdown_done_;
  env::TurnTask flush_;
};

}  // namespace

Result<std::unique_ptr<LoopServer>> LoopServer::Create(const ConnectionLoops& loops,
                                                       const Options& options) {
  CHECK(loops.count > 0);
  auto server = std::make_unique<LoopServerImpl>(loops.source->env(), options);
  if (Status s = server->Start(loops); !s.ok()) return s;
  return std::unique_ptr<LoopServer>(std::move(server));
}

}  // namespace cairn::http
