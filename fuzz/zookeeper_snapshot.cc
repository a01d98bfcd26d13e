// The target zookeeper_snapshot: a byte that chooses the trailer, then a snapshot file up to the end
// of its nodes. The target adds the trailer with its checksums.
#include "fuzz/machine.h"
#include "fuzz/target.h"
#include "src/zookeeper/backup/snapshot_format.h"
#include "src/zookeeper/backup/snapshot_reader.h"
#include "src/zookeeper/tree/path.h"
#include "src/zookeeper/wire/stored_owner.h"

namespace cairn::zookeeper::snapshot_target {

constexpr uint8_t kSeal = 1, kDigest = 2, kZxid = 4;

struct KeptNode {
  std::string path;
  std::optional<std::string> data;
  std::string acl;
  Stat stat;
  friend bool operator==(const KeptNode&, const KeptNode&) = default;
};

// SnapshotWriter needs a store, which takes no invalid nodes.
std::string Written(const std::vector<KeptNode>& nodes, int sessions = 0) {
  std::string bytes(snapshot_format::kMagic);
  JuteWriter to(&bytes);
  to.Long(-1);
  for (to.Int(sessions); sessions > 0; --sessions) {
    to.Long(sessions);
    to.Int(4000);
  }
  to.Count(nodes.size());
  int64_t number = 0;
  for (const KeptNode& node : nodes) {
    to.Long(++number);
    to.Bytes(node.acl);
  }
  number = 0;
  for (const auto& [path, data, acl, stat] : nodes) {
    to.String(path == kRootPath ? "" : path);
    to.Buffer(data);
    for (const int64_t n : {++number, stat.czxid, stat.mzxid, stat.ctime, stat.mtime}) to.Long(n);
    for (const int32_t n : {stat.version, stat.cversion / 2, stat.aversion}) to.Int(n);
    for (const int64_t n : {stat.ephemeral_owner, stat.pzxid}) to.Long(n);
  }
  to.String(snapshot_format::kEnd);
  return bytes;
}

std::string WithTrailer(std::string bytes, uint8_t parts) {
  JuteWriter to(&bytes);
  for (const uint8_t part : {kSeal, kDigest, kZxid}) {
    if ((parts & part) == 0) continue;
    if (part != kSeal) to.Long(9);
    if (part == kDigest) {
      to.Int(snapshot_format::kDigestVersion);
      to.Long(0);
    }
    snapshot_format::Adler32 checksum;
    checksum.Add(bytes);
    to.Long(checksum.value());
    to.String(snapshot_format::kEnd);
  }
  return bytes;
}

// Nothing if the file is damaged.
std::optional<std::vector<KeptNode>> NodesOf(std::string_view bytes) {
  fuzz::Machine machine;
  const auto file = machine.WriteFile("/snapshot", bytes);
  SnapshotReader reader(*file);
  for (std::vector<KeptNode> nodes;;) {
    const Result<const SnapshotNode*> next = reader.Next();
    if (!next.ok()) {
      CHECK(next.status().code() == StatusCode::kDataLoss);
      return std::nullopt;
    }
    if (*next == nullptr) return nodes;
    const SnapshotNode& node = **next;
    CHECK(node.stat.ephemeral_owner == 0 || TtlOfOwner(node.stat.ephemeral_owner));
    CHECK_GE(reader.zxid(), node.stat.mzxid);
    nodes.push_back({std::string(node.path), std::optional<std::string>(node.data),
                     std::string(node.acl), node.stat});
  }
}

void Read(std::string_view input) {
  const uint8_t parts = fuzz::TakeByte(input);
  const auto nodes = NodesOf(WithTrailer(std::string(input), parts));
  if (nodes) CHECK(NodesOf(WithTrailer(Written(*nodes), kSeal)) == nodes);
}

std::vector<std::string> Seeds() {
  const std::string open(kOpenAcl);
  const std::vector<KeptNode> nodes = {
      {"/", std::nullopt, open, {}},
      {"/a", "data", open, {.mzxid = 5, .cversion = 2, .ephemeral_owner = OwnerOfTtl(100)}}};
  CHECK(NodesOf(WithTrailer(Written(nodes), kSeal | kDigest | kZxid)) == nodes);
  return {fuzz::WithByte(kSeal | kDigest | kZxid, Written(nodes)),
          fuzz::WithByte(kSeal, Written({{"/e", "", open, {.ephemeral_owner = 1}}}, 1))};
}

const bool kAdded = fuzz::AddTarget("zookeeper_snapshot", {Read, Seeds});

}  // namespace cairn::zookeeper::snapshot_target
