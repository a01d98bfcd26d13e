#include "src/services/s3/wiring/gateways.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "src/base/log.h"
#include "src/env/timer.h"
#include "src/objects/chain/loop_mail.h"
#include "src/objects/node/loop_group.h"
#include "src/services/s3/wiring/inner_port.h"

namespace cairn::s3 {
namespace {

void AddStats(const GatewayStats& more, GatewayStats* sum) {
  for (const GatewayStats::Operation& operation : more.operations) {
    const auto known =
        std::ranges::find(sum->operations, operation.name, &GatewayStats::Operation::name);
    if (known == sum->operations.end()) {
      sum->operations.push_back(operation);
      continue;
    }
    for (const auto& [status, count] : operation.answers) known->answers[status] += count;
    known->time.Add(operation.time);
  }
  for (const auto& [name, requests] : more.own_requests) {
    sum->own_requests[name].count += requests.count;
    sum->own_requests[name].failed += requests.failed;
  }
  sum->connections += more.connections;
  sum->requests_in_flight += more.requests_in_flight;
  sum->failed_requests += more.failed_requests;
  sum->object_bytes_received += more.object_bytes_received;
  sum->object_bytes_sent += more.object_bytes_sent;
}

}  // namespace

struct Gateways::Loop {
  std::unique_ptr<env::Network> tls;  // may be null
  std::unique_ptr<InnerPort> inner_port;
  std::unique_ptr<Gateway> gateway;
  std::optional<env::Timer> stats_timer;
};

Gateways::Gateways(env::Executor& owner, std::vector<objects::Writer> writers)
    : owner_(owner),
      writers_(std::move(writers)),
      stats_(writers_.size()),
      loops_(writers_.size()) {}

Gateways::~Gateways() = default;

const InnerPort& Gateways::inner_port() const { return *loops_.front().inner_port; }

Status Gateways::Open(const std::vector<env::Address>& addresses, const Wrap& wrap,
                      const GatewayOptions& options, MemoryPool* pool) {
  Result<std::unique_ptr<env::Network>> tls = std::unique_ptr<env::Network>();
  if (wrap) tls = wrap(writers_.front().env);
  if (!tls.ok()) return tls.status();
  Begin(0, *std::move(tls), OptionsOf(0, options, pool));
  std::vector<env::Address> bound;
  for (const env::Address& address : addresses) {
    Result<env::Address> listens = loops_.front().gateway->Listen(address);
    if (!listens.ok()) return listens.status();
    log::Info("serving S3's clients", {{"address", listens->text}});
    bound.push_back(*std::move(listens));
  }
  for (size_t i = 1; i < loops_.size(); ++i) {
    writers_[i].env.executor.Post(
        [this, i, bound, first = loops_.front().tls.get(), own = OptionsOf(i, options, pool)] {
          Begin(i, objects::TlsLike(first, writers_[i].env, own.max_connections), own);
          for (const env::Address& address : bound) {
            const Result<env::Address> joined = loops_[i].gateway->Listen(address);
            CHECK(joined.ok(), joined.status().message());
          }
        });
  }
  return OkStatus();
}

GatewayOptions Gateways::OptionsOf(size_t loop, GatewayOptions whole, MemoryPool* pool) const {
  const size_t busy = loops_.size() - objects::FirstBusyLoop(loops_.size());
  whole.max_connections = std::max<size_t>(whole.max_connections / busy, 1);
  whole.memory_bytes /= loops_.size();
  whole.applies_lifecycle = loop == 0;
  if (pool != nullptr) whole.memory = pool->Add("s3", whole.memory_bytes);
  return whole;
}

void Gateways::Begin(size_t loop, std::unique_ptr<env::Network> tls,
                     const GatewayOptions& options) {
  const objects::Writer& writer = writers_[loop];
  Loop& own = loops_[loop];
  own.tls = std::move(tls);
  own.inner_port =
      std::make_unique<InnerPort>(writer.env.executor, own.tls ? *own.tls : writer.env.network);
  own.gateway = Gateway::Create({writer.env.executor, writer.env.files, *own.inner_port},
                                writer.client, writer.session, writer.extents, options);
  own.stats_timer.emplace(writer.env.executor).Every(env::milliseconds(500), [this, loop] {
    PostStats(loop);
  });
}

// On that loop.
void Gateways::PostStats(size_t loop) {
  owner_.Post(lifetime_.Guard([this, loop, now = loops_[loop].gateway->stats()]() mutable {
    stats_[loop] = std::move(now);
  }));
}

GatewayStats Gateways::stats() const {
  GatewayStats sum = stats_.front();  // only that one has jobs
  for (size_t i = 1; i < stats_.size(); ++i) AddStats(stats_[i], &sum);
  return sum;
}

void Gateways::Shutdown(env::Duration grace, env::Task done) {
  stopping_ = loops_.size();
  stopped_ = std::move(done);
  const auto count = lifetime_.Guard([this] {
    if (--stopping_ == 0) std::exchange(stopped_, nullptr)();
  });
  for (size_t i = 0; i < loops_.size(); ++i) {
    writers_[i].env.executor.Post([this, i, grace, count] {
      loops_[i].gateway->Shutdown(grace, [this, count] { owner_.Post(count); });
    });
  }
}

}  // namespace cairn::s3
