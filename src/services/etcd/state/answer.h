// Writes the answers of etcd's KV service directly into the buffer that goes to the client. Each
// key and value is copied only once, from the store's memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "src/base/proto.h"
#include "src/base/status.h"
#include "src/base/types.h"
#include "src/cluster/apply/context.h"
#include "src/services/etcd/state/outcome.h"
#include "src/services/etcd/state/requests.h"
#include "src/services/etcd/state/view.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

// The part of a ResponseHeader that does not depend on the request. As in etcd, answers inside a
// transaction's answer leave it out and carry only the revision.
struct HeaderBase {
  ClusterId cluster;
  NodeId member;
  Term term;
};

inline HeaderBase HeaderOf(const apply::Context& context) {
  return {context.cluster, context.self, context.entry().term};
}

// For an answer above apply::kMaxAnswerBytes. A range outside a transaction is answered in slices
// and has no such limit (range_answer.h).
Status AnswerTooLarge();

// Appends the header, field 1 of every answer.
void AppendHeader(const HeaderBase& base, int64_t revision, std::string* to);

// Appends `kv` as field `field` of the current message, an mvccpb.KeyValue.
void AppendKeyValue(uint32_t field, const mvcc::KeyValue& kv, std::string* to);

// Whether the request leaves out some keys because of their revisions.
bool IsFiltered(const RangeRequest& request);
// The store's spec for a request. It refers to the request's bytes.
mvcc::RangeSpec SpecOf(const RangeRequest& request);
// The number to sort by, unless the target is the key or the value.
int64_t SortNumber(SortTarget target, const mvcc::KeyValue& kv);

// Appends the RangeResponse to `request`, as `view` shows the data. Appends nothing on failure.
Outcome AppendRange(ReadView& view, const RangeRequest& request, const HeaderBase& base,
                    std::string* to);

}  // namespace cairn::etcd
