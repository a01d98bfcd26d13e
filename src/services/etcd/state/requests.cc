#include "src/services/etcd/state/requests.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "src/base/proto.h"

namespace cairn::etcd {
namespace {

constexpr uint32_t Varint(uint32_t field) { return ProtoKey(field, ProtoType::kVarint); }
constexpr uint32_t Bytes(uint32_t field) { return ProtoKey(field, ProtoType::kBytes); }

// Stores the reader's current field in `to` if it is the one with this number and has the type of
// `to`.
template <class Value>
bool MaybeRead(const ProtoReader& reader, uint32_t number, Value& to) {
  constexpr bool kIsBytes = std::is_same_v<Value, std::string_view>;
  if (reader.key() != (kIsBytes ? Bytes(number) : Varint(number))) return false;
  if constexpr (kIsBytes) {
    to = reader.bytes();
  } else if constexpr (std::is_same_v<Value, bool>) {
    to = reader.boolean();
  } else if constexpr (std::is_enum_v<Value>) {
    to = Value{reader.int32()};
  } else {
    static_assert(std::is_same_v<Value, int64_t>);
    to = reader.int64();
  }
  return true;
}

// `kFields`: the members of the request that hold the fields number 1, 2 and so on. Unknown fields
// are skipped.
template <auto... kFields, class Request>
bool ParseFields(std::string_view message, Request* to) {
  ProtoReader reader(message);
  while (reader.Next()) {
    uint32_t number = 0;
    (MaybeRead(reader, ++number, to->*kFields) || ...);
  }
  return reader.ok();
}

bool ParseCompare(std::string_view message, Compare* to) {
  ProtoReader reader(message);
  const auto number = [&](CompareTarget target) {
    to->given_for = target;
    to->number = reader.int64();
    to->value = {};
  };
  while (reader.Next()) {
    switch (reader.key()) {
      case Varint(1):
        to->result = CompareResult{reader.int32()};
        break;
      case Varint(2):
        to->target = CompareTarget{reader.int32()};
        break;
      case Bytes(3):
        to->key = reader.bytes();
        break;
      case Varint(4):
        number(CompareTarget::kVersion);
        break;
      case Varint(5):
        number(CompareTarget::kCreate);
        break;
      case Varint(6):
        number(CompareTarget::kMod);
        break;
      case Bytes(7):
        to->given_for = CompareTarget::kValue;
        to->value = reader.bytes();
        to->number = 0;
        break;
      case Varint(8):
        number(CompareTarget::kLease);
        break;
      case Bytes(64):
        to->range_end = reader.bytes();
        break;
    }
  }
  return reader.ok();
}

// Limits for the lists of a transaction.
struct TxnLimits {
  const size_t in_list;
  size_t in_all;  // total for all lists, including nested ones; counts down
  bool Take(size_t listed) { return listed < in_list && in_all > 0 && in_all-- > 0; }
};

ParseOutcome ParseTxn(std::string_view message, TxnLimits& limits, int depth, TxnRequest* to);

template <class Request>
ParseOutcome ParseInto(std::string_view message, RequestOp* to) {
  Request request;
  if (!Parse(message, &request)) return ParseOutcome::kMalformed;
  *to = request;
  return ParseOutcome::kOk;
}

// If a client sets several operations in one message, the last one wins.
ParseOutcome ParseOp(std::string_view message, TxnLimits& limits, int depth, RequestOp* to) {
  ProtoReader reader(message);
  while (reader.Next()) {
    ParseOutcome outcome = ParseOutcome::kOk;
    switch (reader.key()) {
      case Bytes(1):
        outcome = ParseInto<RangeRequest>(reader.bytes(), to);
        break;
      case Bytes(2):
        outcome = ParseInto<PutRequest>(reader.bytes(), to);
        break;
      case Bytes(3):
        outcome = ParseInto<DeleteRangeRequest>(reader.bytes(), to);
        break;
      case Bytes(4): {
        auto txn = std::make_unique<TxnRequest>();
        outcome = ParseTxn(reader.bytes(), limits, depth - 1, txn.get());
        *to = std::move(txn);
        break;
      }
    }
    if (outcome != ParseOutcome::kOk) return outcome;
  }
  return reader.ok() ? ParseOutcome::kOk : ParseOutcome::kMalformed;
}

ParseOutcome AddOp(std::string_view message, TxnLimits& limits, int depth,
                   std::vector<RequestOp>* to) {
  if (!limits.Take(to->size())) return ParseOutcome::kTooMany;
  return ParseOp(message, limits, depth, &to->emplace_back());
}

ParseOutcome ParseTxn(std::string_view message, TxnLimits& limits, int depth, TxnRequest* to) {
  if (depth == 0) return ParseOutcome::kTooDeep;
  ProtoReader reader(message);
  while (reader.Next()) {
    ParseOutcome outcome = ParseOutcome::kOk;
    switch (reader.key()) {
      case Bytes(1):
        if (!limits.Take(to->compare.size())) return ParseOutcome::kTooMany;
        if (!ParseCompare(reader.bytes(), &to->compare.emplace_back())) {
          return ParseOutcome::kMalformed;
        }
        break;
      case Bytes(2):
        outcome = AddOp(reader.bytes(), limits, depth, &to->success);
        break;
      case Bytes(3):
        outcome = AddOp(reader.bytes(), limits, depth, &to->failure);
        break;
    }
    if (outcome != ParseOutcome::kOk) return outcome;
  }
  return reader.ok() ? ParseOutcome::kOk : ParseOutcome::kMalformed;
}

}  // namespace

bool Parse(std::string_view message, PutRequest* to) {
  using R = PutRequest;
  return ParseFields<&R::key, &R::value, &R::lease, &R::prev_kv, &R::ignore_value,
                     &R::ignore_lease>(message, to);
}

bool Parse(std::string_view message, DeleteRangeRequest* to) {
  using R = DeleteRangeRequest;
  return ParseFields<&R::key, &R::range_end, &R::prev_kv>(message, to);
}

bool Parse(std::string_view message, RangeRequest* to) {
  using R = RangeRequest;
  return ParseFields<&R::key, &R::range_end, &R::limit, &R::revision, &R::sort_order,
                     &R::sort_target, &R::serializable, &R::keys_only, &R::count_only,
                     &R::min_mod_revision, &R::max_mod_revision, &R::min_create_revision,
                     &R::max_create_revision>(message, to);
}

ParseOutcome Parse(std::string_view message, size_t max_operations, TxnRequest* to) {
  // Without this limit, nested lists could take a hundred times the memory of the message.
  constexpr size_t kLeastInAll = 20'000;
  const bool limited = max_operations < kNoOperationLimit / 3;
  TxnLimits limits{max_operations,
                   limited ? std::max(kLeastInAll, 3 * max_operations) : kNoOperationLimit};
  return ParseTxn(message, limits, kMaxTxnDepth, to);
}

}  // namespace cairn::etcd
