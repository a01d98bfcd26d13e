// NodeRenewal: has the members renew the certificate of a data node or worker from `cairn join`.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "src/env/log_limit.h"
#include "src/net/http/client/client.h"

namespace cairn::s3 {

class NodeRenewal final : private http::UnaryReceiver {
 public:
  // `env` has no TLS.
  NodeRenewal(const env::Env& env, std::string folder) : env_(env), folder_(std::move(folder)) {}

  // Call it about once a second, with the members' data ports. The first call always renews.
  void Look(const std::vector<env::Address>& members);

 private:
  Status Ask(const std::string& member);
  void OnReply(uint64_t tag, const Status& status, std::string_view message) override;
  void Finish(const Status& outcome);

  const env::Env env_;
  const std::string folder_;
  int64_t renewed_ = 0, lifetime_ = 0;  // seconds
  size_t attempts_ = 0;
  env::Time next_attempt_;
  env::LogLimit warnings_;
  std::unique_ptr<env::Network> network_;
  std::unique_ptr<http::GrpcClient> client_;
  const std::unique_ptr<env::Worker> writer_ =
      env_.executor.NewWorker("renewal", env::Priority::kOrdinary);
};

}  // namespace cairn::s3
