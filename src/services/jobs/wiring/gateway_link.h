// GatewayLink: how `cairn job` talks to S3's gateway. Its calls block, and turn the command's loop.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "proto/cairn/jobs.pb.h"
#include "src/base/status.h"
#include "src/services/common/client/dialer.h"
#include "src/services/s3/protocol/client.h"

namespace cairn::jobs {

struct RequestBody {
  uint64_t size = 0;
  s3::Digest sha256 = s3::Hash(s3::Algorithm::kSha256, "");
  // At least one byte, from that offset on.
  std::function<Result<std::string>(uint64_t offset)> read = {};
};

class GatewayLink final : private env::StreamHandler {
 public:
  struct Hooks {
    std::function<void(env::Duration max_wait)> run_turn;
    std::function<bool()> gives_up;                // ends a call with Cancelled
    std::function<void(const std::string&)> note;  // tells the user of an outage
  };

  // Takes the gateway and the key from the variables AWS_... in `environment`, which has "NAME=value".
  // An error says which to set. It does not connect yet.
  static Result<std::unique_ptr<GatewayLink>> Make(const env::Env& env,
                                                   std::span<const std::string> environment,
                                                   Hooks hooks);
  GatewayLink(std::unique_ptr<client::Dialer> dialer, s3::Signer signer, Hooks hooks);  // for Make

  // A request of S3 that may be repeated. It is, for a minute, while the gateway or its store is away.
  // An answer that is not a success becomes an error.
  Result<s3::ClientAnswer> Call(const s3::ClientRequest& request, const RequestBody& body = {});
  // The same for `path` below /_cairn/jobs. The answer may have trouble.
  Result<jobspb::Answer> CallApi(std::string method, const std::string& path,
                                 s3::NamedValues query = {}, const RequestBody& body = {});
  // Whether the present or last call may have an effect although it fails.
  bool in_doubt() const { return in_doubt_; }

 private:
  Result<s3::ClientAnswer> Exchange(const s3::ClientRequest& request, const RequestBody& body);
  void OnConnected() override;
  void OnWritable() override;
  void OnData(std::string_view bytes) override;
  void OnClosed(const Status& why) override;
  env::Time Now() const { return dialer_->env().executor.NowExact(); }

  const std::unique_ptr<client::Dialer> dialer_;
  s3::Signer signer_;
  const Hooks hooks_;
  bool answered_ = false;  // the gateway, ever
  bool in_doubt_ = false;
  std::unique_ptr<env::Stream> stream_;
  bool connected_ = false;

  // Of the present exchange.
  const RequestBody* body_ = nullptr;
  uint64_t read_ = 0;  // of the body
  std::string unsent_;
  s3::AnswerReader reader_;
  Status failure_;
  env::Time moved_;  // when bytes last did
};

}  // namespace cairn::jobs
