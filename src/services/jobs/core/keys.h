// A key's partition and its place in the order, by the Spec.
#pragma once

#include <cstdint>
#include <string_view>

#include "src/services/jobs/core/buffer.h"
#include "src/services/jobs/core/context.h"
#include "src/services/jobs/spec/spec.h"

namespace cairn::jobs {

// Whether the bounds of a total order are sort keys of EncodeOrdered, and not plain keys.
inline bool HasEncodedBounds(const Spec& spec) {
  return spec.partitioner == Spec::Partitioner::kTotalOrder && !spec.order.empty() &&
         spec.reducer.kind != Step::Kind::kAggregate;
}
// With HasEncodedBounds, `key` is such a sort key.
uint32_t PartitionOf(const Spec& spec, std::string_view key);

// For a Spec with an `order`: makes the two parts of a SortRecord. The bytes of `sort_key` compare as
// the key's ranges do. So fields and numbers are parsed once, and not in each comparison.
void EncodeOrdered(const Spec& spec, KeyValue pair, Buffer& sort_key, Buffer& sort_value);
KeyValue DecodeOrdered(const SortRecord& record);

// Appends `text` so that its order stays, whatever is appended next. No result is a prefix of
// another.
void AppendTerminated(std::string_view text, Buffer& to);
// Appends the first such text of `encoded` to `text`, and returns its encoded length.
size_t ReadTerminated(std::string_view encoded, Buffer& text);

}  // namespace cairn::jobs
