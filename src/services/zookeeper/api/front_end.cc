#include "src/services/zookeeper/api/front_end.h"

#include <utility>
#include <vector>

#include "src/env/timer.h"
#include "src/services/zookeeper/api/connection.h"
#include "src/services/zookeeper/api/connections.h"
#include "src/services/zookeeper/api/pipeline.h"
#include "src/services/zookeeper/api/service.h"

namespace cairn::zookeeper {
namespace {

constexpr env::Duration kDrainPollInterval = env::milliseconds(5);
constexpr size_t kEphemeralsInAPiece = 256;

class FrontEndImpl final : public FrontEnd {
 public:
  FrontEndImpl(const env::Env& env, Options options, AnswerWord words)
      : env_(env),
        options_(std::move(options)),
        words_(std::move(words)),
        began_(env.executor.Now()),
        connections_(env.executor, options_,
                     {[this](std::string_view word) { return words_ ? words_(word, *this) : ""; },
                      [this](Connection& connection) { return Converse(connection); }}) {}

  Result<env::Address> Listen(const env::Address& address) override {
    auto listener = env_.network.Listen(address, [this](std::unique_ptr<env::Stream> stream) {
      connections_.Accept(std::move(stream));
    });
    if (!listener.ok()) return listener.status();
    return listeners_.emplace_back(*std::move(listener))->BoundTo();
  }

  void Attach(Copy copy) override {
    CHECK(service_ == nullptr, "one copy at a time");
    service_ = std::make_unique<Service>(env_.executor, options_, std::move(copy));
    if (observer_) observer_(service_.get());
  }

  void Detach() override {
    connections_.EndConversations();
    if (observer_) observer_(nullptr);
    service_.reset();
  }

  void Shutdown(env::Duration grace, env::Task done) override {
    listeners_.clear();
    if (service_) service_->draining = true;
    connections_.Visit([](Connection& connection) {
      connection.WorkLater();
      return true;
    });
    AwaitDrained(env_.executor.Now() + grace, std::move(done));
  }

  Load load() const override {
    const Traffic& traffic = connections_.traffic();
    return {.answered = before_reset_.answered + traffic.answered,
            .failed = before_reset_.failed + traffic.failed,
            .total_latency = before_reset_.total_latency + traffic.total_latency,
            .connections = connections_.size(),
            .sessions = service_ ? service_->copy.machine.lessor().count() : 0};
  }

  ServerFacts Server() const override {
    ServerFacts facts{.connections = connections_.size(),
                      .uptime = env_.executor.Now() - began_,
                      .traffic = connections_.traffic()};
    VisitConnections([&](const ConnectionFacts& connection) {
      facts.outstanding += connection.queued;
      return true;
    });
    if (service_) service_->Describe(&facts);
    return facts;
  }

  void VisitConnections(absl::FunctionRef<bool(const ConnectionFacts&)> visit) const override {
    connections_.Visit([&](Connection& connection) { return visit(connection.facts()); });
  }

  void VisitWatches(PathVisitor visit) const override {
    if (service_) service_->watches.Visit(visit);
  }

  void VisitSessions(absl::FunctionRef<bool(int64_t, int32_t)> visit) const override {
    VisitLeases([&](int64_t id) {
      const std::optional<SessionRecord> session = service_->reader.Session(id);
      return !session || visit(id, session->timeout_ms);
    });
  }

  void VisitEphemerals(PathVisitor visit) const override {
    VisitLeases([&](int64_t id) {
      const lease::Lessor& lessor = service_->copy.machine.lessor();
      std::vector<std::string> keys = lessor.Keys(id, kEphemeralsInAPiece);
      for (; !keys.empty(); keys = lessor.Keys(id, kEphemeralsInAPiece, keys.back())) {
        for (const std::string& key : keys) {
          if (!visit(id, PathOfNodeKey(key))) return false;
        }
      }
      return true;
    });
  }

  void ResetServerTraffic() override {
    before_reset_ = load();
    connections_.traffic() = {};
  }

  void ResetConnectionTraffic() override {
    connections_.Visit([](Connection& connection) {
      connection.facts().traffic = {};
      return true;
    });
  }

  size_t ShedConnections(size_t percentage) override {
    size_t seen = 0, shed = 0;
    connections_.Visit([&](Connection& connection) {
      if (!connection.open() || connection.facts().session == 0) return true;
      if (++seen * percentage > shed * 100) {
        connection.Close();
        ++shed;
      }
      return true;
    });
    return shed;
  }

  void ObserveService(std::function<void(Service*)> observer) override {
    observer_ = std::move(observer);
    if (observer_) observer_(service_.get());
  }

 private:
  std::shared_ptr<Conversation> Converse(Connection& connection) {
    if (service_ == nullptr || !service_->serving()) return nullptr;
    return std::make_shared<Pipeline>(*service_, connection);
  }

  void AwaitDrained(env::Time deadline, env::Task done) {
    drain_timer_.After(kDrainPollInterval, [this, deadline, then = std::move(done)]() mutable {
      const bool busy = service_ && service_->has_sessions();
      if (!busy || env_.executor.Now() >= deadline) return then();
      AwaitDrained(deadline, std::move(then));
    });
  }

  void VisitLeases(absl::FunctionRef<bool(int64_t id)> visit) const {
    bool more = service_ != nullptr;
    for (size_t shard = 0; more && shard < lease::Lessor::kShards; ++shard) {
      service_->copy.machine.lessor().VisitShard(
          shard, [&](int64_t id, const lease::Lessor::Lease&) { more = more && visit(id); });
    }
  }

  const env::Env env_;
  const Options options_;
  const AnswerWord words_;
  const env::Time began_;
  std::unique_ptr<Service> service_;  // null without a copy; outlives the connections
  std::function<void(Service*)> observer_;
  Load before_reset_;
  Connections connections_;
  std::vector<std::unique_ptr<env::Listener>> listeners_;
  env::Timer drain_timer_{env_.executor};
};

}  // namespace

std::unique_ptr<FrontEnd> FrontEnd::Create(const env::Env& env, Options options, AnswerWord words) {
  return std::make_unique<FrontEndImpl>(env, std::move(options), std::move(words));
}

}  // namespace cairn::zookeeper
