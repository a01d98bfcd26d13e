// What the three orders of a RangeAnswer have in common. A *field* is one key of the answer in its
// encoded form.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "src/base/proto.h"
#include "src/base/status.h"
#include "src/services/etcd/state/answer.h"
#include "src/services/etcd/state/requests.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

// What the first pass finds out.
struct RangeTotals {
  mvcc::RangeSummary range;
  uint64_t keys = 0;   // in the answer
  uint64_t bytes = 0;  // of their fields
};

// Reads the keys of one request, always at the same revision, and encodes them.
class RangeReader {
 public:
  // Limits for one step of the store, which takes about 50 us.
  static constexpr size_t kKeysPerStep = 64;
  static constexpr size_t kBytesPerStep = 32 << 10;

  // Copies the request's bytes.
  explicit RangeReader(const RangeRequest& request)
      : key_(request.key), range_end_(request.range_end), request_(request) {
    request_.key = key_;
    request_.range_end = range_end_;
  }
  RangeReader(const RangeReader&) = delete;
  RangeReader& operator=(const RangeReader&) = delete;

  const RangeRequest& request() const { return request_; }
  mvcc::RangeSpec Spec() const { return SpecOf(request_); }

  // Call this before the first step.
  void Attach(std::shared_ptr<mvcc::RangeScan> scan) {
    scan_ = std::move(scan);
    scan_->AvoidWaiting();
  }
  mvcc::RangeScan& scan() const { return *scan_; }
  void Restart(const mvcc::RangeSpec& spec) { scan_->Restart(spec); }
  // True when the scan is complete.
  Result<bool> Step(mvcc::Visitor visit, size_t max_bytes = kBytesPerStep,
                    size_t max_keys = kKeysPerStep) {
    const Result<bool> more = scan_->Step(max_keys, std::min(max_bytes, kBytesPerStep), visit);
    if (!more.ok()) return more;
    return !*more;
  }
  const mvcc::RangeSummary& summary() const { return scan_->summary(); }

  void AppendField(mvcc::KeyValue kv, std::string* to) const {
    if (request_.keys_only) kv.value = {};
    AppendKeyValue(2, kv, to);
  }
  // The number of bytes that AppendField appends.
  size_t FieldSize(const mvcc::KeyValue& kv) const {
    const size_t body = ProtoWriter::BytesFieldSize(kv.key.size()) +
                        ProtoWriter::VarintFieldSize(static_cast<uint64_t>(kv.create_revision)) +
                        ProtoWriter::VarintFieldSize(static_cast<uint64_t>(kv.mod_revision)) +
                        ProtoWriter::VarintFieldSize(static_cast<uint64_t>(kv.version)) +
                        ProtoWriter::BytesFieldSize(request_.keys_only ? 0 : kv.value.size()) +
                        ProtoWriter::VarintFieldSize(static_cast<uint64_t>(kv.lease));
    return 1 + ProtoWriter::VarintSize(body) + body;
  }

 private:
  const std::string key_, range_end_;  // request_ refers to these
  RangeRequest request_;
  std::shared_ptr<mvcc::RangeScan> scan_;
};

}  // namespace cairn::etcd
