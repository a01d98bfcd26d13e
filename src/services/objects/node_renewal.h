// NodeRenewal: keeps the files in --pki-dir of a data node or worker from `cairn join` current: its
// certificate, the CAs and the revoked keys. src/services/frontend/pki.h has the protocol.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "src/env/log_limit.h"
#include "src/env/routine.h"
#include "src/net/http/client/client.h"

namespace cairn::objects {

class NodeRenewal final : private http::UnaryReceiver {
 public:
  // `env` has no TLS. `host` is what the certificate must be for; empty: what it is for now. `members`
  // has their data ports, is never empty, and may change.
  NodeRenewal(const env::Env& env, std::string folder, std::string host,
              const std::vector<env::Address>& members);

  // Call it once. `certified` runs when the certificate is for the host, which may be inside this call,
  // or with an error when the members have refused that.
  void Start(std::function<void(const Status&)> certified);
  // Until it has renewed or has tried all members, the files may be from long ago.
  bool settled() const { return settled_; }

 private:
  using Reply = env::Future<Result<std::string>>;

  env::Routine<> Run();
  Status Connect(const env::Address& member);
  // Polls, and does what is due.
  env::Routine<Status> Poll();
  env::Routine<Status> Renew();
  Reply CheckIn(uint64_t uses);
  Reply Call(http::ClientMethod method, const Result<std::string>& request);
  void OnReply(uint64_t tag, const Status& status, std::string_view message) override;
  Result<std::string> Read(const char* name) const;
  bool Fits() const;
  int64_t UnixSeconds() const { return env_.executor.UnixNanos() / 1'000'000'000; }

  const env::Env env_;
  const std::string folder_, host_;
  const std::vector<env::Address>& members_;
  std::function<void(const Status&)> certified_;  // null after its call
  bool settled_ = false;
  int64_t renewed_ = 0, lifetime_ = 0;  // seconds
  uint64_t edition_ = 0;                // of the files in use
  uint64_t confirmed_ = 0;              // the last edition that the members have noted
  env::LogLimit warnings_;
  std::unique_ptr<env::Network> network_;
  std::unique_ptr<http::GrpcClient> client_;
  http::ClientMethod poll_, check_in_;
  std::function<void(Result<std::string>)> on_reply_;
  const std::unique_ptr<env::Worker> writer_;
  env::Routine<> running_ = Run();
};

}  // namespace cairn::objects
