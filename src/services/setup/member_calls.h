// MemberCalls: the blocking calls of `cairn init`, `join` and `leave`. All may be repeated.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/env/posix/real_env.h"
#include "src/services/frontend/client/endpoint_list.h"
#include "src/services/frontend/command.h"
#include "src/services/pki/folder.h"

namespace cairn::setup {

// For the client ports of these hosts. Without `ca_file`, the members are not checked. `root` has root's
// certificate, and may be null.
client::Options OptionsFor(const std::vector<std::string>& hosts, const std::string& ca_file,
                           const pki::Folder* root = nullptr);

class MemberCalls final : public frontend::RootClient {
 public:
  // It reads the files of `options` at the first call. Once `still_runs` fails, so do all calls.
  explicit MemberCalls(client::Options options, env::Duration timeout = env::seconds(60),
                       std::function<Status()> still_runs = OkStatus)
      : options_(std::move(options)), timeout_(timeout), still_runs_(std::move(still_runs)) {}

  using RootClient::Ask;
  using RootClient::Tell;
  // Tries again while the members are unavailable, for `timeout`.
  Result<std::string> Ask(const std::string& path, const std::string& request) override;
  Result<std::string> Tell(const std::string& path, const std::string& request) override;

  Status CloseCluster();
  Status MoveMember(uint64_t id, const std::string& peer_url);

  struct Others {
    std::vector<std::string> entries;  // for --initial-cluster
    std::vector<std::string> client_urls;
  };
  Result<Others> AddMember(const std::string& name, const std::string& peer_url);

 private:
  Result<std::string> Await(const std::function<void(client::Client::OnReply)>& begin);

  const client::Options options_;
  const env::Duration timeout_;
  const std::function<Status()> still_runs_;
  env::posix::RealEnv real_;
  std::unique_ptr<client::Dialer> dialer_;
  std::optional<client::EndpointList> members_;
};

}  // namespace cairn::setup
