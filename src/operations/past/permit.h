// Permit: what one caller may read of one name today, and which store has that name now.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "src/base/fields.h"
#include "src/base/status.h"
#include "src/operations/past/name.h"

namespace cairn::member {
class StoreCopy;
}

namespace cairn::past {

// A user without the role root.
struct Viewer {
  std::string user{};
  uint64_t since = 0;   // as in auth::Caller
  bool closed = false;  // the cluster
  std::string peer{};
  bool tls = false;
};
void Fields(auto& io, Is<Viewer> auto& v) { io(v.user, v.since, v.closed, v.peer, v.tls); }

// A permission for a file system, or for a folder of it that may be a subtree.
struct FolderRight {
  std::string path{};
  bool squashed = false;
};
void Fields(auto& io, Is<FolderRight> auto& v) { io(v.path, v.squashed); }

struct Rights {
  bool bytes = false;
  bool children = false;
  uint64_t bucket = 0;                 // its id
  std::vector<FolderRight> folders{};  // the widest first
};
void Fields(auto& io, Is<Rights> auto& v) { io(v.bytes, v.children, v.bucket, v.folders); }

struct Permit {
  bool root = true;
  Rights rights{true, true};
  // A name may have passed to another owner. So only root reads the backups of other groups than these.
  std::vector<uint64_t> groups{};
  uint64_t live_group = 0;  // 0: there is no such store now, or its records are in shards
};

// Judges as the name's service does. `copy` is of the name's store, or for files of the default one.
// ZooKeeper's ACLs and the modes of files are left to the trees.
Result<Rights> RightsIn(member::StoreCopy& copy, const Name& name, const Viewer& viewer);

Status Forbidden(const Name& name, const std::string& why = "");

}  // namespace cairn::past
