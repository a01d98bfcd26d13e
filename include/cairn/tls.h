// TLS between ready nodes. Link cairn::raft_tls for it (docs/using/library.md#tls).
#pragma once

#include <memory>
#include <string>

#include "cairn/node.h"

namespace cairn {

// Paths of PEM files. Node::Start reads them, and a node notices when they are replaced.
struct TlsFiles {
  std::string cert_file = {};  // for the host of this node's address, as a server and as a client
  std::string key_file = {};
  std::string trusted_ca_file = {};  // whoever has a certificate from it may act as any node
};

// For NodeOptions::tls.
std::shared_ptr<const Tls> MakeTls(TlsFiles files);

}  // namespace cairn
