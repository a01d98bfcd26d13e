// The write Restore: one step of bringing a bucket back from a backup.
//
// Nothing else changes such a bucket until the last step. Its record says how far the steps have got,
// and each step names the one before. So no version comes twice, whoever repeats what.
#pragma once

#include <cstdint>

#include "proto/cairn/objects.pb.h"
#include "src/objects/extent.h"

namespace cairn::objects {

class CatalogRecords;
class Ledger;

inline constexpr int kMaxRestoredPieces = 256;

// `write` is well-formed, and is used up.
catalogpb::Outcome ApplyRestore(CatalogRecords& records, Ledger& ledger, SessionId session,
                                int64_t now, catalogpb::Write& write);

}  // namespace cairn::objects
