// The commands about members that the program proposes itself, and what others read from them:
// nobody outside needs to know their messages.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/types.h"
#include "src/membership/member.h"

namespace cairn::etcd {

std::string PublishCommand(NodeId id, const std::string& name,
                           const std::vector<std::string>& client_urls);
std::string AddCommand(NodeId id, const std::vector<std::string>& peer_urls, bool learner);
std::string UpdateCommand(NodeId id, const std::vector<std::string>& peer_urls);
std::string RemoveCommand(NodeId id);
std::string PromoteCommand(NodeId id);
std::string WitnessCommand(NodeId id, const std::string& name);

// None if the command does not add a member.
std::optional<membership::Member> AddedBy(std::string_view command);

}  // namespace cairn::etcd
