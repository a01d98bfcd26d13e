// tests/integration/certificate_files_test.py has the kinds of files that need other programs.
#include "src/net/tls/pem.h"

#include <absl/strings/str_replace.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/net/tls/self_signed.h"

namespace cairn::tls::pem_test {
namespace {

using testing::HasSubstr;

NamedFile File(std::string_view contents) { return {"--flag", "f", contents}; }

TEST(Pem, TextAndOtherBlocksAreSkipped) {
  const KeyPair pair = MakeCertificate({});
  const std::string both = "Bag Attributes: 1\n" + pair.key + "text\n" + pair.certificate + "end";
  for (const std::string& text : {both, absl::StrReplaceAll(both, {{"\n", " \r\n\r\n"}}),
                                  "\xef\xbb\xbf" + pair.certificate + "\xef\xbb\xbf" + pair.key}) {
    const auto certificates = DecodeCertificates(File(text));
    ASSERT_TRUE(certificates.ok()) << certificates.status();
    EXPECT_EQ(certificates->size(), 1U);
    EXPECT_TRUE(DecodeKey(File(text)).ok());
  }
}

TEST(Pem, ACertificateThatIsCommentedOutDoesNotCount) {
  const std::string pem = MakeCertificate({}).certificate;
  const auto certificates = DecodeCertificates(File("#" + pem + pem));
  ASSERT_TRUE(certificates.ok());
  EXPECT_EQ(certificates->size(), 1U);
}

TEST(Pem, CertificatesAfterOneThatIsCutShortCount) {
  const std::string pem = MakeCertificate({}).certificate;
  const std::string cut = pem.substr(0, 200) + "\n";
  const auto certificates = DecodeCertificates(File(pem + cut + pem));
  ASSERT_TRUE(certificates.ok());
  EXPECT_EQ(certificates->size(), 2U);
  EXPECT_THAT(DecodeCertificates(File(cut)).status().message(), HasSubstr("damaged or cut short"));
}

TEST(Pem, ADamagedRevocationListIsAnError) {
  EXPECT_THAT(DecodeRevocationLists(File("-----BEGIN X509 CRL-----\nMIIB")).status().message(),
              HasSubstr("a revocation list that is damaged"));
}

TEST(Pem, AFileOfAnotherKindIsNamed) {
  const KeyPair pair = MakeCertificate({});
  EXPECT_EQ(DecodeCertificates(File(pair.key)).status().message(),
            "--flag: f seems to be a private key, not a certificate in PEM format; give a file "
            "with a line like -----BEGIN CERTIFICATE-----");
  EXPECT_THAT(DecodeKey(File(pair.certificate)).status().message(),
              HasSubstr("seems to be a certificate, not a private key"));
  EXPECT_THAT(DecodeRevocationLists(File(pair.certificate)).status().message(),
              HasSubstr("seems to be a certificate, not a revocation list"));
  EXPECT_THAT(DecodeKey(File("")).status().message(), HasSubstr("an empty file"));
  EXPECT_THAT(DecodeKey(File("\x1f\x8b\x08")).status().message(), HasSubstr("gunzip"));
  const std::string joined = absl::StrReplaceAll(pair.key, {{"\n", " "}});
  EXPECT_THAT(DecodeKey(File(joined)).status().message(), HasSubstr("a line of its own"));
}

}  // namespace
}  // namespace cairn::tls::pem_test
