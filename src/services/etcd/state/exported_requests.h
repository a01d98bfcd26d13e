// For a store that goes back: the request ids that stay true. request_records.cc has the code.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::etcd {

// Of the records from RequestRecords::Export, those of writes up to this revision.
std::string RequestsUpTo(std::string_view exported, int64_t revision);
// The name of the record with this number in a store. They count from 1.
std::string RequestKey(uint64_t number);
// Whether this record of a store is that of a request without keys, such as the grant of a lease.
bool IsRequestWithoutKey(std::string_view name, std::string_view record);

}  // namespace cairn::etcd
