#include "src/net/tls/context.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "src/base/check.h"
#include "src/base/invalid.h"
#include "src/base/mutation.h"
#include "src/net/tls/chain.h"
#include "src/net/tls/ciphers.h"
#include "src/net/tls/host_names.h"
#include "src/net/tls/pem.h"

namespace cairn::tls {
namespace {

// A stolen ticket is useless after this time.
constexpr long kTicketSeconds = 3600;

// As in Go: AES-128 first, because it is faster, and only suites with forward secrecy.
constexpr const char* kTls13Suites =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
constexpr const char* kTls12Suites =
    "ECDHE+AESGCM+AES128:ECDHE+AESGCM:ECDHE+CHACHA20:ECDHE+AES:!AESCCM";

int ProtocolNumber(Version version) {
  return version == Version::kTls12 ? TLS1_2_VERSION : TLS1_3_VERSION;
}

// Loops share these, so they must not change later. OpenSSL would decode their extensions at the
// first use. If one is invalid, the flags keep that for the check of a chain.
void DecodeExtensions(const std::vector<CertificatePtr>& certificates) {
  for (const CertificatePtr& certificate : certificates)
    X509_get_extension_flags(certificate.get());
  ERR_clear_error();
}

}  // namespace

Result<std::shared_ptr<const Context>> Context::Make(const Settings& settings,
                                                     const FileContents& files, Role role,
                                                     uint64_t trust, env::FileSystem& system) {
  std::shared_ptr<Context> made(new Context(settings, role, trust));
  made->ssl_.reset(SSL_CTX_new(role == Role::kAccepts ? TLS_server_method() : TLS_client_method()));
  CHECK(made->ssl_ != nullptr);
  if (Status s = made->Limit(); !s.ok()) return s;
  if (Status s = made->LoadCertificate(files); !s.ok()) return s;
  if (Status s = made->LoadAuthorities(files, system); !s.ok()) return s;
  if (Status s = made->LoadRevocations(files); !s.ok()) return s;
  return std::shared_ptr<const Context>(std::move(made));
}

// What holds for every session.
Status Context::Limit() {
  SSL_CTX* ssl = ssl_.get();
  SSL_CTX_set_app_data(ssl, this);
  SSL_CTX_set_min_proto_version(ssl, ProtocolNumber(settings_.min_version));
  SSL_CTX_set_max_proto_version(ssl, ProtocolNumber(settings_.max_version));
  SSL_CTX_set_options(
      ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_CIPHER_SERVER_PREFERENCE);
#ifdef SSL_OP_NO_RX_CERTIFICATE_COMPRESSION  // since OpenSSL 3.2
  // A small message could otherwise take 22 MiB (CVE-2025-66199).
  SSL_CTX_set_options(ssl, SSL_OP_NO_RX_CERTIFICATE_COMPRESSION);
#endif
  usual_security_ = SSL_CTX_get_security_callback(ssl);
  SSL_CTX_set0_security_ex_data(ssl, this);
  SSL_CTX_set_security_callback(ssl, OnSecurityQuestion);
  SSL_CTX_set_cert_verify_callback(ssl, OnCertificates, this);
  // An idle connection keeps no buffers.
  SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_ciphersuites(ssl, kTls13Suites);
  Result<std::string> suites = std::string(kTls12Suites);
  if (!settings_.cipher_suites.empty()) suites = OpensslCiphers(settings_.cipher_suites);
  if (!suites.ok()) return suites.status();
  if (SSL_CTX_set_cipher_list(ssl, suites->c_str()) != 1) {
    return Invalid("--cipher-suites: " + TakeError());
  }
  for (const std::string& protocol : settings_.protocols) {
    protocols_ += static_cast<char>(protocol.size());
    protocols_ += protocol;
  }
  const auto* protocols = reinterpret_cast<const unsigned char*>(protocols_.data());
  if (role_ == Role::kDials) {
    SSL_CTX_set_alpn_protos(ssl, protocols, static_cast<unsigned>(protocols_.size()));
    return OkStatus();
  }
  SSL_CTX_set_alpn_select_cb(ssl, OnProtocols, this);
  // Sessions are resumed from tickets alone. A new context has new keys for them, so changed files
  // end the old sessions.
  SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_timeout(ssl, kTicketSeconds);
  SSL_CTX_set_num_tickets(ssl, 1);
  constexpr std::string_view kSessions = "cairn";
  SSL_CTX_set_session_id_context(ssl, reinterpret_cast<const unsigned char*>(kSessions.data()),
                                 static_cast<unsigned>(kSessions.size()));
  return OkStatus();
}

Status Context::LoadCertificate(const FileContents& files) {
  const bool other = role_ == Role::kDials && !settings_.client_cert_file.empty();
  const NamedFile cert_file =
      other ? NamedFile{settings_.Flag("client-cert-file"), settings_.client_cert_file,
                        files.client_cert}
            : NamedFile{settings_.Flag("cert-file"), settings_.cert_file, files.cert};
  const NamedFile key_file =
      other ? NamedFile{settings_.Flag("client-key-file"), settings_.client_key_file,
                        files.client_key}
            : NamedFile{settings_.Flag("key-file"), settings_.key_file, files.key};
  if (cert_file.path.empty()) return OkStatus();  // only possible for a side that dials
  const auto chain = DecodeCertificates(cert_file);
  if (!chain.ok()) return chain.status();
  const auto key = DecodeKey(key_file);
  if (!key.ok()) return key.status();
  // OpenSSL has a place for each type of key, and itself compares only those of one type.
  const auto own = std::ranges::find_if(*chain, [&](const CertificatePtr& certificate) {
    return X509_check_private_key(certificate.get(), key->get()) == 1;
  });
  ERR_clear_error();
  if (own == chain->end()) {
    return Invalid(key_file.flag + ": the key in " + key_file.path +
                   " does not belong to the certificate in " + cert_file.path);
  }
  if (own != chain->begin()) {
    return Invalid(cert_file.Name() + " begins with \"" + SubjectOf(chain->front().get()) +
                   "\"; put the certificate of the key first, which is \"" + SubjectOf(own->get()) +
                   "\"");
  }
  if (!HasUsableKey(own->get())) {
    return Invalid(key_file.Name() + " has a key that etcd's clients cannot use; make one of " +
                   kUsableKeys);
  }
  IgnoreKeyUsage(own->get());
  DecodeExtensions(*chain);
  if (SSL_CTX_use_certificate(ssl_.get(), own->get()) != 1 ||
      SSL_CTX_use_PrivateKey(ssl_.get(), key->get()) != 1) {
    return Invalid(cert_file.Name() + " cannot be used: " + TakeError());
  }
  for (size_t i = 1; i < chain->size(); ++i) {
    SSL_CTX_add1_chain_cert(ssl_.get(), (*chain)[i].get());
  }
  return OkStatus();
}

Status Context::LoadAuthorities(const FileContents& files, env::FileSystem& system) {
  SSL_CTX* ssl = ssl_.get();
  if (role_ == Role::kAccepts ? !settings_.ChecksCertificates() : settings_.self_signed) {
    SSL_CTX_set_verify(ssl, SSL_VERIFY_NONE, nullptr);
    return OkStatus();
  }
  const int demand = settings_.cert_optional ? 0 : SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
  SSL_CTX_set_verify(ssl, SSL_VERIFY_PEER | demand, nullptr);
  if (settings_.ca_file.empty()) {
    authorities_ = Authorities(system);
    return OkStatus();
  }
  auto listed =
      DecodeCertificates({settings_.Flag("trusted-ca-file"), settings_.ca_file, files.ca});
  if (!listed.ok()) return listed.status();
  DecodeExtensions(*listed);
  for (const CertificatePtr& authority : *listed) {
    // If our own certificate stands alone in its file, OpenSSL adds its issuers from this store.
    X509_STORE_add_cert(SSL_CTX_get_cert_store(ssl), authority.get());
    if (role_ == Role::kAccepts) SSL_CTX_add_client_CA(ssl, authority.get());
  }
  authorities_ = Authorities(*std::move(listed));
  return OkStatus();
}

Status Context::LoadRevocations(const FileContents& files) {
  revoked_ = files.revoked;
  if (role_ == Role::kAccepts) admitted_ = files.admitted;
  if (settings_.crl_file.empty()) {
    // A revocation list is checked only for a whole chain, so a kept key would escape one.
    std::ranges::set_difference(files.kept, revoked_, std::inserter(kept_, kept_.end()));
    return OkStatus();
  }
  auto lists = DecodeRevocationLists({settings_.CrlFlag(), settings_.crl_file, files.crl});
  if (!lists.ok()) return lists.status();
  revocations_ = *std::move(lists);
  return OkStatus();
}

SslPtr Context::NewSession(Refusal* refusal, const std::string& host) const {
  SslPtr session(SSL_new(ssl_.get()));
  CHECK(session != nullptr);
  SSL_set_app_data(session.get(), refusal);
  if (role_ == Role::kAccepts) {
    SSL_set_accept_state(session.get());
    return session;
  }
  SSL_set_connect_state(session.get());
  if (!IsIpAddress(host)) SSL_set_tlsext_host_name(session.get(), host.c_str());
  // Only kept there for OnCertificates.
  X509_VERIFY_PARAM_set1_host(SSL_get0_param(session.get()), host.data(), host.size());
  return session;
}

bool Context::StillValid(SSL* session, Refusal* refusal) const {
  if (SSL_session_reused(session) == 0) return true;
  X509* certificate = SSL_get0_peer_certificate(session);
  if (certificate == nullptr || X509_cmp_time(X509_get0_notAfter(certificate), nullptr) > 0) {
    return true;
  }
  *refusal = {SubjectOf(certificate), "certificate has expired", settings_.Flag("trusted-ca-file"),
              /*by_dates=*/true};
  return false;
}

bool Context::StillTrusts(const SSL* session, Refusal* refusal) const {
  std::vector<X509*> sent{SSL_get0_peer_certificate(session)};
  if (!kept_.empty() && kept_.contains(KeyIdOf(sent[0]))) return true;
  // Only on the side that dials, this begins with the leaf.
  const STACK_OF(X509)* list = SSL_get_peer_cert_chain(session);
  for (int i = role_ == Role::kDials ? 1 : 0; i < sk_X509_num(list); ++i)
    sent.push_back(sk_X509_value(list, i));
  return JudgeChain(sent, /*checks_dates=*/false, refusal) == X509_V_OK;
}

std::optional<Refusal> Context::WouldRefuse(std::span<X509* const> sent,
                                            const std::string& host) const {
  if (SSL_CTX_get_verify_mode(ssl_.get()) == SSL_VERIFY_NONE) return std::nullopt;
  IgnoreKeyUsage(sent[0]);
  Refusal refusal;
  if (Judge(sent, host, /*checks_dates=*/false, &refusal) == X509_V_OK) return std::nullopt;
  return refusal;
}

const X509* Context::UsersCertificate(const SSL* session) {
  const auto& context =
      *static_cast<const Context*>(SSL_CTX_get_app_data(SSL_get_SSL_CTX(session)));
  // As in etcd, names only count with this flag. Otherwise a certificate for "root" would suddenly
  // be root without a password after a move from etcd.
  if (!context.settings_.client_cert_auth) return nullptr;
  const bool verified = (SSL_get_verify_mode(session) & SSL_VERIFY_PEER) != 0;
  return verified ? SSL_get0_peer_certificate(session) : nullptr;
}

std::string Context::CommonName(const SSL* session) {
  const X509* certificate = UsersCertificate(session);
  return certificate != nullptr ? CommonNameOf(certificate) : "";
}

std::string Context::Subject(const SSL* session) {
  const X509* certificate = UsersCertificate(session);
  return certificate != nullptr ? JavaForm(X509_get_subject_name(certificate)) : "";
}

Refusal Context::NoneGiven() const {
  return {"", "none was given",
          settings_.Flag(settings_.ca_file.empty() ? "client-cert-auth" : "trusted-ca-file")};
}

// The distribution's security level would refuse own certificates that etcd accepts, such as those
// with RSA keys of 1024 bits. It still decides about everything else.
int Context::OnSecurityQuestion(const SSL* session, const SSL_CTX* ssl, int question, int bits,
                                int algorithm, void* subject, void* context) {
  if (question == SSL_SECOP_EE_KEY || question == SSL_SECOP_CA_KEY || question == SSL_SECOP_CA_MD) {
    return 1;
  }
  return static_cast<const Context*>(context)->usual_security_(session, ssl, question, bits,
                                                               algorithm, subject, nullptr);
}

int Context::OnCertificates(X509_STORE_CTX* store, void* context) {
  auto* session =
      static_cast<SSL*>(X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
  // The list begins with the other side's own certificate.
  const STACK_OF(X509)* list = X509_STORE_CTX_get0_untrusted(store);
  std::vector<X509*> sent{X509_STORE_CTX_get0_cert(store)};
  for (int i = 1; i < sk_X509_num(list); ++i) sent.push_back(sk_X509_value(list, i));
  IgnoreKeyUsage(sent[0]);
  if (SSL_get_verify_mode(session) == SSL_VERIFY_NONE) return 1;
  const char* host = X509_VERIFY_PARAM_get0_host(SSL_get0_param(session), 0);
  const int error = static_cast<const Context*>(context)->Judge(
      sent, host != nullptr ? host : "", /*checks_dates=*/true,
      static_cast<Refusal*>(SSL_get_app_data(session)));
  X509_STORE_CTX_set_error(store, error);
  return error == X509_V_OK ? 1 : 0;
}

int Context::JudgeChain(std::span<X509* const> sent, bool checks_dates, Refusal* refusal) const {
  const std::lock_guard lock(judging_);
  const std::optional<Flaw> flaw =
      FindChain(sent, {authorities_, revocations_, role_ == Role::kDials, checks_dates});
  if (flaw && !MUTATION("certificate-without-its-ca")) {
    const bool revoked = flaw->error == X509_V_ERR_CERT_REVOKED;
    *refusal = {
        SubjectOf(flaw->certificate), flaw->reason,
        revoked ? settings_.CrlFlag() : settings_.Flag("trusted-ca-file"),
        flaw->error == X509_V_ERR_CERT_HAS_EXPIRED || flaw->error == X509_V_ERR_CERT_NOT_YET_VALID};
    return flaw->error;
  }
  if (!revoked_.empty() && revoked_.contains(KeyIdOf(sent[0]))) {
    *refusal = {SubjectOf(sent[0]), "its key is revoked in " + RevokedKeysPath(settings_.ca_file),
                settings_.Flag("trusted-ca-file")};
    return X509_V_ERR_CERT_REVOKED;
  }
  if (admitted_ == nullptr || admitted_->Admits(sent[0])) return X509_V_OK;
  *refusal = {SubjectOf(sent[0]),
              "the cluster has not recorded its key under this name; if you have made it, run "
              "`cairn cert record FILE`",
              settings_.Flag("trusted-ca-file")};
  return X509_V_ERR_NO_EXPLICIT_POLICY;  // for the alert "certificate unknown"
}

int Context::Judge(std::span<X509* const> sent, const std::string& host, bool checks_dates,
                   Refusal* refusal) const {
  if (const int error = JudgeChain(sent, checks_dates, refusal); error != X509_V_OK) return error;
  const bool dials = role_ == Role::kDials;
  const X509* leaf = sent[0];
  const auto refuse = [&](std::string reason, std::string flag) {
    *refusal = {SubjectOf(leaf), std::move(reason), std::move(flag)};
    return X509_V_ERR_CERT_REJECTED;  // the alert is "bad certificate", as etcd's
  };
  if (dials && !IsFor(leaf, host)) {
    return refuse(std::string(IsIpAddress(host) ? "IP address" : "hostname") +
                      " mismatch: it is not for " + host + "; " + WhomItIsFor(leaf),
                  "--initial-advertise-peer-urls");  // of the other member
  }
  const std::vector<std::string>& names = settings_.allowed_common_names;
  if (!names.empty() && std::ranges::find(names, CommonNameOf(leaf)) == names.end()) {
    return refuse("its common name is not allowed", "--peer-cert-allowed-cn");
  }
  const std::vector<std::string>& hosts = settings_.allowed_host_names;
  if (!hosts.empty() &&
      std::ranges::none_of(hosts, [&](const std::string& one) { return IsFor(leaf, one); })) {
    return refuse("it is for none of the allowed host names; " + WhomItIsFor(leaf),
                  settings_.HostNamesFlag());
  }
  return X509_V_OK;
}

int Context::OnProtocols(SSL*, const unsigned char** chosen, unsigned char* length,
                         const unsigned char* offered, unsigned offered_length, void* context) {
  const std::string& ours = static_cast<const Context*>(context)->protocols_;
  unsigned char* found = nullptr;
  const int result =
      SSL_select_next_proto(&found, length, reinterpret_cast<const unsigned char*>(ours.data()),
                            static_cast<unsigned>(ours.size()), offered, offered_length);
  *chosen = found;
  return result == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

}  // namespace cairn::tls
