#include "src/services/s3/protocol/request.h"

#include <gtest/gtest.h>

#include "src/services/s3/protocol/test_message.h"

namespace cairn::s3::testing::request_test {
namespace {

TEST(Address, IsDecodedOnceAndNeverNormalised) {
  const auto of = [](const std::string& target, const std::string& host = "gate:9000") {
    Message m("GET " + target + "\nhost: " + host);
    const MaybeError error = m.Parse("s3.test");
    return error ? std::string(Outcome(error)) : m.request.bucket + "|" + m.request.key;
  };
  EXPECT_EQ(of("/"), "|");
  EXPECT_EQ(of("/b"), "b|");
  EXPECT_EQ(of("/b/?a=/c"), "b|");
  EXPECT_EQ(of("/b//a/../c++%20%2523/"), "b|/a/../c++ %23/");
  EXPECT_EQ(of("/a/k", "My.Bucket.S3.test:9000"), "my.bucket|a/k");
  for (const char* host : {"s3.test", "bs3.test", "[::1]:9000"}) EXPECT_EQ(of("/a/k", host), "a|k");
  for (const char* bad : {"b", "//k", "/b/%", "/b/%ff", "/b?%"}) EXPECT_EQ(of(bad), "InvalidURI");
  EXPECT_EQ(of("/b/k?x-amz-meta-a=1%0Ab"), "InvalidArgument");
}

TEST(Address, OfACopysSource) {
  const auto of = [](std::string_view text) {
    CopySource source;
    const MaybeError error = ParseCopySource(text, &source);
    return error ? std::string(Outcome(error)) : source.bucket + "|" + source.key + source.version;
  };
  EXPECT_EQ(of("/b/c%2B%2B+file%25231"), "b|c++ file%231");
  EXPECT_EQ(of("b%2F/k%3FversionId=1?versionId=null"), "b|/k?versionId=1null");
  for (const char* bad : {"", "/b", "b/", "b/%"}) EXPECT_EQ(of(bad), "InvalidArgument");
}

TEST(Headers, ThoseThatAreStored) {
  Message m(
      "PUT /b/k?X-Amz-Meta-Link=l&x-amz-meta-a=0\nx-amz-meta-a: 1\nhost: h\nx-amz-meta-a: 2\n"
      "content-encoding: aws-chunked, br, gzip\nx-amz-meta-empty:\ncontent-type:");
  NamedValues stored;
  ASSERT_FALSE(m.Parse() || ReadStoredHeaders(m.request, &stored));
  EXPECT_EQ(stored, (NamedValues{{"x-amz-meta-a", "1,2"},
                                 {"content-encoding", "br, gzip"},
                                 {"x-amz-meta-empty", ""},
                                 {"x-amz-meta-link", "l"}}));
  for (const size_t size : {2047, 2048}) {
    Message large("PUT /b/k\nx-amz-meta-a: " + std::string(size, 'x'));
    ASSERT_FALSE(large.Parse());
    EXPECT_EQ(Outcome(ReadStoredHeaders(large.request, &stored)),
              size == 2047 ? "Ok" : "MetadataTooLarge");
  }
}

}  // namespace
}  // namespace cairn::s3::testing::request_test
