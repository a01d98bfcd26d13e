// The target certificate: a file in PEM or DER format, or a subject as Java writes it. OpenSSL
// parses DER. We find the blocks, and judge and print the names.
#include "fuzz/target.h"
#include "src/net/tls/host_names.h"
#include "src/net/tls/pem.h"
#include "src/net/tls/self_signed.h"
#include "src/net/tls/subject.h"

namespace cairn::tls::certificate_target {

void ReadNames(const X509* certificate) {
  OpensslForm(JavaForm(X509_get_subject_name(certificate)));
  CHECK_LE(SubjectOf(certificate).size(), 256u);
  CommonNameOf(certificate);
  WhomItIsFor(certificate);
  for (const char* host : {"a.example", "10.0.0.1", "::1"}) IsFor(certificate, host);
  ConstraintsAllow(certificate, certificate);
  HasOtherConstraints(certificate);
}

void Read(std::string_view input) {
  if (const CertificatePtr certificate = DecodeCertificate(input)) ReadNames(certificate.get());
  OpensslForm(input);
  const NamedFile file{"--cert-file", "file", input};
  const auto certificates = DecodeCertificates(file);
  CHECK(!certificates.ok() || !certificates->empty());
  if (PemBlocksIn(input).empty()) return;  // the others would only try DER again, which is slow
  ReadSigned(std::string(input), std::string(input));
  for (const Status& status : {DecodeKey(file).status(), DecodeRevocationLists(file).status()}) {
    CHECK(status.ok() || status.message().starts_with(file.Name()), status.message());
  }
}

std::vector<std::string> Seeds() {
  const KeyPair pair = MakeCertificate({.common_name = "a, \"b\" ü",
                                        .hosts = {"*.example", "10.0.0.1", "::1"},
                                        .ends_in = env::seconds(60),
                                        .authority = true});
  return {pair.certificate + pair.key, PemBlocksIn(pair.certificate).at(0).der,
          "1.2.840.113549.1.9.1=#16056140622e63,CN=a\\,b+O=c"};
}

const bool kAdded = fuzz::AddTarget("certificate", {Read, Seeds});

}  // namespace cairn::tls::certificate_target
