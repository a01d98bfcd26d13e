// KeySource: the access key of a link. It is a fixed one, or a temporary one that a server gives for
// the token in a file, as Kubernetes provides it to a pod.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "src/services/s3/link/http_link.h"

namespace cairn::s3 {

struct SigningCredentials {
  std::string id, secret;
  std::string token;  // may be empty
};

class KeySource {
 public:
  // Tries what Amazon's SDKs try, in their order: a fixed key, a web identity, a container's
  // endpoint. The last two are only for a foreign `store`. It reads no file, and does not connect.
  static Result<KeySource> Make(std::span<const std::string> variables, const client::WebUrl& store,
                                const GatewayLink::Options& options);

  // It renews a temporary key after half of its life, and keeps the old one while that fails.
  // Unavailable: try again.
  Result<SigningCredentials> Get(HttpLink& http);
  // The store has refused the key. Returns whether Get may find another.
  bool MaybeForget();
  // Of temporary keys.
  const std::optional<client::WebUrl>& issuer() const { return issuer_; }

 private:
  Status UseWebIdentity(std::span<const std::string> variables, const client::WebUrl& store);
  Status UseContainer(std::span<const std::string> variables);
  Result<ClientAnswer> Ask(HttpLink& http) const;
  Status Renew(HttpLink& http);

  std::optional<client::WebUrl> issuer_;
  std::optional<Proxy> proxy_;
  std::string token_file_, token_;  // at most one counts
  std::string form_;                // STS's request up to the token; empty: a container's
  std::optional<SigningCredentials> key_;
  env::Time renew_at_;  // by BootTime
};

}  // namespace cairn::s3
