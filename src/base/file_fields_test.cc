#include "src/base/file_fields.h"

#include <gtest/gtest.h>

namespace cairn::codec {
namespace {

TEST(FileFields, AConstantMustBeThere) {
  const Always magic(std::string_view("ab"));
  const Always version(uint32_t{1});
  const std::string bytes = Encode(magic, version);
  EXPECT_EQ(bytes, std::string("ab\1\0\0\0", 6));
  EXPECT_TRUE(Decode(bytes, magic, version));
  EXPECT_FALSE(Decode(bytes, Always(std::string_view("ac")), version));
  EXPECT_FALSE(Decode(bytes, magic, Always(uint32_t{2})));
  EXPECT_FALSE(Decode("", Always(uint8_t{0})));
}

TEST(FileFields, ALooseFieldTakesAnyByteAsTrue) {
  bool flag = false;
  std::optional<uint64_t> number;
  ASSERT_TRUE(Decode("\7\2\5", Loose(flag), Loose(number)));
  EXPECT_TRUE(flag);
  EXPECT_EQ(number, 5u);
  EXPECT_EQ(Encode(Loose(flag), Loose(number)), "\1\1\5");
  ASSERT_TRUE(Decode(std::string(2, '\0'), Loose(flag), Loose(number)));
  EXPECT_FALSE(flag);
  EXPECT_EQ(number, std::nullopt);
}

TEST(FileFields, AChecksumCoversEachByte) {
  const std::string whole = WithChecksum("\2hi");
  EXPECT_EQ(WithoutChecksum(whole), "\2hi");
  const std::string padded = whole + "rest";
  WireReader from(padded);
  std::string text;
  EXPECT_TRUE(ReadWithChecksum(from, text));
  EXPECT_EQ(text, "hi");
  EXPECT_EQ(from.rest(), "rest");
  for (size_t at = 0; at < whole.size(); ++at) {
    std::string damaged = whole;
    ++damaged[at];
    WireReader bad(damaged);
    EXPECT_FALSE(ReadWithChecksum(bad, text)) << at;
    EXPECT_EQ(WithoutChecksum(damaged), std::nullopt) << at;
    EXPECT_EQ(WithoutChecksum(whole.substr(0, at)), std::nullopt) << at;
  }
}

}  // namespace
}  // namespace cairn::codec
