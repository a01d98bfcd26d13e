// Copies the tree of a running ZooKeeper into Cairn, as a client of both
// (docs/operating/migration.md#moving-from-zookeeper).
//
// The import has no state of its own. Each run begins by comparing both trees, so it may be killed
// at any time. The target refuses the writes of all other clients until a run has finished.
#pragma once

#include <functional>
#include <string>

#include "src/base/status.h"
#include "src/services/zookeeper/backup/saved_tree.h"
#include "src/services/zookeeper/import/side.h"

namespace cairn::zookeeper {

struct ImportOptions {
  Client::Options source, target;
  // False: follows the source until something fails. True: ends once both trees are equal.
  bool finish = false;
  size_t max_changed_paths = 1'000'000;  // beyond this, it forgets them and compares the trees
  std::function<void(const std::string& line)> say;
};

// Errors say what to do.
Status Import(const env::Env& env, const importing::RunTurn& turn, const ImportOptions& options);
// Copies the nodes of a backup instead, and always finishes. A damaged file changes nothing.
Status ImportSnapshot(const env::Env& env, const importing::RunTurn& turn, const SavedPlace& place,
                      const ImportOptions& options);

}  // namespace cairn::zookeeper
