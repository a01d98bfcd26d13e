// Which resources and condition keys go with which actions. A statement that combines them wrongly
// matches no request or every request, and its author believes in a protection that is not there.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "proto/cairn/objects.pb.h"

namespace cairn::s3 {

// Patterns and keys are spelled as in catalogpb::Policy.
std::vector<catalogpb::Action::Name> ActionsMatching(std::string_view pattern);
bool IsConditionKey(std::string_view key);
// Says what is wrong with the statement, and what to write instead. Empty: nothing is.
std::string FindMisfit(const catalogpb::Policy::Statement& statement, const std::string& bucket);

}  // namespace cairn::s3
