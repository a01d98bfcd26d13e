// The variables of MinIO's image and of Bitnami's, for `cairn standalone`.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "src/operations/declare/declaration.h"

namespace cairn::declare {

struct MinioSettings {
  Declaration declared;
  std::string address, console_address;  // [HOST]:PORT; the second may be empty
  bool browser = true, needs_tls = false;
  std::vector<std::string> flags;  // of `cairn server`
  std::vector<std::string> warnings;
};

// `environment` has "NAME=value". No error or warning has a secret.
Result<MinioSettings> ReadMinioVariables(std::span<const std::string> environment,
                                         const Sources& sources);

}  // namespace cairn::declare
