// GatewayLink: how a command talks to the cluster's S3 gateways, or to any other S3 store. Its calls
// block, and turn the command's loop.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/services/frontend/client/dialer.h"
#include "src/services/s3/protocol/client.h"

namespace cairn::s3 {

struct RequestBody {
  uint64_t size = 0;
  Digest sha256 = Hash(Algorithm::kSha256, "");
  // At least one byte, from that offset on.
  std::function<Result<std::string>(uint64_t offset)> read = {};
};

class GatewayLink {
 public:
  // What the links to one store have last seen of it. Only an outage of a store that is up gets the
  // full timeout.
  enum class Seen : uint8_t { kNothing, kUp, kDown };

  struct Options {
    std::function<void(env::Duration max_wait)> run_turn;
    std::function<bool()> gives_up;                // ends a call with Cancelled
    std::function<void(const std::string&)> note;  // tells the user of an outage
    std::string endpoints = {};                    // with commas; empty: those of the variables
    env::Duration timeout = env::seconds(60);      // with an outage
    std::string timeout_text = "a minute";
    std::string key_command = "cairn key add NAME";
    // For answers that are not S3's. Unavailable: the request should be repeated.
    std::function<std::optional<Status>(const ClientAnswer&)> judge = {};
    bool foreign = false;  // it may be any S3 store, so errors give no advice about Cairn
    // The links that are made from copies of these options share it.
    std::shared_ptr<std::atomic<Seen>> seen = std::make_shared<std::atomic<Seen>>(Seen::kNothing);
  };

  // Takes the gateway and the key from the variables AWS_... in `environment`, which has "NAME=value".
  // An error says which to set. It does not connect yet.
  static Result<std::unique_ptr<GatewayLink>> Make(const env::Env& env,
                                                   std::span<const std::string> environment,
                                                   Options options);
  virtual ~GatewayLink() = default;

  // A request that may be repeated. It is, at the next gateway, while one or its store is away. An
  // answer that is not a success becomes an error.
  Result<ClientAnswer> Call(const ClientRequest& request, const RequestBody& body = {}) {
    return Repeat(request, body);
  }
  // Whether the present or last call may have an effect although it fails.
  virtual bool in_doubt() const = 0;

 private:
  virtual Result<ClientAnswer> Repeat(const ClientRequest& request, const RequestBody& body) = 0;
};

}  // namespace cairn::s3
