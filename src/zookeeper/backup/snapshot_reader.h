// Reads a snapshot file of Cairn or of ZooKeeper from front to back. Only its ACLs stay in memory.
#pragma once

#include <map>
#include <memory>
#include <string>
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

class SnapshotInput;

class SnapshotReader {
 public:
  // `file` must outlive the reader.
  explicit SnapshotReader(env::File& file);
  ~SnapshotReader();

  // Returns all nodes but the ephemeral ones, parents first, and then null. Each is valid until the
  // next call. The checksum comes last, so a damaged node may come before the error.
  // DataLoss: the file is damaged, or is not a snapshot.
  Result<const SnapshotNode*> Next();
  // The highest zxid in the file, once Next has returned null.
  int64_t zxid() const { return zxid_; }

 private:
  const std::unique_ptr<SnapshotInput> in_;
  std::map<int64_t, std::string> acls_;  // empty until the head of the file is read
  SnapshotNode node_;
  int64_t zxid_ = 0;
};

}  // namespace cairn::zookeeper
