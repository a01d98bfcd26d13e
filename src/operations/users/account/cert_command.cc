#include "src/operations/users/account/cert_command.h"

#include <absl/strings/escaping.h>
#include <absl/time/time.h>
#include <openssl/pem.h>
#include <openssl/sha.h>

#include <array>
#include <utility>

#include "src/base/hex.h"
#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/file.h"
#include "src/net/tls/keys.h"
#include "src/net/tls/pem.h"
#include "src/net/tls/self_signed.h"
#include "src/operations/trust/protocol.h"
#include "src/services/frontend/client/blocking_client.h"
#include "src/services/frontend/client/from_file.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/client/own_calls.h"
#include "src/services/frontend/config/values.h"

namespace cairn::account {
namespace {

using client::Printed;
using frontend::Invocation;
using frontend::RootClient;

template <class Answer>
Result<Answer> WithUpgradeAdvice(Result<Answer> answer) {
  if (answer.status().code() != StatusCode::kUnimplemented) return answer;
  return Status(StatusCode::kFailedPrecondition, "this member is too old; upgrade all members");
}

Result<int64_t> SecondsOfLifetime(const std::string& text) {
  if (text.empty()) return int64_t{0};
  const bool days = text.ends_with('d');
  const auto length = config::ParseDuration(days ? text.substr(0, text.size() - 1) + "h" : text);
  if (!length || *length < env::seconds(1))
    return Invalid("--lifetime=" + Quoted(text) + " is not a time such as 12h or 30d");
  return int64_t{*length / env::seconds(1) * (days ? 24 : 1)};
}

Printed CreateCertificate(RootClient& cluster, const Invocation& call, const client::Identity& me) {
  const std::string user = call.operands.empty() ? me.user : call.operands[0];
  if (user.empty()) return Invalid("name the user: cairn cert create USER");
  if (!me.root && user != me.user)
    return Status(StatusCode::kPermissionDenied, "another user's certificate needs the role root");
  if (!call.Has("out") && user.find('/') != std::string::npos)
    return Invalid("this user's name is no name for a file; give --out");
  const Result<int64_t> seconds = SecondsOfLifetime(call.Get("lifetime"));
  if (!seconds.ok()) return seconds.status();
  const std::string name = call.Has("out") ? call.Get("out") : user;
  const std::string key_path = name + ".key", path = name + ".pem";
  // The key comes first, so that no certificate is signed for a folder that cannot be written.
  env::posix::PosixFileSystem files;
  const bool is_new = !files.Exists(key_path);
  if (is_new && files.Exists(path))
    return Invalid(path + " exists without " + key_path + "; remove it, or give another --out");
  if (Status s = is_new ? env::ReplaceFile(files, key_path, tls::MakeKey()) : OkStatus(); !s.ok())
    return s;
  const Result<std::string> key = env::ReadWholeFile(files, key_path);
  if (!key.ok()) return key;
  const Result<pki::UserRequest> request = CertificateRequest(user, *key, *seconds);
  if (!request.ok())
    return Invalid(key_path + ": " + request.status().message() + "; give another --out");
  const auto made = WithUpgradeAdvice(cluster.Tell(pki::kSignUserCall, *request));
  if (!made.ok()) {
    if (is_new) (void)files.Remove(key_path);
    return made.status();
  }
  if (Status s = env::ReplaceFile(files, path, made->certificate); !s.ok()) return s;
  return "wrote the certificate " + made->id + " of " + monitor::Printable(user) + " to " + path +
         (is_new ? ", and its key to " : ", for the key in ") + key_path + "\n";
}

Printed RecordCertificate(RootClient& cluster, const Invocation& call, const client::Identity&) {
  env::posix::PosixFileSystem files;
  const Result<std::string> text = env::ReadWholeFile(files, call.operands[0]);
  if (!text.ok()) return text;
  // The file may have the private key too, which must stay here.
  pki::RecordRequest request{"", call.Get("node")};
  for (const Authority& each : AuthoritiesIn(*text)) request.certificate += each.pem;
  if (request.certificate.empty())
    return Invalid(call.operands[0] + " has no certificate in PEM format");
  const auto made = WithUpgradeAdvice(cluster.Tell(pki::kRecordCall, request));
  if (!made.ok()) return made.status();
  return "recorded the certificate " + made->id + " of " + monitor::Printable(made->user) + "\n";
}

// The operand, if there is one, must equal that field.
Result<client::Listing> Certificates(RootClient& cluster, const Invocation& call,
                                     std::string pki::UserCertificate::*field) {
  const auto all = WithUpgradeAdvice(cluster.Tell(pki::kCertificatesCall));
  if (!all.ok()) return all.status();
  client::Listing listing({"ID", "USER", "UNTIL"});
  for (const pki::UserCertificate& each : *all) {
    if (!call.operands.empty() && call.operands[0] != each.*field) continue;
    listing.Add({each.id,
                 {monitor::Printable(each.user), Quoted(each.user)},
                 absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixSeconds(each.until),
                                  absl::UTCTimeZone())});
  }
  return listing;
}

Printed ListCertificates(RootClient& cluster, const Invocation& call, const client::Identity&) {
  const auto found = Certificates(cluster, call, &pki::UserCertificate::user);
  if (!found.ok()) return found.status();
  return call.On("json") ? client::JsonList("certificates", found->objects()) : found->Table();
}

Printed ShowCertificate(RootClient& cluster, const Invocation& call, const client::Identity&) {
  const auto found = Certificates(cluster, call, &pki::UserCertificate::id);
  if (!found.ok()) return found.status();
  if (found->objects().empty())
    return Status(StatusCode::kNotFound, "there is no such certificate; see `cairn cert ls`");
  return call.On("json") ? found->objects().front() + "\n" : found->Table();
}

Printed RevokeCertificate(RootClient& cluster, const Invocation& call, const client::Identity&) {
  const std::string& id = call.operands[0];
  if (Status s = client::ConfirmAlways(call, "Revoke the certificate " + Quoted(id) + " for good?");
      !s.ok())
    return s;
  if (const auto done = cluster.Tell(pki::kRevokeCall, id); !done.ok()) return done.status();
  return "revoked the certificate " + id + "\n";
}

Result<int> ShowFingerprints(const Invocation& call) {
  const Result<client::Options> options = client::ReadOptionsWithoutFileLogin(call);
  if (!options.ok()) return options.status();
  if (options->ca_file.empty()) return Invalid("no client file names a CA; give --cacert");
  env::posix::PosixFileSystem files;
  Result<std::string> text = env::ReadWholeFile(files, options->ca_file);
  if (!text.ok()) return client::Failed(text.status());
  // The cluster may have replaced that CA, which still vouches for its successor.
  if (!call.Has("cacert") && options->verify_server &&
      std::ranges::all_of(options->endpoints, &membership::Url::tls)) {
    const auto present = client::BlockingClient(*options).Ask(pki::kAuthorityCall);
    if (present.ok()) text = present;
  }
  std::vector<std::string> all;
  for (const Authority& each : AuthoritiesIn(*text)) all.push_back(each.fingerprint);
  if (all.empty()) return Invalid(options->ca_file + " has no certificate");
  return client::Finish(Join(all, ",") + "\n");
}

template <Printed (*Run)(RootClient&, const Invocation&, const client::Identity&)>
Result<int> AsAnyUser(const Invocation& call) {
  const auto cluster = call.connect();
  if (!cluster.ok()) return cluster.status();
  const Result<client::Identity> me = (*cluster)->Ask(client::kWhoamiCall);
  return me.ok() ? client::Finish(Run(**cluster, call, *me)) : client::Failed(me.status());
}

}  // namespace

std::vector<Authority> AuthoritiesIn(const std::string& text) {
  std::vector<Authority> all;
  for (const tls::PemBlock& block : tls::PemBlocksIn(text)) {
    const tls::CertificatePtr certificate = tls::DecodeCertificate(block.der);
    if (certificate == nullptr) continue;
    std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
    const tls::BioPtr pem(BIO_new(BIO_s_mem()));
    if (X509_digest(certificate.get(), EVP_sha256(), digest.data(), nullptr) != 1 ||
        PEM_write_bio_X509(pem.get(), certificate.get()) != 1)
      continue;
    all.push_back({Hex(std::string(digest.begin(), digest.end())), tls::TextIn(pem)});
  }
  return all;
}

frontend::Command CertCommand() {
  return {
      "cert",
      frontend::Task::kCluster,
      "certificates with which users log in",
      R"(Users manage their own certificates, and the role root those of everybody. The cluster must
come from `cairn init`. The private key never leaves this machine. See docs/operating/users.md.)",
      {{"create", "[USER]", "write USER.pem, and USER.key unless that exists",
        AsAnyUser<CreateCertificate>},
       {"record", "FILE", "admit a certificate that was signed by hand; needs the role root",
        AsAnyUser<RecordCertificate>},
       {"ls", "[USER]", "list the certificates that are valid", AsAnyUser<ListCertificates>},
       {"status", "ID", "show one", AsAnyUser<ShowCertificate>},
       {"rm|revoke", "ID", "revoke a certificate, and close its connections",
        AsAnyUser<RevokeCertificate>},
       {"fingerprint", "", "print the fingerprint of the CA, for `cairn login`", ShowFingerprints}},
      {{"create",
        {{"out", "NAME", "write NAME.pem and NAME.key instead"},
         {"lifetime", "TIME",
          "such as 12h or 30d; default: certificate-lifetime, which only the role root may "
          "exceed"}}},
       {"record", {{"node", "NAME", "the data node or worker whose certificate it is"}}},
       {"ls status", {client::kJsonFlag}},
       {"rm", {{"yes", "", "do not ask; scripts need this"}}},
       client::ConnectionFlags()},
      "cairn cert create app --lifetime=365d"};
}

Result<pki::UserRequest> CertificateRequest(const std::string& user, const std::string& key,
                                            int64_t seconds) {
  const std::string public_key = tls::PublicKeyOf(key);
  const Result<std::string> proof = tls::SignBytes(key, pki::ProofText(public_key));
  if (!proof.ok()) return proof.status();
  return pki::UserRequest{user, public_key, seconds, *proof};
}

}  // namespace cairn::account
