// Which resources and condition keys go with which actions. A statement that combines them wrongly
// matches no request or every request, and its author believes in a protection that is not there.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proto/cairn/objects.pb.h"

namespace cairn::s3 {

// Patterns and keys are spelled as in catalogpb::Policy.
std::vector<catalogpb::Action::Name> ActionsMatching(std::string_view pattern);
// For an action of Amazon or MinIO that has no Action::Name.
bool IsForeignAction(std::string_view pattern);

struct KeyOfCondition {
  enum class Type : uint8_t { kText, kNumber, kAddress, kTexts, kVersion };

  std::string_view name;  // after a slash at its end, the name of a tag follows
  bool (*comes_with)(catalogpb::Action::Name);
  Type type = Type::kText;
  bool extended = false;         // as in Policy::Statement
  std::string_view values = {};  // with blanks between; empty: any
};
const KeyOfCondition* FindKeyOfCondition(std::string_view key);

// Says what is wrong with the statement, and what to write instead. Empty: nothing is.
std::string FindMisfit(const catalogpb::Policy::Statement& statement, const std::string& bucket);

}  // namespace cairn::s3
