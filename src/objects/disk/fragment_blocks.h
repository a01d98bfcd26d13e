// The blocks of fragments (docs/reference/formats/disk.md#extents). A fragment of data has the
// extent's own blocks. Parity also covers half of each checksum, so a decoded block proves itself.
// Any thread may call these functions.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string_view>

#include "src/base/bytes.h"
#include "src/base/status.h"
#include "src/objects/stripe.h"

namespace cairn::objects {

// Whether they are exactly the blocks `first` and following of that file: a copy or a fragment.
bool VerifyStoredBlocks(CopyId file, uint32_t first, std::string_view blocks);

// Here `first` counts the blocks of the extent.
void MakeFillers(ExtentId extent, uint32_t first, std::span<char> blocks);
bool HasFiller(ExtentId extent, uint32_t first, std::string_view blocks);

// Computes the blocks of `wanted` from the same columns of k or more other fragments, by index.
// DataLoss: those are not of one stripe.
Result<SharedBytes> ComputeFragment(ExtentId extent, Fragment wanted, uint32_t first,
                                    const std::map<uint32_t, SharedBytes>& others);

}  // namespace cairn::objects
