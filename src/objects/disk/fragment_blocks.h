// The blocks of fragments (docs/reference/formats/disk.md#extents). A fragment of data has the
// extent's own blocks. Parity also covers half of each checksum, so a decoded block proves itself.
// Any thread may call these functions.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string_view>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/status.h"
#include "src/objects/stripe.h"

namespace cairn::objects {

// Whether they are exactly the blocks `first` and following of that file: a copy or a fragment.
bool VerifyStoredBlocks(CopyId file, uint32_t first, std::string_view blocks);

// Here `first` counts the blocks of the extent.
void MakeFillers(ExtentId extent, uint32_t first, std::span<char> blocks);
bool HasFiller(ExtentId extent, uint32_t first, std::string_view blocks);

// Computes the blocks `first` and following of `wanted`, from the same columns of k or more other
// fragments, by index.
// DataLoss: those are not of one stripe.
Result<SharedBytes> ComputeFragment(ExtentId extent, Fragment wanted, uint32_t first,
                                    const std::map<uint32_t, SharedBytes>& others);
// The same for `parity` and all later fragments, from those of data. It decodes some data again from
// the result, so wrong parity is an error now, and not on the day of a loss.
Result<std::vector<SharedBytes>> ComputeParity(ExtentId extent, Fragment parity, uint32_t first,
                                               const std::map<uint32_t, SharedBytes>& data);

// Block 0 of packed parity. `cover` is from EncodeCover.
SharedBytes MakeCoverBlock(ExtentId extent, Fragment parity, std::string_view cover);
std::string_view CoverIn(std::string_view block);

}  // namespace cairn::objects
