// The bytes of entries and questions, as in docs/reference/formats.
#include <gtest/gtest.h>

#include <string>

#include "src/base/random.h"
#include "src/store/lease/entries.h"
#include "src/store/lease/query.h"

namespace cairn::lease::codec_test {
namespace {

TEST(LeaseEntries, ComeBackAsTheyWent) {
  const Expire expire{Term(300), LogIndex(1000), {1, -1, INT64_MAX, INT64_MIN}};
  const auto expired = DecodeExpire(Encode(expire));
  ASSERT_TRUE(expired.has_value());
  EXPECT_EQ(expired->term, expire.term);
  EXPECT_EQ(expired->decided_at, expire.decided_at);
  EXPECT_EQ(expired->ids, expire.ids);

  const auto checkpoint =
      DecodeCheckpoint(Encode(Checkpoint{Term(7), LogIndex(8), {{5, 0}, {-6, 9'000'000'000}}}));
  ASSERT_TRUE(checkpoint.has_value());
  EXPECT_EQ(checkpoint->term, Term(7));
  EXPECT_EQ(checkpoint->decided_at, LogIndex(8));
  ASSERT_EQ(checkpoint->items.size(), 2u);
  EXPECT_EQ(checkpoint->items[1].id, -6);
  EXPECT_EQ(checkpoint->items[1].remaining, 9'000'000'000);
}

TEST(LeaseEntries, AsTheDocumentSays) {
  EXPECT_EQ(Encode(Expire{Term(5), LogIndex(9), {0x0102030405060708}}),
            std::string("\x05\x09\x08\x07\x06\x05\x04\x03\x02\x01", 10));
  EXPECT_EQ(Encode(Checkpoint{Term(5), LogIndex(9), {{1, 300}}}),
            std::string("\x05\x09\x01\0\0\0\0\0\0\0\xac\x02", 12));
  EXPECT_EQ(Encode(Query{command::QueryKind::kTimeToLive, 2}),
            std::string("\x02\x02\0\0\0\0\0\0\0", 9));
}

TEST(LeaseEntries, ShortOnesAreRefused) {
  const std::string expire = Encode(Expire{Term(5), LogIndex(9), {7}});
  const std::string checkpoint = Encode(Checkpoint{Term(5), LogIndex(9), {{7, 300}}});
  for (size_t n = 0; n < expire.size(); ++n) {
    EXPECT_EQ(DecodeExpire(expire.substr(0, n)).has_value(), n == 2)
        << n;  // a complete entry without ids
  }
  for (size_t n = 0; n < checkpoint.size(); ++n) {
    EXPECT_EQ(DecodeCheckpoint(checkpoint.substr(0, n)).has_value(), n == 2) << n;
  }
}

TEST(LeaseQuery, ComeBackAsTheyWent) {
  for (const Query& sent : {Query{}, Query{command::QueryKind::kKeepAlive, -3},
                            Query{command::QueryKind::kTimeToLive, 4}}) {
    const auto got = DecodeQuery(Encode(sent));
    ASSERT_TRUE(got.has_value());
    EXPECT_EQ(got->kind, sent.kind);
    EXPECT_EQ(got->id, sent.id);
  }
  EXPECT_EQ(DecodeKeepAliveAnswer(EncodeKeepAliveAnswer(0)), 0);
  EXPECT_EQ(DecodeKeepAliveAnswer(EncodeKeepAliveAnswer(9'000'000'000)), 9'000'000'000);
  const auto none = DecodeTimeToLive(Encode(TimeToLive{}));
  ASSERT_TRUE(none.has_value());
  EXPECT_EQ(none->granted, 0);
  const auto some = DecodeTimeToLive(Encode(TimeToLive{60, 5}));
  ASSERT_TRUE(some.has_value());
  EXPECT_EQ(some->granted, 60);
  EXPECT_EQ(some->remaining, 5);
}

TEST(LeaseQuery, WhatIsDamagedIsRefusedOrHarmless) {
  EXPECT_FALSE(DecodeQuery("").has_value());
  EXPECT_FALSE(DecodeQuery("\x03").has_value());
  EXPECT_FALSE(DecodeQuery("\x01short").has_value());
  EXPECT_FALSE(DecodeKeepAliveAnswer("").has_value());
  EXPECT_FALSE(DecodeKeepAliveAnswer("ab").has_value());
  const std::string answer = Encode(TimeToLive{60, 5});
  Random random(1);
  for (int i = 0; i < 20'000; ++i) {
    std::string damaged = answer;
    damaged[random.Below(damaged.size())] = static_cast<char>(random.Next());
    (void)DecodeTimeToLive(damaged);
  }
}

}  // namespace
}  // namespace cairn::lease::codec_test
