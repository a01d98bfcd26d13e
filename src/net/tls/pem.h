// Reads the files that the flags for TLS name. A file of another kind gets an error that says what
// it seems to be, and what to do.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/net/tls/openssl.h"

namespace cairn::tls {

struct PemBlock {
  std::string label;  // "CERTIFICATE"
  std::string der;    // empty if the block is cut short or is not base64
  bool encrypted = false;
};

// Text around the blocks is skipped.
std::vector<PemBlock> PemBlocksIn(std::string_view text);

// Null if `der` is not a certificate.
CertificatePtr DecodeCertificate(std::string_view der);

// The next one in `text`, or null.
CertificatePtr NextCertificate(const BioPtr& text);
// Null if there is none.
KeyPtr KeyIn(const std::string& pem, decltype(&PEM_read_bio_PUBKEY) read = PEM_read_bio_PrivateKey);

struct NamedFile {
  std::string flag;
  std::string path;
  std::string_view contents;

  // How a message about the file begins.
  std::string Name() const { return flag + ": " + path; }
};

// These skip blocks of other kinds, so one file may hold a key and certificates. Lists are never
// empty. Errors are InvalidArgument.
Result<std::vector<CertificatePtr>> DecodeCertificates(const NamedFile& file);
Result<KeyPtr> DecodeKey(const NamedFile& file);
Result<std::vector<RevocationListPtr>> DecodeRevocationLists(const NamedFile& file);  // also DER

}  // namespace cairn::tls
