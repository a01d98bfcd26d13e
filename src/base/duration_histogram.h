// DurationHistogram: counts durations in buckets, in the way that Prometheus expects.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace cairn {

// Upper bounds of buckets. Each is twice the previous one.
template <size_t kBuckets>
constexpr std::array<std::chrono::nanoseconds, kBuckets> DoublingBounds(
    std::chrono::nanoseconds first) {
  std::array<std::chrono::nanoseconds, kBuckets> bounds{};
  for (size_t i = 0; i < kBuckets; ++i) bounds[i] = first * (int64_t{1} << i);
  return bounds;
}

class DurationHistogram {
 public:
  using Duration = std::chrono::nanoseconds;

  // The bounds must rise and must outlive the histogram. Normally they are constants.
  explicit DurationHistogram(std::span<const Duration> bounds)
      : bounds_(bounds), counts_(bounds.size()) {}

  void Observe(Duration duration) {
    ++count_;
    sum_ += duration;
    const auto bucket = std::lower_bound(bounds_.begin(), bounds_.end(), duration);
    if (bucket != bounds_.end()) ++counts_[static_cast<size_t>(bucket - bounds_.begin())];
  }
  // `other` has the same bounds.
  void Add(const DurationHistogram& other) {
    count_ += other.count_;
    sum_ += other.sum_;
    for (size_t i = 0; i < counts_.size(); ++i) counts_[i] += other.counts_[i];
  }

  size_t buckets() const { return bounds_.size(); }
  double UpperBoundSeconds(size_t bucket) const { return Seconds(bounds_[bucket]); }
  // The number of observations up to and including this bucket's bound.
  uint64_t CumulativeCount(size_t bucket) const {
    uint64_t sum = 0;
    for (size_t i = 0; i <= bucket; ++i) sum += counts_[i];
    return sum;
  }
  // Includes observations above the last bound.
  uint64_t count() const { return count_; }
  double sum_seconds() const { return Seconds(sum_); }

 private:
  static double Seconds(Duration duration) {
    return std::chrono::duration<double>(duration).count();
  }

  std::span<const Duration> bounds_;
  std::vector<uint64_t> counts_;  // one per bucket
  uint64_t count_ = 0;
  Duration sum_{0};
};

}  // namespace cairn
