#include "src/store/lease/expiry_order.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace cairn::lease {

ExpiryOrder::Place ExpiryOrder::PlaceOf(int64_t id) const {
  if (const std::optional<env::Time> ends = keeper_.EndOf(id)) {
    return {ends->since_start.count(), id};
  }
  const std::optional<Lessor::Lease> lease = lessor_.Find(id);
  // A lease that has ended since the list was begun comes first.
  return {lease.has_value() ? static_cast<int64_t>(lease->granted.value) : 0, id};
}

void ExpiryOrder::Add(std::span<const int64_t> ids) {
  if (ids.empty()) return;
  Run run;
  run.reserve(ids.size());
  for (const int64_t id : ids) run.push_back(PlaceOf(id));
  std::sort(run.begin(), run.end(), std::greater<>());
  runs_.push_back(std::move(run));
}

std::optional<int64_t> ExpiryOrder::Next() {
  const auto later = [](const Run& a, const Run& b) { return a.back() > b.back(); };
  if (!std::exchange(merging_, true)) std::make_heap(runs_.begin(), runs_.end(), later);
  if (runs_.empty()) return std::nullopt;
  std::pop_heap(runs_.begin(), runs_.end(), later);
  Run& next = runs_.back();
  const int64_t id = next.back().id;
  next.pop_back();
  if (next.empty()) {
    runs_.pop_back();
  } else {
    std::push_heap(runs_.begin(), runs_.end(), later);
  }
  return id;
}

}  // namespace cairn::lease
