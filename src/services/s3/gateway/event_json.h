// The names of events, and their records in MinIO's JSON.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/cairn/objects.pb.h"

namespace cairn::s3 {

// The bits for EventFilter.kinds, of a name such as "s3:ObjectCreated:*". They are 0 for events that
// clients ask for by default and that never happen here. Nothing: the name is unknown.
std::optional<uint32_t> KindsOfEventName(std::string_view name);

// `region` may be empty.
std::string WebhookBodyOf(const catalogpb::Event& event, std::string_view region);
std::string StreamLineOf(const catalogpb::Event& event, std::string_view region);

}  // namespace cairn::s3
