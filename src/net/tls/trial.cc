#include "src/net/tls/trial.h"

#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/net/tls/credentials.h"
#include "src/net/tls/host_names.h"
#include "src/net/tls/network.h"
#include "src/net/tls/pem.h"
#include "src/net/tls/source_check.h"

namespace cairn::tls {
namespace {

// `judge` is the role of the peer.
Status JudgeAsPeer(env::FileSystem& system, const Settings& settings, const FileContents& files,
                   Role judge, const std::vector<std::string>& hosts) {
  const bool dials = judge == Role::kAccepts;
  const NamedFile file =
      dials && !settings.client_cert_file.empty()
          ? NamedFile{settings.Flag("client-cert-file"), settings.client_cert_file,
                      files.client_cert}
          : NamedFile{settings.Flag("cert-file"), settings.cert_file, files.cert};
  const auto chain = DecodeCertificates(file);
  if (!chain.ok()) return chain.status();
  std::vector<X509*> sent;
  for (const CertificatePtr& certificate : *chain) sent.push_back(certificate.get());
  const auto peer = Context::Make(settings, files, judge, /*trust=*/0, system);
  if (!peer.ok()) return peer.status();
  for (const std::string& host : hosts) {
    std::optional<Refusal> refusal = (*peer)->WouldRefuse(sent, host);
    if (!refusal && dials && settings.ChecksCertificates() &&
        settings.wrong_source == WrongSource::kRefuse && IsMereClient(settings, sent[0]))
      refusal = Refusal{SubjectOf(sent[0]), kMereClient, kSourceFlag};
    if (!refusal) continue;
    return Invalid(file.Name() + ": the other members would refuse the certificate \"" +
                   refusal->subject + "\" when " + (dials ? "this one dials" : "they dial") + ": " +
                   refusal->reason);
  }
  return OkStatus();
}

}  // namespace

Status TryFiles(env::FileSystem& files, const Settings& settings) {
  Settings tried = settings;
  if (settings.self_signed) tried.cert_file = tried.key_file = "";  // a start makes them again
  return Credentials::Try(files, tried).status();
}

Status OwnChain::Try(env::FileSystem& files, const Settings& settings,
                     std::span<const env::Address> addresses) {
  std::vector<std::string> hosts;
  for (const env::Address& address : addresses) {
    if (address.text.starts_with(kPrefix))
      hosts.push_back(HostOf({address.text.substr(kPrefix.size())}));
  }
  if (hosts.empty() || settings.self_signed || !settings.CanListen()) return OkStatus();
  Result<FileContents> found = Credentials::Try(files, settings);
  if (!found.ok()) return found.status();
  found->admitted = nullptr;  // the peers also admit the key that answers at a member's address
  std::vector<std::string> grounds = {
      found->cert,
      found->client_cert,
      found->ca,
      found->crl,
      Join(std::vector(found->revoked.begin(), found->revoked.end()), ","),
      Join(hosts, ","),
      Join(settings.allowed_common_names, ","),
      Join(settings.allowed_host_names, ","),
      settings.ChecksCertificates() ? "checks" : "",
      settings.wrong_source == WrongSource::kRefuse ? "sources" : ""};
  if (grounds == judged_) return verdict_;
  judged_ = std::move(grounds);
  verdict_ = JudgeAsPeer(files, settings, *found, Role::kDials, hosts);
  if (verdict_.ok()) verdict_ = JudgeAsPeer(files, settings, *found, Role::kAccepts, {""});
  return verdict_;
}

}  // namespace cairn::tls
