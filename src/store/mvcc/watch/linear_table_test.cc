#include "src/store/mvcc/watch/linear_table.h"

#include <gtest/gtest.h>

#include <set>
#include <vector>

#include "src/base/random.h"

namespace cairn::mvcc::linear_table_test {
namespace {

struct Thing {
  uint64_t key = 0;
  uint32_t link = kNone;
};

struct Access {
  std::vector<Thing>* things;
  uint64_t Hash(uint32_t i) const { return (*things)[i].key * 0x9e3779b97f4a7c15u >> 7; }
  uint32_t& Link(uint32_t i) const { return (*things)[i].link; }
};

TEST(LinearTableTest, AgreesWithASet) {
  std::vector<Thing> things(3000);
  for (size_t i = 0; i < things.size(); ++i) things[i].key = i * i;
  const Access access{&things};
  LinearTable<Access> table;
  std::set<uint32_t> twin;
  Random random(7);
  for (int phase = 0; phase < 4; ++phase) {
    // First mostly insertions, then mostly erasures, so that the table grows and shrinks.
    const double in = phase % 2 == 0 ? 0.8 : 0.2;
    for (int i = 0; i < 20'000; ++i) {
      const auto thing = static_cast<uint32_t>(random.Below(things.size()));
      const uint32_t found =
          table.Find(access, access.Hash(thing), [&](uint32_t at) { return at == thing; });
      ASSERT_EQ(found, twin.contains(thing) ? thing : kNone);
      if (found == kNone && random.Chance(in)) {
        table.Insert(access, thing);
        twin.insert(thing);
      } else if (found != kNone && !random.Chance(in)) {
        table.Erase(access, thing);
        twin.erase(thing);
      }
      ASSERT_EQ(table.size(), twin.size());
    }
    std::set<uint32_t> walked;
    for (size_t b = 0; b < table.buckets(); ++b) {
      for (uint32_t at = table.First(b); at != kNone; at = access.Link(at)) {
        ASSERT_TRUE(walked.insert(at).second);
      }
    }
    EXPECT_EQ(walked, twin);
    EXPECT_LE(table.buckets(), twin.size() + 1);
  }
}

}  // namespace
}  // namespace cairn::mvcc::linear_table_test
