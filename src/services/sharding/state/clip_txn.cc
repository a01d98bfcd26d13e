// The functions of parts.h that divide a transaction.
#include <algorithm>
#include <memory>

#include "src/base/proto.h"
#include "src/services/etcd/state/request_records.h"
#include "src/services/sharding/state/coding.h"
#include "src/services/sharding/state/commands.h"
#include "src/services/sharding/state/footprint.h"
#include "src/services/sharding/state/parts.h"

namespace cairn::sharding {
namespace {

// The numbers of fields are those of proto/etcd/rpc.proto.
class Clipper {
 public:
  Clipper(const Bounds& bounds, std::string* to) : bounds_(bounds), writer_(to) {}

  void Append(const etcd::TxnRequest& txn) {
    for (const etcd::Compare& compare : txn.compare) Append(compare);
    for (const etcd::RequestOp& op : txn.success) Append(2, op);
    for (const etcd::RequestOp& op : txn.failure) Append(3, op);
  }

 private:
  void Append(const etcd::Compare& compare) {
    const std::optional<mvcc::KeyRange> keys = bounds_.Clip({compare.key, compare.range_end});
    if (!keys.has_value()) return;
    const size_t begin = writer_.Begin(1);
    writer_.Int64(1, static_cast<int32_t>(compare.result));
    writer_.Int64(2, static_cast<int32_t>(compare.target));
    writer_.Bytes(3, keys->key);
    // A missing operand counts as 0 or empty. Their fields have the order of the targets.
    const uint32_t operand = 4 + static_cast<uint32_t>(compare.given_for);
    writer_.Int64(operand, compare.number);
    writer_.Bytes(operand, compare.value);
    writer_.Bytes(64, keys->range_end);
    writer_.End(begin);
  }

  void Append(uint32_t list, const etcd::RequestOp& op) {
    if (const auto* range = std::get_if<etcd::RangeRequest>(&op)) {
      if (const auto keys = bounds_.Clip({range->key, range->range_end})) {
        // A shard answers no range of a part. It only checks the permission and the revision.
        Operation(list, 1, [&] { Keys(*keys), writer_.Int64(4, range->revision); });
      }
    } else if (const auto* put = std::get_if<etcd::PutRequest>(&op)) {
      if (bounds_.Has(put->key)) Operation(list, 2, [&] { Append(*put); });
    } else if (const auto* erase = std::get_if<etcd::DeleteRangeRequest>(&op)) {
      if (const auto keys = bounds_.Clip({erase->key, erase->range_end})) {
        Operation(list, 3, [&] { Keys(*keys), writer_.Bool(3, erase->prev_kv); });
      }
    } else if (const auto* inner = std::get_if<std::unique_ptr<etcd::TxnRequest>>(&op)) {
      Operation(list, 4, [&] { Append(**inner); });
    }
  }

  void Append(const etcd::PutRequest& put) {
    writer_.Bytes(1, put.key);
    writer_.Bytes(2, put.value);
    writer_.Int64(3, put.lease);
    writer_.Bool(4, put.prev_kv);
    writer_.Bool(5, put.ignore_value);
    writer_.Bool(6, put.ignore_lease);
  }

  void Keys(mvcc::KeyRange keys) {
    writer_.Bytes(1, keys.key);
    writer_.Bytes(2, keys.range_end);
  }

  template <class Fields>
  void Operation(uint32_t list, uint32_t kind, Fields fields) {
    const size_t op = writer_.Begin(list), request = writer_.Begin(kind);
    fields();
    writer_.End(request);
    writer_.End(op);
  }

  const Bounds& bounds_;
  ProtoWriter writer_;
};

}  // namespace

std::string AsTxn(std::string_view delete_range) {
  std::string txn;
  ProtoWriter writer(&txn);
  const size_t op = writer.Begin(2);
  writer.BytesAlways(3, delete_range);
  writer.End(op);
  return txn;
}

std::vector<Shard> ShardsOf(const ShardList& list, const etcd::TxnRequest& txn,
                            const etcd::Guard& guard) {
  Footprint footprint;
  AddKeys(txn, &footprint);
  if (!guard.fence_key.empty()) footprint.compares.push_back({guard.fence_key, {}});
  std::vector<const Shard*> owners;
  for (const auto* ranges : {&footprint.compares, &footprint.writes, &footprint.reads}) {
    for (const mvcc::KeyRange& range : *ranges) {
      for (const Shard& shard : list.Owners(range)) owners.push_back(&shard);
    }
  }
  // The first shard has the request id of a transaction without keys.
  if (owners.empty() || !guard.request_id.empty()) owners.push_back(&list.Owner(LowestKey(txn)));
  std::ranges::sort(owners);
  std::vector<Shard> shards;
  for (const Shard* owner : owners) {
    if (shards.empty() || shards.back().group != owner->group) shards.push_back(*owner);
  }
  return shards;
}

std::string ClipTxn(const etcd::TxnRequest& txn, const Bounds& bounds) {
  std::string clipped;
  Clipper(bounds, &clipped).Append(txn);
  return clipped;
}

std::string PrepareCommand(const TryId& id, const etcd::Guard& guard, const etcd::TxnRequest& txn,
                           const Bounds& bounds) {
  etcd::Guard own = guard;
  if (!bounds.Has(guard.fence_key)) {
    own.fence_key = {};
    own.fence_revision = 0;
  }
  if (!guard.request_id.empty() && !bounds.Has(LowestKey(txn))) own.request_id = {};
  std::string command = coding::Command(kPrepare, id), head;
  EncodeCommand(own, command::Kind::kTxn, {}, &head);
  command += head;
  Clipper(bounds, &command).Append(txn);
  return command;
}

}  // namespace cairn::sharding
