// Authorities: the trusted certificates, which are those of one file or those of the system.
#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "src/env/file.h"
#include "src/net/tls/openssl.h"

namespace cairn::tls {

class Authorities {
 public:
  Authorities() = default;  // nobody is trusted
  explicit Authorities(std::vector<CertificatePtr> listed) : decoded_(std::move(listed)) {}
  // The system's, from the places where Go looks: SSL_CERT_FILE or the distribution's bundle, and
  // SSL_CERT_DIR or the distribution's folder. They are read when the first one is needed.
  explicit Authorities(env::FileSystem& system) : unread_(&system) {}

  // All that have exactly this subject. They live as long as this object.
  std::vector<X509*> Named(const X509_NAME* name);

 private:
  void ReadSystem(env::FileSystem& files);

  env::FileSystem* unread_ = nullptr;
  std::set<std::string> encoded_;  // decoding all of the system's would stall the loop
  std::vector<CertificatePtr> decoded_;
};

}  // namespace cairn::tls
