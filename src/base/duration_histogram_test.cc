#include "src/base/duration_histogram.h"

#include <gtest/gtest.h>

namespace cairn::duration_histogram_test {
namespace {

using std::chrono::milliseconds;

constexpr auto kBounds = DoublingBounds<3>(milliseconds(10));  // 10, 20, 40

TEST(DurationHistogram, ABoundBelongsToItsBucket) {
  DurationHistogram histogram(kBounds);
  histogram.Observe(milliseconds(0));
  histogram.Observe(milliseconds(10));
  histogram.Observe(milliseconds(11));
  histogram.Observe(milliseconds(40));
  ASSERT_EQ(histogram.buckets(), 3u);
  EXPECT_DOUBLE_EQ(histogram.UpperBoundSeconds(0), 0.01);
  EXPECT_DOUBLE_EQ(histogram.UpperBoundSeconds(2), 0.04);
  EXPECT_EQ(histogram.CumulativeCount(0), 2u);
  EXPECT_EQ(histogram.CumulativeCount(1), 3u);
  EXPECT_EQ(histogram.CumulativeCount(2), 4u);
}

TEST(DurationHistogram, ValuesAboveTheLastBoundAreCounted) {
  DurationHistogram histogram(kBounds);
  histogram.Observe(milliseconds(41));
  histogram.Observe(milliseconds(9));
  EXPECT_EQ(histogram.CumulativeCount(2), 1u);
  EXPECT_EQ(histogram.count(), 2u);
  EXPECT_DOUBLE_EQ(histogram.sum_seconds(), 0.05);
}

}  // namespace
}  // namespace cairn::duration_histogram_test
