// The signatures in this file are those of the examples in Amazon's manual of S3.
#include "src/services/s3/protocol/signature.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/services/s3/protocol/test_message.h"

namespace cairn::s3::testing::signature_test {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;

class Signatures : public ::testing::Test {
 protected:
  std::string_view Check(std::string text, int64_t now = kNow, const char* secret = kSecret) {
    error_ = Message(std::move(text)).Verify(verifier_, now, secret);
    return Outcome(error_);
  }
  static std::string Get(const std::string& target) {
    return "GET " + target + "\nhost: examplebucket.s3.amazonaws.com\n";
  }

  Verifier verifier_;
  MaybeError error_;
  Signer signer_ = NewSigner();
  const std::string get_ =
      signer_.Message({.path = "/test.txt", .headers = {{"range", "bytes=0-9"}}}, "", kNow);
};

TEST_F(Signatures, InTheHeader) {
  const NamedValues examples = {
      {get_, "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"},
      {signer_.Message({"PUT",
                        "/test$file.text",
                        {},
                        {{"date", "Fri, 24 May 2013 00:00:00 GMT"},
                         {"x-amz-storage-class", "REDUCED_REDUNDANCY"}}},
                       "Welcome to Amazon S3.", kNow),
       "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd"},
      {signer_.Message({.query = {{"lifecycle", ""}}}, "", kNow),
       "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543"},
      {signer_.Message({.query = {{"prefix", "J"}, {"max-keys", "2"}}}, "", kNow),
       "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"}};
  for (const auto& [message, signature] : examples) {
    EXPECT_THAT(message, HasSubstr("Signature=" + signature));
    EXPECT_EQ(Check(message), "Ok");
  }
}

TEST_F(Signatures, OtherSpellingsOfARequestAreTheSame) {
  std::string text = signer_.Message(
      {"GET", "/a+b$", {{"p", "a b/"}, {"acl", ""}}, {{"x-amz-meta-a", "1 2,3"}}}, "", kNow);
  text = Replaced(text, "/a%2Bb%24?acl=&p=a%20b%2F", "/%61+b$?p=a+b/&acl");
  text = Replaced(text, "1 2,3", "1 \t 2\r\nother: x\r\nx-amz-meta-a: 3");
  EXPECT_EQ(Check(Replaced(text, ", Signature", ",Signature")), "Ok");
}

TEST_F(Signatures, AChangeIsFoundAndShown) {
  for (const auto& [from, to] : NamedValues{{"GET", "HEAD"},
                                            {".txt", ".txt/"},
                                            {".txt", ".txt?a"},
                                            {"0-9", "0-8"},
                                            {".com", ".com:1"}}) {
    EXPECT_EQ(Check(Replaced(get_, from, to)), "SignatureDoesNotMatch") << to;
  }
  EXPECT_THAT(error_->details.at(0).second, HasSubstr("\nhost:examplebucket.s3.amazonaws.com:1\n"));
  EXPECT_EQ(Check(get_, kNow, "a new secret of the same key"), "SignatureDoesNotMatch");
  EXPECT_EQ(Check(get_), "Ok");
}

TEST_F(Signatures, AProxyMayChangeOnlyHeadersOfTheTransport) {
  const NamedValues transport = {{"accept-encoding", "identity"},
                                 {"connection", "keep-alive"},
                                 {"content-length", "0"},
                                 {"expect", "100-continue"},
                                 {"transfer-encoding", "chunked"}};
  for (const auto& header : transport) {
    const std::string link = Get(signer_.Presign({.headers = {header}}, kNow, 60));
    EXPECT_EQ(Check(link), "Ok") << header.first;
    EXPECT_EQ(Check(link, kNow, "another secret"), "SignatureDoesNotMatch") << header.first;
    EXPECT_THAT(error_->details.at(0).second, HasSubstr("\n" + header.first + ":\n"));
  }
  const std::string all = Get(signer_.Presign({.headers = transport}, kNow, 60));
  EXPECT_EQ(Check(all), "Ok");
  EXPECT_EQ(Check(all + "accept-encoding: gzip, br\nconnection: close\nx-amz-cf-id: 1"), "Ok");
  EXPECT_EQ(Check(all + "content-length: 1"), "SignatureDoesNotMatch");
  EXPECT_EQ(Check(all + "transfer-encoding: chunked"), "SignatureDoesNotMatch");

  const std::string other = Get(signer_.Presign(
      {.headers = {{"accept-encoding", "br"}, {"connection", "keep-alive"}}}, kNow, 60));
  EXPECT_EQ(Check(other + "accept-encoding: br\nconnection: close"), "Ok");
  // curl signs the header that -H Expect: removes.
  EXPECT_EQ(Check(Get(signer_.Presign({.headers = {{"expect", ""}}}, kNow, 60))), "Ok");

  EXPECT_EQ(Check(Replaced(get_, "range:", "other:")), "SignatureDoesNotMatch");
  EXPECT_THAT(error_->message, EndsWith("\"range\" has not arrived"));
}

TEST_F(Signatures, ALinkMayCarryItsSignedHeader) {
  const auto link = [this](const char* in_query) {
    return Get(signer_.Presign(
        {.query = {{"x-amz-meta-a", in_query}}, .headers = {{"x-amz-meta-a", "1"}}}, kNow, 60));
  };
  EXPECT_EQ(Check(link("1")), "Ok");
  EXPECT_EQ(Check(link("2")), "SignatureDoesNotMatch");
  EXPECT_EQ(Check(link("1") + "x-amz-meta-a: 2"), "SignatureDoesNotMatch");
}

TEST_F(Signatures, EachFaultHasItsError) {
  const auto with = [this](const char* from, const char* to) {
    return Check(Replaced(get_, from, to));
  };
  EXPECT_EQ(with("authorization", "other"), "AccessDenied");
  EXPECT_EQ(with("range:", "x-amz-acl: private\r\nrange:"), "AccessDenied");
  EXPECT_EQ(with("=host;", "="), "AccessDenied");
  EXPECT_EQ(with("x-amz-date: 2", "x-amz-date: x"), "AccessDenied");
  EXPECT_EQ(with("=host;", "=host;host;"), "AuthorizationHeaderMalformed");
  EXPECT_EQ(with("=host;", "=host;a;b;c;d;e;f;g;h;i;j;k;l;m;n;o;p;a;"),
            "AuthorizationHeaderMalformed");
  EXPECT_EQ(with("/s3/", "/sts/"), "AuthorizationHeaderMalformed");
  EXPECT_EQ(with("/20130524/", "/20130523/"), "AuthorizationHeaderMalformed");
  EXPECT_EQ(with("AWS4-HMAC-SHA256", "AWS"), "InvalidArgument");
  EXPECT_EQ(with("AWS4-HMAC", "AWS4-ECDSA-P256"), "NotImplemented");
  EXPECT_EQ(with("x-amz-content-sha256:", "other:"), "InvalidRequest");
  EXPECT_EQ(with("range:", "x-amz-security-token:"), "AccessDenied");  // it must be signed
  EXPECT_EQ(with(".txt", ".txt?X-Amz-Signature=1"), "InvalidArgument");
  for (const int sign : {1, -1}) {
    EXPECT_EQ(Check(get_, kNow + sign * 900), "Ok");
    EXPECT_EQ(Check(get_, kNow + sign * 901), "RequestTimeTooSkewed");
  }
}

TEST_F(Signatures, AnyRegionUnlessOneIsSet) {
  const std::string other = Signer({"h", kAccessKey, kSecret, "moon"}).Message({}, "", kNow);
  EXPECT_EQ(Check(other), "Ok");
  verifier_ = Verifier("us-east-1");
  EXPECT_EQ(Check(get_), "Ok");
  EXPECT_EQ(Check(Signer({"h", kAccessKey, kSecret, "US"}).Message({}, "", kNow)), "Ok");
  EXPECT_EQ(Check(other), "AuthorizationHeaderMalformed");
  EXPECT_EQ(error_->details.at(0).second, "us-east-1");
}

TEST_F(Signatures, InALink) {
  const std::string link = signer_.Presign({.path = "/test.txt"}, kNow, 86400);
  EXPECT_THAT(link, EndsWith("=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404"));
  EXPECT_EQ(Check(Get(link), kNow + 86400), "Ok");
  EXPECT_EQ(Check(Get(link), kNow + 86401), "AccessDenied");
  EXPECT_EQ(Check(Get(link), kNow - 901), "AccessDenied");
  EXPECT_EQ(Check(Get(link) + "x-amz-copy-source: b/k"), "AccessDenied");
  EXPECT_EQ(Check(Get(link + "&x-amz-copy-source=b/k")), "SignatureDoesNotMatch");
  EXPECT_EQ(Check(Get(Replaced(link, "86400", "86401"))), "SignatureDoesNotMatch");
  for (const char* expires : {"0", "604801", "-1"}) {
    EXPECT_EQ(Check(Get(Replaced(link, "86400", expires))), "AccessDenied");
  }
}

TEST_F(Signatures, InALinkOfVersion2) {
  constexpr int64_t kEnd = 1'175'139'620;
  const std::string link = std::string("/photos/puppy.jpg?AWSAccessKeyId=") + kAccessKey +
                           "&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D&Expires=1175139620";
  EXPECT_EQ(Check("GET " + link + "\nhost: johnsmith.s3.amazonaws.com", kEnd), "Ok");
  const std::string get = "GET /johnsmith" + link;
  EXPECT_EQ(Check(get, kEnd), "Ok");
  EXPECT_EQ(Check(get, kEnd + 1), "AccessDenied");
  EXPECT_EQ(
      Check(get + "&uploadId=a%20b&acl&x-amz-meta-b=2\nx-amz-meta-a: 1\ncontent-type: t", kEnd),
      "SignatureDoesNotMatch");
  EXPECT_EQ(error_->details.at(0).second,
            "GET\n\nt\n1175139620\nx-amz-meta-a:1\nx-amz-meta-b:2\n"
            "/johnsmith/photos/puppy.jpg?acl&uploadId=a b");
}

TEST_F(Signatures, ALinkOfVersion2ServesNoOtherRequestWithTheSameText) {
  const auto with = [this](const std::string& signed_text, const std::string& target) {
    const Digest signature = Hmac(Algorithm::kSha1, kSecret).Sign("GET\n\n\n9\n" + signed_text);
    return Check("GET " + target + "&Expires=9&AWSAccessKeyId=" + kAccessKey +
                     "&Signature=" + PercentEncoded(Base64(signature.view()), UrlPart::kQuery),
                 0);
  };
  EXPECT_EQ(with("/b/", "/b?"), "Ok");
  // The link is for the key "/", and the request lists the bucket.
  EXPECT_EQ(with("/b//", "/b/?"), "SignatureDoesNotMatch");
  const std::string saved = "/b/k?response-content-disposition=attachment";
  EXPECT_EQ(with(saved, saved), "Ok");
  EXPECT_EQ(with(saved, Replaced(saved, "=", "%3D")), "SignatureDoesNotMatch");
}

TEST_F(Signatures, OfChunks) {
  const std::string body(66560, 'a');
  ClientRequest put = {
      "PUT", "/examplebucket/chunkObject.txt", {}, {{"x-amz-storage-class", "REDUCED_REDUNDANCY"}}};
  signer_ = NewSigner("s3.amazonaws.com");
  EXPECT_THAT(
      signer_.Message(put, body, kNow,
                      {BodyForm::kSignedChunksAndTrailer, 65536, Algorithm::kCrc32c}),
      EndsWith(
          "\r\n0;chunk-signature=2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992"
          "\r\nx-amz-checksum-crc32c:sOO8/Q==\r\nx-amz-trailer-signature:"
          "d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435\r\n\r\n"));
  put.headers.emplace_back("content-length", "66824");
  EXPECT_THAT(
      signer_.Message(put, body, kNow, {BodyForm::kSignedChunks}),
      EndsWith("=b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9\r\n\r\n"));
}

}  // namespace
}  // namespace cairn::s3::testing::signature_test
