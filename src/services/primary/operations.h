// Short forms for the parts of etcd's transactions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "proto/etcd/rpc.pb.h"
#include "src/base/status.h"

namespace cairn::primary {

namespace pb = etcdserverpb;

inline Status MalformedResponse() {
  return {StatusCode::kInternal, "the cluster's answer is malformed"};
}

template <class Response>
Result<Response> Parsed(std::string_view message) {
  Response response;
  if (response.ParseFromArray(message.data(), static_cast<int>(message.size()))) return response;
  return MalformedResponse();
}

// The end of the range of keys that begin with `folder`, whose last character is '/'.
inline std::string EndOfFolder(std::string folder) {
  ++folder.back();
  return folder;
}

// A key that does not exist has the revision 0.
inline pb::Compare& IfCreatedAt(pb::TxnRequest& txn, std::string key, int64_t revision) {
  pb::Compare& compare = *txn.add_compare();
  compare.set_key(std::move(key));
  compare.set_target(pb::Compare::CREATE);
  compare.set_create_revision(revision);
  return compare;
}
inline pb::Compare& IfAbsent(pb::TxnRequest& txn, std::string key) {
  return IfCreatedAt(txn, std::move(key), 0);
}
inline void IfModifiedAt(pb::TxnRequest& txn, std::string key, int64_t revision) {
  pb::Compare& compare = *txn.add_compare();
  compare.set_key(std::move(key));
  compare.set_target(pb::Compare::MOD);
  compare.set_mod_revision(revision);
}
inline void IfPresent(pb::TxnRequest& txn, std::string key) {
  IfAbsent(txn, std::move(key)).set_result(pb::Compare::GREATER);
}

inline void SetPut(pb::RequestOp* op, std::string key, std::string value, int64_t lease = 0) {
  pb::PutRequest& put = *op->mutable_request_put();
  put.set_key(std::move(key));
  put.set_value(std::move(value));
  put.set_lease(lease);
}

inline pb::RangeRequest& SetRange(pb::RequestOp* op, std::string key, std::string end = "") {
  pb::RangeRequest& range = *op->mutable_request_range();
  range.set_key(std::move(key));
  range.set_range_end(std::move(end));
  return range;
}

// The keys that the operation at this place has read.
inline auto& KeysOf(pb::TxnResponse& response, int place) {
  return *response.mutable_responses(place)->mutable_response_range()->mutable_kvs();
}

}  // namespace cairn::primary
