// The reads that are done in slices. Each appends to the body of its answer.
#pragma once

#include <memory>
#include <optional>
#include <string_view>

#include "src/services/zookeeper/api/reads.h"

namespace cairn::zookeeper {

// Reads a path, as reads do: the empty one is the root.
std::string_view ReadPath(JuteReader& r);

// Writes the `count` names, and then the Stat if there is one. Null: all of that is in `to`
// already.
std::unique_ptr<LongRead> ListChildren(const ReadContext& context, std::string_view path,
                                       int64_t revision, uint32_t count, std::optional<Stat> stat,
                                       JuteWriter to);
std::unique_ptr<LongRead> CountDescendants(const ReadContext& context, std::string_view path);
std::unique_ptr<LongRead> ListEphemerals(const ReadContext& context, std::string_view prefix);
std::unique_ptr<LongRead> ReadMany(const ReadContext& context, const Request& request);
// For setWatches. Unlike the others, it judges each path by the newest state.
std::unique_ptr<LongRead> RestoreWatches(const ReadContext& context, const Request& request);

}  // namespace cairn::zookeeper
