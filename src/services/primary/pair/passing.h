// How a backup passes requests on to the primary: as gRPC calls to the primary's own port
// (docs/reference/formats/records.md#pairs).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "src/env/timer.h"
#include "src/net/http/client/client.h"
#include "src/services/primary/pair/log_reader.h"
#include "src/services/primary/pair/requests.h"

namespace cairn::primary {

// The metadata in which a backup names its cluster's id, in decimal. A restored cluster has the
// original's key of the primary, with the same URL and revision. Older copies ignore the field.
inline constexpr char kClusterField[] = "cairn-cluster-id";

// The way to one primary. It takes requests only after a probe has been answered. So they stay here
// while the primary is dead, and need no key to outlast the takeover.
class Passer final : private http::UnaryReceiver {
 public:
  // The references outlive it.
  Passer(const env::Env& env, const PairOptions& options, Requests& requests, Holder holder);

  const std::string& url() const { return holder_.url; }
  // Takes the requests that wait.
  void Serve();
  // Gives back the requests that are on their way. Only destruction may follow.
  void Abandon();

 private:
  struct Sent {
    RequestPtr request;
    http::ClientCallId call;
  };

  void CancelAbandonedLater();
  void Probe();
  void OnReply(uint64_t tag, const Status& status, std::string_view message) override;
  void ProbeLater(const std::string& why);

  const env::Env env_;
  const PairOptions& options_;
  Requests& requests_;
  const Holder holder_;
  bool confirmed_ = false;
  bool probing_ = false;  // a probe is on its way, or timer_ runs
  bool silent_ = false;   // a call has timed out, so the connection may be dead
  env::Timer timer_{env_.executor};
  env::Timer cancel_timer_{env_.executor};
  uint64_t last_tag_ = 0;  // that of probes is 0
  std::map<uint64_t, Sent> sent_;
  http::ClientMethod probe_;
  http::ClientMethod pass_;
  std::unique_ptr<http::GrpcClient> client_;
};

}  // namespace cairn::primary
