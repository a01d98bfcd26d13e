#include "src/services/s3/link/amazon_host.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <vector>

#include "src/base/text.h"

namespace cairn::s3 {

std::optional<AmazonHost> AmazonHost::Of(std::string_view host) {
  std::string name = absl::AsciiStrToLower(std::string(host));
  AmazonHost made;
  made.domain = name.ends_with(".cn") ? "amazonaws.com.cn" : "amazonaws.com";
  if (!name.ends_with("." + made.domain)) return std::nullopt;
  name.resize(name.size() - made.domain.size() - 1);
  const std::vector<std::string_view> labels = Split(name, '.');
  // A bucket's name may have such a label too.
  const auto service = std::find_if(labels.rbegin(), labels.rend(), [](std::string_view label) {
    return label == "s3" || label.starts_with("s3-");
  });
  if (service == labels.rend()) return std::nullopt;
  made.service = *service == "s3-external-1" ? "s3" : *service;
  auto next = service.base();
  if (next != labels.end() && *next == "dualstack") made.service.append(".").append(*next++);
  if (next != labels.end()) made.region = *next++;
  if (next != labels.end()) {  // anything else is a load balancer or the like
    if (*next != "vpce") return std::nullopt;
    made.service.clear();
    return made;
  }
  if (made.region.empty() && made.service != "s3" && absl::ascii_isdigit(made.service.back())) {
    made.region = made.service.substr(3);  // the old form, s3-eu-west-1
    made.service = "s3";
  }
  if (service->data() != name.data()) made.bucket.assign(name.c_str(), service->data() - 1);
  return made;
}

std::string AmazonHost::InRegion(std::string_view other) const {
  if (service.empty() || service.starts_with("s3-accelerate")) return "";
  return absl::StrCat(service, ".", std::string(other), ".", domain);
}

}  // namespace cairn::s3
