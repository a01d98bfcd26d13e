// Tls: an interface that with_tls.cc implements, so that the rest needs no OpenSSL.
#pragma once

#include <memory>

#include "src/base/status.h"
#include "src/env/env.h"

namespace cairn {

class Tls {
 public:
  virtual ~Tls() = default;
  // A network on which every connection has TLS. An error names the option and the file.
  virtual Result<std::unique_ptr<env::Network>> Wrap(const env::Env& plain) const = 0;
};

}  // namespace cairn
