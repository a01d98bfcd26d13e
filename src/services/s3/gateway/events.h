// Filters of events, as rules and streams write them. In event_rules.cc.
#pragma once

#include "src/services/s3/gateway/call.h"

namespace cairn::s3 {

MaybeError AddEventName(std::string_view name, catalogpb::EventFilter* filter);
// MinIO takes * and ? for wildcards, and the store for text. This drops the stars that change nothing,
// as in "logs/*" and "*.csv". It refuses other wildcards, with which no event would ever come.
MaybeError RemoveWildcards(catalogpb::EventFilter* filter);

}  // namespace cairn::s3
