// The flags of the S3 service (docs/operating/objects.md).
#pragma once

#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/network.h"
#include "src/services/frontend/config/common.h"
#include "src/services/frontend/config/flags.h"

namespace cairn::config {

struct S3Config {
  std::vector<env::Address> listen;  // empty: no gateway
  std::string url;                   // of the first address
  tls::Settings tls;                 // of the gateway
  std::string domain, region;
  std::vector<std::string> cors_origins;
  std::vector<std::string> trusted_proxies;  // as from IpNetworkBytes
  std::string initial_key, initial_secret;
  env::Duration lifecycle_day{0};
};

class Reader;

FlagSet S3Flags();
// For `cairn data-node`.
S3Config ReadLoneGateway(const FlagValues& values, Reader* reader);

// They start only when bodies wait for them.
size_t HashWorkersOfLoop(size_t cores, size_t loops);

// InvalidArgument has one line that says what to do. Adds to the warnings of `member`.
Result<S3Config> ReadS3(const FlagValues& values, Common* member);

// For an access key that the operator chooses.
Status CheckChosenKey(std::string_view id, std::string_view secret);
Status ReadInitialKey(const FlagValues& values, TextOfFile text_of, S3Config* s3);

}  // namespace cairn::config
