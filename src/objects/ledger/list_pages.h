// Reads a list whose pages are not in a running store.
#pragma once

#include <absl/functional/function_ref.h>

#include <string_view>
#include <vector>

#include "src/objects/ledger/ledger.h"

namespace cairn::objects {

// False: there is no record with this key.
using ReadSlicePage = absl::FunctionRef<Result<bool>(std::string_view key, pb::SlicePage* page)>;

// As ReadSlices.
Result<std::vector<Slice>> ReadSlicesFrom(ReadSlicePage read, const pb::SliceList& list,
                                          ListRange range, size_t max_slices);

}  // namespace cairn::objects
