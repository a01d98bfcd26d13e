// Inspections: the questions about the ledger that Client::Inspect answers. They are bytes, so a
// process outside the members can ask them too (docs/reference/formats/wire.md#data-port).
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/objects/extent.h"

namespace cairn::mvcc {
class Store;
}

namespace cairn::objects {

enum class Inspection : uint8_t {
  kLocate = 1,  // one extent; a pb::LedgerReply with its chain. NotFound: it was freed
  kReview = 2,  // one byte for each extent, which is 1 if it should be sealed
  kPorts = 3,   // no extent; for each member with disks, its name and the address of its data port
  kDataNodes = 4,  // the same for the other nodes
  kKeys = 7,       // no extent; the pb::WrappedKeys
  kLiveness = 8,   // see liveness.h
  kTraffic = 9,    // not about the ledger: see AnswerTraffic in remote/store_calls.h
};

std::string EncodeInspection(Inspection kind, std::span<const ExtentId> extents = {});
// On the store's loop. InvalidArgument: the question is malformed.
Result<std::string> AnswerInspection(mvcc::Store& store, std::string_view question);

}  // namespace cairn::objects
