// Reads a snapshot file of Cairn or of ZooKeeper from front to back. Only its ACLs stay in memory.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/services/zookeeper/wire/protocol.h"
#include "src/services/zookeeper/wire/stored_owner.h"

namespace cairn::zookeeper {

// Whether a stored owner makes its node ephemeral.
inline bool IsSession(int64_t owner) { return owner != 0 && !TtlOfOwner(owner); }

struct SnapshotNode {
  std::string_view path;
  Data data;
  // A vector<ACL>. Empty if the file lacks it: ZooKeeper writes the ACLs first, and clients may
  // bring in another one meanwhile.
  std::string_view acl;
  // Its cversion counts only the creations of children. See stored_owner.h for its ephemeral_owner.
  Stat stat;

  bool ephemeral() const { return IsSession(stat.ephemeral_owner); }
};

// One pass over the nodes of a saved tree.
class NodeSource {
 public:
  virtual ~NodeSource() = default;
  // Returns all nodes, parents first, and then null. Each is valid until the next call.
  virtual Result<const SnapshotNode*> Next() = 0;
  // The highest zxid that the tree has seen, once Next has returned null.
  virtual int64_t zxid() const = 0;
};

class SnapshotInput;

class SnapshotReader final : public NodeSource {
 public:
  // `file` must outlive the reader. It may be compressed.
  explicit SnapshotReader(env::File& file);
  ~SnapshotReader() override;

  // The checksum comes last, so a damaged node may come before the error.
  // DataLoss: the file is damaged, or is not a snapshot.
  Result<const SnapshotNode*> Next() override;
  int64_t zxid() const override { return zxid_; }

 private:
  const std::unique_ptr<SnapshotInput> in_;
  std::map<int64_t, std::string> acls_;  // empty until the head of the file is read
  SnapshotNode node_;
  int64_t zxid_ = 0;
};

}  // namespace cairn::zookeeper
