// What a client hears when the store or the disks say no.
#pragma once

#include "proto/cairn/objects.pb.h"
#include "src/base/status.h"
#include "src/services/s3/protocol/errors.h"

namespace cairn::s3 {

Error ErrorOfOutcome(catalogpb::Outcome outcome);  // not for OK
Error ErrorOfStore(const Status& status);          // of objects::Client
Error ErrorOfBytes(const Status& status);          // of an upload or a download

}  // namespace cairn::s3
