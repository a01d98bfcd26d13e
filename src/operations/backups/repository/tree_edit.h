// Makes a tree from an older one and some edits. It reads and writes only the nodes on the way to
// these, so the cost follows their number, and not the size of the tree.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "src/operations/backups/repository/tree.h"

namespace cairn::backup {

// No value: the key goes.
using TreeEdits = std::map<std::string, std::optional<std::string>>;

enum class EditMode : uint8_t {
  kShare,
  kRewrite,  // all nodes are new, so that a prune can remove the old packs
  kSalvage,  // the same, without the entries of nodes that cannot be read
};

// Rewriting costs no more than the edits since the last time have.
inline bool IsMostlyDead(const Tree& tree) { return tree.written > 2 * tree.bytes; }

// The result is durable. `pulse` runs before each node is read, and its error ends the work.
Result<Tree> EditTree(NewPacks& packs, BlobReader& blobs, const Tree& base, const TreeEdits& edits,
                      EditMode mode, absl::FunctionRef<Status()> pulse);

}  // namespace cairn::backup
