#include "src/services/s3/wiring/report.h"

#include <absl/strings/str_join.h>

#include <chrono>
#include <string>

#include "src/cluster/monitor/service_rows.h"
#include "src/services/s3/wiring/webhook_report.h"

namespace cairn::s3 {
namespace {

double AsMetric(uint64_t number) { return static_cast<double>(number); }

}  // namespace

void AddGatewayRow(const GatewayStats& stats, cairnpb::Vitals* vitals) {
  monitor::ServiceRow row{.service = "S3",
                          .failed = stats.failed_requests,
                          .own = {{"connections", stats.connections}}};
  for (const GatewayStats::Operation& operation : stats.operations) {
    row.requests += operation.time.count();
    row.time += std::chrono::duration_cast<env::Duration>(
        std::chrono::duration<double>(operation.time.sum_seconds()));
  }
  monitor::AddRow(row, vitals);
  for (const auto& [service, requests] : stats.own_requests) {
    cairnpb::Calls& calls = (*vitals->mutable_work()->mutable_requests())[service];
    calls.set_count(requests.count);
    calls.set_failed(requests.failed);
  }
}

void AddRisksOfS3(const cairnpb::Report& report, monitor::Risks* risks) {
  if (!report.has_objects()) return;
  if (!report.users()) {
    risks->push_back(
        {"anybody can make an access key for S3",
         "access keys",
         {cairnpb::Problem::NOTE, "keys_open",
          "Anybody who reaches etcd's port can make an access key for S3, and run jobs with it.",
          "Run `cairn user close`.", "docs/operating/objects.md#access-keys"}});
  }
  AddRisksOfWebhooks(report, risks);
  if (const auto& named = report.objects().public_buckets(); !named.empty()) {
    const int more = static_cast<int>(report.objects().public_bucket_count()) - named.size();
    const std::string names =
        absl::StrJoin(named, ", ") + (more > 0 ? " and " + std::to_string(more) + " more" : "");
    risks->push_back(
        {"buckets are public",
         "buckets",
         {cairnpb::Problem::NOTE, "buckets_public", "These buckets are public: " + names + ".",
          "If one should not be, change or delete its policy.",
          "docs/using/s3-policies.md#public-buckets"}});
  }
}

void AddGatewayMetrics(const GatewayStats& stats, frontend::MetricsText* page) {
  for (const GatewayStats::Operation& operation : stats.operations) {
    for (const auto& [code, count] : operation.answers) {
      page->Counter("cairn_s3_requests_total", "Responses by HTTP status; 499: aborted",
                    AsMetric(count),
                    {{"operation", std::string(operation.name)}, {"code", std::to_string(code)}});
    }
  }
  for (const GatewayStats::Operation& operation : stats.operations) {
    page->Histogram("cairn_s3_request_duration_seconds",
                    "Time from a request to the end of its response", operation.time,
                    {{"operation", std::string(operation.name)}});
  }
  page->Gauge("cairn_s3_connections", "Connections of S3's clients to this member",
              AsMetric(stats.connections));
  page->Gauge("cairn_s3_requests_in_flight", "Requests that have begun and not ended",
              AsMetric(stats.requests_in_flight));
  page->Counter("cairn_s3_received_bytes_total", "Bytes of objects from clients",
                AsMetric(stats.object_bytes_received));
  page->Counter("cairn_s3_sent_bytes_total", "Bytes of objects to clients",
                AsMetric(stats.object_bytes_sent));
}

}  // namespace cairn::s3
