// GatewayLink: how a command talks to S3's gateways. Its calls block, and turn the command's loop.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/services/common/client/dialer.h"
#include "src/services/s3/protocol/client.h"

namespace cairn::s3 {

struct RequestBody {
  uint64_t size = 0;
  Digest sha256 = Hash(Algorithm::kSha256, "");
  // At least one byte, from that offset on.
  std::function<Result<std::string>(uint64_t offset)> read = {};
};

class GatewayLink final : private env::StreamHandler {
 public:
  struct Options {
    std::function<void(env::Duration max_wait)> run_turn;
    std::function<bool()> gives_up;                // ends a call with Cancelled
    std::function<void(const std::string&)> note;  // tells the user of an outage
    std::string endpoints = {};                    // with commas; empty: those of the variables
    env::Duration patience = env::seconds(60);     // with an outage
    std::string patience_text = "a minute";
    std::string key_command = "cairn key add NAME";
    // For answers that are not S3's. Unavailable: the request should be repeated.
    std::function<std::optional<Status>(const ClientAnswer&)> judge = {};
    bool foreign = false;  // it may be any S3 store, so errors give no advice about Cairn
  };

  // Takes the gateway and the key from the variables AWS_... in `environment`, which has "NAME=value".
  // An error says which to set. It does not connect yet.
  static Result<std::unique_ptr<GatewayLink>> Make(const env::Env& env,
                                                   std::span<const std::string> environment,
                                                   Options options);
  GatewayLink(std::unique_ptr<client::Dialer> dialer, std::vector<Signer> signers,
              Options options);  // for Make

  // A request that may be repeated. It is, at the next gateway, while one or its store is away. An
  // answer that is not a success becomes an error.
  Result<ClientAnswer> Call(const ClientRequest& request, const RequestBody& body = {});
  // Whether the present or last call may have an effect although it fails.
  bool in_doubt() const { return in_doubt_; }

 private:
  std::string Doubt() const;
  Status ErrorOf(const ClientAnswer& answer) const;
  Result<ClientAnswer> Exchange(ClientRequest request, const RequestBody& body);
  void OnConnected() override;
  void OnWritable() override;
  void OnData(std::string_view bytes) override;
  void OnClosed(const Status& why) override;
  env::Time Now() const { return dialer_->env().executor.NowExact(); }

  const std::unique_ptr<client::Dialer> dialer_;
  std::vector<Signer> signers_;  // one for each endpoint
  std::string session_token_;
  size_t endpoint_ = 0;
  const Options options_;
  bool answered_ = false;  // any gateway, ever
  bool in_doubt_ = false;
  std::unique_ptr<env::Stream> stream_;
  bool connected_ = false;

  // Of the present exchange.
  const RequestBody* body_ = nullptr;
  uint64_t read_ = 0;  // of the body
  std::string unsent_;
  AnswerReader reader_;
  Status failure_;
  env::Time moved_;  // when bytes last did
};

}  // namespace cairn::s3
