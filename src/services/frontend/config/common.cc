#include "src/services/frontend/config/common.h"

#include "src/base/invalid.h"
#include "src/base/quoted.h"

namespace cairn::config {

Status NeedCertificate(std::string_view flag, std::span<const membership::Url> urls,
                       const tls::Settings& settings) {
  for (const membership::Url& url : urls) {
    if (!url.tls() || settings.CanListen()) continue;
    return Invalid("--" + std::string(flag) + ": " + Quoted(url.text) +
                   " asks for TLS, which needs " + settings.Flag("cert-file") + " and " +
                   settings.Flag("key-file"));
  }
  return OkStatus();
}

void WarnOfPlainText(std::span<const membership::Url> urls, const tls::Settings& settings,
                     Common* config) {
  const std::string flag = settings.client_cert_auth   ? "client-cert-auth"
                           : !settings.ca_file.empty() ? "trusted-ca-file"
                           : settings.self_signed      ? "auto-tls"
                                                       : "cert-file";
  if (flag == "cert-file" && settings.cert_file.empty()) return;
  for (const membership::Url& url : urls) {
    if (url.tls()) continue;
    config->warnings.push_back(Quoted(url.text) + " is served without TLS, so " +
                               settings.Flag(flag) +
                               " does not protect it; write https:// or unixs:// to have TLS");
  }
}

}  // namespace cairn::config
