// etcd's messages as protobuf's generated code reads and writes them. Our parsers must agree.
#pragma once

#include <google/protobuf/io/coded_stream.h>

#include <string>
#include <string_view>

#include "proto/etcd/rpc.pb.h"

namespace cairn::fuzz {

// Unlike ParseFromString, it allows as many levels as our parsers do.
inline bool ParseGenerated(std::string_view bytes, google::protobuf::Message* to) {
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes.data()),
                                            static_cast<int>(bytes.size()));
  in.SetRecursionLimit(1000);
  return to->ParseFromCodedStream(&in) && in.ConsumedEntireMessage();
}

// It has each kind of operation.
inline etcdserverpb::TxnRequest SampleTxn() {
  etcdserverpb::TxnRequest txn;
  etcdserverpb::Compare& compare = *txn.add_compare();
  compare.set_key("a");
  compare.set_range_end("b");
  compare.set_target(etcdserverpb::Compare::MOD);
  compare.set_mod_revision(7);
  etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key("key");
  put.set_value("\xff value");
  put.set_lease(-1);
  etcdserverpb::RangeRequest& range = *txn.add_success()->mutable_request_range();
  range.set_key("a");
  range.set_limit(300);
  range.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  etcdserverpb::TxnRequest& inner = *txn.add_failure()->mutable_request_txn();
  inner.add_compare()->set_value("v");
  inner.add_success()->mutable_request_delete_range()->set_prev_kv(true);
  return txn;
}

}  // namespace cairn::fuzz
