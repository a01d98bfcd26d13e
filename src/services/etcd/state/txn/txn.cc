#include "src/services/etcd/state/txn/txn.h"

#include <optional>
#include <string_view>
#include <utility>

#include "src/base/proto.h"
#include "src/services/etcd/state/txn/txn_run.h"

namespace cairn::etcd {
namespace {

// ---- Conditions ----

int Order(int64_t a, int64_t b) { return a < b ? -1 : a > b ? 1 : 0; }

Outcome Holds(ReadView& view, const Compare& c, bool* holds) {
  mvcc::RangeSpec spec;
  spec.keys = {c.key, c.range_end};
  spec.keys_only = c.target != CompareTarget::kValue;
  bool any = false;
  bool all = true;
  mvcc::RangeSummary summary;
  Outcome read = view.Range(spec, &summary, [&](const mvcc::KeyValue& kv) {
    any = true;
    all = all && Holds(c, kv);
  });
  *holds = any ? all : HoldsWithoutKey(c);
  return read;
}

Outcome AllHold(ReadView& view, const std::vector<Compare>& compares, bool* hold) {
  *hold = true;
  for (const Compare& c : compares) {
    Outcome outcome = Holds(view, c, hold);
    if (!outcome.ok() || !*hold) return outcome;
  }
  return {};
}

// ---- Checks ----

enum class CheckPass : uint8_t { kPuts, kRanges };

Outcome CheckPut(ReadView& view, const lease::Lessor& lessor, const PutRequest& put) {
  Outcome kept = CheckKept(view, put);
  return kept.ok() ? Outcome::DoneOrRefused(lessor.CheckLease(put.lease)) : kept;
}

// `lessor` is only used by the pass over puts.
Outcome Check(ReadView& view, const lease::Lessor* lessor, const TxnRequest& txn, CheckPass pass,
              PathWalk* walk) {
  for (const RequestOp& op : walk->Next() ? txn.success : txn.failure) {
    Outcome outcome;
    if (const auto* put = std::get_if<PutRequest>(&op);
        put != nullptr && pass == CheckPass::kPuts) {
      outcome = CheckPut(view, *lessor, *put);
    } else if (const auto* range = std::get_if<RangeRequest>(&op);
               range != nullptr && pass == CheckPass::kRanges) {
      // By itself, a range at a revision below 0 reads the current one. In a transaction, etcd
      // treats it as a past revision, which no longer exists after any compaction.
      outcome =
          Outcome::DoneOrRefused(view.CheckRevision(range->revision < 0 ? 1 : range->revision));
    } else if (const auto* nested = std::get_if<std::unique_ptr<TxnRequest>>(&op)) {
      outcome = Check(view, lessor, **nested, pass, walk);
    }
    if (!outcome.ok()) return outcome;
  }
  return {};
}

// ---- Execution ----

bool OnlyRanges(const std::vector<RequestOp>& ops) {
  for (const RequestOp& op : ops) {
    if (std::holds_alternative<RangeRequest>(op)) continue;
    const auto* nested = std::get_if<std::unique_ptr<TxnRequest>>(&op);
    if (nested == nullptr || !IsReadOnly(**nested)) return false;
  }
  return true;
}

}  // namespace

// The key is on the left side of the comparison, the client's value on the right. As in etcd, an
// unknown target compares as equal, and an unknown result always holds.
bool Holds(const Compare& compare, const mvcc::KeyValue& kv) {
  const bool given = compare.given_for == compare.target;
  const int64_t number = given ? compare.number : 0;
  int order = 0;
  switch (compare.target) {
    case CompareTarget::kVersion:
      order = Order(kv.version, number);
      break;
    case CompareTarget::kCreate:
      order = Order(kv.create_revision, number);
      break;
    case CompareTarget::kMod:
      order = Order(kv.mod_revision, number);
      break;
    case CompareTarget::kValue:
      order = kv.value.compare(given ? compare.value : std::string_view());
      break;
    case CompareTarget::kLease:
      order = Order(kv.lease, number);
      break;
  }
  switch (compare.result) {
    case CompareResult::kEqual:
      return order == 0;
    case CompareResult::kGreater:
      return order > 0;
    case CompareResult::kLess:
      return order < 0;
    case CompareResult::kNotEqual:
      return order != 0;
  }
  return true;
}

// The protocol cannot express "no value", so a comparison with a missing value fails.
bool HoldsWithoutKey(const Compare& compare) {
  return compare.target != CompareTarget::kValue && Holds(compare, mvcc::KeyValue{});
}

Status KeyNotFound() {
  return {StatusCode::kInvalidArgument, Reason::kKeyNotFound, "key not found"};
}

Outcome CheckKept(ReadView& view, const PutRequest& put) {
  if (!put.ignore_value && !put.ignore_lease) return {};
  mvcc::RangeSpec spec;
  spec.keys = {put.key, {}};
  spec.count_only = true;
  mvcc::RangeSummary summary;
  Outcome read = view.Range(spec, &summary, [](const mvcc::KeyValue&) {});
  if (!read.ok() || summary.count > 0) return read;
  return Outcome::Refused(KeyNotFound());
}

Outcome DecideTxn(ReadView& view, const TxnRequest& txn, TxnPath* path) {
  bool holds = false;
  if (Outcome outcome = AllHold(view, txn.compare, &holds); !outcome.ok()) return outcome;
  path->push_back(holds);
  for (const RequestOp& op : holds ? txn.success : txn.failure) {
    const auto* nested = std::get_if<std::unique_ptr<TxnRequest>>(&op);
    if (nested == nullptr) continue;
    if (Outcome outcome = DecideTxn(view, **nested, path); !outcome.ok()) return outcome;
  }
  return {};
}

Outcome CheckTxn(ReadView& view, const lease::Lessor& lessor, const TxnRequest& txn,
                 const TxnPath& path) {
  for (const CheckPass pass : {CheckPass::kPuts, CheckPass::kRanges}) {
    PathWalk walk(path);
    if (Outcome outcome = Check(view, &lessor, txn, pass, &walk); !outcome.ok()) return outcome;
  }
  return {};
}

bool IsReadOnly(const TxnRequest& txn) {
  return OnlyRanges(txn.success) && OnlyRanges(txn.failure);
}

Outcome AppendReadOnlyTxn(ReadView& view, const TxnRequest& txn, const HeaderBase& base,
                          std::string* to) {
  TxnPath path;
  if (Outcome decided = DecideTxn(view, txn, &path); !decided.ok()) return decided;
  PathWalk walk(path);
  Outcome checked = Check(view, nullptr, txn, CheckPass::kRanges, &walk);
  if (!checked.ok()) return checked;
  const size_t start = to->size();
  AppendHeader(base, view.revision(), to);
  TxnRun run(view, nullptr, txn, path, apply::kMaxAnswerBytes, to);
  size_t left = 0;
  do {
    left = SIZE_MAX;
  } while (!run.Go(&left));
  const Done& done = run.done();
  if (done.store.ok() && done.answer.ok()) return {};
  to->resize(start);
  return done.store.ok() ? Outcome::Refused(done.answer) : Outcome::StoreFailed(done.store);
}

}  // namespace cairn::etcd
