#include "src/base/fields.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <variant>
#include <vector>

namespace cairn::fields_test {

using codec::Encode;
using codec::Fixed;
using codec::Parse;
using codec::Rest;
using std::string_literals::operator""s;

enum class Colour : uint8_t { kRed = 200 };

struct Sample {
  Term term;
  int64_t time = 0;
  std::optional<Colour> colour;
  std::variant<bool, std::string> either;
  std::map<std::string, uint32_t> counts;
  std::vector<bool> flags;
  uint64_t later = 0;
  friend bool operator==(const Sample&, const Sample&) = default;
};
void Fields(auto& io, Is<Sample> auto& v) {
  io(v.term, Fixed(v.time), v.colour, v.either, v.counts, v.flags);
  io.Check(v.term != Term());
  io.Tail(v.later != 0, v.later);
}

struct Open {
  uint32_t number = 0;
};
void Fields(auto& io, Is<Open> auto& v) {
  io(v.number);
  io.SkipRest();
}

TEST(Fields, AStructHasTheseBytesAndNoPartOfThemWillDo) {
  Sample sample{Term(300), 2, Colour::kRed, "ab"s, {{"k", 7}}, {true, false}};
  const std::string bytes = "\xac\2\2\0\0\0\0\0\0\0\1\xc8\1\1\2ab\1\1k\7\2\1\0"s;
  EXPECT_EQ(Encode(sample), bytes);
  EXPECT_TRUE(Parse<Sample>(bytes) == sample);
  for (size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(Parse<Sample>(bytes.substr(0, size))) << size;
  sample.later = 5;
  EXPECT_EQ(Encode(sample), bytes + "\5");
  EXPECT_TRUE(Parse<Sample>(bytes + "\5") == sample);
  EXPECT_FALSE(Parse<Sample>(bytes + "\5\5"));
  EXPECT_FALSE(Parse<Sample>(Encode(Sample())));
}

TEST(Fields, FixedNumbersHaveTheWidthOfTheirTypes) {
  const std::vector<uint32_t> list = {1, 2};
  EXPECT_EQ(Encode(Fixed(Colour::kRed), Fixed(list), Fixed(Term(3))),
            "\xc8\2\1\0\0\0\2\0\0\0\3\0\0\0\0\0\0\0"s);
  std::vector<uint32_t> again = {9};
  EXPECT_TRUE(codec::Decode(Encode(Fixed(list)), Fixed(again)));
  EXPECT_EQ(again, list);
  EXPECT_EQ(Parse<int64_t>(Encode(int64_t{-1})), -1);
}

TEST(Fields, TheRestHasNoLength) {
  const std::vector<std::string> words = {"a", ""};
  EXPECT_EQ(Encode(true, Rest(words)), "\1\1a\0"s);
  EXPECT_EQ(Encode(true, Rest(words[0])), "\1a");
  std::vector<std::string> again;
  EXPECT_TRUE(codec::Decode("\1a\0"s, Rest(again)));
  EXPECT_EQ(again, words);
  EXPECT_FALSE(codec::Decode("\1a\1", Rest(again)));
  EXPECT_EQ(Parse<Open>("\7later").value().number, 7u);
  EXPECT_FALSE(Parse<Open>(""));
}

TEST(Fields, WhatDoesNotFitIsRefused) {
  EXPECT_FALSE(Parse<bool>("\2"));
  EXPECT_FALSE(Parse<uint32_t>(Encode(uint64_t{1} << 32)));
  EXPECT_FALSE(Parse<Colour>(Encode(256u)));
  EXPECT_FALSE(Parse<std::optional<bool>>("\2\1"));
  EXPECT_FALSE((Parse<std::variant<bool, uint32_t>>("\2\1")));
  Status status;
  EXPECT_FALSE(codec::Decode("\x11\0"s, status));
  EXPECT_TRUE(codec::Decode("\5\2no", status));
  EXPECT_EQ(Encode(status), "\5\2no");
}

TEST(Fields, AClaimedLengthCostsNoMemory) {
  std::vector<std::string> list;
  EXPECT_FALSE(codec::Decode(Encode(uint64_t{1} << 40) + "\1a", list));
  EXPECT_EQ(list.capacity(), 0u);
}

}  // namespace cairn::fields_test
