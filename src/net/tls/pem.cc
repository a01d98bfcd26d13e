#include "src/net/tls/pem.h"

#include <openssl/evp.h>
#include <openssl/pkcs12.h>

#include <algorithm>
#include <optional>
#include <type_traits>
#include <utility>

#include "src/base/file_kind.h"
#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/text.h"

namespace cairn::tls {
namespace {

constexpr std::string_view kBeginLine = "-----BEGIN ";

template <auto kDecode, auto kFree>
auto FromDer(std::string_view der) {
  const auto* at = reinterpret_cast<const unsigned char*>(der.data());
  auto* object = kDecode(nullptr, &at, static_cast<long>(der.size()));
  ERR_clear_error();
  return std::unique_ptr<std::remove_pointer_t<decltype(object)>, Freer<kFree>>(object);
}

// The three things that flags ask for.
struct FileRole {
  std::string_view name;
  std::string_view label;           // ends the label of its PEM block
  std::string_view command;         // of the program openssl
  std::string_view pkcs12_options;  // take it out of such a file; empty if it is never in one
};
constexpr FileRole kCertificateFile{"a certificate", "CERTIFICATE", "x509", "-nokeys"};
constexpr FileRole kKeyFile{"a private key", "PRIVATE KEY", "pkey", "-nocerts -nodes"};
constexpr FileRole kRevocationFile{"a revocation list", "X509 CRL", "crl", ""};

const FileRole* RoleOf(const PemBlock& block) {
  const std::string& label = block.label;
  if (label == "CERTIFICATE" || label == "X509 CERTIFICATE") return &kCertificateFile;
  if (label.ends_with(kKeyFile.label) && !label.starts_with("OPENSSH")) return &kKeyFile;
  return label == kRevocationFile.label ? &kRevocationFile : nullptr;
}

struct Finding {
  std::string kind;         // "a private key"
  std::string advice = {};  // empty: the user has to find the right file
};

std::string Conversion(const std::string& command, const NamedFile& file) {
  return "convert it: openssl " + command + " -in " + file.path + " -out new.pem";
}

Finding Bundle(const std::string& form, const NamedFile& file, const FileRole& wanted) {
  return {"a PKCS#7 bundle",
          &wanted == &kCertificateFile ? Conversion("pkcs7 -print_certs" + form, file) : ""};
}

Finding InspectPem(const PemBlock& block, const NamedFile& file, const FileRole& wanted) {
  const std::string& label = block.label;
  if (const FileRole* role = RoleOf(block)) return {std::string(role->name)};
  if (label.ends_with("CERTIFICATE REQUEST")) {
    return {"a certificate request",
            &wanted == &kCertificateFile ? "give the certificate that a CA signs for it" : ""};
  }
  if (label.ends_with("PUBLIC KEY")) return {"a public key"};
  if (label.starts_with("OPENSSH")) return {"a key for SSH"};
  if (label == "PKCS7") return Bundle("", file, wanted);
  if (label == "TRUSTED CERTIFICATE") {
    return {"a certificate with OpenSSL's trust settings",
            &wanted == &kCertificateFile ? Conversion("x509", file) : ""};
  }
  return {"a PEM file with " + Quoted(label.substr(0, 64))};
}

std::optional<Finding> InspectDer(const NamedFile& file, const FileRole& wanted) {
  const std::string_view der = file.contents;
  const auto unwrapped = [&](const FileRole& role, const std::string& more) {
    return Finding{
        std::string(role.name) + more + " in DER format",
        &role == &wanted ? Conversion(std::string(role.command) + " -inform DER", file) : ""};
  };
  if (DecodeCertificate(der)) return unwrapped(kCertificateFile, "");
  if (FromDer<d2i_X509_CRL, X509_CRL_free>(der)) return unwrapped(kRevocationFile, "");
  if (FromDer<d2i_X509_REQ, X509_REQ_free>(der)) return Finding{"a certificate request"};
  if (FromDer<d2i_PUBKEY, EVP_PKEY_free>(der)) return Finding{"a public key"};
  if (FromDer<d2i_X509_SIG, X509_SIG_free>(der)) return unwrapped(kKeyFile, " with a passphrase");
  if (FromDer<d2i_PKCS7, PKCS7_free>(der)) return Bundle(" -inform DER", file, wanted);
  if (FromDer<d2i_PKCS12, PKCS12_free>(der)) {
    const std::string options(wanted.pkcs12_options);
    return Finding{"a PKCS#12 key store",
                   options.empty() ? "" : Conversion("pkcs12 " + options, file)};
  }
  if (FromDer<d2i_AutoPrivateKey, EVP_PKEY_free>(der)) return unwrapped(kKeyFile, "");
  return std::nullopt;
}

Finding InspectPemFile(const NamedFile& file, const FileRole& wanted) {
  const std::string_view bytes = file.contents;
  const std::vector<PemBlock> blocks = PemBlocksIn(bytes);
  // The last one, because the parameters of a curve may come before a key.
  if (!blocks.empty()) return InspectPem(blocks.back(), file, wanted);
  if (bytes.find(kBeginLine) != std::string_view::npos) {
    return {"PEM whose lines are indented, quoted or joined",
            "each BEGIN and END needs a line of its own, with nothing before it"};
  }
  if (bytes.starts_with("LS0tLS1CRUdJTi")) {  // as in a secret of Kubernetes
    return {"PEM that is encoded in base64 once more",
            "convert it: base64 -d " + file.path + " > new.pem"};
  }
  if (bytes.starts_with("\xff\xfe") || bytes.starts_with("\xfe\xff")) {
    return {"text in UTF-16", "convert it: iconv -f UTF-16 -t UTF-8 " + file.path + " > new.pem"};
  }
  if (std::optional<Finding> found = InspectDer(file, wanted)) return *std::move(found);
  const FileGuess guess = GuessFileKind(bytes);
  Finding found{std::string(guess.name)};
  if (guess.kind == FileKind::kCompressed || guess.kind == FileKind::kArchive) {
    found.advice = guess.advice;
  } else if (guess.kind == FileKind::kJavaKeyStore && !wanted.pkcs12_options.empty()) {
    found.advice = "convert it: keytool -importkeystore -srckeystore " + file.path +
                   " -destkeystore new.p12 && openssl pkcs12 " +
                   std::string(wanted.pkcs12_options) + " -in new.p12 -out new.pem";
  }
  return found;
}

Status OfWrongKind(const NamedFile& file, const FileRole& wanted) {
  Finding found = InspectPemFile(file, wanted);
  if (found.advice.empty()) {
    found.advice = "give a file with a line like " + std::string(kBeginLine) +
                   std::string(wanted.label) + "-----";
  }
  return Invalid(file.Name() + " seems to be " + found.kind + ", not " + std::string(wanted.name) +
                 " in PEM" + (&wanted == &kRevocationFile ? " or DER" : "") + " format; " +
                 found.advice);
}

Status DamagedBlock(const NamedFile& file, const FileRole& role) {
  return Invalid(file.Name() + " holds " + std::string(role.name) +
                 " that is damaged or cut short; copy the file again");
}

// Blanks and missing padding do no harm. Empty: it is not base64.
std::string FromBase64(std::string text) {
  std::erase_if(text, [](char c) { return c == ' ' || c == '\t' || c == '\r'; });
  text.erase(text.find_last_not_of('=') + 1);
  if (text.size() % 4 == 1 || std::ranges::count(text, '=') > 0) return {};
  const size_t size = text.size() * 3 / 4;
  text.resize((text.size() + 3) / 4 * 4, '=');
  std::string bytes(text.size(), '\0');
  const int decoded = EVP_DecodeBlock(reinterpret_cast<unsigned char*>(bytes.data()),
                                      reinterpret_cast<const unsigned char*>(text.data()),
                                      static_cast<int>(text.size()));
  bytes.resize(decoded < 0 ? 0 : size);
  return bytes;
}

}  // namespace

// Not OpenSSL's reader: it refuses blank lines in a block, which etcd accepts, and it cannot tell
// what a damaged block was.
std::vector<PemBlock> PemBlocksIn(std::string_view text) {
  std::vector<PemBlock> blocks;
  std::optional<std::string> base64;  // of the last block, until its end
  for (std::string_view line : Split(text, '\n')) {
    if (line.starts_with("\xef\xbb\xbf")) line.remove_prefix(3);  // a byte order mark
    line = line.substr(0, line.find_last_not_of(" \t\r") + 1);
    if (line.starts_with(kBeginLine) && line.find("-----", kBeginLine.size()) == line.size() - 5) {
      line.remove_prefix(kBeginLine.size());
      blocks.push_back({std::string(line.substr(0, line.size() - 5)), ""});
      blocks.back().encrypted = line.starts_with("ENCRYPTED");
      base64.emplace();
    } else if (!base64) {
      continue;
    } else if (line == "-----END " + blocks.back().label + "-----") {
      blocks.back().der = FromBase64(*base64);
      base64.reset();
    } else if (line.find(':') != std::string_view::npos) {  // a header
      if (line.ends_with("ENCRYPTED")) blocks.back().encrypted = true;
    } else {
      *base64 += line;
    }
  }
  return blocks;
}

CertificatePtr NextCertificate(const BioPtr& text) {
  CertificatePtr certificate(PEM_read_bio_X509(text.get(), nullptr, NoPassphrase, nullptr));
  ERR_clear_error();
  return certificate;
}

KeyPtr KeyIn(const std::string& pem, decltype(&PEM_read_bio_PUBKEY) read) {
  KeyPtr key(read(ReadFrom(pem).get(), nullptr, NoPassphrase, nullptr));
  ERR_clear_error();
  return key;
}

CertificatePtr DecodeCertificate(std::string_view der) { return FromDer<d2i_X509, X509_free>(der); }

Result<std::vector<CertificatePtr>> DecodeCertificates(const NamedFile& file) {
  std::vector<CertificatePtr> found;
  Status skipped;
  for (const PemBlock& block : PemBlocksIn(file.contents)) {
    if (RoleOf(block) != &kCertificateFile) continue;
    if (block.der.empty()) {  // etcd skips such a block too
      skipped = DamagedBlock(file, kCertificateFile);
      continue;
    }
    found.push_back(DecodeCertificate(block.der));
    if (found.back() == nullptr) return DamagedBlock(file, kCertificateFile);
  }
  if (found.empty()) return skipped.ok() ? OfWrongKind(file, kCertificateFile) : skipped;
  if (!skipped.ok()) log::Warn("skipped a certificate", {{"error", skipped}});
  return found;
}

Result<KeyPtr> DecodeKey(const NamedFile& file) {
  for (const PemBlock& block : PemBlocksIn(file.contents)) {
    if (RoleOf(block) != &kKeyFile) continue;
    if (block.encrypted) {
      return Invalid(file.Name() + " seems to be a private key with a passphrase, which cannot " +
                     "be asked for; " + Conversion("pkey", file));
    }
    KeyPtr key = FromDer<d2i_AutoPrivateKey, EVP_PKEY_free>(block.der);
    if (key == nullptr) return DamagedBlock(file, kKeyFile);
    return key;
  }
  return OfWrongKind(file, kKeyFile);
}

Result<std::vector<RevocationListPtr>> DecodeRevocationLists(const NamedFile& file) {
  std::vector<RevocationListPtr> found;
  for (const PemBlock& block : PemBlocksIn(file.contents)) {
    if (RoleOf(block) != &kRevocationFile) continue;
    found.push_back(FromDer<d2i_X509_CRL, X509_CRL_free>(block.der));
    // To skip it would let revoked certificates in.
    if (found.back() == nullptr) return DamagedBlock(file, kRevocationFile);
  }
  if (found.empty()) found.push_back(FromDer<d2i_X509_CRL, X509_CRL_free>(file.contents));
  if (found.back() == nullptr) return OfWrongKind(file, kRevocationFile);
  // Loops share them, and OpenSSL would sort each at its first search.
  for (const RevocationListPtr& list : found)
    sk_X509_REVOKED_sort(X509_CRL_get_REVOKED(list.get()));
  return found;
}

}  // namespace cairn::tls
