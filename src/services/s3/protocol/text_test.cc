// Encodings, times, ranges, names, and the reader of answers.
#include <gtest/gtest.h>

#include "src/base/hex.h"
#include "src/services/s3/protocol/names.h"
#include "src/services/s3/protocol/ranges.h"
#include "src/services/s3/protocol/test_message.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3::testing::text_test {
namespace {

TEST(Encoding, Percent) {
  EXPECT_EQ(PercentEncoded("a b/+%~\xc3\xa4", UrlPart::kPath), "a%20b/%2B%25~%C3%A4");
  EXPECT_EQ(PercentEncoded("a/b", UrlPart::kQuery), "a%2Fb");
  EXPECT_EQ(PercentDecoded("c++%2523%c3%A4", UrlPart::kPath), "c++%23\xc3\xa4");
  EXPECT_EQ(PercentDecoded("a+%2B", UrlPart::kQuery), "a +");
  for (const char* bad : {"%", "a%4", "%4g"}) EXPECT_FALSE(PercentDecoded(bad, UrlPart::kPath));
}

TEST(Encoding, HexBase64AndNumbers) {
  EXPECT_EQ(FromHex("4aFf"), "J\xff");
  for (const char* bad : {"4", "4x", "-1", "+1", " 1", "0x"}) EXPECT_FALSE(FromHex(bad));
  EXPECT_EQ(FromBase64("y/Q5Jg=="), "\xcb\xf4\x39\x26");
  for (const char* bad : {"y/Q5Jg", "y/Q5 Jg==", "y_Q5Jg=="}) EXPECT_FALSE(FromBase64(bad));
  EXPECT_EQ(ParseNumber("9223372036854775807"), uint64_t{INT64_MAX});
  for (const char* bad : {"", "-1", "+1", "1 ", "9223372036854775808"}) {
    EXPECT_FALSE(ParseNumber(bad)) << bad;
  }
}

TEST(Times, AllForms) {
  constexpr int64_t kTime = 1'767'323'045;
  EXPECT_EQ(HttpTime(kTime), "Fri, 02 Jan 2026 03:04:05 GMT");
  EXPECT_EQ(XmlTime(kTime * 1000 + 78), "2026-01-02T03:04:05.078Z");
  EXPECT_EQ(AmzTime(kTime), "20260102T030405Z");
  for (const char* text : {"Friday, 02-Jan-26 03:04:05 GMT", "Fri Jan  2 03:04:05 2026",
                           "Fri, 2 Jan 2026 03:04:05 GMT", "Fri, 02 Jan 2026 03:04:05 +0000"}) {
    EXPECT_EQ(ParseHttpTime(text), kTime) << text;
  }
  EXPECT_EQ(ParseXmlTime("2026-01-02T03:04:05Z"), kTime);
  for (int64_t time = 0; time < 5'000'000'000; time += 9'999'991) {
    ASSERT_EQ(ParseHttpTime(HttpTime(time)), time);
    ASSERT_EQ(ParseXmlTime(XmlTime(time * 1000 + 999)), time);
    ASSERT_EQ(ParseAmzTime(AmzTime(time)), time);
  }
  for (const char* bad : {"", "20260229T030405Z", "20260102T240000Z", "2026010xT030405Z"}) {
    EXPECT_FALSE(ParseAmzTime(bad)) << bad;
  }
  EXPECT_FALSE(ParseHttpTime("Fri, 02 anF 2026 03:04:05 GMT"));
}

TEST(Ranges, AreReadAndWritten) {
  using Ends = std::pair<std::optional<uint64_t>, std::optional<uint64_t>>;
  const auto of = [](std::string_view text) {
    const RangeHeader range = ParseRange(text).value_or(RangeHeader());
    return Ends(range.first, range.last);
  };
  EXPECT_EQ(of("bytes=2-2"), Ends(2, 2));
  EXPECT_EQ(of("bytes=2-"), Ends(2, std::nullopt));
  EXPECT_EQ(of("bytes=2-99999999999999999999"), Ends(2, INT64_MAX));
  EXPECT_EQ(of("bytes=-3"), Ends(std::nullopt, 3));
  for (const char* bad : {"bytes=3-2", "bytes=-", "bytes=1", "bytes=0-1,3-4", "items=0-1"}) {
    EXPECT_FALSE(ParseRange(bad)) << bad;
  }
  EXPECT_EQ(ContentRange(ByteRange{7, 3}, 10), "bytes 7-9/10");
  EXPECT_EQ(ContentRange(std::nullopt, 10), "bytes */10");
}

TEST(Names, OfBucketsAndKeys) {
  for (const char* good : {"abc", "a.b-c", "1.2.3", "1.2.3.a"}) EXPECT_FALSE(CheckBucketName(good));
  for (const char* bad : {"ab", "Abc", "a_b", "-ab", "ab.", "a..b", "10.0.0.1", "xn--a"}) {
    EXPECT_EQ(Outcome(CheckBucketName(bad)), "InvalidBucketName") << bad;
  }
  EXPECT_FALSE(CheckBucketName(std::string(63, 'a')));
  EXPECT_TRUE(CheckBucketName(std::string(64, 'a')));
  EXPECT_FALSE(CheckKey(std::string(1024, '\0')));
  EXPECT_EQ(Outcome(CheckKey(std::string(1025, 'a'))), "KeyTooLongError");
  EXPECT_EQ(Outcome(CheckKey("\xc3")), "InvalidURI");
}

TEST(Answers, AreReadInAnyPiecesAndNoFurther) {
  for (const std::string rest :
       {"Content-Length: 5\r\n\r\nhello",
        "Transfer-Encoding: chunked\r\n\r\n2\r\nhe\r\n3\r\nllo\r\n0\r\n\r\n"}) {
    const std::string text =
        "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 206 X\r\nETag: \"e\"\r\n" + rest;
    AnswerReader whole, bytewise;
    EXPECT_EQ(whole.Feed(text + "HTTP"), text.size());
    for (const char c : text) bytewise.Feed({&c, 1});
    for (AnswerReader* reader : {&whole, &bytewise}) {
      EXPECT_TRUE(reader->done());
      EXPECT_EQ(reader->answer().status, 206);
      EXPECT_EQ(reader->answer().Header("etag"), "\"e\"");
      EXPECT_EQ(reader->answer().body, "hello");
    }
  }
  AnswerReader of_head({.head_request = true}), other;
  of_head.Feed("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n");
  EXPECT_TRUE(of_head.done());
  other.Feed("hello\n");
  EXPECT_TRUE(other.failed());
}

TEST(Answers, MayLackCarriageReturnsAndAReason) {
  AnswerReader reader;
  reader.Feed("HTTP/1.1 200\nTransfer-Encoding: chunked\n\n2\nhi\n0\nTrailer: x\n\n");
  EXPECT_TRUE(reader.keeps_alive());
  EXPECT_EQ(reader.answer().body, "hi");
  EXPECT_EQ(reader.answer().Header("trailer"), std::nullopt);
}

TEST(Answers, KeepTheirStatusWhenTheBodyIsRefused) {
  AnswerReader large({.max_body_bytes = 4}), unsized, taken({.takes_unsized = true});
  large.Feed("HTTP/1.1 201 X\r\nContent-Length: 5\r\n\r\n");
  EXPECT_TRUE(large.too_large());
  EXPECT_EQ(large.answer().status, 201);
  for (AnswerReader* reader : {&unsized, &taken}) reader->Feed("HTTP/1.0 202 X\r\n\r\nall");
  EXPECT_TRUE(unsized.failed());
  EXPECT_EQ(unsized.answer().status, 202);
  EXPECT_TRUE(taken.unsized());
  EXPECT_EQ(taken.answer().body, "all");
}

}  // namespace
}  // namespace cairn::s3::testing::text_test
