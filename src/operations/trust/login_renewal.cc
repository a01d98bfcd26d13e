#include "src/operations/trust/login_renewal.h"

#include <algorithm>

#include "src/base/audit.h"
#include "src/base/json.h"
#include "src/operations/trust/endings.h"
#include "src/operations/trust/recorded_keys.h"
#include "src/operations/trust/user_certificates.h"

namespace cairn::pki {
namespace {

using apply::SiteRole;

constexpr int64_t kLongestBetweenRenewalCalls = 10;  // seconds

// By this machine's clock, like the certificates.
int64_t OwnSeconds(const Parts& parts) { return parts.env.executor.UnixNanos() / 1'000'000'000; }

bool EndsSoon(int64_t until, int64_t now, int64_t lifetime) {
  return IsRenewalDue(std::min(until - lifetime, now), now, lifetime);
}

Status CheckLogin(const trust::Record& record, const std::string& key, bool takes_writes,
                  int64_t now) {
  const auto known = record.certificates.find(key);
  const bool found = known != record.certificates.end();
  if (found && known->second.revoked)
    return {StatusCode::kPermissionDenied, "this login was revoked, or its user was removed"};
  const bool is_login = record.logins.contains(key);
  if (is_login && known->second.until > now) return OkStatus();
  // The site that serves may know better.
  if (!takes_writes) return {StatusCode::kUnavailable, "this site takes no writes"};
  if (is_login) return {StatusCode::kPermissionDenied, "the certificate of this login has expired"};
  if (found || record.hand_made.contains(key) || !record.only_recorded)
    return {StatusCode::kFailedPrecondition, "this certificate does not renew itself"};
  return {StatusCode::kNotFound, "the certificate of this login has expired, or is unknown here"};
}

LoginUpdate DirectionsOf(Parts& parts, const trust::Record& record, std::string authorities) {
  LoginUpdate update{parts.cluster().id().value, parts.RoleOfSite() == SiteRole::kActive};
  update.authorities = std::move(authorities);
  for (const membership::Member& member : parts.cluster().Members()) {
    update.endpoints.insert(update.endpoints.end(), member.client_urls.begin(),
                            member.client_urls.end());
  }
  for (const trust::Standby& standby : record.standbys) {
    if (standby.until <= OwnSeconds(parts)) continue;
    update.authorities += "\n" + standby.authorities;
    update.other_sites.insert(update.other_sites.end(), standby.endpoints.begin(),
                              standby.endpoints.end());
  }
  update.again_seconds = static_cast<uint32_t>(
      std::clamp<int64_t>(parts.own.lifetime / 8, 1, kLongestBetweenRenewalCalls));
  return update;
}

// The certificate never outlasts its record.
env::Routine<Result<std::string>> SignLogin(Parts& parts, const trust::Record& record,
                                            const std::string& key, const std::string& public_key) {
  // The files must have the CA that signs now, and admit a key that has come from another site.
  const FolderState state = co_await parts.InFolder(&Folder::State);
  if (state.cluster != record.cluster || state.edition < record.edition)
    co_await AwaitAdmitted(parts, record);
  const trust::Certificate& login = record.certificates.at(key);
  const int64_t seconds = std::min(parts.own.lifetime, login.until - OwnSeconds(parts));
  const tls::Signed wanted{login.user, {}, public_key, seconds};
  const Result<UserFiles> files = co_await parts.InFolder(&Folder::SignUser, wanted);
  if (!files.ok()) co_return Status(StatusCode::kUnavailable, files.status().message());
  co_return files->certificate;
}

}  // namespace

// Most calls need nothing new, and are answered without the leader.
Reply<LoginUpdate> RenewLogin(Parts& parts, const Incoming<kRenewLoginCall>& call) {
  const Result<NodeReport> report = Verify(kRenewLoginCall, call.request);
  if (!report.ok()) co_return report.status();
  const std::string key = tls::KeyId(report->certificate);
  const std::optional<tls::Signed> shown = tls::ReadUnchecked(report->certificate);
  // A text with two keys could prove one, and have the other signed.
  if (!shown || tls::KeyId(shown->public_key) != key) co_return MalformedCall();
  const Status leaderless(StatusCode::kUnavailable, "this member has no leader");
  const Result<std::string> trusted = co_await parts.ReadFile("ca.pem");
  if (!trusted.ok()) co_return Status(StatusCode::kUnavailable, trusted.status().message());
  if (!parts.HasLeader() || !parts.RoleOfSite()) co_return leaderless;

  const SiteRole role = *parts.RoleOfSite();
  const int64_t now = OwnSeconds(parts), lifetime = parts.own.lifetime;
  const auto check = [&](const trust::Record& one) {
    return CheckLogin(one, key, role == SiteRole::kActive, now);
  };
  Result<trust::Record> record = parts.Stored();
  if (!check(*record).ok()) record = co_await parts.Read();
  if (Status s = record.ok() ? check(*record) : record.status(); !s.ok()) co_return s;
  // A site that was left hears of no revocation, so it only tells the way.
  if (role >= SiteRole::kHandedOver) co_return DirectionsOf(parts, *record, *trusted);

  const trust::Certificate login = record->certificates.at(key);
  const std::optional<trust::Replacement> replacement = record->replacement;
  const bool of_new_ca = replacement && tls::ReadSigned(report->certificate, replacement->next.ca);
  const bool fits = record->phase() >= trust::Phase::kSignWithNew
                        ? of_new_ca
                        : tls::ReadSigned(report->certificate, *trusted).has_value();
  const bool signs = !fits || EndsSoon(now + SecondsLeft(report->certificate), now, lifetime);
  trust::ExtendLogin extend{key};
  if (signs && EndsSoon(login.until, now, lifetime)) extend.until = now + lifetime;
  if (of_new_ca && login.authority != replacement->authority) extend.shown = replacement->authority;
  if (signs || !extend.shown.empty()) record = co_await parts.Submit(extend);
  if (!record.ok()) co_return record.status();
  if (!signs) co_return DirectionsOf(parts, *record, *trusted);

  const Result<std::string> made = co_await SignLogin(parts, *record, key, shown->public_key);
  const Result<std::string> listed = co_await parts.ReadFile("ca.pem");
  if (!made.ok()) co_return made.status();
  if (!listed.ok() || !parts.HasState()) co_return leaderless;
  audit::Write(audit::Kind::kChange,
               {.service = "process",
                .call = "Trust/RenewLogin",
                .user = login.user,
                .peer = call.peer,
                .request = JsonObject().Text("id", CertificateId(key)).End()});
  LoginUpdate update = DirectionsOf(parts, *record, *listed);
  update.certificate = *made;
  co_return update;
}

}  // namespace cairn::pki
