#include "src/services/etcd/state/expected_keys.h"

#include <memory>
#include <optional>
#include <vector>

#include "src/base/proto.h"
#include "src/services/etcd/state/guard.h"
#include "src/services/etcd/state/requests.h"

namespace cairn::etcd {
namespace {

using Visitor = absl::FunctionRef<void(std::string_view key)>;

void Visit(std::string_view key, std::string_view range_end, Visitor visit) {
  if (range_end.empty()) visit(key);
}

void VisitTxn(const TxnRequest& txn, Visitor visit) {
  for (const Compare& compare : txn.compare) Visit(compare.key, compare.range_end, visit);
  for (const auto* branch : {&txn.success, &txn.failure}) {
    for (const RequestOp& op : *branch) {
      if (const auto* put = std::get_if<PutRequest>(&op)) visit(put->key);
      if (const auto* range = std::get_if<RangeRequest>(&op)) {
        Visit(range->key, range->range_end, visit);
      }
      if (const auto* deletion = std::get_if<DeleteRangeRequest>(&op)) {
        Visit(deletion->key, deletion->range_end, visit);
      }
      if (const auto* inner = std::get_if<std::unique_ptr<TxnRequest>>(&op)) {
        VisitTxn(**inner, visit);
      }
    }
  }
}

std::string_view FirstField(std::string_view message, uint32_t field) {
  for (ProtoReader reader(message); reader.Next();) {
    if (reader.key() == ProtoKey(field, ProtoType::kBytes)) return reader.bytes();
  }
  return {};
}

// Whether `test` accepts the number and bytes of each string or message in `message`.
template <class Test>
bool AllFields(std::string_view message, Test test) {
  ProtoReader reader(message);
  while (reader.Next()) {
    const uint32_t field = reader.key() >> 3;
    if (reader.key() == ProtoKey(field, ProtoType::kBytes) && !test(field, reader.bytes()))
      return false;
  }
  return reader.ok();
}

bool Lacks(std::string_view message, uint32_t unwanted) {
  return AllFields(message, [unwanted](uint32_t field, std::string_view bytes) {
    return field != unwanted || bytes.empty();
  });
}

}  // namespace

std::string_view FirstKey(command::Kind kind, std::string_view body) {
  constexpr uint32_t kPutKey = 1, kTxnCompare = 1, kCompareKey = 3;
  if (kind == command::Kind::kPut) return FirstField(body, kPutKey);
  if (kind == command::Kind::kTxn) return FirstField(FirstField(body, kTxnCompare), kCompareKey);
  if (kind != command::Kind::kGuarded && kind != kOnce) return {};
  const std::optional<GuardedCommand> guarded = DecodeCommand(kind, body);
  return guarded ? FirstKey(guarded->kind, guarded->body) : std::string_view();
}

bool HasOnlySingleKeys(command::Kind kind, std::string_view body) {
  constexpr uint32_t kRangeEnd = 2, kTxnCompare = 1, kCompareRangeEnd = 64, kOpPut = 2, kOpTxn = 4;
  if (kind == command::Kind::kPut) return true;
  if (kind == command::Kind::kDeleteRange) return Lacks(body, kRangeEnd);
  if (kind == command::Kind::kTxn) {
    return AllFields(body, [](uint32_t field, std::string_view part) {
      if (field == kTxnCompare) return Lacks(part, kCompareRangeEnd);
      return AllFields(part, [](uint32_t op, std::string_view request) {
        return op == kOpPut || (op != kOpTxn && Lacks(request, kRangeEnd));
      });
    });
  }
  if (kind != command::Kind::kGuarded && kind != kOnce) return false;
  const std::optional<GuardedCommand> guarded = DecodeCommand(kind, body);
  return guarded && HasOnlySingleKeys(guarded->kind, guarded->body);
}

void VisitExpectedKeys(command::Kind kind, std::string_view body, Visitor visit) {
  if (kind == command::Kind::kPut) {
    PutRequest put;
    if (Parse(body, &put)) visit(put.key);
  } else if (kind == command::Kind::kDeleteRange) {
    DeleteRangeRequest deletion;
    if (Parse(body, &deletion)) Visit(deletion.key, deletion.range_end, visit);
  } else if (kind == command::Kind::kTxn) {
    TxnRequest txn;
    if (Parse(body, kNoOperationLimit, &txn) == ParseOutcome::kOk) VisitTxn(txn, visit);
  } else if (kind == command::Kind::kGuarded || kind == kOnce) {
    const std::optional<GuardedCommand> guarded = DecodeCommand(kind, body);
    if (!guarded.has_value()) return;
    if (!guarded->guard.fence_key.empty()) visit(guarded->guard.fence_key);
    VisitExpectedKeys(guarded->kind, guarded->body, visit);
  }
}

}  // namespace cairn::etcd
