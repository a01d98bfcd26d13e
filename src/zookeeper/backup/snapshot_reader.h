// Reads a snapshot file of Cairn or of ZooKeeper from front to back. Only its ACLs stay in memory.
#pragma once

#include <absl/functional/function_ref.h>

#include <string_view>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/zookeeper/wire/protocol.h"

namespace cairn::zookeeper {

struct SnapshotNode {
  std::string_view path;
  Data data;
  std::string_view acl;  // a vector<ACL>
  // As if all children had been deleted. See stored_owner.h for its ephemeral_owner.
  Stat stat;
};

// Visits all nodes but the ephemeral ones, parents first, until `visit` fails. Returns the highest
// zxid in the file. The checksum comes last, so a damaged node may be visited before the error.
// DataLoss: the file is damaged, or is not a snapshot.
Result<int64_t> ReadSnapshot(env::File& file, absl::FunctionRef<Status(const SnapshotNode&)> visit);

}  // namespace cairn::zookeeper
