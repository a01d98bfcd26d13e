// For copies of a store that have only some of its keys. lessor.cc has the code.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::lease {

// The record as it would be if only the keys with `prefix` existed. Nothing: it would not exist, or
// it is not about leases.
std::optional<std::string> RecordWithin(std::string_view prefix, std::string_view key,
                                        std::string_view record);

// Visits the keys that a record gives to a lease. False: it is not about leases, or is damaged.
bool VisitHeldKeys(std::string_view key, std::string_view record,
                   absl::FunctionRef<void(int64_t lease, std::string_view held)> visit);
// The name of the empty record that gives this key to the lease. It sorts after those of all leases.
std::string HeldKeyRecord(int64_t lease, std::string_view held);

}  // namespace cairn::lease
