#include "src/services/s3/gateway/gateway.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "src/env/timer.h"
#include "src/net/http/exchange.h"
#include "src/services/s3/gateway/call.h"
#include "src/services/s3/gateway/context.h"
#include "src/services/s3/gateway/expirer.h"
#include "src/services/s3/gateway/rights.h"
#include "src/services/s3/protocol/limits.h"

namespace cairn::s3 {
namespace {

http::Options ServerOptionsOf(const GatewayOptions& options) {
  http::Options server;
  server.max_header_bytes = kMaxHeadBytes;
  server.max_connections = options.max_connections;
  // For the first read of each body that waits, and for unsent answers.
  server.server_budget_bytes = std::max<size_t>(2 * options.memory_bytes, 1 << 20);
  return server;
}

class ServingGateway final : public Gateway, http::ExchangeHandler {
 public:
  ServingGateway(env::Env env, objects::Client& client, objects::Session& session,
                 objects::Extents& extents, const GatewayOptions& options)
      : context_{env.executor, client, session, extents, options},
        runner_(env.executor, "",
                std::min<env::Duration>(env::seconds(60), options.lifecycle_day / 10)),
        expire_(runner_, "apply lifecycle rules", "pages",
                std::bind_front(ExpireObjects, std::ref(env.executor), std::ref(client),
                                options.lifecycle_day),
                [this] { return context_.options.applies_lifecycle; }),
        server_(http::NewExchangeServer(env, ServerOptionsOf(options), this)) {
    context_.server = server_.get();
    for (size_t i = 0; i < kOperationRows.size(); ++i)
      context_.counts[i].name = kOperationRows[i].name;
    if (context_.awaits_initial_key) {
      env.executor.Post(context_.lifetime.Guard([this] { initial_key_.Start(); }));
    }
  }

  Result<env::Address> Listen(const env::Address& address) override {
    return server_->Listen(address);
  }

  void Shutdown(env::Duration grace, env::Task done) override {
    context_.stopping = true;
    server_->Shutdown(grace, std::move(done));
  }

  GatewayStats stats() const override {
    GatewayStats stats = context_.totals;
    stats.connections = server_->stats().connections;
    runner_.AddReports(&stats.jobs);
    for (const GatewayStats::Operation& counts : context_.counts) {
      if (!counts.answers.empty()) stats.operations.push_back(counts);
    }
    return stats;
  }

 private:
  void OnRequest(const http::RawRequest& request, http::Exchange exchange) override {
    auto owned = std::make_unique<Call>(context_, exchange);
    Call& call = *owned;
    exchange.Attach(std::move(owned));
    if (!exchange.ended()) call.Start(request);
    ReportMemoryLater();
  }

  // Unsent bytes leave without an event here, so the gateway polls while it holds any.
  void ReportMemoryLater() {
    if (memory_report_.waiting()) return;
    memory_report_.After(env::milliseconds(100), [this] {
      const size_t used = context_.transfers.used_bytes() + server_->stats().budget_used;
      context_.options.memory.SetUsed(used);
      if (used > 0 || context_.totals.requests_in_flight > 0) ReportMemoryLater();
    });
  }

  void OnAnswerDropped() override { context_.options.memory.CountRefusal(); }

  void OnRefused(int status, http::Exchange exchange) override {
    if (status == 503) context_.options.memory.CountRefusal();
    const Error error = ErrorOfRefusal(status);
    const std::string id = NewRequestId(context_);
    exchange.Reply(HttpStatusOf(error.code),
                   BeginFields(context_, id).Add("Content-Type", "application/xml"),
                   ErrorDocument(error, {}, id));
  }

  GatewayContext context_;
  env::Routine<> initial_key_ = AddInitialKey(context_);
  background::Runner runner_;
  background::Job expire_;
  env::Timer memory_report_{context_.executor};
  const std::unique_ptr<http::Server> server_;  // owns the calls, so it goes first
};

}  // namespace

std::unique_ptr<Gateway> Gateway::Create(env::Env env, objects::Client& client,
                                         objects::Session& session, objects::Extents& extents,
                                         const GatewayOptions& options) {
  return std::make_unique<ServingGateway>(env, client, session, extents, options);
}

}  // namespace cairn::s3
