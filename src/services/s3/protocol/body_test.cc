#include "src/services/s3/protocol/body.h"

#include <gtest/gtest.h>

#include "src/services/s3/protocol/limits.h"
#include "src/services/s3/protocol/test_message.h"

namespace cairn::s3::testing::body_test {
namespace {

const std::string kContent = "one\r\n0\r\n\r\ntwo;three";

std::string Put(BodyForm form, NamedValues headers = {}, std::string_view content = kContent,
                size_t chunk_bytes = 7) {
  return NewSigner().Message({"PUT", "/k", {}, std::move(headers)}, content, kNow,
                             {form, chunk_bytes});
}

std::string_view Take(std::string text, BodyKind kind = BodyKind::kObject) {
  Verifier verifier;
  Message message(std::move(text));
  const MaybeError error = message.Verify(verifier);
  return Outcome(error ? error : message.ReadBody(SIZE_MAX, kind));
}

// Without a signature.
std::string_view TakeChunks(const std::string& headers, const std::string& body) {
  Message message("PUT /b/k\n" + headers + "\n\n" + body);
  EXPECT_FALSE(message.Parse());
  message.payload = {.chunked = true, .trailer = true};
  return Outcome(message.ReadBody());
}

TEST(Bodies, EveryFormInPiecesOfEverySize) {
  Verifier verifier;
  for (const BodyForm form :
       {BodyForm::kSha256, BodyForm::kUnsigned, BodyForm::kSignedChunks,
        BodyForm::kSignedChunksAndTrailer, BodyForm::kUnsignedChunksAndTrailer}) {
    for (const std::string& content : {kContent, std::string()}) {
      Message m(Put(form, {}, content));
      ASSERT_FALSE(m.Verify(verifier));
      for (size_t piece = 1; piece <= m.body.size() + 1; ++piece) {
        ASSERT_EQ(Outcome(m.ReadBody(piece)), "Ok");
        ASSERT_EQ(m.content, content);
      }
      EXPECT_EQ(m.digests.md5, Hash(Algorithm::kMd5, content));
      EXPECT_EQ(m.digests.checksum,
                Hash(m.payload.trailer ? Algorithm::kCrc32 : Algorithm::kCrc64nvme, content));
    }
  }
}

// Some changes are harmless, such as that of a letter's case. None may change the content.
TEST(Bodies, NoChangedByteAndNoEarlyEndGetsThrough) {
  Verifier verifier;
  for (const BodyForm form :
       {BodyForm::kSha256, BodyForm::kSignedChunks, BodyForm::kSignedChunksAndTrailer,
        BodyForm::kUnsignedChunksAndTrailer}) {
    Message m(Put(form));
    ASSERT_FALSE(m.Verify(verifier));
    const std::string body(m.body);
    for (size_t at = 0; at < body.size(); ++at) {
      std::string changed = body;
      changed[at] ^= 1;
      m.body = changed;
      EXPECT_TRUE(m.ReadBody()) << changed;
      m.body = std::string_view(body).substr(0, at);
      // The last empty line adds nothing.
      EXPECT_EQ(m.ReadBody().has_value(), body.substr(at) != "\r\n") << m.body;
    }
  }
}

TEST(Bodies, EachHashHasItsError) {
  const auto changed = [](std::string text) {
    return Take(Replaced(std::move(text), "one", "eno"));
  };
  const auto with = [](const char* name, Algorithm algorithm) {
    return Put(BodyForm::kUnsigned, {{name, Base64(Hash(algorithm, kContent).view())}});
  };
  EXPECT_EQ(changed(Put(BodyForm::kSha256)), "XAmzContentSHA256Mismatch");
  EXPECT_EQ(changed(Put(BodyForm::kSignedChunks)), "SignatureDoesNotMatch");
  EXPECT_EQ(changed(Put(BodyForm::kUnsignedChunksAndTrailer)), "BadDigest");
  for (const std::string& put :
       {with("content-md5", Algorithm::kMd5), with("x-amz-checksum-sha256", Algorithm::kSha256)}) {
    EXPECT_EQ(Take(put), "Ok");
    EXPECT_EQ(changed(put), "BadDigest");
  }
  const std::string both =
      Put(BodyForm::kSha256,
          {{"x-amz-checksum-sha256", Base64(Hash(Algorithm::kSha256, kContent).view())}});
  EXPECT_EQ(Take(both), "Ok");
  EXPECT_EQ(changed(both), "XAmzContentSHA256Mismatch");
  EXPECT_EQ(Take(with("content-md5", Algorithm::kSha1)), "InvalidDigest");
  EXPECT_EQ(Take(with("x-amz-checksum-crc32", Algorithm::kSha1)), "InvalidRequest");
  EXPECT_EQ(Take(with("x-amz-checksum-crc32", Algorithm::kSha1), BodyKind::kCompletion), "Ok");
  EXPECT_EQ(Take(with("x-amz-checksum-md5", Algorithm::kMd5)), "InvalidRequest");
  EXPECT_EQ(Take(Put(BodyForm::kUnsignedChunksAndTrailer, {{"x-amz-checksum-crc32", "AAAAAA=="}})),
            "InvalidRequest");
}

TEST(Bodies, TheChecksumInALinkCountsUnlessItIsThatOfNothing) {
  const auto with = [](const char* crc) {
    const std::string link =
        NewSigner("h").Presign({"PUT", "/b/k", {{"x-amz-checksum-crc32", crc}}}, kNow, 1);
    return Take("PUT " + link + "\nhost: h\ncontent-length: 9\n\n123456789");
  };
  EXPECT_EQ(with("y/Q5Jg=="), "Ok");
  EXPECT_EQ(with("AAAAAA=="), "Ok");
  EXPECT_EQ(with("AAAAAQ=="), "BadDigest");
}

TEST(Bodies, Lengths) {
  const std::string plain = Put(BodyForm::kUnsigned, {}, "");
  const auto with = [&](const char* header, BodyKind kind) {
    return Take(Replaced(plain, "content-length: 0", header), kind);
  };
  EXPECT_EQ(with("a: b", BodyKind::kObject), "MissingContentLength");
  EXPECT_EQ(with("a: b", BodyKind::kXml), "Ok");
  EXPECT_EQ(with("transfer-encoding: chunked", BodyKind::kObject), "Ok");
  EXPECT_EQ(with("content-length: 5368709121", BodyKind::kObject), "EntityTooLarge");
  EXPECT_EQ(with("content-length: 7000000", BodyKind::kXml), "MaxMessageLengthExceeded");
  EXPECT_EQ(Take(Replaced(plain, "content-length: 0", "transfer-encoding: chunked") +
                     std::string(kMaxXmlBytes + 1, ' '),
                 BodyKind::kXml),
            "MaxMessageLengthExceeded");
  EXPECT_EQ(Take(Put(BodyForm::kUnsigned, {{"x-amz-decoded-content-length", "1"}})),
            "InvalidRequest");
  const std::string chunks = "1\r\na\r\n0\r\n\r\n";
  EXPECT_EQ(TakeChunks("a: b", chunks), "MissingContentLength");
  EXPECT_EQ(TakeChunks("x-amz-decoded-content-length: 0", chunks), "IncompleteBody");
  EXPECT_EQ(TakeChunks("x-amz-decoded-content-length: 1", chunks), "Ok");
  EXPECT_EQ(TakeChunks("x-amz-decoded-content-length: 2", chunks), "IncompleteBody");
}

TEST(Bodies, LenientAndStrictFraming) {
  const auto of = [](const std::string& body) {
    return TakeChunks("x-amz-decoded-content-length: 0\nx-amz-trailer: X-Amz-Checksum-CRC32", body);
  };
  const std::string line = "x-amz-checksum-crc32:AAAAAA==\n";
  EXPECT_EQ(of("0\r\n\r\n" + line + "\r\n\r\n"), "Ok");
  for (const std::string& bad :
       {"0\r\n" + line + line, "0\r\n" + line + "other:1\r\n", "0\n" + line, "-0\r\n" + line,
        "1000001\r\n" + line, std::string(9000, '0'), "0\r\n" + line + std::string(9000, '\n')}) {
    EXPECT_EQ(of(bad), "InvalidRequest") << bad.substr(0, 100);
  }
  EXPECT_EQ(Take(Put(BodyForm::kSignedChunks, {}, std::string(kMaxShortChunks + 1, 'x'), 1)),
            "InvalidRequest");
}

}  // namespace
}  // namespace cairn::s3::testing::body_test
