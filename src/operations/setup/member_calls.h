// MemberCalls: the blocking calls of `cairn init`, `join` and `leave`. All may be repeated.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "src/operations/trust/folder.h"
#include "src/services/frontend/client/blocking_client.h"

namespace cairn::setup {

// For the client ports of these hosts. Without `ca_file`, the members are not checked. `root` has root's
// certificate, and may be null.
client::Options OptionsFor(const std::vector<std::string>& hosts, const std::string& ca_file,
                           const pki::Folder* root = nullptr);

class MemberCalls final : public client::BlockingClient {
 public:
  // Ask tries again for `timeout`, while the members are unavailable.
  explicit MemberCalls(client::Options options, env::Duration timeout = env::seconds(60),
                       std::function<Status()> still_runs = OkStatus);

  Status CloseCluster();
  Status MoveMember(uint64_t id, const std::string& peer_url);

  struct Others {
    std::vector<std::string> entries;  // for --initial-cluster
    std::vector<std::string> client_urls;
  };
  Result<Others> AddMember(const std::string& name, const std::string& peer_url);
};

}  // namespace cairn::setup
