// For a copy of a store that has only some of its keys. lessor.cc has the code.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace cairn::lease {

// The record as it would be if only the keys with `prefix` existed. Nothing: it would not exist, or
// it is not about leases.
std::optional<std::string> RecordWithin(std::string_view prefix, std::string_view key,
                                        std::string_view record);

}  // namespace cairn::lease
