// Checks that need only the request itself. The messages must match etcd's exactly, because clients
// compare them.
#pragma once

#include <cstdint>
#include <string_view>

#include "src/base/status.h"
#include "src/services/etcd/state/requests.h"
#include "src/services/frontend/etcd/errors.h"

namespace cairn::etcd {

Status Validate(const RangeRequest& request);
Status Validate(const PutRequest& request);
Status Validate(const DeleteRangeRequest& request);
// `max_operations` limits each list of the transaction. Nested transactions get this limit minus
// the length of the longest list. No branch may put a key twice, or put and delete it.
Status Validate(const TxnRequest& request, uint64_t max_operations);

// Parses and checks a request that is not a transaction.
template <class Request>
Status Accept(std::string_view message, Request* request) {
  if (!Parse(message, request)) return MalformedRequest();
  return Validate(*request);
}
Status Accept(std::string_view message, uint64_t max_operations, TxnRequest* request);

// Whether one member alone may answer every range of the transaction, and there is at least one. A
// transaction that has only conditions must not decide them on stale data.
bool IsSerializable(const TxnRequest& txn);

Status TooManyOperations();

}  // namespace cairn::etcd
