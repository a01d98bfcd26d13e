// Authentication: finds out who the client of one connection is. Its identities add up.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "src/env/executor.h"
#include "src/services/zookeeper/api/options.h"
#include "src/services/zookeeper/machine/rights.h"
#include "src/services/zookeeper/tree/caller.h"
#include "src/services/zookeeper/wire/jute.h"

namespace cairn::zookeeper {

// Only the session's client and the members know it.
std::string SessionPassword(std::string_view secret, int64_t session);

// The server's side of DIGEST-MD5 (RFC 2831), with the quality of protection "auth".
struct SaslLogin {
  std::string user;
  std::string proof;  // that the server knows the password too
};
std::string SaslChallenge(std::string_view nonce);
std::optional<SaslLogin> CheckSaslResponse(std::string_view response, std::string_view nonce,
                                           const Options& options);

// Whether "USER:PASSWORD" belongs to Options::super_digest.
bool IsSuperDigest(const Options& options, std::string_view credentials);

class Authentication {
 public:
  // `subject` is that of the client's verified certificate, or empty.
  Authentication(const Options& options, std::string_view host, std::string subject);

  const Caller& caller() const { return caller_; }
  void SetUser(auth::Caller user) { caller_.user = std::move(user); }
  // The user of the cluster that the client has proven, or nobody. A password comes by SetUser.
  auth::Caller ProvenUser(const Rights& rights, const std::string& common_name) const;
  bool lacks_required_login() const;

  // These two return false if the client has failed. The connection must then be closed.
  bool AddAuth(std::string_view scheme, std::string_view credentials);
  bool StepSasl(std::string_view token, env::Executor& executor, JuteWriter reply);

  // The reply to whoAmI.
  void Describe(JuteWriter reply) const;

 private:
  bool Has(std::string_view scheme) const;
  bool Add(Identity identity);

  const Options& options_;
  Caller caller_;
  bool proven_super_ = false;  // unlike Caller::super, not by Options::skip_acl
  std::string nonce_;          // of the open SASL challenge
};

}  // namespace cairn::zookeeper
