// Checks that need only the request itself. The messages must match etcd's exactly, because clients
// compare them.
#pragma once

#include <cstdint>

#include "src/base/status.h"
#include "src/services/etcd/state/requests.h"

namespace cairn::etcd {

Status Validate(const RangeRequest& request);
Status Validate(const PutRequest& request);
Status Validate(const DeleteRangeRequest& request);
// `max_operations` limits each list of the transaction. Nested transactions get this limit minus
// the length of the longest list. No branch may put a key twice, or put and delete it.
Status Validate(const TxnRequest& request, uint64_t max_operations);

Status TooManyOperations();

}  // namespace cairn::etcd
