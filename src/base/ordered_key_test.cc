#include "src/base/ordered_key.h"

#include <gtest/gtest.h>

namespace cairn::ordered_key_test {

TEST(OrderedKey, EachPartIsAsWideAsItsType) {
  enum class Table : char { kOne = 'x' };
  const std::string name("a\0b", 3);
  const std::string key =
      OrderedKey("T", Table::kOne, uint64_t{0x0102}, uint32_t{0xff000003}, name);
  EXPECT_EQ(key, std::string("Tx\0\0\0\0\0\0\1\2\xff\0\0\3a\0b", 17));
  EXPECT_EQ(NumberInKey(key, 2), 0x0102u);
  EXPECT_EQ(NumberInKey<uint32_t>(key, 10), 0xff000003);
}

TEST(OrderedKey, KeysSortAsTheirNumbersDo) {
  for (int bit = 0; bit < 64; ++bit) {
    const uint64_t number = uint64_t{1} << bit;
    EXPECT_LT(OrderedKey('k', number - 1, UINT32_MAX), OrderedKey('k', number, 0u));
  }
}

}  // namespace cairn::ordered_key_test
