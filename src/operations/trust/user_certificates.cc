#include "src/operations/trust/user_certificates.h"

#include "src/base/invalid.h"
#include "src/net/tls/keys.h"
#include "src/net/tls/pem.h"
#include "src/net/tls/subject.h"
#include "src/operations/trust/endings.h"
#include "src/operations/trust/recorded_keys.h"
#include "src/store/auth/signed_on.h"

namespace cairn::pki {
namespace {

constexpr int64_t kLongestUserSeconds = int64_t{87'600} * 3600;

// What a certificate would give beyond the caller's own rights.
Status CheckWish(Parts& parts, const UserRequest& wish, const auth::Caller& caller) {
  const auth::Directory& users = parts.users();
  const Status as_root = users.MayAdminister(caller);
  if (Status s = wish.user == caller.name ? users.CheckCaller(caller) : as_root; !s.ok()) return s;
  if (wish.user.empty()) return Invalid("name the user, because nobody has logged in");
  if (!auth::SignOnSecret(users.FindUser(wish.user)).empty()) {
    return {
        StatusCode::kFailedPrecondition,
        "a user from an identity provider gets no certificate, which would outlast its sign-on"};
  }
  if (wish.seconds < 0 || wish.seconds > kLongestUserSeconds)
    return Invalid("a certificate lasts 87600h at most");
  if (as_root.ok()) return OkStatus();
  if (!tls::IsSignedBy(wish.public_key, ProofText(wish.public_key), wish.proof))
    return {StatusCode::kPermissionDenied, "the request is not signed with the certificate's key"};
  if (wish.seconds > parts.own.lifetime) {
    return {StatusCode::kPermissionDenied,
            "only the role root may make certificates that last over " +
                std::to_string(parts.own.lifetime) + "s"};
  }
  const size_t at = wish.user.rfind('@');
  if (at != std::string::npos && placement::CheckName(wish.user.substr(at + 1)).ok()) {
    return {StatusCode::kPermissionDenied,
            "a certificate for USER@STORE also names a user of that store, so only the role root "
            "may make it"};
  }
  return OkStatus();
}

bool MaySee(Parts& parts, const auth::Caller& caller, const trust::Certificate& certificate) {
  return certificate.user == caller.name || parts.users().MayAdminister(caller).ok();
}

// It only finds out which list is meant. Each handshake checks the whole chain.
bool LeadsTo(const std::string& chain, const std::string& authorities) {
  const size_t last = chain.rfind("-----BEGIN CERTIFICATE-----");
  return tls::ReadSigned(chain, authorities) ||
         (last != std::string::npos && tls::ReadSigned(chain.substr(last), authorities));
}

}  // namespace

int64_t SecondsLeft(const std::string& certificate) {
  const tls::CertificatePtr leaf = tls::NextCertificate(tls::ReadFrom(certificate));
  int days = 0, seconds = 0;
  if (leaf == nullptr ||
      ASN1_TIME_diff(&days, &seconds, nullptr, X509_get0_notAfter(leaf.get())) != 1)
    return 0;
  return std::max<int64_t>(int64_t{days} * 86'400 + seconds, 0);
}

Reply<UserFiles> SignUser(Parts& parts, const Incoming<kSignUserCall>& call) {
  UserRequest wish = call.request;
  if (tls::KeyId(wish.public_key).empty()) co_return MalformedCall();
  if (wish.user.empty()) wish.user = call.caller.name;
  const Result<trust::Record> record = co_await parts.Read();
  if (!record.ok()) co_return record.status();
  if (Status s = CheckWish(parts, wish, call.caller); !s.ok()) co_return s;
  const int64_t seconds = wish.seconds != 0 ? wish.seconds : parts.own.lifetime;
  const tls::Signed wanted{wish.user, {}, wish.public_key, seconds};
  // The folder does these in order, so no replacement comes between them.
  const auto signing = parts.InFolder(&Folder::SignUser, wanted);
  const Result<std::string> signer = co_await parts.ReadFile("ca.key");
  Result<UserFiles> files = co_await signing;
  if (!files.ok() || !signer.ok()) co_return files.ok() ? signer.status() : files.status();
  const std::optional<tls::Signed> made = tls::ReadUnchecked(files->certificate);
  if (!made || made->common_name != wish.user) {
    co_return Status(StatusCode::kFailedPrecondition,
                     "a certificate cannot hold this name, which may have 64 characters of UTF-8");
  }
  // A text with two keys could prove one, and have the other signed.
  if (tls::KeyId(files->certificate) != tls::KeyId(wish.public_key)) co_return MalformedCall();
  // By this machine's clock, like the certificate.
  const int64_t until = parts.env.executor.UnixNanos() / 1'000'000'000 + seconds;
  const trust::Certify certify{tls::KeyId(files->certificate),
                               {wish.user, tls::KeyId(*signer), until}};
  trust::Change change = certify;
  if (call.declared == &kSignLoginCall && parts.HasState() &&
      parts.host.group().versions().Allows(trust::kRecordedKeys))
    change = trust::CertifyLogin{certify};
  const Result<trust::Record> recorded = co_await parts.Submit(change, call.caller);
  if (!recorded.ok()) co_return recorded.status();
  co_await AwaitAdmitted(parts, *recorded);
  files->id = CertificateId(certify.key);
  co_return files;
}

Reply<UserCertificate> RecordCertificate(Parts& parts, const Incoming<kRecordCall>& call) {
  const RecordRequest& wish = call.request;
  const tls::CertificatePtr leaf = tls::NextCertificate(tls::ReadFrom(wish.certificate));
  if (leaf == nullptr) co_return Invalid("this is no certificate in PEM format");
  const Result<Admission> own = co_await parts.InFolder(&Folder::Authorities);
  if (!own.ok()) co_return own.status();
  const bool of_peer_ca = LeadsTo(wish.certificate, own->files.peer_authorities);
  if (!of_peer_ca && !LeadsTo(wish.certificate, own->files.authorities))
    co_return Invalid("neither ca.key nor peer-ca.key of this cluster has signed the certificate");
  if (!of_peer_ca && !wish.node.empty())
    co_return Invalid("--node needs a certificate that peer-ca.key has signed");
  const int64_t left = SecondsLeft(wish.certificate);
  if (left == 0) co_return Invalid("the certificate has expired; sign it again");
  const Result<trust::Record> before = co_await parts.Read();
  if (!before.ok()) co_return before.status();
  const std::string key = tls::KeyId(wish.certificate), name = tls::CommonNameOf(leaf.get());
  const int64_t until = parts.env.executor.UnixNanos() / 1'000'000'000 + left;
  trust::Change change = trust::NoteHandMade{key, {name, of_peer_ca, wish.node, until}};
  // A user's certificate must end with its user.
  if (!of_peer_ca && parts.users().FindUser(name) != nullptr && !before->hand_made.contains(key))
    change = trust::Certify{key, {name, tls::KeyId(own->key), until}};
  const Result<trust::Record> recorded = co_await parts.Submit(change, call.caller);
  if (!recorded.ok()) co_return recorded.status();
  co_await AwaitAdmitted(parts, *recorded);
  UserCertificate answer{CertificateId(key), name, until};
  co_return answer;
}

Reply<std::vector<UserCertificate>> ListCertificates(Parts& parts, const frontend::OpenCall& call) {
  const Result<trust::Record> record = co_await parts.Read();
  if (!record.ok()) co_return record.status();
  std::vector<UserCertificate> listed;
  const int64_t now = parts.Now();
  for (const auto& [key, each] : record->certificates) {
    if (!each.revoked && each.until > now && MaySee(parts, call.caller, each))
      listed.push_back({CertificateId(key), each.user, each.until});
  }
  if (parts.users().MayAdminister(call.caller).ok()) {
    for (const auto& [key, made] : record->hand_made)
      listed.push_back({CertificateId(key), made.common_name, made.until});
  }
  std::ranges::sort(
      listed, {}, [](const UserCertificate& one) { return std::tie(one.user, one.until, one.id); });
  co_return listed;
}

Reply<frontend::Empty> RevokeCertificate(Parts& parts, const Incoming<kRevokeCall>& call) {
  const Result<trust::Record> record = co_await parts.Read();
  if (!record.ok()) co_return record.status();
  trust::Revoke revoke;
  for (const auto& [key, each] : record->certificates) {
    if (CertificateId(key) == call.request && MaySee(parts, call.caller, each)) revoke.key = key;
  }
  for (const auto& [key, made] : record->hand_made) {
    if (CertificateId(key) == call.request && parts.users().MayAdminister(call.caller).ok())
      revoke.key = key;
  }
  if (revoke.key.empty())
    co_return Status(StatusCode::kNotFound, "there is no such certificate; see `cairn cert ls`");
  const Result<trust::Record> revoked = co_await parts.Submit(revoke, call.caller);
  if (!revoked.ok()) co_return revoked.status();
  // Only the backups of the site that takes writes carry it to the others.
  if (revoked->logins.contains(revoke.key) && parts.RoleOfSite() > apply::SiteRole::kActive) {
    co_return Status(StatusCode::kFailedPrecondition,
                     "it is revoked only here, because this site takes no writes; repeat this at "
                     "the site that serves, or that takes over");
  }
  co_return frontend::Empty();
}

}  // namespace cairn::pki
