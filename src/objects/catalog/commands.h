// The catalog's command, for those who propose it.
#pragma once

#include <cstddef>
#include <string>

#include "proto/cairn/objects.pb.h"
#include "src/store/command/command.h"

namespace cairn::objects {

// The body is a catalogpb::Batch, and the reply a catalogpb::BatchReply.
inline constexpr command::Kind kCatalogBatch{112};

std::string EncodeBatch(const catalogpb::Batch& batch);

// Roughly the number of objects, slices or chores that the write changes.
size_t WeightOf(const catalogpb::Write& write);

}  // namespace cairn::objects
