// What members and nodes share about the certificates of a cluster from `cairn init`.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

#include "src/base/fields.h"
#include "src/env/file.h"

namespace cairn::pki {

inline constexpr char kClientPort[] = "2379";

// Takes a node's certificate, which may have expired. The answer is a NodeFiles for the same key, so it
// is of no use to anybody else.
inline constexpr char kRenewCall[] = "/cairnpb.Join/Renew";

struct NodeFiles {
  std::string authorities, peer_authorities, certificate;
};
void Fields(auto& io, Is<NodeFiles> auto& v) {
  io(v.authorities, v.peer_authorities, v.certificate);
}

inline Status Save(env::FileSystem& files, const std::string& folder, const NodeFiles& node) {
  Status saved = env::ReplaceFile(files, folder + "/ca.pem", node.authorities);
  if (saved.ok()) saved = env::ReplaceFile(files, folder + "/peer-ca.pem", node.peer_authorities);
  return saved.ok() ? env::ReplaceFile(files, folder + "/peer.pem", node.certificate) : saved;
}

// All in seconds. `last` is the time of the last renewal, or 0. A clock that is set back counts too,
// because the certificate may then lie in the future.
inline bool IsRenewalDue(int64_t last, int64_t now, int64_t lifetime) {
  return now < last || now - last >= std::min<int64_t>(lifetime / 4, 86'400);
}

}  // namespace cairn::pki
