#include "src/services/backup/wiring/own_cluster.h"

#include <future>
#include <memory>
#include <utility>

namespace cairn::backup {

Result<std::string> OwnCluster::Call(const std::string& path, const std::string& request) {
  for (const env::Time until = Now() + 2 * timeout();; Pause(env::milliseconds(250))) {
    Result<std::string> answer = CallOnce(path, request);
    if (stops_) return Status(StatusCode::kCancelled, "the member stops");
    if (answer.ok() || IsFinal(answer.status()) || Now() >= until) return answer;
  }
}

// A store that closes may drop the call without an answer.
Result<std::string> OwnCluster::CallOnce(const std::string& path, const std::string& request) {
  const auto promise = std::make_shared<std::promise<Result<std::string>>>();
  std::future<Result<std::string>> answer = promise->get_future();
  executor_.Post(lifetime_.Guard([this, promise, to = path, message = request] {
    if (stops_) return;
    call_(to, message, executor_.Now() + timeout(),
          [promise](Result<std::string> result) { promise->set_value(std::move(result)); });
  }));
  for (const env::Time until = Now() + timeout() + env::seconds(1); !stops_ && Now() < until;) {
    if (answer.wait_for(env::milliseconds(50)) == std::future_status::ready) return answer.get();
  }
  return Status(StatusCode::kUnavailable, "request timed out");
}

}  // namespace cairn::backup
