// For tests: a server in the simulated world with configurable answers, and a load that runs
// against it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "bench/load/load.h"
#include "bench/load/login.h"
#include "proto/etcd/rpc.pb.h"
#include "src/base/check.h"
#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/net/http/server.h"

namespace cairn::load::testing {

class FakeServer {
 public:
  explicit FakeServer(env::Env env) : env_(env), server_(http::Server::Create(env, Metadata())) {
    for (const char* path : {"/etcdserverpb.KV/Put", "/etcdserverpb.KV/Range",
                             "/etcdserverpb.KV/Txn", "/etcdserverpb.Lease/LeaseGrant"}) {
      const std::string method = path;
      server_->HandleUnary(path, [this, method](const http::CallInfo& info,
                                                std::string_view message, http::UnaryCall call) {
        if (info.metadata[0] != token) {
          return call.Fail(Status(StatusCode::kUnauthenticated, "etcdserver: invalid auth token"));
        }
        callers.emplace_back(info.peer);
        Serve(method, std::string(message), call);
      });
    }
    server_->HandleUnary(kAuthenticate, [this](const http::CallInfo&, std::string_view message,
                                               http::UnaryCall call) {
      Serve(kAuthenticate, std::string(message), call);
    });
    server_->HandleStream("/etcdserverpb.Lease/LeaseKeepAlive",
                          [this](const http::CallInfo&, http::StreamCall call) {
                            return std::make_unique<KeepAlives>(*this, call);
                          });
    server_->HandleStream("/etcdserverpb.Watch/Watch",
                          [this](const http::CallInfo&, http::StreamCall call) {
                            return std::make_unique<WatchStream>(*this, call);
                          });
    CHECK(server_->Listen({"server:1"}).ok());
  }

  env::Duration service_time = env::milliseconds(1);
  // Answers due in this period are sent at its end.
  void Stall(env::Duration after, env::Duration length) {
    stalled_from_ = env_.executor.NowExact() + after;
    stalled_until_ = stalled_from_ + length;
  }
  // Called before each request. An error becomes the answer.
  std::function<Status(const std::string& method)> check = [](const std::string&) {
    return OkStatus();
  };
  std::string token;  // what each call must send, and what a login answers
  bool txns_succeed = true, ranges_find = true;
  // The revisions of the events that a watcher gets for a put: none, one or several. Watchers are
  // numbered from 0.
  std::function<std::vector<int64_t>(size_t watcher, int64_t revision)> events =
      [](size_t, int64_t revision) { return std::vector<int64_t>{revision}; };

  std::map<std::string, int> calls;     // by method, without probes
  std::map<std::string, int> keys_put;  // by any method
  std::vector<std::string> callers;     // the address of each unary call but logins
  std::vector<int64_t> kept_alive;

 private:
  static http::Options Metadata() {
    http::Options options;
    options.metadata = {"token"};
    return options;
  }
  struct KeepAlives final : http::StreamHandler {
    KeepAlives(FakeServer& s, http::StreamCall c) : server(s), call(c) {}
    void OnMessage(std::string_view message) override {
      etcdserverpb::LeaseKeepAliveRequest request;
      CHECK(request.ParseFromArray(message.data(), static_cast<int>(message.size())));
      server.kept_alive.push_back(request.id());
      etcdserverpb::LeaseKeepAliveResponse response;
      response.set_id(request.id());
      response.set_ttl(60);
      // Answers arrive in a different order than the requests.
      const auto after = env::microseconds(100 + request.id() * 7919 % 900);
      server.After(after,
                   [to = call, text = response.SerializeAsString()]() mutable { to.Send(text); });
    }
    void OnHalfClose() override {}
    void OnCancelled() override {}
    FakeServer& server;
    http::StreamCall call;
  };
  struct WatchStream final : http::StreamHandler {
    WatchStream(FakeServer& s, http::StreamCall c) : server(s), call(c) {}
    void OnMessage(std::string_view message) override {
      etcdserverpb::WatchRequest request;
      CHECK(request.ParseFromArray(message.data(), static_cast<int>(message.size())));
      etcdserverpb::WatchResponse response;
      response.set_watch_id(next_id++);
      response.set_created(true);
      server.watchers_.push_back({call, response.watch_id(), request.create_request().key()});
      call.Send(response.SerializeAsString());
    }
    void OnHalfClose() override {}
    void OnCancelled() override {}
    FakeServer& server;
    http::StreamCall call;
    int64_t next_id = 0;
  };
  struct Watcher {
    http::StreamCall call;
    int64_t id;
    std::string key;
  };

  void After(env::Duration time, env::Task task) {
    env::Time at = env_.executor.Now() + time;
    if (at >= stalled_from_) at = std::max(at, stalled_until_);
    env_.executor.Schedule(at, std::move(task));
  }

  void Serve(const std::string& method, const std::string& message, http::UnaryCall call) {
    const Status status = check(method);
    std::string reply;
    if (status.ok()) reply = Do(method, message);
    After(service_time,
          [call, status, reply]() mutable { status.ok() ? call.Reply(reply) : call.Fail(status); });
  }

  std::string Do(const std::string& method, const std::string& message) {
    if (method == "/etcdserverpb.KV/Put") {
      etcdserverpb::PutRequest put;
      CHECK(put.ParseFromString(message));
      Put(put);
    } else if (method == "/etcdserverpb.KV/Txn") {
      etcdserverpb::TxnRequest txn;
      CHECK(txn.ParseFromString(message));
      for (const auto& op : txn.success()) Put(op.request_put());
      ++calls[method];
      etcdserverpb::TxnResponse response;
      response.set_succeeded(txns_succeed);
      return response.SerializeAsString();
    } else if (method == "/etcdserverpb.KV/Range") {
      etcdserverpb::RangeRequest range;
      CHECK(range.ParseFromString(message));
      if (range.key() == "cairn-load") return "";
      ++calls[method];
      etcdserverpb::RangeResponse response;
      response.set_count(ranges_find ? 1 : 0);
      return response.SerializeAsString();
    } else if (method == kAuthenticate) {
      etcdserverpb::AuthenticateRequest login;
      CHECK(login.ParseFromString(message));
      ++calls[method + " " + login.name() + ":" + login.password()];
      etcdserverpb::AuthenticateResponse response;
      response.set_token(token);
      return response.SerializeAsString();
    } else {
      etcdserverpb::LeaseGrantResponse grant;
      grant.set_id(++last_lease_);
      ++calls[method];
      return grant.SerializeAsString();
    }
    ++calls[method];
    return "";
  }

  void Put(const etcdserverpb::PutRequest& put) {
    ++keys_put[put.key()];
    ++revision_;
    for (size_t i = 0; i < watchers_.size(); ++i) {
      if (watchers_[i].key != put.key()) continue;
      for (const int64_t revision : events(i, revision_)) {
        etcdserverpb::WatchResponse response;
        response.set_watch_id(watchers_[i].id);
        auto* kv = response.add_events()->mutable_kv();
        kv->set_key(put.key());
        kv->set_value(put.value());
        kv->set_mod_revision(revision);
        watchers_[i].call.Send(response.SerializeAsString());
      }
    }
  }

  env::Env env_;
  std::unique_ptr<http::Server> server_;
  std::vector<Watcher> watchers_;
  env::Time stalled_from_ = env::Time::Never(), stalled_until_;
  int64_t revision_ = 1;
  int64_t last_lease_ = 0;
};

// A load and its server, each on its own simulated machine.
class LoadWorld {
 public:
  explicit LoadWorld(Options options) : options_(std::move(options)), world_(1) {
    options_.endpoints = {"server:1"};
    server_host_.Start([this](env::sim::Process& p) {
      p.OnDeath([this] { server_.reset(); });
      server_ = std::make_unique<FakeServer>(p.env());
    });
    world_.RunFor(env::milliseconds(1));
  }
  ~LoadWorld() {
    if (client_host_.process() != nullptr) client_host_.Kill(env::sim::CrashKind::kProcess);
    if (server_host_.process() != nullptr) server_host_.Kill(env::sim::CrashKind::kProcess);
    world_.RunFor(env::milliseconds(1));
  }

  FakeServer& server() { return *server_; }
  env::sim::World& world() { return world_; }
  const Options& options() const { return options_; }
  // The server stalls for `length` after the load has run for `after`. The setup takes a few
  // milliseconds more.
  void Stall(env::Duration after, env::Duration length) { server_->Stall(after, length); }

  // Runs the load to its end. Returns false if that takes more than a minute.
  bool Run() {
    bool done = false;
    client_host_.Start([this, &done](env::sim::Process& p) {
      p.OnDeath([this] { load_.reset(); });
      load_ = MakeLoad(p.env(), options_);
      load_->Start([&done] { done = true; });
    });
    return world_.RunUntil(world_.now() + env::seconds(60), [&] { return done; });
  }
  const Outcome& outcome() const { return load_->outcome(); }

 private:
  Options options_;
  env::sim::World world_;
  env::sim::Host& server_host_ = world_.AddHost("server");
  env::sim::Host& client_host_ = world_.AddHost("client");
  std::unique_ptr<FakeServer> server_;
  std::unique_ptr<Load> load_;
};

}  // namespace cairn::load::testing
