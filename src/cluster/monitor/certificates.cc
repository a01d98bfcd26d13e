#include "src/cluster/monitor/certificates.h"

#include <algorithm>
#include <utility>

#include "src/cluster/monitor/words.h"

namespace cairn::monitor {
namespace {

using cairnpb::Certificate;
using cairnpb::Problem;

constexpr int64_t kCertificateNoticeMs = int64_t{3'600'000} * 24 * 30;

std::string LifeOf(const Certificate& certificate, int64_t now_ms) {
  if (now_ms > certificate.ends_ms()) return "expired " + Ago(certificate.ends_ms(), now_ms);
  if (now_ms < certificate.begins_ms())
    return "is valid only in " + Span((certificate.begins_ms() - now_ms) / 1000);
  return "expires in " + Span((certificate.ends_ms() - now_ms) / 1000);
}

std::string RenewalOf(const Certificate& certificate) {
  if (certificate.flag().ends_with("auto-tls"))
    return "Restart the member once it has expired. That makes a new one.";
  if (certificate.spare())
    return "Renew this CA certificate, or take it out of the file if nobody needs it.";
  return "Renew it and replace the file. The member needs no restart.";
}

void CheckCertificate(const std::string& name, const Certificate& certificate, int64_t now_ms,
                      Risks& found) {
  const auto add = [&](Problem::Severity severity, const char* code, const char* headline,
                       std::string advice) {
    const bool fails = severity == Problem::WARNING;
    found.push_back({headline,
                     certificate.flag() + " " + certificate.subject(),
                     {severity, code,
                      "The certificate \"" + certificate.subject() + "\" in " + certificate.flag() +
                          " of " + name + " " + LifeOf(certificate, now_ms) +
                          (fails ? ". New connections that need it fail." : "."),
                      std::move(advice), "docs/operating/monitoring.md#certificates"}});
  };
  const int64_t notice_ms = NoticeMs(certificate.ends_ms() - certificate.begins_ms());
  if (now_ms > certificate.ends_ms()) {
    add(certificate.spare() ? Problem::NOTE : Problem::WARNING, "certificate_expired",
        "a certificate has expired", RenewalOf(certificate));
  } else if (now_ms < certificate.begins_ms()) {
    if (certificate.spare()) return;  // the next authority, put there in good time
    add(Problem::WARNING, "certificate_not_yet_valid", "a certificate is not yet valid",
        "Check the time on this machine and at the issuer, or put the earlier file back.");
  } else if (certificate.ends_ms() - now_ms < notice_ms) {
    add(Problem::NOTE, "certificate_expiring", "a certificate expires soon",
        RenewalOf(certificate));
  }
}

}  // namespace

// Programs that renew short-lived certificates do so before the last tenth.
int64_t NoticeMs(int64_t lifetime_ms) { return std::min(kCertificateNoticeMs, lifetime_ms / 10); }

Risks RisksOfCertificates(const std::string& name, const cairnpb::Machine& machine,
                          int64_t now_ms) {
  Risks found;
  for (const Certificate& certificate : machine.certificates())
    CheckCertificate(name, certificate, now_ms, found);
  return found;
}

std::vector<Evidence> EvidenceOfCertificates(const cairnpb::Report& report) {
  std::vector<Evidence> all;
  for (const cairnpb::Member& member : report.members()) {
    const auto& certificates = member.machine().certificates();
    if (certificates.empty()) continue;
    const Risks risks = RisksOfCertificates(member.name(), member.machine(), report.time_ms());
    for (const Risk& risk : risks) {
      const bool note = risk.finding.severity == Problem::NOTE;
      all.push_back({.promise = Promise::kCertificates,
                     .state = note ? cairnpb::Promise::AT_RISK : cairnpb::Promise::BROKEN,
                     .subject = member.name() + " " + risk.subject,
                     .text = risk.finding.what,
                     .code = risk.finding.code,
                     .advice = risk.finding.advice});
    }
    if (!risks.empty()) continue;
    const Certificate& first = *std::ranges::min_element(certificates, {}, &Certificate::ends_ms);
    all.push_back({.promise = Promise::kCertificates,
                   .subject = member.name(),
                   .text = "The first to end is in " + first.flag() + ", and " +
                           LifeOf(first, report.time_ms()) + "."});
  }
  return all;
}

}  // namespace cairn::monitor
