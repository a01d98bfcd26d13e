#include "src/net/tls/authorities.h"

#include <cstdlib>

#include "src/base/text.h"
#include "src/net/tls/pem.h"

namespace cairn::tls {
namespace {

// Each distribution has one of them.
constexpr std::string_view kSystemBundles =
    "/etc/ssl/certs/ca-certificates.crt:/etc/pki/tls/certs/ca-bundle.crt:/etc/ssl/ca-bundle.pem:"
    "/etc/pki/tls/cacert.pem:/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem:/etc/ssl/cert.pem";
constexpr std::string_view kSystemFolders = "/etc/ssl/certs:/etc/pki/tls/certs";

std::vector<std::string_view> PlacesIn(const char* variable, std::string_view otherwise) {
  const char* const value = std::getenv(variable);
  return Split(value != nullptr && *value != '\0' ? value : otherwise, ':');
}

}  // namespace

void Authorities::ReadSystem(env::FileSystem& files) {
  const auto read = [&](const std::string& path) {
    const auto text = env::ReadWholeFile(files, path);
    if (!text.ok()) return false;
    for (PemBlock& block : PemBlocksIn(*text)) {
      if (block.label == "CERTIFICATE") encoded_.insert(std::move(block.der));
    }
    return true;
  };
  for (const std::string_view bundle : PlacesIn("SSL_CERT_FILE", kSystemBundles)) {
    if (read(std::string(bundle))) break;
  }
  for (const std::string_view folder : PlacesIn("SSL_CERT_DIR", kSystemFolders)) {
    const auto names = files.List(std::string(folder));
    if (!names.ok()) continue;
    for (const std::string& name : *names) read(std::string(folder) + "/" + name);
  }
}

std::vector<X509*> Authorities::Named(const X509_NAME* name) {
  if (unread_ != nullptr) ReadSystem(*unread_);
  // If nothing was found, the process may have lacked descriptors. So the next call tries again.
  if (!encoded_.empty()) unread_ = nullptr;
  const std::string_view wanted = BytesOf(name);
  std::erase_if(encoded_, [&](const std::string& der) {
    if (der.find(wanted) == std::string::npos) return false;
    if (CertificatePtr one = DecodeCertificate(der)) decoded_.push_back(std::move(one));
    return true;
  });
  std::vector<X509*> found;
  for (const CertificatePtr& one : decoded_) {
    if (BytesOf(X509_get_subject_name(one.get())) == wanted) found.push_back(one.get());
  }
  return found;
}

}  // namespace cairn::tls
