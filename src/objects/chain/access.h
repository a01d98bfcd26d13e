// Who may make which call on the data port. One table in access.cc decides.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/objects/chain/port.h"

namespace cairn::objects {

// A call, or what it carries. All layers of a call must be allowed.
struct Deed {
  enum Layer : uint8_t { kFrame, kCommand, kLedger, kQuery, kInspection, kPermit, kCatalog };
  // The numbers of the layer kCatalog.
  enum Catalog : uint8_t { kSlices, kForClient, kLifecycle, kAsOperator };

  Deed(Layer its_layer, auto value) : layer(its_layer), number(static_cast<uint32_t>(value)) {}

  Layer layer;
  uint32_t number;
};

// kOwn: only for what is the caller's. Whoever serves the call must check that.
enum class Access : uint8_t { kNo, kOwn, kYes };

// Members may do all. Without a row, nobody else may.
Access AccessOf(const Peer& peer, Deed deed);
// Writes the audit log's line, and returns PermissionDenied.
Status Deny(const Peer& peer, Deed deed);
// "a worker"
std::string_view NameOfKind(PeerKind kind);

}  // namespace cairn::objects
