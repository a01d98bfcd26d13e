#include "src/services/s3/wiring/webhook_report.h"

#include <string>
#include <string_view>
#include <vector>

#include "src/objects/catalog/events.h"
#include "src/services/s3/webhooks/sender.h"

namespace cairn::s3 {

void AddRisksOfWebhooks(const cairnpb::Report& report, monitor::Risks* risks) {
  for (const cairnpb::BackgroundJob& job : report.background()) {
    if (!job.name().starts_with(kWebhookJob) || job.failures() < 2) continue;
    const std::string name = job.name().substr(std::string_view(kWebhookJob).size());
    risks->push_back({"a webhook does not get its events",
                      name,
                      {cairnpb::Problem::WARNING, "webhook_failing",
                       "The webhook " + name + " does not get its events. " + job.error() + ".",
                       "Check its receiver, and that " + job.member() + " reaches it.",
                       "docs/using/s3-events.md#a-receiver-that-fails"}});
  }
}

void AddWebhookMetrics(const mvcc::Store& files, frontend::MetricsText* page) {
  const std::vector<catalogpb::EventQueue> queues = objects::ReadWebhooks(files);
  for (const catalogpb::EventQueue& queue : queues) {
    page->Gauge("cairn_s3_webhook_waiting_events", "Events in the webhook's queue",
                static_cast<double>(objects::LengthOf(queue)),
                {{"webhook", queue.webhook().name()}});
  }
  for (const catalogpb::EventQueue& queue : queues) {
    page->Counter("cairn_s3_webhook_events_total", "Events that were queued for the webhook",
                  static_cast<double>(queue.end()), {{"webhook", queue.webhook().name()}});
  }
  for (const catalogpb::EventQueue& queue : queues) {
    page->Counter("cairn_s3_webhook_dropped_events_total",
                  "Events dropped at the queue's limit, or by the operator",
                  static_cast<double>(queue.dropped()), {{"webhook", queue.webhook().name()}});
  }
}

}  // namespace cairn::s3
