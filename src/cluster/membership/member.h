// Member: one server of the cluster as users see it. The ids of members and of the cluster are
// computed as in etcd. So all members of a new cluster that start with the same URLs and token
// agree on the ids without communicating.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/base/types.h"

namespace cairn::membership {

struct Member {
  NodeId id;
  std::string name;                      // empty until the member has published it
  std::vector<std::string> peer_urls;    // sorted
  std::vector<std::string> client_urls;  // as published
  bool is_learner = false;
  // A new voter first catches up as a learner of the Raft group and is then promoted. Users see a
  // voter from the beginning.
  bool joining = false;
  // It keeps no data and serves no clients (docs/operating/witness.md). Set when it has said so,
  // for good.
  bool is_witness = false;
  friend bool operator==(const Member&, const Member&) = default;
};

// The first 8 bytes, big endian, of a SHA-1 hash. It covers the sorted and joined peer URLs, then
// the token. For a member that is added later, the time follows: decimal seconds since 1970.
NodeId MemberId(std::vector<std::string> peer_urls, std::string_view token,
                std::optional<int64_t> unix_seconds = std::nullopt);

// Computed in the same way from the members' ids: sorted, 8 bytes big endian each.
ClusterId MakeClusterId(std::vector<NodeId> members);

// Whether a member other than `except` has one of these URLs.
bool UsesAnyOf(const std::vector<Member>& members, NodeId except,
               const std::vector<std::string>& urls);

// The record of a member in the store:
//
//     version  1 byte, 1
//     id       8 bytes
//     kind     1 byte: 0 voter, 1 learner, 2 voter that is joining; plus 4 for a witness
//     name     see base/wire.h, like the rest
//     peer URLs, then client URLs: each list starts with its length
std::string EncodeMember(const Member& member);
// DataLoss if EncodeMember cannot have written the record.
Result<Member> DecodeMember(std::string_view record);

}  // namespace cairn::membership
