// The operations for a bucket's events.
#pragma once

#include "src/services/s3/gateway/call.h"

namespace cairn::s3 {

// event_rules.cc
env::Routine<> GetEventRules(Call& call);
env::Routine<> PutEventRules(Call& call);
MaybeError AddEventName(std::string_view name, catalogpb::EventFilter* filter);
// MinIO takes * and ? for wildcards, and the store for text. This drops the stars that change nothing,
// as in "logs/*" and "*.csv". It refuses other wildcards, with which no event would ever come.
MaybeError RemoveWildcards(catalogpb::EventFilter* filter);

// event_stream.cc: MinIO's stream, of one bucket or of all.
env::Routine<> StreamEvents(Call& call);

}  // namespace cairn::s3
