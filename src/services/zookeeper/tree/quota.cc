#include "src/services/zookeeper/tree/quota.h"

#include <algorithm>
#include <charconv>

#include "src/services/zookeeper/tree/path.h"

namespace cairn::zookeeper {
namespace {

constexpr std::string_view kLimitsName = "/zookeeper_limits";
constexpr std::string_view kStatsName = "/zookeeper_stats";
// Deeper quotas do not count. This bounds the work of a write.
constexpr int kMaxQuotaDepth = 32;

std::string QuotaNode(std::string_view top, std::string_view name) {
  return std::string(kQuotaPath).append(top).append(name);
}

// The number after `label`, or -1. Clients may write anything there, so it leaves room for sums.
int64_t NumberAfter(std::string_view label, std::string_view text) {
  int64_t number = -1;
  if (const size_t at = text.find(label); at != text.npos) {
    std::from_chars(text.data() + at + label.size(), text.data() + text.size(), number);
  }
  return std::clamp<int64_t>(number, -1, INT64_MAX / 2);
}

std::string StatsText(Use use) {
  return "count=" + std::to_string(use.nodes) + ",bytes=" + std::to_string(use.bytes);
}

Excess ChargeOne(Draft& draft, std::string_view top, Use added) {
  Draft::Entry& stats = draft.Load(QuotaNode(top, kStatsName));
  if (!stats.exists()) return Excess::kNone;
  const std::string before = draft.DataOf(stats);
  const Use use{NumberAfter("count=", before) + added.nodes,
                NumberAfter("bytes=", before) + added.bytes};
  stats.SetOwnData(StatsText(use));

  const std::string limits = draft.DataOf(draft.Load(QuotaNode(top, kLimitsName)));
  const auto exceeds = [&](std::string_view nodes_label, std::string_view bytes_label) {
    const Use most{NumberAfter(nodes_label, limits), NumberAfter(bytes_label, limits)};
    return (added.nodes > 0 && most.nodes >= 0 && use.nodes > most.nodes) ||
           (added.bytes > 0 && most.bytes >= 0 && use.bytes > most.bytes);
  };
  if (exceeds("countHardLimit=", "byteHardLimit=")) return Excess::kHard;
  return exceeds("count=", "bytes=") ? Excess::kSoft : Excess::kNone;
}

}  // namespace

Excess ChargeQuotas(Draft& draft, std::string_view path, Use added) {
  Excess excess = Excess::kNone;
  if ((added.nodes == 0 && added.bytes == 0) || IsBelow(path, kOwnPath)) return excess;
  size_t end = 0;
  for (int depth = 0; depth < kMaxQuotaDepth && end != path.npos; ++depth) {
    end = path.find('/', end + 1);
    const std::string_view top = path.substr(0, end);
    if (!draft.Load(QuotaNode(top, "")).exists()) break;
    excess = std::max(excess, ChargeOne(draft, top, added));
  }
  return excess;
}

std::optional<std::string_view> CountedBy(std::string_view path) {
  if (!path.ends_with(kStatsName)) return std::nullopt;
  path.remove_suffix(kStatsName.size());
  if (!IsBelow(path, kQuotaPath)) return std::nullopt;
  return path.substr(kQuotaPath.size());
}

QuotaCount::QuotaCount(mvcc::Store& store, RecordTxn& txn, std::string_view top)
    : store_(store), txn_(txn), top_(top) {
  NodeKey(top, &spans_[0].from);
  std::ranges::copy(DescendantKeys(top), spans_.begin() + 1);
}

bool QuotaCount::Step(const Changes& changes, Draft& draft) {
  if (next_span_ < spans_.size()) {
    ScanSome();
    return true;
  }
  if (next_change_ < changes.size()) {
    const Change change = changes[next_change_++];
    if (change.path == top_ || IsBelow(change.path, top_)) {
      use_.nodes += change.added_nodes();
      use_.bytes += change.added_bytes;
    }
    return true;
  }
  Draft::Entry& stats = draft.Load(QuotaNode(top_, kStatsName));
  if (stats.exists()) stats.SetOwnData(StatsText(use_));
  return false;
}

void QuotaCount::ScanSome() {
  constexpr size_t kKeys = 256, kBytes = 256 << 10;
  if (scan_ == nullptr) {
    auto scan = store_.Scan({.keys = spans_[next_span_].range()});
    if (!scan.ok()) return txn_.Note(scan.status());
    scan_ = *std::move(scan);
  }
  txn_.AddWork(kBytes);
  const Result<bool> more = scan_->Step(kKeys, kBytes, [this](const mvcc::KeyValue& stored) {
    NodeRecord record;
    if (!Decode(stored, &record)) txn_.Note(DamagedRecord());
    ++use_.nodes;
    use_.bytes += record.node.data_length;
  });
  if (!more.ok()) return txn_.Note(more.status());
  if (*more) return;
  scan_.reset();
  ++next_span_;
}

}  // namespace cairn::zookeeper
