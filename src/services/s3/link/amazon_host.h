// AmazonHost: what the name of one of Amazon's S3 endpoints says.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace cairn::s3 {

struct AmazonHost {
  // For a name such as "photos.s3.eu-west-1.amazonaws.com". Nothing: it is not Amazon's S3.
  static std::optional<AmazonHost> Of(std::string_view host);
  // The same kind of endpoint in another region, without the bucket. Empty: there is none.
  std::string InRegion(std::string_view other) const;

  std::string bucket;   // empty: the path names it
  std::string service;  // such as "s3" or "s3-fips.dualstack"; empty for a VPC's own endpoint
  std::string region;   // empty: the name is global
  std::string domain;   // "amazonaws.com", or that of China
};

}  // namespace cairn::s3
