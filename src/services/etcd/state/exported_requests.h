// For a store that goes back: the request ids that stay true. request_records.cc has the code.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::etcd {

// Of the records from RequestRecords::Export, those of writes up to this revision.
std::string RequestsUpTo(std::string_view exported, int64_t revision);

}  // namespace cairn::etcd
