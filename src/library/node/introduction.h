// Introduction: what a node answers to anybody who asks at its port.
// docs/reference/formats/disk.md#ready-node has the bytes.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "src/library/node/roster.h"

namespace cairn::node {

struct Introduction {
  NodeId sender;
  // It has seen a term, or asks to rejoin.
  bool begun = false;
  // Of its group, or else of the group that it would found, with the shared id.
  Charter charter;
  bool has_group = false;
  // See OwnId. 0: none yet.
  ClusterId proposed_id = {};
  // The address that the sender announces in its calls. Empty if it has no group.
  std::string address = {};
  bool rejoining = false;

  std::string Encode() const;
  // nullopt: these are the bytes of another program, or of version 0.2.
  static std::optional<Introduction> Decode(std::string_view bytes);
};

}  // namespace cairn::node
