// Quotas. Clients set one on PATH by making two nodes below /zookeeper/quota/PATH. They write the
// limits into zookeeper_limits. The tree keeps the use in zookeeper_stats, whose versions stay.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "src/services/zookeeper/tree/changes.h"
#include "src/services/zookeeper/tree/draft.h"
#include "src/store/mvcc/store.h"

namespace cairn::zookeeper {

struct Use {
  int64_t nodes = 0, bytes = 0;
};

enum class Excess : uint8_t { kNone, kSoft, kHard };

// Adds to the quotas on `path` and above it. Returns which kind of limit that has exceeded.
Excess ChargeQuotas(Draft& draft, std::string_view path, Use added);

// If `path` is the zookeeper_stats of a quota, returns the path that the quota is on.
std::optional<std::string_view> CountedBy(std::string_view path);

// Counts what is there when a quota is set. Only the state before the entry can be read in pieces,
// so it counts that and adds the entry's own changes.
class QuotaCount {
 public:
  QuotaCount(mvcc::Store& store, RecordTxn& txn, std::string_view top);

  // False: the count is finished, and in the draft.
  bool Step(const Changes& changes, Draft& draft);

 private:
  void ScanSome();

  mvcc::Store& store_;
  RecordTxn& txn_;
  const std::string top_;
  std::array<KeySpan, 3> spans_;
  size_t next_span_ = 0, next_change_ = 0;
  std::unique_ptr<mvcc::RangeScan> scan_;
  Use use_;
};

}  // namespace cairn::zookeeper
