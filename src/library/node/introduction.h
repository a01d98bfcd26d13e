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
  // See OwnId. 0: none yet. nullopt: the sender has version 0.2, which knows only shared ids.
  std::optional<ClusterId> proposed_id = ClusterId();
  // What the sender announces in its calls. Empty without a group, and in version 0.2.
  std::string address = {};
  bool rejoining = false;

  std::string Encode() const;
  // nullopt: these are the bytes of another program.
  static std::optional<Introduction> Decode(std::string_view bytes);
};

}  // namespace cairn::node
