// The parts of a saved store (docs/reference/formats/backup.md#backup-file).
#pragma once

#include <cstdint>

#include "src/base/status.h"

namespace cairn::archive {

// The first byte of a piece. The parts come in this order.
inline constexpr uint8_t kVersionsPart = 1, kRevisionsPart = 2, kRecordsPart = 3, kPointPart = 4;

inline Status Malformed() {
  return {StatusCode::kDataLoss, "a piece of a store cannot be decoded"};
}

}  // namespace cairn::archive
