// The operations for a bucket's events.
#pragma once

#include "src/services/s3/gateway/call.h"

namespace cairn::s3 {

// event_rules.cc
env::Routine<> GetEventRules(Call& call);
env::Routine<> PutEventRules(Call& call);
MaybeError AddEventName(std::string_view name, catalogpb::EventFilter* filter);

// event_stream.cc: MinIO's stream, of one bucket or of all.
env::Routine<> StreamEvents(Call& call);

}  // namespace cairn::s3
