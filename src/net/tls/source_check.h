// SourceCheck: whether a member connects from an address that its certificate is for. The rules
// are etcd's. A certificate fits if it names no host at all, or the address, or a host that has the
// address. The address's own names count too, also for "*.example".
#pragma once

#include <absl/functional/any_invocable.h>

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/env/executor.h"
#include "src/net/tls/network.h"
#include "src/net/tls/openssl.h"

namespace cairn::tls {

inline constexpr char kSourceFlag[] = "--peer-skip-client-san-verification";

// A member serves with the certificate with which it dials, unless it has a second one. So one that no
// server could use is a client's. etcd admits it, and with it each client of a shared CA.
bool IsMereClient(const Settings& settings, const X509* certificate);
inline constexpr char kMereClient[] =
    "it is a client's, because it names no host or lacks serverAuth; if it is a member's, name it "
    "in --peer-cert-allowed-cn";

class SourceCheck {
 public:
  using Done = absl::AnyInvocable<void(bool fits)>;

  SourceCheck(env::Executor& executor, const Resolver& resolver)
      : executor_(executor), resolver_(resolver) {}

  // `done` runs inside this call if no name server is needed. It never runs after destruction.
  void Check(const X509* certificate, const std::string& address, Done done);

 private:
  // An address, and the host names of a certificate.
  using Question = std::pair<std::string, std::vector<std::string>>;

  env::Executor& executor_;
  const Resolver resolver_;
  // A member dials again and again while the name server is slow. All attempts share one lookup.
  std::map<Question, std::vector<Done>> waiting_;
  std::unique_ptr<env::Worker> worker_;
};

}  // namespace cairn::tls
