#include "src/services/s3/gateway/gateway.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "src/cluster/background/runner.h"
#include "src/env/timer.h"
#include "src/net/http/exchange.h"
#include "src/objects/catalog/lifecycle.h"
#include "src/objects/client/client.h"
#include "src/services/s3/gateway/call.h"
#include "src/services/s3/gateway/context.h"
#include "src/services/s3/gateway/rights.h"
#include "src/services/s3/protocol/limits.h"

namespace cairn::s3 {
namespace {

env::Future<Result<catalogpb::ReadReply>> ReadAsOperator(objects::Client& client,
                                                         catalogpb::Read& read) {
  read.mutable_caller()->set_is_operator(true);
  env::Future<Result<catalogpb::ReadReply>> reply;
  client.Read(read, reply.Setter());
  return reply;
}

// An outcome other than OK is no error: the bucket is gone, another gateway is ahead, or the store
// is frozen.
env::Routine<Status> ExpireBucket(objects::Client& client, const std::string& bucket,
                                  env::Duration day, background::Job& job) {
  catalogpb::Read read;
  read.set_bucket(bucket);
  read.mutable_find_expired()->set_day(day / env::milliseconds(1));
  for (bool more = true; more; job.Advance()) {
    Result<catalogpb::ReadReply> found = co_await ReadAsOperator(client, read);
    if (!found.ok() || found->outcome() != catalogpb::OK) co_return found.status();
    more = !found->expired().next().empty();
    catalogpb::Write write;
    write.mutable_caller()->set_is_operator(true);
    write.set_bucket(bucket);
    *write.mutable_expire() = std::move(*found->mutable_expired());
    const env::Future<Result<catalogpb::WriteReply>> written;
    client.Write(std::move(write), written.Setter());
    const Result<catalogpb::WriteReply> reply = co_await written;
    if (!reply.ok() || reply->outcome() != catalogpb::OK) co_return reply.status();
  }
  co_return OkStatus();
}

// Drives the passes of lifecycle rules (src/objects/catalog/lifecycle.h). Every gateway runs it. The
// store knows how far a pass has got, so of two that meet, one gives way.
env::Routine<Status> ExpireObjects(env::Executor& executor, objects::Client& client,
                                   env::Duration day, background::Job& job) {
  catalogpb::Read read;
  read.set_list_buckets(true);
  const Result<catalogpb::ReadReply> all = co_await ReadAsOperator(client, read);
  if (!all.ok()) co_return all.status();
  for (const catalogpb::Bucket& bucket : all->buckets()) {
    // This clock only decides when to ask. The store judges by the time that a majority has reached.
    if (!objects::IsPassDue(bucket, executor.UnixNanos() / 1'000'000)) continue;
    const Status expired = co_await ExpireBucket(client, bucket.name(), day, job);
    job.Note(expired);
  }
  co_return OkStatus();
}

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
