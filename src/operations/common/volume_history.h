// The length of a volume's history, as `cairn volume` and `cairn apply` read, set and print it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "src/services/frontend/client/options.h"
#include "src/services/volumes/api/keep.h"

namespace cairn::volumes {

// Such as 500ms, 12h or 7d.
Result<env::Duration> ReadLength(const std::string& text);
// The same, but at least kLeastKeep, and in milliseconds.
Result<uint64_t> ReadKeepMs(const std::string& text);
std::string LengthInWords(uint64_t ms);

// It logs in to the volume itself. With 0, it changes nothing.
Result<Kept> KeepHistory(client::Options options, const std::string& volume, uint64_t keep_ms);
// For the EndpointList::Rule of a call that needs a volume's role root.
std::optional<Status> FinalErrorInVolume(const Status& why);

}  // namespace cairn::volumes
