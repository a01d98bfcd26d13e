// MemberCalls: the blocking calls of `cairn init` and `cairn join` to one member. All may be repeated.
#pragma once

#include <functional>
#include <string>

#include "src/env/posix/real_env.h"
#include "src/services/pki/folder.h"

namespace cairn::pki {

struct MemberCalls {
  std::string host;
  std::string ca_file = {};      // empty: the member is not checked
  const Folder* root = nullptr;  // has root's certificate; null: it shows none
  env::Duration patience = env::seconds(60);
  std::function<Status()> still_runs = OkStatus;

  // Tries again while the member is unavailable.
  Result<std::string> Call(const std::string& path, const std::string& request) const;
  Status CloseCluster() const;
  Status MoveMember(uint64_t id, const std::string& peer_url) const;
  // Returns the other members, as --initial-cluster takes them.
  Result<std::string> AddMember(const std::string& name, const std::string& peer_url) const;
};

}  // namespace cairn::pki
