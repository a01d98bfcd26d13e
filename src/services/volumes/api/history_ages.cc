#include "src/services/volumes/api/history_ages.h"

#include <algorithm>
#include <iterator>
#include <limits>

#include "src/base/fields.h"

namespace cairn::volumes {
namespace {

constexpr size_t kMostAges = 256;
constexpr uint64_t kHighestAgeMs = uint64_t{1} << 40;  // so that no time overflows

}  // namespace

void HistoryAges::Note(int64_t revision, env::Time by, env::Time now) {
  const auto newer = times_.lower_bound(revision);
  if (newer != times_.end() && newer->second <= by) return;
  const auto added = times_.insert_or_assign(revision, by).first;
  while (added != times_.begin() && std::prev(added)->second >= by) times_.erase(std::prev(added));
  if (times_.size() > kMostAges) DropOne(now);
}

// Takes the one that leaves the smallest gap for its age. So any length of history is kept about
// equally exactly.
void HistoryAges::DropOne(env::Time now) {
  auto best = times_.end();
  double least = std::numeric_limits<double>::infinity();
  for (auto at = std::next(times_.begin()); std::next(at) != times_.end(); ++at) {
    const env::Time before = std::prev(at)->second, after = std::next(at)->second;
    const double gap =
        static_cast<double>((after - before).count()) / static_cast<double>((now - before).count());
    if (gap >= least) continue;
    least = gap;
    best = at;
  }
  times_.erase(best);
}

int64_t HistoryAges::OlderThan(env::Duration age, env::Time now) const {
  int64_t found = 0;
  for (const auto& [revision, by] : times_) {
    if (now - by < age) break;
    found = revision;
  }
  return found;
}

void HistoryAges::DropUpTo(int64_t revision) {
  times_.erase(times_.begin(), times_.upper_bound(revision));
}

std::string HistoryAges::Save(env::Time now) const {
  std::string bytes;
  for (const auto& [revision, by] : times_)
    codec::Append(&bytes, revision, (now - by) / env::milliseconds(1));
  return bytes;
}

void HistoryAges::Load(std::string_view saved, env::Time now) {
  for (WireReader r(saved); !r.rest().empty();) {
    const auto revision = static_cast<int64_t>(r.Varint());
    const uint64_t age_ms = std::min(r.Varint(), kHighestAgeMs);
    if (!r.ok()) return;
    Note(revision, now - env::milliseconds(age_ms), now);
  }
}

}  // namespace cairn::volumes
