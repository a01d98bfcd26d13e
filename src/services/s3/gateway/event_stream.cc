// A stream follows the queue of its bucket with a cursor of its own. It polls only when its client has
// taken all that was sent, so a paused client costs one page. It never skips: where it would, it ends.
#include <algorithm>
#include <string>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/background/report.h"
#include "src/services/s3/gateway/event_json.h"
#include "src/services/s3/gateway/events.h"
#include "src/services/s3/protocol/encoding.h"

namespace cairn::s3 {
namespace {

constexpr env::Duration kStreamPoll = env::milliseconds(100);
// The leader removes a queue that nobody has renewed for a minute.
constexpr env::Duration kStreamRenewal = env::seconds(15);
// After this long without the store, the client should try another gateway.
constexpr env::Duration kStreamOutage = env::seconds(30);
constexpr size_t kStreamPageBytes = 64 << 10;  // about, as JSON

struct StreamOrder {
  catalogpb::EventFilter filter;
  // Clients that ask for no pings would take one for a record, but they skip blanks.
  std::string_view ping = " ";
  env::Duration ping_after = env::seconds(5);
};

MaybeError ReadStreamOrder(const Request& request, StreamOrder* order) {
  for (const auto& [name, value] : request.query) {
    if (name != "events") continue;
    if (MaybeError error = AddEventName(value, &order->filter)) return error;
  }
  order->filter.set_prefix(std::string(request.Query("prefix").value_or("")));
  order->filter.set_suffix(std::string(request.Query("suffix").value_or("")));
  if (MaybeError error = RemoveWildcards(&order->filter)) return error;
  const auto ping = request.Query("ping");
  if (!ping) return std::nullopt;
  const uint64_t seconds = ParseNumber(*ping).value_or(0);
  if (seconds == 0) return Error{ErrorCode::kInvalidArgument, "ping must be 1 or more seconds"};
  order->ping = "{\"Records\":null}\n";
  order->ping_after = env::seconds(std::min<uint64_t>(seconds, 3600));
  return std::nullopt;
}

class EventStream final : public Progress {
 public:
  EventStream(Call& call, StreamOrder order)
      : call_(call), context_(call.context()), order_(std::move(order)) {
    ++context_.event_streams;
  }
  ~EventStream() override { --context_.event_streams; }

  void OnDrained() override {
    if (drained_) std::exchange(drained_, nullptr)();
  }

  // The head is sent once the queue exists, so the client misses no change that follows it.
  env::Routine<> Run() {
    catalogpb::Read read = call_.NewRead();
    catalogpb::EventQuery::Poll& poll = *read.mutable_events()->mutable_poll();
    *poll.mutable_filter() = order_.filter;
    co_await call_.Read(read);  // so a caller without permission causes no entry
    const catalogpb::WriteReply begun = co_await call_.Write(Renewal());
    *poll.mutable_from() = begun.cursor();
    http::AnswerFields& fields = call_.Fields();
    fields.Add("Content-Type", "text/event-stream").Add("Cache-Control", "no-cache");
    call_.exchange().Begin(200, fields.Add("X-Accel-Buffering", "no"), http::Exchange::kEndless);

    for (env::Time answered = Now(); !context_.stopping;) {
      MaybeRenew();
      const env::Future<Result<catalogpb::ReadReply>> polled;
      context_.client.Read(read, polled.Setter());
      const Result<catalogpb::ReadReply> page = co_await polled;
      std::string lines;
      if (page.ok()) {
        if (page->outcome() != catalogpb::OK) co_return End(page->outcome());
        *poll.mutable_from() = page->event_answer().next();
        for (const auto& event : page->events())
          lines += StreamLineOf(event, context_.options.region);
      }
      if (lines.empty() && Now() - sent_ >= order_.ping_after) lines = order_.ping;
      if (!lines.empty()) co_await Send(lines);
      if (page.ok()) answered = Now();
      if (Now() - answered >= kStreamOutage) break;
      if (!page.ok() || !page->truncated()) co_await NextPoll();
    }
    End(catalogpb::OK);
  }

 private:
  env::Time Now() const { return context_.executor.Now(); }

  // All streams poll in the same turn, and so share one ReadIndex.
  env::Future<> NextPoll() const {
    return env::Sleep(context_.executor, kStreamPoll - (Now() - env::Time()) % kStreamPoll);
  }

  catalogpb::Write Renewal() const {
    catalogpb::Write write = call_.NewWrite();
    write.mutable_events()->set_listen(order_.filter.prefix());
    return write;
  }

  // If too many fail, a poll finds that the queue is gone.
  void MaybeRenew() {
    if (Now() - renewed_ < kStreamRenewal) return;
    renewed_ = Now();
    context_.client.Write(Renewal(), background::LogFailure("renew a stream of events"));
  }

  env::Future<> Send(std::string_view text) {
    env::Future<> drained;
    drained_ = drained.Setter();
    sent_ = Now();
    const SharedBytes piece = SharedBytes::Copy(text);
    call_.exchange().Send({&piece, 1});
    return drained;
  }

  // The answer lacks its last chunk, which tells the client that it may miss events.
  void End(catalogpb::Outcome why) {
    if (why == catalogpb::CHANGED && context_.log_limit.Allow(Now())) {
      log::Warn("ended a stream of events, because its client has fallen behind",
                {{"bucket", call_.request().bucket}});
    }
    const bool refused = why != catalogpb::OK && HttpStatusOf(ErrorOfOutcome(why).code) == 403;
    call_.End(refused ? 403 : 200);
    call_.exchange().Break();
  }

  Call& call_;
  GatewayContext& context_;
  const StreamOrder order_;
  env::Time renewed_ = Now(), sent_ = Now();
  env::Task drained_;
};

}  // namespace

env::Routine<> StreamEvents(Call& call) {
  StreamOrder order;
  if (MaybeError error = ReadStreamOrder(call.request(), &order)) co_return call.Fail(*error);
  const GatewayOptions& options = call.context().options;
  if (call.context().event_streams >=
      std::min(options.max_connections / 2, options.memory_bytes / kStreamPageBytes)) {
    co_return call.Fail(ErrorCode::kSlowDown,
                        "this gateway has too many streams of events; use another, or a webhook");
  }
  auto& stream = call.Keep<EventStream>(std::move(order));
  co_await stream.Run();
}

}  // namespace cairn::s3
