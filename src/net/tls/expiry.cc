#include "src/net/tls/expiry.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "src/net/tls/chain.h"
#include "src/net/tls/context.h"
#include "src/net/tls/pem.h"

namespace cairn::tls {
namespace {

struct Dated {
  CertificatePtr certificate;
  Validity validity;
};

int64_t UnixSecondsOf(const ASN1_TIME* time) {
  const std::unique_ptr<ASN1_TIME, Freer<ASN1_TIME_free>> epoch(ASN1_TIME_set(nullptr, 0));
  int days = 0, seconds = 0;
  ASN1_TIME_diff(&days, &seconds, epoch.get(), time);
  return int64_t{days} * 86'400 + seconds;
}

// Whether either can take the other's place in a chain.
bool AreTwins(X509* a, X509* b) {
  return X509_subject_name_cmp(a, b) == 0 &&
         X509_PUBKEY_eq(X509_get_X509_PUBKEY(a), X509_get_X509_PUBKEY(b)) == 1;
}

std::vector<Dated> ReadDated(const std::string& pem, const std::string& flag) {
  std::vector<Dated> file;
  uint32_t number = 0;
  for (const PemBlock& block : PemBlocksIn(pem)) {
    CertificatePtr next = DecodeCertificate(block.der);
    if (next == nullptr) continue;
    ++number;
    Validity validity{flag, number, SubjectOf(next.get()),
                      UnixSecondsOf(X509_get0_notBefore(next.get())),
                      UnixSecondsOf(X509_get0_notAfter(next.get()))};
    const auto twin = std::ranges::find_if(
        file, [&](const Dated& known) { return AreTwins(known.certificate.get(), next.get()); });
    if (twin == file.end()) {
      file.push_back({std::move(next), std::move(validity)});
      continue;
    }
    validity.begins = std::min(validity.begins, twin->validity.begins);
    if (validity.ends > twin->validity.ends) twin->validity = validity;
    twin->validity.begins = validity.begins;
  }
  return file;
}

// The authorities on the way up from the certificates in `chain` are not spare.
void MarkNeeded(std::vector<X509*> chain, std::vector<Dated>& authorities) {
  while (!chain.empty()) {
    X509* const below = chain.back();
    chain.pop_back();
    for (Dated& authority : authorities) {
      if (!authority.validity.spare || !HasSigned(authority.certificate.get(), below)) continue;
      authority.validity.spare = false;
      chain.push_back(authority.certificate.get());
    }
  }
}

// A file with our own certificate may also hold authorities that were replaced or renewed since.
void MarkSpareIssuers(std::vector<Dated>& own, const std::vector<Dated>& trusted) {
  if (own.empty()) return;
  for (size_t i = 1; i < own.size(); ++i) own[i].validity.spare = true;
  MarkNeeded({own[0].certificate.get()}, own);
  for (size_t i = 1; i < own.size(); ++i) {
    X509* const issuer = own[i].certificate.get();
    const auto is_twin = [&](const Dated& one) { return AreTwins(one.certificate.get(), issuer); };
    // The other side uses the root that it trusts, not the copy that we send.
    if (std::ranges::any_of(trusted, is_twin) && HasSigned(issuer, issuer))
      own[i].validity.spare = true;
  }
}

}  // namespace

const std::vector<Validity>& Expiry::ReadValidities() {
  if (user_ == nullptr) return found_;
  const Settings& settings = user_->settings();
  const FileContents files = user_->FilesInUse();
  std::vector<std::string> texts = {files.cert, files.client_cert, files.ca};
  if (texts == texts_) return found_;
  texts_ = std::move(texts);

  auto shown =
      ReadDated(files.cert, settings.Flag(settings.self_signed ? "auto-tls" : "cert-file"));
  auto dialling = ReadDated(files.client_cert, settings.Flag("client-cert-file"));
  auto authorities = ReadDated(files.ca, settings.Flag("trusted-ca-file"));
  std::vector<X509*> own;
  for (std::vector<Dated>* file : {&shown, &dialling}) {
    MarkSpareIssuers(*file, authorities);
    for (Dated& each : *file) {
      if (!each.validity.spare) own.push_back(each.certificate.get());
      if (settings.self_signed && settings.peers) each.validity.spare = true;  // nobody checks it
    }
  }
  for (Dated& authority : authorities) authority.validity.spare = authorities.size() > 1;
  MarkNeeded(std::move(own), authorities);
  ERR_clear_error();

  found_.clear();
  for (std::vector<Dated>* file : {&shown, &dialling, &authorities}) {
    std::ranges::sort(*file, {}, [](const Dated& each) {
      return std::tuple(each.validity.spare, each.validity.ends, each.validity.number);
    });
    file->resize(std::min(file->size(), kMostPerFile));
    for (Dated& each : *file) found_.push_back(std::move(each.validity));
  }
  return found_;
}

}  // namespace cairn::tls
