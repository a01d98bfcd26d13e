#include "src/cluster/datadir/new_member.h"

#include <openssl/evp.h>

#include <array>
#include <cstring>
#include <vector>

#include "src/base/check.h"
#include "src/base/log.h"
#include "src/base/text.h"

namespace cairn::datadir {

// With the first bytes of the origin's SHA-256.
ClusterId ClusterWithData(ClusterId empty, std::string_view origin) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  CHECK(EVP_Digest(origin.data(), origin.size(), digest.data(), nullptr, EVP_sha256(), nullptr) ==
        1);
  uint64_t bits = 0;
  std::memcpy(&bits, digest.data(), sizeof bits);
  return ClusterId(empty.value ^ bits);
}

std::string NextSteps(const Identity& identity, const std::string& witness) {
  std::vector<std::string> others;
  for (const membership::Member& member : identity.first_members) {
    if (member.id != identity.self && member.name != witness) others.push_back(member.name);
  }
  if (others.empty()) return "Start it with its usual flags.\n";
  return "Restore the other members (" + Join(others, ", ") +
         ") from the same file before you start any of them.\n";
}

std::string DescribePlace(const MadeMember& member) {
  const Identity& identity = member.identity;
  return "member " + identity.name + " (id " + log::Hex(identity.self.value) + ") of cluster " +
         log::Hex(identity.cluster.value) + " is in " + Quoted(member.data_dir) + "\n";
}

}  // namespace cairn::datadir
