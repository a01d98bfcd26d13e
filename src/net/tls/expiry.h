// When the certificates that a network uses begin and end, for warnings.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "src/env/network.h"

namespace cairn::tls {

struct FileContents;
struct Settings;

// The part of a network from Wrap that Expiry looks at.
class CredentialsUser {
 public:
  virtual ~CredentialsUser() = default;
  virtual const Settings& settings() const = 0;
  virtual FileContents FilesInUse() = 0;
};

struct Validity {
  std::string flag;     // that names the file
  uint32_t number = 0;  // the place in that file, from 1
  std::string subject;
  int64_t begins = 0, ends = 0;  // seconds since 1970
  // Nothing is known to depend on it. So is one of several authorities that did not sign our own
  // certificates.
  bool spare = false;
};

class Expiry {
 public:
  static constexpr size_t kMostPerFile = 8;

  // `network` must outlive this object. One without TLS has no certificates.
  explicit Expiry(env::Network& network) : user_(dynamic_cast<CredentialsUser*>(&network)) {}

  // The certificates that the next handshake would use. An authority that is in a file twice with
  // the same key counts once. Of a long file, those that are needed come first, then those that end
  // first.
  const std::vector<Validity>& ReadValidities();

 private:
  CredentialsUser* const user_;
  std::vector<std::string> texts_;  // that `found_` was read from
  std::vector<Validity> found_;
};

}  // namespace cairn::tls
