#include "src/services/sharding/order/write_budget.h"

#include <gtest/gtest.h>

namespace cairn::sharding::write_budget_test {
namespace {

TEST(WriteBudget, AnyNumberOfWritersGetTheSameBytes) {
  for (const size_t size : {10U, 5000U}) {
    WriteBudget budget;
    size_t spent = 0;
    for (env::Time now; now.since_start < env::seconds(10); now = now + env::milliseconds(10)) {
      budget.Limit(10'000, now);
      while (budget.MaybeSpend(size, now)) spent += size;
    }
    EXPECT_NEAR(static_cast<double>(spent), 100'000, 5000) << size;
  }
}

TEST(WriteBudget, ALimitAndItsDebtEndUnlessItIsRenewed) {
  WriteBudget budget;
  const env::Time end = env::Time() + WriteBudget::kLife;
  budget.Limit(1, env::Time());
  EXPECT_TRUE(budget.MaybeSpend(1 << 20, env::Time()));
  EXPECT_FALSE(budget.MaybeSpend(1, end - env::milliseconds(1)));
  EXPECT_TRUE(budget.MaybeSpend(1, end));
  budget.Limit(1, end);
  EXPECT_TRUE(budget.MaybeSpend(1, end));
}

}  // namespace
}  // namespace cairn::sharding::write_budget_test
