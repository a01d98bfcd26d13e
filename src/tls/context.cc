#include "src/tls/context.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/base/invalid.h"
#include "src/base/mutation.h"
#include "src/tls/ciphers.h"

namespace cairn::tls {
namespace {

// A stolen ticket is useless after this time.
constexpr long kTicketSeconds = 3600;

// As in Go: AES-128 first, because it is faster, and only suites with forward secrecy.
constexpr const char* kTls13Suites =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
constexpr const char* kTls12Suites =
    "ECDHE+AESGCM+AES128:ECDHE+AESGCM:ECDHE+CHACHA20:ECDHE+AES:!AESCCM";

std::vector<CertificatePtr> ReadCertificates(std::string_view pem) {
  std::vector<CertificatePtr> found;
  const BioPtr reader = ReadFrom(pem);
  while (X509* one = PEM_read_bio_X509(reader.get(), nullptr, NoPassphrase, nullptr)) {
    found.emplace_back(one);
  }
  ERR_clear_error();  // the end of the file counts as an error
  return found;
}

// If there are several, the last one counts, as in Go.
std::string CommonNameOf(const X509* certificate) {
  const X509_NAME* name = X509_get_subject_name(certificate);
  int at = -1;
  for (int next = -1; (next = X509_NAME_get_index_by_NID(name, NID_commonName, next)) >= 0;) {
    at = next;
  }
  if (at < 0) return "";
  unsigned char* text = nullptr;
  const int length =
      ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at)));
  if (length < 0) return "";
  std::string common(reinterpret_cast<char*>(text), static_cast<size_t>(length));
  OPENSSL_free(text);
  return common;
}

// As Go judges names: the common name does not count, and a star stands for one whole label.
constexpr unsigned kHostRules =
    X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS;

bool IsFor(X509* certificate, const std::string& host) {
  if (host.starts_with('.')) return false;  // OpenSSL would accept every name below it
  return X509_check_ip_asc(certificate, host.c_str(), 0) == 1 ||
         X509_check_host(certificate, host.data(), host.size(), kHostRules, nullptr) == 1;
}

int ProtocolNumber(Version version) {
  return version == Version::kTls12 ? TLS1_2_VERSION : TLS1_3_VERSION;
}

}  // namespace

std::string SubjectOf(X509* certificate) {
  const BioPtr out(BIO_new(BIO_s_mem()));
  X509_NAME_print_ex(out.get(), X509_get_subject_name(certificate), 0, XN_FLAG_RFC2253);
  return TextIn(out).substr(0, 256);
}

Result<std::shared_ptr<const Context>> Context::Make(const Settings& settings,
                                                     const FileContents& files, Role role) {
  std::shared_ptr<Context> made(new Context(settings, role));
  made->ssl_.reset(SSL_CTX_new(role == Role::kAccepts ? TLS_server_method() : TLS_client_method()));
  CHECK(made->ssl_ != nullptr);
  if (Status s = made->Limit(); !s.ok()) return s;
  if (Status s = made->LoadCertificate(files); !s.ok()) return s;
  if (Status s = made->LoadAuthorities(files); !s.ok()) return s;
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
  const std::string& cert_file = other ? settings_.client_cert_file : settings_.cert_file;
  const std::string& key_file = other ? settings_.client_key_file : settings_.key_file;
  if (cert_file.empty()) return OkStatus();  // only possible for a side that dials
  const std::string cert_flag = settings_.Flag(other ? "client-cert-file" : "cert-file");
  const std::string key_flag = settings_.Flag(other ? "client-key-file" : "key-file");
  const std::vector<CertificatePtr> chain =
      ReadCertificates(other ? files.client_cert : files.cert);
  if (chain.empty()) {
    return Invalid(cert_flag + ": " + cert_file + " holds no certificate in PEM format");
  }
  if (SSL_CTX_use_certificate(ssl_.get(), chain[0].get()) != 1) {
    return Invalid(cert_flag + ": " + cert_file + " cannot be used: " + TakeError());
  }
  for (size_t i = 1; i < chain.size(); ++i) {
    SSL_CTX_add1_chain_cert(ssl_.get(), chain[i].get());
  }
  const BioPtr reader = ReadFrom(other ? files.client_key : files.key);
  const KeyPtr key(PEM_read_bio_PrivateKey(reader.get(), nullptr, NoPassphrase, nullptr));
  if (key == nullptr) {
    ERR_clear_error();
    return Invalid(key_flag + ": " + key_file +
                   " holds no private key in PEM format, or the key has a passphrase");
  }
  if (SSL_CTX_use_PrivateKey(ssl_.get(), key.get()) != 1) {
    ERR_clear_error();
    return Invalid(key_flag + ": the key in " + key_file +
                   " does not belong to the certificate in " + cert_file);
  }
  return OkStatus();
}

Status Context::LoadAuthorities(const FileContents& files) {
  SSL_CTX* ssl = ssl_.get();
  if (role_ == Role::kAccepts ? !settings_.AsksForCertificates() : settings_.self_signed) {
    SSL_CTX_set_verify(ssl, SSL_VERIFY_NONE, nullptr);
    return OkStatus();
  }
  SSL_CTX_set_verify(ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, OnVerify);
  if (settings_.ca_file.empty()) {
    SSL_CTX_set_default_verify_dir(ssl);  // reads a certificate when it is needed
    return OkStatus();
  }
  const std::vector<CertificatePtr> authorities = ReadCertificates(files.ca);
  if (authorities.empty()) {
    return Invalid(settings_.Flag("trusted-ca-file") + ": " + settings_.ca_file +
                   " holds no certificate in PEM format");
  }
  X509_STORE* store = SSL_CTX_get_cert_store(ssl);
  for (const CertificatePtr& authority : authorities) {
    X509_STORE_add_cert(store, authority.get());
    if (role_ == Role::kAccepts) SSL_CTX_add_client_CA(ssl, authority.get());
  }
  // As in Go, every listed certificate is trusted, also one that is not self-signed.
  X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
  return OkStatus();
}

Status Context::LoadRevocations(const FileContents& files) {
  if (settings_.crl_file.empty()) return OkStatus();
  const BioPtr reader = ReadFrom(files.crl);
  while (X509_CRL* one = PEM_read_bio_X509_CRL(reader.get(), nullptr, NoPassphrase, nullptr)) {
    revocations_.emplace_back(one);
  }
  if (revocations_.empty()) {  // etcd reads DER
    const auto* at = reinterpret_cast<const unsigned char*>(files.crl.data());
    X509_CRL* one = d2i_X509_CRL(nullptr, &at, static_cast<long>(files.crl.size()));
    if (one != nullptr) revocations_.emplace_back(one);
  }
  ERR_clear_error();
  if (!revocations_.empty()) return OkStatus();
  return Invalid(settings_.CrlFlag() + ": " + settings_.crl_file +
                 " holds no revocation list in PEM or DER format");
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
  X509_VERIFY_PARAM* rules = SSL_get0_param(session.get());
  if (IsIpAddress(host)) {
    X509_VERIFY_PARAM_set1_ip_asc(rules, host.c_str());
  } else {
    SSL_set_tlsext_host_name(session.get(), host.c_str());
    X509_VERIFY_PARAM_set_hostflags(rules, kHostRules);
    X509_VERIFY_PARAM_set1_host(rules, host.data(), host.size());
  }
  return session;
}

bool Context::StillValid(SSL* session, Refusal* refusal) const {
  if (SSL_session_reused(session) == 0) return true;
  X509* certificate = SSL_get0_peer_certificate(session);
  if (certificate == nullptr || X509_cmp_time(X509_get0_notAfter(certificate), nullptr) > 0) {
    return true;
  }
  *refusal = {SubjectOf(certificate), "certificate has expired", settings_.Flag("trusted-ca-file")};
  return false;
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
  if (certificate == nullptr) return "";
  const BioPtr text(BIO_new(BIO_s_mem()));
  const int size = X509_NAME_print_ex(text.get(), X509_get_subject_name(certificate), 0,
                                      XN_FLAG_RFC2253 & ~ASN1_STRFLGS_ESC_MSB);
  return size > 0 ? TextIn(text) : "";
}

Refusal Context::NoneGiven() const {
  return {"", "none was given",
          settings_.Flag(settings_.ca_file.empty() ? "client-cert-auth" : "trusted-ca-file")};
}

int Context::OnVerify(int ok, X509_STORE_CTX* store) {
  const auto* session =
      static_cast<SSL*>(X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto* refusal = static_cast<Refusal*>(SSL_get_app_data(session));
  const auto& context =
      *static_cast<const Context*>(SSL_CTX_get_app_data(SSL_get_SSL_CTX(session)));
  X509* certificate = X509_STORE_CTX_get_current_cert(store);
  if (ok == 0 && !MUTATION("certificate-without-its-ca")) {
    const int error = X509_STORE_CTX_get_error(store);
    refusal->subject = certificate != nullptr ? SubjectOf(certificate) : "";
    refusal->reason = X509_verify_cert_error_string(error);
    const bool address =
        error == X509_V_ERR_HOSTNAME_MISMATCH || error == X509_V_ERR_IP_ADDRESS_MISMATCH;
    refusal->flag = address ? "--initial-advertise-peer-urls"  // of the other member
                            : context.settings_.Flag("trusted-ca-file");
    return 0;
  }
  if (context.Allows(certificate, X509_STORE_CTX_get_error_depth(store) == 0, refusal)) return 1;
  X509_STORE_CTX_set_error(store, X509_V_ERR_APPLICATION_VERIFICATION);
  return 0;
}

bool Context::Allows(X509* certificate, bool leaf, Refusal* refusal) const {
  const auto refuse = [&](std::string reason, std::string flag) {
    *refusal = {SubjectOf(certificate), std::move(reason), std::move(flag)};
    return false;
  };
  // As in etcd, the serial number alone decides. A root is left out: it often has the number of a
  // certificate that it has signed.
  const bool root = !leaf && (X509_get_extension_flags(certificate) & EXFLAG_SS) != 0;
  for (const RevocationListPtr& list : revocations_) {
    if (root) break;
    X509_REVOKED* entry = nullptr;
    if (X509_CRL_get0_by_serial(list.get(), &entry, X509_get_serialNumber(certificate)) == 1) {
      return refuse("certificate is revoked", settings_.CrlFlag());
    }
  }
  if (!leaf) return true;
  const std::vector<std::string>& names = settings_.allowed_common_names;
  if (!names.empty() && std::ranges::find(names, CommonNameOf(certificate)) == names.end()) {
    return refuse("its common name is not allowed", "--peer-cert-allowed-cn");
  }
  const std::vector<std::string>& hosts = settings_.allowed_host_names;
  if (!hosts.empty() && std::ranges::none_of(hosts, [&](const std::string& host) {
        return IsFor(certificate, host);
      })) {
    return refuse("it is for none of the allowed host names", settings_.HostNamesFlag());
  }
  return true;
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
