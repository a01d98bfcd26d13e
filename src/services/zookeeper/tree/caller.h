// Caller: who makes a request, as far as permissions are concerned.
#pragma once

#include <string>
#include <vector>

#include "src/store/auth/directory.h"

namespace cairn::zookeeper {

struct Identity {
  std::string scheme;  // "ip", "digest", "x509" or "sasl"
  std::string id;
  friend bool operator==(const Identity&, const Identity&) = default;
};

struct Caller {
  std::vector<Identity> identities{};
  bool super = false;  // passes every ACL
  // Matches every entry of the scheme sasl. Commands do not carry it: see api/sasl_super.h.
  bool any_sasl = false;
  auth::Caller user{};  // of the cluster; nobody unless that is closed
};

}  // namespace cairn::zookeeper
