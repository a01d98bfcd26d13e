// SnapshotWriter: the tree at one zxid as a snapshot file, in small steps. Writes and compactions
// may go on between them. Sessions and their ephemeral nodes are left out.
//
// It reads the nodes twice, because the file lists all ACLs first.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "src/services/zookeeper/backup/snapshot_format.h"
#include "src/services/zookeeper/tree/records.h"

namespace cairn::zookeeper {

class SnapshotWriter {
 public:
  // `zxid` is that of the store's newest revision. The store must outlive the writer.
  SnapshotWriter(mvcc::Store& store, int64_t zxid);

  // Returns the next bytes of the file, perhaps none. ResourceExhausted: the table of ACLs takes
  // too much memory. All other errors come from the store's files.
  Result<std::string> Step();
  bool done() const { return stage_ == Stage::kDone; }

 private:
  enum class Stage : uint8_t { kFindAcls, kAcls, kNodes, kDone };
  struct Found {
    std::string path, acl;
    std::optional<std::string> data;
    Node node;
  };
  using AclNumbers = std::map<std::string, int64_t>;

  // A walk finds each parent before its children.
  void BeginWalk();
  Status Walk();

  Status FindAcls(JuteWriter to);
  void WriteAcl(JuteWriter to);
  Status WriteNode(JuteWriter to);
  Status ReadCounters(Found& found);
  std::string Trailer();

  const int64_t zxid_;
  // Single keys are read by a scan too, because only scans outlast a compaction.
  const std::unique_ptr<mvcc::RangeScan> nodes_, counters_;
  Stage stage_ = Stage::kFindAcls;
  bool at_root_ = true, walking_ = true;
  std::deque<Found> found_;
  AclNumbers acls_;
  size_t acl_bytes_ = 0;
  AclNumbers::const_iterator next_acl_;
  snapshot_format::Adler32 checksum_;
};

}  // namespace cairn::zookeeper
