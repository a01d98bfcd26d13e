// The target zookeeper_snapshot: a byte that chooses the trailer, then a snapshot file up to the
// end of its nodes. The target adds the trailer with its checksums.
//
// The target zookeeper_log: a byte of settings, then transactions with their lengths. The target
// makes a log of them, which ends with the remaining bytes, and replays it.
#include <snappy-c.h>
#include <zlib.h>

#include <set>

#include "fuzz/machine.h"
#include "fuzz/target.h"
#include "src/services/zookeeper/backup/files_harness.h"
#include "src/services/zookeeper/backup/saved_tree.h"
#include "src/services/zookeeper/tree/path.h"

namespace cairn::zookeeper::files_target {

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
    for (const int32_t n : {stat.version, stat.cversion, stat.aversion}) to.Int(n);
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
    to.Long(logged::ChecksumOf(bytes));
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
    CHECK(node.path.starts_with('/'));
    CHECK_GE(reader.zxid(), node.stat.mzxid);
    nodes.push_back({std::string(node.path), std::optional<std::string>(node.data),
                     std::string(node.acl.empty() ? kOpenAcl : node.acl), node.stat});
  }
}

void ReadSnapshot(std::string_view input) {
  const uint8_t parts = fuzz::TakeByte(input);
  const auto nodes = NodesOf(WithTrailer(std::string(input), parts));
  if (nodes) CHECK(NodesOf(WithTrailer(Written(*nodes), kSeal)) == nodes);
}

std::string WithGzip(std::string bytes) {
  std::string packed(2 * bytes.size(), '\0');
  z_stream stream{};
  stream.next_in = reinterpret_cast<Bytef*>(bytes.data());
  stream.avail_in = static_cast<uInt>(bytes.size());
  stream.next_out = reinterpret_cast<Bytef*>(packed.data());
  stream.avail_out = static_cast<uInt>(packed.size());
  CHECK(deflateInit2(&stream, 1, Z_DEFLATED, MAX_WBITS + 16, 8, Z_DEFAULT_STRATEGY) == Z_OK);
  CHECK(deflate(&stream, Z_FINISH) == Z_STREAM_END && deflateEnd(&stream) == Z_OK);
  return packed.substr(0, stream.total_out);
}

std::string WithSnappy(const std::string& bytes) {
  size_t size = snappy_max_compressed_length(bytes.size());
  std::string block(size, '\0');
  CHECK(snappy_compress(bytes.data(), bytes.size(), block.data(), &size) == SNAPPY_OK);
  return std::string("\x82SNAPPY\0", 8) + logged::Jute(1, 1, block.substr(0, size));
}

std::vector<KeptNode> SampleNodes() {
  const std::string open(kOpenAcl);
  return {{"/", std::nullopt, open, {.cversion = 2}},
          {"/e", "", open, {.ephemeral_owner = 1}},
          {"/t", "data", open, {.mzxid = 1, .ephemeral_owner = OwnerOfTtl(100)}}};
}

std::vector<std::string> SnapshotSeeds() {
  const std::string file = WithTrailer(Written(SampleNodes()), kSeal | kDigest | kZxid);
  for (const std::string& form : {file, WithGzip(file), WithSnappy(file)}) {
    CHECK(NodesOf(form) == SampleNodes());
  }
  return {fuzz::WithByte(kSeal | kDigest | kZxid, Written(SampleNodes())),
          fuzz::WithByte(kSeal, Written({}, 1)), fuzz::WithByte(0, WithGzip(file)),
          fuzz::WithByte(0, WithSnappy(file))};
}

constexpr uint8_t kAfterSnapshot = 1, kUpToThird = 2;

std::string LogOf(std::string_view input) {
  std::string log(logged::kLogHeader);
  for (JuteReader in(input);; input = in.rest()) {
    const std::string_view record = in.String();
    if (!in.ok()) return log.append(input);
    log += logged::Jute(logged::ChecksumOf(record), record) + "B";
  }
}

// False if the files are refused. Otherwise each node comes once, and after its parent.
bool Replays(std::string_view input) {
  const uint8_t settings = fuzz::TakeByte(input);
  fuzz::Machine machine;
  CHECK(machine.env().files.CreateDirectories("/data").ok());
  machine.WriteFile("/data/log.1", LogOf(input));
  if ((settings & kAfterSnapshot) != 0) {
    machine.WriteFile("/data/snapshot.0", WithTrailer(Written(SampleNodes()), kSeal));
  }
  SavedPlace place{"/data"};
  if ((settings & kUpToThird) != 0) place.last_zxid = 3;
  const auto tree = SavedTree::Open(machine.env().files, place, [](const std::string&) {});
  if (!tree.ok()) return false;
  const std::unique_ptr<NodeSource> pass = (*tree)->NewPass();
  std::set<std::string> seen;
  while (const SnapshotNode* const node = pass->Next().value()) {
    CHECK(seen.emplace(node->path).second, std::string(node->path));
    CHECK(seen.contains(std::string(ParentOf(node->path))), std::string(node->path));
  }
  return true;
}

void ReadLog(std::string_view input) { Replays(input); }

std::vector<std::string> LogSeeds() {
  using namespace logged;
  const AclBytes open{kOpenAcl};
  const std::string digest = Jute(snapshot_format::kDigestVersion, int64_t{7});
  const std::vector<std::vector<Part>> histories = {
      {Create("/a", "one", 3), {Op::kSetData, Jute("/a", "two", 1) + digest}},
      {Multi({Create("/a", {}, 3), Create("/a/b", "", 1, true), {Op::kCheck, Jute("/", 0)}}),
       {Op::kSetAcl, Jute("/a", open, 1)},
       {Op::kCloseSession, ""}},
      {{Op::kCreateTtl, Jute("/a", "", open, 3, int64_t{100})},
       {Op::kDelete, Jute("/a")},
       {Op::kError, Jute(-101)}}};
  std::vector<std::string> seeds;
  for (const std::vector<Part>& history : histories) {
    std::string records;
    int64_t zxid = 0;
    for (const Part& part : history) {
      records += Frame(++zxid, part).substr(sizeof(int64_t));
      records.pop_back();  // the end mark
    }
    for (const int settings : {0, 1}) {
      CHECK(Replays(seeds.emplace_back(fuzz::WithByte(settings, records))));
    }
  }
  return seeds;
}

const bool kAdded = fuzz::AddTarget("zookeeper_snapshot", {ReadSnapshot, SnapshotSeeds}) &&
                    fuzz::AddTarget("zookeeper_log", {ReadLog, LogSeeds});

}  // namespace cairn::zookeeper::files_target
