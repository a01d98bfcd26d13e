#include "src/services/sharding/state/footprint.h"

#include <algorithm>
#include <memory>

#include "src/services/sharding/state/coding.h"
#include "src/services/sharding/state/commands.h"

namespace cairn::sharding {
namespace {

void AddPut(const etcd::PutRequest& put, Footprint* to) {
  to->writes.push_back({put.key, {}});
  if (put.ignore_value || put.ignore_lease) to->compares.push_back({put.key, {}});
}

// Whether one of `others` begins in one of `ranges`.
bool AnyBeginsIn(const std::vector<mvcc::KeyRange>& ranges, std::vector<mvcc::KeyRange> others) {
  std::ranges::sort(others, {}, &mvcc::KeyRange::key);
  return std::ranges::any_of(ranges, [&](const mvcc::KeyRange& range) {
    const auto first = std::ranges::lower_bound(others, range.key, {}, &mvcc::KeyRange::key);
    return first != others.end() && Contains(range, first->key);
  });
}

bool AnyOverlap(const std::vector<mvcc::KeyRange>& some,
                const std::vector<mvcc::KeyRange>& others) {
  constexpr size_t kWorthSorting = 16;
  if (std::min(some.size(), others.size()) >= kWorthSorting)
    return AnyBeginsIn(some, others) || AnyBeginsIn(others, some);
  return std::ranges::any_of(some, [&](const mvcc::KeyRange& a) {
    return std::ranges::any_of(
        others, [&](const mvcc::KeyRange& b) { return Contains(a, b.key) || Contains(b, a.key); });
  });
}

}  // namespace

bool Contains(mvcc::KeyRange range, std::string_view key) {
  if (range.range_end.empty()) return key == range.key;
  return key >= range.key &&
         (key < range.range_end || range.range_end == std::string_view("\0", 1));
}

void AddKeys(const etcd::TxnRequest& txn, Footprint* to) {
  for (const etcd::Compare& compare : txn.compare) {
    to->compares.push_back({compare.key, compare.range_end});
  }
  for (const auto* branch : {&txn.success, &txn.failure}) {
    for (const etcd::RequestOp& op : *branch) {
      if (const auto* put = std::get_if<etcd::PutRequest>(&op)) {
        AddPut(*put, to);
      } else if (const auto* range = std::get_if<etcd::RangeRequest>(&op)) {
        to->reads.push_back({range->key, range->range_end});
      } else if (const auto* erase = std::get_if<etcd::DeleteRangeRequest>(&op)) {
        to->writes.push_back({erase->key, erase->range_end});
      } else if (const auto* inner = std::get_if<std::unique_ptr<etcd::TxnRequest>>(&op)) {
        AddKeys(**inner, to);
      }
    }
  }
}

bool ReadFootprint(std::string_view command, Footprint* to) {
  to->part.reset();
  for (auto* ranges : {&to->compares, &to->writes, &to->reads}) ranges->clear();
  if (!command.empty() && coding::KindOf(command) == kPrepare) {
    const std::optional<Prepare> prepare = codec::Parse<Prepare>(command.substr(1));
    if (!prepare.has_value()) return false;
    to->part = prepare->id;
    command = prepare->command;
  }
  const std::optional<etcd::GuardedCommand> inner = etcd::DecodeCommand(command);
  if (!inner.has_value() || (to->part && inner->kind != command::Kind::kTxn)) return false;
  to->request_id = inner->guard.request_id;
  if (!inner->guard.fence_key.empty()) to->compares.push_back({inner->guard.fence_key, {}});
  if (inner->kind == command::Kind::kPut) {
    etcd::PutRequest put;
    if (!Parse(inner->body, &put)) return false;
    AddPut(put, to);
  } else if (inner->kind == command::Kind::kDeleteRange) {
    etcd::DeleteRangeRequest erase;
    if (!Parse(inner->body, &erase)) return false;
    to->writes.push_back({erase.key, erase.range_end});
  } else {
    etcd::TxnRequest txn;
    if (inner->kind != command::Kind::kTxn ||
        Parse(inner->body, etcd::kNoOperationLimit, &txn) != etcd::ParseOutcome::kOk) {
      return false;
    }
    AddKeys(txn, to);
  }
  return true;
}

bool Conflict(const Footprint& a, const Footprint& b) {
  if (!a.part && !b.part) return false;
  return (!a.request_id.empty() && a.request_id == b.request_id) ||
         (a.part && AnyOverlap(a.compares, b.writes)) ||
         (b.part && AnyOverlap(b.compares, a.writes));
}

}  // namespace cairn::sharding
