// The options of KeyFieldBasedComparator and KeyFieldBasedPartitioner, such as "-k2,2nr -k1".
#pragma once

#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/services/jobs/spec/spec.h"

namespace cairn::jobs {

Result<std::vector<KeyRange>> ParseKeyRanges(std::string_view options);

}  // namespace cairn::jobs
