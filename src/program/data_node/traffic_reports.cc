#include "src/program/data_node/traffic_reports.h"

#include <string>

#include "src/objects/client/inspections.h"

namespace cairn::data_node {

env::Routine<> ReportTraffic(env::Executor& executor, objects::Client& client,
                             traffic::Meter& meter) {
  constexpr env::Duration kInterval = env::milliseconds(200);
  // A member of 0.5.0 refuses the call, and writes that into its audit log.
  constexpr env::Duration kAfterRefusal = env::seconds(60);
  for (;;) {
    const env::Future<Result<std::string>> asked;
    client.Inspect(
        static_cast<char>(objects::Inspection::kTraffic) + codec::Encode(meter.TakeReport()),
        asked.Setter());
    const Result<std::string> answer = co_await asked;
    if (const auto orders = codec::Parse<traffic::GatewayOrders>(answer.ok() ? *answer : ""))
      meter.Obey(*orders, executor.Now());
    const bool refused = answer.status().code() == StatusCode::kPermissionDenied;
    const env::Duration pause = refused ? kAfterRefusal : kInterval;
    co_await env::Sleep(executor, pause);
  }
}

}  // namespace cairn::data_node
