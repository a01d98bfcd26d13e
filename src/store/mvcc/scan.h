// RangeScan and HashScan (store.h): reads at a fixed revision, in pieces. Windows may be sealed and
// flushed between two pieces. So each piece searches for its place again, and a pin keeps in the
// files what the scan needs.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "src/env/executor.h"
#include "src/store/mvcc/key_counts.h"
#include "src/store/mvcc/key_walk.h"
#include "src/store/mvcc/reader.h"
#include "src/store/mvcc/scan_ahead.h"
#include "src/store/mvcc/store.h"

namespace cairn::mvcc {

// The revisions at which scans read. The files keep what is needed to read at them.
class Pins {
 public:
  // `released` runs when a pin ends.
  explicit Pins(env::Task released) : released_(std::move(released)) {}
  int64_t Lowest() const {
    return revisions_.empty() ? std::numeric_limits<int64_t>::max() : *revisions_.begin();
  }

  // Keeps a revision readable as long as it lives.
  class Pin {
   public:
    Pin(Pins& pins, int64_t revision) : pins_(pins), at_(pins.revisions_.insert(revision)) {}
    Pin(const Pin&) = delete;
    Pin& operator=(const Pin&) = delete;
    ~Pin() {
      pins_.revisions_.erase(at_);
      pins_.released_();
    }

   private:
    Pins& pins_;
    std::multiset<int64_t>::iterator at_;
  };

 private:
  std::multiset<int64_t> revisions_;
  env::Task released_;
};

std::unique_ptr<ChangesHold> NewChangesHold(Pins& pins, int64_t revision);

// Sorts the keys of the windows, as far as reads at `revision` need it. Each call does a part, of
// about `max_keys`. True when nothing is left to sort.
bool OrderSome(const ReadView& view, int64_t revision, size_t max_keys);

// The counts at the scan's revision that are known before it begins.
struct KnownCounts {
  std::optional<int64_t> total = {};          // all live keys
  std::optional<KeyCounts::Known> part = {};  // of the spec's range
  // Called with a range in which the scan had to walk over more than `long_count` keys to count
  // them. Outlives the scan.
  using OnLongCount = std::function<void(std::string_view from, std::string_view to)>;
  const OnLongCount* on_long_count = nullptr;
  size_t long_count = 0;
  // Called with what follows the last key visited, if the spec's limit ended the visit. Outlives
  // the scan.
  using OnPage = std::function<void(int64_t revision, std::string_view from, std::string_view to,
                                    int64_t keys)>;
  const OnPage* on_page = nullptr;
};

// `spec` has been checked, and its revision resolved to `revision`.
std::unique_ptr<RangeScan> NewRangeScan(const ReadView& view, Pins& pins, ScanWorkers& workers,
                                        const RangeSpec& spec, int64_t revision, KnownCounts known);

}  // namespace cairn::mvcc
