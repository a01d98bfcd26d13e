// The commands that change the members (docs/reference/formats/records.md#commands).
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/types.h"
#include "src/cluster/membership/member.h"

namespace cairn::membership {

std::string PublishCommand(NodeId id, const std::string& name,
                           const std::vector<std::string>& client_urls);
std::string AddCommand(NodeId id, const std::vector<std::string>& peer_urls, bool learner);
std::string UpdateCommand(NodeId id, const std::vector<std::string>& peer_urls);
std::string RemoveCommand(NodeId id);
std::string PromoteCommand(NodeId id);
std::string WitnessCommand(NodeId id, const std::string& name);

// Reads the member's fields from the body of one of these commands, except UpdateCommand.
// None if the body is malformed.
std::optional<Member> DecodeCommandBody(std::string_view body);
// None if the command does not add a member.
std::optional<Member> AddedBy(std::string_view command);

}  // namespace cairn::membership
