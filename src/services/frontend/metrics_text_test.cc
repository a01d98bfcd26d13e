#include "src/services/frontend/metrics_text.h"

#include <gtest/gtest.h>

#include <array>

namespace cairn::frontend {

TEST(MetricsText, ThePagesOfLoopsAddUpByNameAndLabels) {
  MetricsText sum, other;
  sum.Counter("puts", "Puts", 2, {{"store", "a"}});
  sum.PowersOfTwo("batch", "Sizes", std::array<uint64_t, 2>{1, 0}, 1);
  other.Gauge("open", "Open", 0.5);
  other.Counter("puts", "Puts", 9'000'000'000'001, {{"store", "b\"\n"}});
  other.Counter("puts", "Puts", 3, {{"store", "a"}});
  other.PowersOfTwo("batch", "Sizes", std::array<uint64_t, 2>{1, 2}, 8);
  sum.Add(other);
  EXPECT_EQ(sum.Text(), R"(# HELP puts Puts
# TYPE puts counter
puts{store="a"} 5
puts{store="b\"\n"} 9000000000001
# HELP batch Sizes
# TYPE batch histogram
batch_count 4
batch_sum 9
batch_bucket{le="1"} 2
batch_bucket{le="+Inf"} 4
# HELP open Open
# TYPE open gauge
open 0.5
)");
}

}  // namespace cairn::frontend
