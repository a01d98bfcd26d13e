// Caller: sends signed requests to the gateways, one at a time. Destroy it only with its process.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/env/sim/process.h"
#include "src/services/s3/protocol/client.h"

namespace cairn::sim::bucket {

inline constexpr std::string_view kAccessKey = "SIMULATEDACCESSKEY00";
inline constexpr std::string_view kSecret = "simulated-secret-simulated-secret-000000";
inline constexpr std::string_view kBucket = "bucket";

inline env::Address GatewayOf(size_t member) { return {"m" + std::to_string(member) + ":9000"}; }

// The texts of all elements of this name.
std::vector<std::string> Elements(std::string_view xml, std::string_view name);

class Caller final : private env::StreamHandler {
 public:
  // The status is 0 if no whole answer came.
  using Answered = std::function<void(const s3::ClientAnswer&)>;
  struct Manner {
    size_t member = 0;
    env::Duration timeout{};
    size_t withheld_bytes = 0;  // it never sends the end of the request
    env::Duration deaf_for{};   // it does not read at first
  };

  explicit Caller(env::sim::Process& process, std::string_view access_key = kAccessKey,
                  env::Address (*gateway_of)(size_t member) = GatewayOf);

  // `answered` runs once, in a later turn.
  void Call(s3::ClientRequest request, std::string_view body, const Manner& manner,
            Answered answered);

 private:
  void OnConnected() override { OnWritable(); }
  void OnWritable() override;
  void OnData(std::string_view bytes) override;
  void OnClosed(const Status&) override;
  void Finish();

  env::sim::Process& process_;
  env::Address (*const gateway_of_)(size_t member);
  s3::Signer signer_;
  std::unique_ptr<env::Stream> stream_;
  size_t member_ = 0;
  std::string unsent_;
  bool reusable_ = false;
  std::optional<s3::AnswerReader> reader_;  // while a call is open
  Answered answered_;
  env::TimerId timeout_, listen_;
};

}  // namespace cairn::sim::bucket
