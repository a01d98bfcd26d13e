// Tells the files of settings apart, for the message when one is given in the place of another.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "src/services/frontend/config/flags.h"

namespace cairn::config {

// If the text seems to be of another kind, and not at all of the one that `flag` takes: a message
// that says so, and where that kind belongs.
std::optional<std::string> OtherKindOfSettings(const FlagTable& table, std::string_view text,
                                               std::string_view path, std::string_view flag);

}  // namespace cairn::config
