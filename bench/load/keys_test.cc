#include "bench/load/keys.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <vector>

namespace cairn::load::keys_test {
namespace {

TEST(Zipf, RanksComeAsOftenAsTheLawSays) {
  constexpr int kDraws = 400'000;
  for (const double exponent : {0.5, 0.99, 1.0, 1.5}) {
    for (const uint64_t n : {uint64_t{1}, uint64_t{10}, uint64_t{1000}}) {
      Random random(3);
      const Zipf zipf(n, exponent);
      std::vector<int> seen(n + 1);
      for (int i = 0; i < kDraws; ++i) {
        const uint64_t rank = zipf.Draw(random);
        ASSERT_GE(rank, 1u);
        ASSERT_LE(rank, n);
        ++seen[rank];
      }
      double sum = 0;
      for (uint64_t k = 1; k <= n; ++k) sum += std::pow(static_cast<double>(k), -exponent);
      for (const uint64_t k : {uint64_t{1}, uint64_t{2}, uint64_t{3}, n / 2, n}) {
        if (k < 1 || k > n) continue;
        const double expected = kDraws * std::pow(static_cast<double>(k), -exponent) / sum;
        EXPECT_NEAR(seen[k], expected, 6 * std::sqrt(expected) + 1)
            << "rank " << k << " of " << n << ", exponent " << exponent;
      }
    }
  }
}

TEST(KeyChooser, HotIsOneKeyAndUniformIsAll) {
  Options options;
  options.keys = 100;
  Random random(1);
  std::map<Distribution, std::map<uint64_t, int>> seen;
  for (const Distribution d : {Distribution::kHot, Distribution::kUniform, Distribution::kZipf}) {
    options.distribution = d;
    const KeyChooser chooser(options);
    for (int i = 0; i < 100'000; ++i) ++seen[d][chooser.Next(random)];
    EXPECT_LT(seen[d].rbegin()->first, 100u);
  }
  EXPECT_EQ(seen[Distribution::kHot].size(), 1u);
  EXPECT_EQ(seen[Distribution::kUniform].size(), 100u);
  for (const auto& [key, count] : seen[Distribution::kUniform]) EXPECT_NEAR(count, 1000, 200);
  // Each rank has its own key.
  EXPECT_EQ(seen[Distribution::kZipf].size(), 100u);
}

}  // namespace
}  // namespace cairn::load::keys_test
