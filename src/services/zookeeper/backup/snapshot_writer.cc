#include "src/services/zookeeper/backup/snapshot_writer.h"

#include <utility>

#include "src/services/zookeeper/tree/path.h"
#include "src/services/zookeeper/wire/stored_owner.h"

namespace cairn::zookeeper {
namespace {

constexpr size_t kWalkKeys = 64, kWalkBytes = 64 << 10;
constexpr size_t kMaxAclTableBytes = 128 << 20, kBytesBesideAcl = 80;

}  // namespace

// A scan of the newest revision cannot be refused.
SnapshotWriter::SnapshotWriter(mvcc::Store& store, int64_t zxid)
    : zxid_(zxid), nodes_(store.Scan({}).value()), counters_(store.Scan({}).value()) {
  BeginWalk();
}

Result<std::string> SnapshotWriter::Step() {
  std::string bytes;
  const JuteWriter to(&bytes);
  Status status;
  if (found_.empty() && walking_) {
    status = Walk();
  } else if (stage_ == Stage::kFindAcls) {
    status = FindAcls(to);
  } else if (stage_ == Stage::kAcls) {
    WriteAcl(to);
  } else if (!found_.empty()) {
    status = WriteNode(to);
  } else {
    stage_ = Stage::kDone;
    return Trailer();
  }
  if (!status.ok()) return status;
  checksum_.Add(bytes);
  return bytes;
}

void SnapshotWriter::BeginWalk() {
  at_root_ = walking_ = true;
  std::string key;
  nodes_->Restart({.keys = {NodeKey(kRootPath, &key), {}}});
}

Status SnapshotWriter::Walk() {
  bool sound = true;
  const Result<bool> more = nodes_->Step(kWalkKeys, kWalkBytes, [&](const mvcc::KeyValue& stored) {
    NodeRecord record;
    sound = sound && Decode(stored, &record);
    if (!sound || record.node.owner != 0) return;
    found_.push_back({at_root_ ? std::string(kRootPath) : PathOfNodeKey(stored.key),
                      std::string(record.acl), std::optional<std::string>(record.data),
                      record.node});
  });
  if (!sound) return DamagedRecord();
  if (!more.ok() || *more) return more.status();
  walking_ = std::exchange(at_root_, false);
  // These keys begin with the path of the parent, so parents come first.
  const std::array<KeySpan, 2> below = DescendantKeys(kRootPath);
  if (walking_) nodes_->Restart({.keys = {below[0].from, below[1].to}});
  return OkStatus();
}

Status SnapshotWriter::FindAcls(JuteWriter to) {
  for (const Found& found : found_) {
    if (found.acl.empty() || !acls_.try_emplace(found.acl, std::ssize(acls_) + 1).second) continue;
    acl_bytes_ += found.acl.size() + kBytesBesideAcl;
  }
  found_.clear();
  if (acl_bytes_ > kMaxAclTableBytes) {
    return {StatusCode::kResourceExhausted, "the tree has too many different ACLs for a snapshot"};
  }
  if (walking_) return OkStatus();
  to.Bytes(snapshot_format::kMagic);
  to.Long(-1);  // the id of the database, which nobody uses
  to.Count(0);  // sessions
  to.Count(acls_.size());
  next_acl_ = acls_.begin();
  stage_ = Stage::kAcls;
  return OkStatus();
}

void SnapshotWriter::WriteAcl(JuteWriter to) {
  if (next_acl_ == acls_.end()) {
    stage_ = Stage::kNodes;
    return BeginWalk();
  }
  to.Long(next_acl_->second);
  to.Bytes(next_acl_->first);
  ++next_acl_;
}

Status SnapshotWriter::WriteNode(JuteWriter to) {
  Found& found = found_.front();
  if (Status s = ReadCounters(found); !s.ok()) return s;
  const Node& node = found.node;
  if (found.path == kConfigPath) found.data = "";  // it would send clients to the old members
  to.String(found.path == kRootPath ? std::string_view() : found.path);
  to.Buffer(found.data);
  to.Long(found.acl.empty() ? snapshot_format::kOpenAclNumber : acls_.at(found.acl));
  for (const int64_t n : {node.czxid, node.mzxid, node.ctime, node.mtime}) to.Long(n);
  for (const uint32_t n : {node.version, node.counters.created, node.aversion}) to.Count(n);
  to.Long(node.swept ? OwnerOfTtl(node.ttl_ms) : 0);
  to.Long(node.ToStat().pzxid);
  found_.pop_front();
  return OkStatus();
}

Status SnapshotWriter::ReadCounters(Found& found) {
  if (!found.node.counted) return OkStatus();
  std::string key;
  counters_->Restart({.keys = {CountersKey(found.path, &key), {}}});
  bool read = false;
  const auto take = [&](const mvcc::KeyValue& stored) {
    read = Decode(stored, &found.node.counters);
  };
  while (!read) {
    const Result<bool> more = counters_->Step(kWalkKeys, kWalkBytes, take);
    if (!more.ok()) return more.status();
    if (!*more && !read) return DamagedRecord();
  }
  return OkStatus();
}

std::string SnapshotWriter::Trailer() {
  std::string bytes;
  JuteWriter to(&bytes);
  const auto seal = [&] {
    snapshot_format::Adler32 all = checksum_;
    all.Add(bytes);
    to.Long(all.value());
    to.String(snapshot_format::kEnd);
  };
  to.String(snapshot_format::kEnd);
  seal();
  // The zxid 0 tells ZooKeeper that there is no digest to compare.
  to.Long(0);
  to.Int(snapshot_format::kDigestVersion);
  to.Long(0);
  seal();
  to.Long(zxid_);
  seal();
  return bytes;
}

}  // namespace cairn::zookeeper
