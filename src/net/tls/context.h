// Context: the certificates and rules for one direction of one network, as the files were when it
// was made. Connections keep the one that they began with. Several loops may use it at once.
#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/net/tls/admitted.h"
#include "src/net/tls/authorities.h"
#include "src/net/tls/key_lists.h"
#include "src/net/tls/openssl.h"
#include "src/net/tls/settings.h"
#include "src/net/tls/subject.h"

namespace cairn::tls {

enum class Role : uint8_t { kAccepts, kDials };

// The contents of the files that Settings names. Empty for those that it does not name.
struct FileContents {
  std::string cert, key;
  std::string client_cert, client_key;
  std::string ca, crl;
  KeyIds revoked = {}, kept = {};
  // This list grows without a new context, which would end the resumption of all sessions.
  std::shared_ptr<AdmittedHolders> admitted = nullptr;
  uint64_t admitted_cuts = 0;
  friend bool operator==(const FileContents&, const FileContents&) = default;
};

// Why a certificate of the other side was refused.
struct Refusal {
  std::string subject;
  std::string reason;
  std::string flag;  // the one that decides
  bool by_dates = false;
};

class Context {
 public:
  // InvalidArgument: the message names the flag and the file. `system` has the system's
  // authorities, and must outlive the context.
  static Result<std::shared_ptr<const Context>> Make(const Settings& settings,
                                                     const FileContents& files, Role role,
                                                     uint64_t trust, env::FileSystem& system);
  Context(const Context&) = delete;
  Context& operator=(const Context&) = delete;

  // A new session. If it refuses the other side's certificate, `refusal` tells why. `host` is whom
  // a dialling side wants to reach.
  SslPtr NewSession(Refusal* refusal, const std::string& host = "") const;
  // A resumed session repeats no check. Certificates that have expired since are refused here.
  bool StillValid(SSL* session, Refusal* refusal) const;
  // Rises with each change of the authorities, of a list of revocations or of the kept keys, and
  // when somebody is no longer admitted.
  uint64_t trust() const { return trust_; }
  // For an open session of an earlier context. Dates do not count, because they end no connection.
  // A resumed session has kept only the leaf, so it fails if it needs an intermediate certificate.
  bool StillTrusts(const SSL* session, Refusal* refusal) const;
  // Why a handshake would refuse this chain, whatever its dates. `host` is as for NewSession.
  std::optional<Refusal> WouldRefuse(std::span<X509* const> sent, const std::string& host) const;
  // The common name of the other side's certificate, which is the user of its calls. Empty without
  // Settings::client_cert_auth.
  static std::string CommonName(const SSL* session);
  // Its whole subject as Java writes it, likewise.
  static std::string Subject(const SSL* session);
  // For a client that shows no certificate.
  Refusal NoneGiven() const;

 private:
  Context(const Settings& settings, Role role, uint64_t trust)
      : settings_(settings), role_(role), trust_(trust) {}
  // The other side's certificate if it names a user, or null.
  static const X509* UsersCertificate(const SSL* session);
  Status Limit();
  Status LoadCertificate(const FileContents& files);
  Status LoadAuthorities(const FileContents& files, env::FileSystem& system);
  Status LoadRevocations(const FileContents& files);

  static int OnSecurityQuestion(const SSL* session, const SSL_CTX* ssl, int question, int bits,
                                int algorithm, void* subject, void* context);
  // Replaces OpenSSL's check of the other side's certificates.
  static int OnCertificates(X509_STORE_CTX* store, void* context);
  static int OnProtocols(SSL*, const unsigned char** chosen, unsigned char* length,
                         const unsigned char* offered, unsigned offered_length, void* context);
  // X509_V_OK, or the error that chooses the alert. In that case it fills in `refusal`.
  int Judge(std::span<X509* const> sent, const std::string& host, bool checks_dates,
            Refusal* refusal) const;
  // The part of that which the files decide.
  int JudgeChain(std::span<X509* const> sent, bool checks_dates, Refusal* refusal) const;

  const Settings settings_;
  const Role role_;
  const uint64_t trust_;
  KeyIds revoked_, kept_;
  std::shared_ptr<AdmittedHolders> admitted_;  // null on the side that dials
  SslContextPtr ssl_;
  decltype(&OnSecurityQuestion) usual_security_ = nullptr;
  mutable std::mutex judging_;       // guards the next two
  mutable Authorities authorities_;  // those of the system are read late
  std::vector<RevocationListPtr> revocations_;
  std::string protocols_;  // as ALPN encodes them
};

}  // namespace cairn::tls
