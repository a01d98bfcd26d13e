// Data folders that a model of ZooKeeper writes. tests/integration has the real ZooKeeper.
#include "src/services/zookeeper/backup/saved_tree.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <snappy-c.h>
#include <stdlib.h>
#include <zlib.h>

#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "src/base/log.h"
#include "src/base/random.h"
#include "src/env/posix/file.h"
#include "src/services/zookeeper/backup/files_harness.h"
#include "src/services/zookeeper/tree/path.h"

namespace cairn::zookeeper::saved_tree_test {
namespace {

using logged::AclBytes;
using logged::Frame;
using logged::Jute;
using logged::Part;
using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

struct ModelNode {
  std::optional<std::string> data = "";
  std::string acl{kOpenAcl};
  Stat stat{};
  friend bool operator==(const ModelNode&, const ModelNode&) = default;
};
using Nodes = std::map<std::string, ModelNode>;

std::vector<std::string> ChildrenOf(const Nodes& nodes, const std::string& parent) {
  std::vector<std::string> children;
  for (const auto& [path, node] : nodes) {
    if (path != kRootPath && ParentOf(path) == parent) children.push_back(path);
  }
  return children;
}

// As ZooKeeper, it writes the ACLs first and then walks the tree, which `meanwhile` may change.
std::string Snapshot(
    const Nodes& nodes, const std::function<void()>& meanwhile = [] {}) {
  std::map<std::string, int64_t> acls;
  for (const auto& [path, node] : nodes) acls.try_emplace(node.acl, std::ssize(acls) + 1);
  std::string file = std::string(snapshot_format::kMagic) +
                     Jute(int64_t{-1}, int32_t{0}, static_cast<int32_t>(acls.size()));
  for (const auto& [acl, number] : acls) file += Jute(number, AclBytes{acl});
  for (std::vector<std::string> paths = {"/"}; !paths.empty();) {
    const std::string path = paths.back();
    paths.pop_back();
    meanwhile();
    if (!nodes.contains(path)) continue;
    const auto& [data, acl, s] = nodes.at(path);
    file += Jute(path == "/" ? "" : path, Data(data), acls.contains(acl) ? acls[acl] : int64_t{999},
                 s.czxid, s.mzxid, s.ctime, s.mtime, s.version, s.cversion, s.aversion,
                 s.ephemeral_owner, s.pzxid);
    for (const std::string& child : ChildrenOf(nodes, path)) paths.push_back(child);
  }
  file += Jute("/");
  return file + Jute(logged::ChecksumOf(file), "/");
}

// Makes random transactions on few paths, and logs them.
class Model {
 public:
  explicit Model(uint64_t seed) : random_(seed), lists_ephemerals_(seed % 2 == 0) {}

  void Step() {
    ++zxid;
    session_ = 1 + static_cast<int64_t>(random_.Below(3));
    Part part = random_.Chance(0.05) ? CloseSession() : random_.Chance(0.2) ? Multi() : Change();
    log += Frame(zxid, part, session_);
  }

  Nodes nodes = {{"/", {}}};
  int64_t zxid = 0;
  std::string log{logged::kLogHeader};

 private:
  Part Change() {
    std::string path;
    for (uint64_t n = 1 + random_.Below(3); n > 0; --n) path += random_.Chance(0.5) ? "/a" : "/a-";
    const auto parent = nodes.find(std::string(ParentOf(path)));
    if (parent == nodes.end() || IsSession(parent->second.stat.ephemeral_owner)) {
      return {Op::kCheck, Jute("/", int32_t{0})};
    }
    std::optional<std::string> data;
    if (random_.Chance(0.8)) data = std::string(random_.Below(3), 'd') + std::to_string(zxid);
    if (!nodes.contains(path)) return Create(path, data, parent->second.stat);
    ModelNode& node = nodes[path];
    if (random_.Chance(0.3) && ChildrenOf(nodes, path).empty()) {
      const Op op = node.stat.ephemeral_owner == kContainerOwner ? Op{20} : Op::kDelete;
      Remove(path);
      return {op, Jute(path)};
    }
    if (random_.Chance(0.3)) {
      node.acl = NewAcl();
      return {Op::kSetAcl, Jute(path, AclBytes{node.acl}, ++node.stat.aversion)};
    }
    node.data = data;
    node.stat.mzxid = node.stat.mtime = zxid;
    return {Op::kSetData, Jute(path, Data(data), ++node.stat.version)};
  }

  Part Create(const std::string& path, const std::optional<std::string>& data, Stat& parent) {
    ModelNode& node = nodes[path] = {data, NewAcl(), {zxid, zxid, zxid, zxid}};
    node.stat.pzxid = parent.pzxid = zxid;
    const int32_t cversion = ++parent.cversion;
    const std::string begin = Jute(path, Data(data), AclBytes{node.acl});
    int64_t& owner = node.stat.ephemeral_owner;
    switch (random_.Below(4)) {
      case 0:
        owner = kContainerOwner;
        return {Op::kCreateContainer, begin + Jute(cversion)};
      case 1:
        owner = OwnerOfTtl(500);
        return {Op::kCreateTtl, begin + Jute(cversion, int64_t{500})};
      case 2:
        owner = session_;
        return {Op::kCreate2, begin + Jute(true, cversion)};
      default:
        return {Op::kCreate, begin + Jute(false, cversion)};
    }
  }

  Part Multi() {
    const Nodes before = nodes;
    std::vector<Part> parts = {Change(), Change(), Change()};
    if (random_.Chance(0.3)) {
      parts.push_back({Op::kError, Jute(int32_t{-101})});
      nodes = before;
    }
    return logged::Multi(parts);
  }

  Part CloseSession() {
    std::string list;
    int32_t count = 0;
    for (const auto& [path, node] : Nodes(nodes)) {
      if (node.stat.ephemeral_owner != session_) continue;
      Remove(path);
      list += Jute(path);
      ++count;
    }
    return {Op::kCloseSession, lists_ephemerals_ ? Jute(count) + list : ""};
  }

  void Remove(const std::string& path) {
    nodes.at(std::string(ParentOf(path))).stat.pzxid = zxid;
    nodes.erase(path);
  }
  std::string NewAcl() { return Jute(int32_t{1}, kMayAll, "sasl", std::to_string(zxid)); }

  Random random_;
  const bool lists_ephemerals_;
  int64_t session_ = 0;
};

class SavedTreeTest : public testing::Test {
 protected:
  SavedTreeTest() {
    std::string pattern = testing::TempDir() + "/cairn-saved-XXXXXX";
    folder_ = ::mkdtemp(pattern.data());
  }
  ~SavedTreeTest() override { std::filesystem::remove_all(folder_); }

  void Write(const std::string& name, const std::string& bytes) {
    std::filesystem::create_directories(env::ParentOf(folder_ + "/" + name));
    std::ofstream(folder_ + "/" + name, std::ios::binary) << bytes;
  }

  // Each transaction creates a node with its zxid for a name.
  static std::string Log(int64_t first, int64_t last) {
    std::string log(logged::kLogHeader);
    for (int64_t zxid = first; zxid <= last; ++zxid) {
      log += Frame(zxid, logged::Create("/" + log::Hex(zxid), "data", static_cast<int32_t>(zxid)));
    }
    return log;
  }
  static std::string SnapshotAt(int64_t last) {
    Nodes nodes = {{"/", {}}};
    for (int64_t zxid = 1; zxid <= last; ++zxid) nodes["/" + log::Hex(zxid)].stat.mzxid = zxid;
    return Snapshot(nodes);
  }

  // Returns the names of all nodes, or the error.
  std::string Load(const std::string& name = "", std::optional<int64_t> last_zxid = {},
                   const std::string& log_folder = "") {
    said_.clear();
    nodes_.clear();
    const auto tree = SavedTree::Open(files_, {folder_ + "/" + name, log_folder, last_zxid},
                                      [this](const std::string& line) { said_ += line + "\n"; });
    if (!tree.ok()) return tree.status().message();
    const std::unique_ptr<NodeSource> pass = (*tree)->NewPass();
    while (true) {
      const auto read = pass->Next();
      if (!read.ok()) return read.status().message();
      if (*read == nullptr) break;
      const auto& [path, data, acl, stat] = **read;
      const ModelNode node{std::optional<std::string>(data), std::string(acl), stat};
      EXPECT_TRUE(nodes_.emplace(path, node).second) << path << " comes twice";
      EXPECT_TRUE(nodes_.contains(std::string(ParentOf(path)))) << path << " is before its parent";
    }
    zxid_ = pass->zxid();
    std::string names;
    for (const auto& [path, node] : nodes_) names += path == "/" ? "" : path;
    return (*tree)->warned() ? names + " WARNING" : names;
  }

  env::posix::PosixFileSystem files_;
  std::string folder_, said_;
  Nodes nodes_;
  int64_t zxid_ = 0;
};

TEST_F(SavedTreeTest, AFuzzySnapshotAndItsLogGiveTheExactTree) {
  for (uint64_t seed = 0; seed < 300; ++seed) {
    Model model(seed);
    while (model.zxid < 0x40) model.Step();
    Write("snapshot.40", Snapshot(model.nodes, [&] {
            for (uint64_t n = seed % 11; n > 0; --n) model.Step();
          }));
    for (uint64_t n = seed % 7; n > 0; --n) model.Step();
    Write("log.1", model.log + std::string(1000, '\0'));
    ASSERT_THAT(Load(), Not(HasSubstr(" "))) << "seed " << seed << ": " << said_;
    if (seed % 2 == 1) {
      // Before 3.6, nothing tells the parent of an ephemeral node that the snapshot has missed.
      for (Nodes* nodes : {&nodes_, &model.nodes}) {
        for (auto& [path, node] : *nodes) node.stat.pzxid *= seed % 11 == 0 ? 1 : 0;
      }
    }
    ASSERT_TRUE(nodes_ == model.nodes) << "seed " << seed;
    ASSERT_EQ(zxid_, model.zxid);
  }
}

TEST_F(SavedTreeTest, TakesAFileAFolderOrItsParent) {
  Write("data/version-2/snapshot.0", SnapshotAt(0));
  Write("data/version-2/snapshot.2", SnapshotAt(2));
  Write("logs/version-2/log.1", Log(1, 3));
  Write("logs/version-2/log.4", Log(4, 4));
  EXPECT_THAT(Load("data"), HasSubstr("has no transaction logs; if ZooKeeper had a dataLogDir"));
  EXPECT_EQ(Load("data/version-2/snapshot.2"), "/1/2 WARNING");
  EXPECT_THAT(said_, HasSubstr("--data-log-dir"));
  EXPECT_EQ(Load("data", {}, folder_ + "/logs"), "/1/2/3/4");
  EXPECT_THAT(Load("data", {}, folder_), HasSubstr("has no files log.*"));
  EXPECT_THAT(Load(), HasSubstr("has no files snapshot.* or log.*"));

  Write("data/version-2/log.1", Log(1, 3));
  for (const char* name : {"data", "data/version-2/", "data/version-2/snapshot.0"}) {
    EXPECT_EQ(Load(name), "/1/2/3");
  }
  EXPECT_EQ(Load("data", 1), "/1");
  EXPECT_THAT(Load("data", 9), HasSubstr("lack the transaction of --last-zxid"));
  EXPECT_THAT(Load("data/version-2/log.1"), HasSubstr("seems to be a transaction log"));
  Write("data/version-2/renamed", SnapshotAt(2));
  EXPECT_EQ(Load("data/version-2/renamed"), "/1/2 WARNING");
  Write("backup", SnapshotAt(2));
  EXPECT_EQ(Load("backup"), "/1/2");
}

TEST_F(SavedTreeTest, ALogMayBeCutAnywhere) {
  Write("snapshot.0", SnapshotAt(0));
  const std::string log = Log(1, 2);
  const size_t whole = Log(1, 1).size();
  for (size_t size = 0; size < log.size(); ++size) {
    for (const size_t zeros : {0, 2000}) {
      if (zeros > 0 && size > 0 && size < logged::kLogHeader.size()) continue;
      Write("log.1", log.substr(0, size) + std::string(zeros, '\0'));
      const size_t begun = size < whole ? logged::kLogHeader.size() : whole;
      const bool torn = log.find_first_not_of('\0', begun) < size;
      EXPECT_EQ(Load(), std::string(size < whole ? "" : "/1") + (torn ? " WARNING" : "")) << size;
    }
  }
  Write("log.2", Log(2, 3));
  EXPECT_EQ(Load(), "/1/2/3") << "ZooKeeper has gone on after the crash";
}

TEST_F(SavedTreeTest, DamageIsRefusedAndTheAdviceWorks) {
  Write("snapshot.0", SnapshotAt(0));
  const size_t begin = Log(1, 1).size(), end = Log(1, 2).size();
  for (size_t at = begin; at <= end; ++at) {
    std::string log = Log(1, 3) + std::string(5000, '\0');
    if (at < end) log[at] ^= 4;
    if (at == end) log.replace(begin, end - begin, 1500, '\0');
    Write("log.1", log);
    EXPECT_THAT(Load(),
                AllOf(HasSubstr("log.1\": the file is damaged at byte " + std::to_string(begin)),
                      HasSubstr("--last-zxid=0x1")));
    EXPECT_EQ(Load("", 1), "/1");
  }
  Write("log.1", Log(1, 1) + Frame(2, {Op{77}, ""}));
  EXPECT_THAT(Load(), HasSubstr("no transaction of ZooKeeper"));
  Write("log.1", "\x1f\x8b packed");
  EXPECT_THAT(Load(), HasSubstr("seems to be a file compressed with gzip"));
}

TEST_F(SavedTreeTest, GapsAreRefusedButEpochsAndRepetitionsAreNone) {
  Write("snapshot.1", SnapshotAt(1));
  Write("log.4", Log(4, 4));
  EXPECT_THAT(Load(), AllOf(HasSubstr("is missing"), HasSubstr("--last-zxid=0x1")));
  Write("log.1", Log(1, 1) + Log(3, 3).substr(logged::kLogHeader.size()));
  EXPECT_THAT(Load(), HasSubstr("goes on with 0x3 after 0x1"));
  Write("log.1", Log(1, 4));
  EXPECT_EQ(Load(), "/1/2/3/4");
  Write("log.6", "");
  EXPECT_THAT(Load(), HasSubstr("goes on with 0x6 after 0x4"));
  Write("log.5", Log(5, 5));
  Write("log.300000002", Log(0x300000002, 0x300000002));
  EXPECT_THAT(Load(), HasSubstr("goes on with 0x300000002 after 0x5"));
  Write("log.300000001", Log(0x300000001, 0x300000001));
  EXPECT_EQ(Load(), "/1/2/3/300000001/300000002/4/5");
}

TEST_F(SavedTreeTest, AnOlderSnapshotStandsInIfTheLogsReach) {
  Write("snapshot.1", SnapshotAt(1));
  Write("snapshot.3", SnapshotAt(3).substr(0, 200));
  Write("log.1", Log(1, 2));
  EXPECT_THAT(Load(), HasSubstr("snapshot.3\" shows that more was written"));
  Write("log.3", Log(3, 4));
  EXPECT_EQ(Load(), "/1/2/3/4");
  EXPECT_THAT(said_, AllOf(HasSubstr("skipped"), HasSubstr("its end is missing")));
  EXPECT_THAT(Load("snapshot.3"), HasSubstr("give the folder instead"));
  Write("snapshot.1", "");
  EXPECT_EQ(Load(), "/1/2/3/4/zookeeper/zookeeper/config/zookeeper/quota WARNING");
  std::filesystem::remove(folder_ + "/log.1");
  EXPECT_THAT(Load(), HasSubstr("has no snapshot that can be used"));
}

TEST_F(SavedTreeTest, LogsThatDoNotFitTheSnapshot) {
  Write("snapshot.2", SnapshotAt(4));
  Write("log.1", Log(1, 3));
  EXPECT_EQ(Load(), "/1/2/3/4 WARNING");
  EXPECT_THAT(said_, HasSubstr("has parts of later ones"));
  Write("snapshot.4", SnapshotAt(4));
  EXPECT_EQ(Load(), "/1/2/3/4 WARNING");
  EXPECT_THAT(said_, HasSubstr("a later log may be missing"));
  Write("log.5", Log(5, 4) + Frame(5, logged::Create("/no/parent", "", 1)));
  EXPECT_THAT(Load(), HasSubstr("do not fit the snapshot at the node \"/no\""));
  Write("log.5", Log(5, 4) + Frame(5, {Op::kCloseSession, Jute(int32_t{2}, int64_t{1234})}) +
                     Frame(6, {Op::kError, Jute(int32_t{-101})}));
  EXPECT_EQ(Load(), "/1/2/3/4 WARNING");
  EXPECT_THAT(said_, HasSubstr("digest is not the one"));
  Write("log.5", Log(5, 4) + Frame(5, {Op::kReconfig, Jute(Data(kConfigPath), "s", int32_t{-1})}));
  EXPECT_EQ(Load(), "/1/2/3/4");
}

TEST_F(SavedTreeTest, CompressedSnapshots) {
  const Nodes nodes = {{"/", {}}, {"/large", {std::string(3 << 20, 'x')}}};
  const std::string plain = Snapshot(nodes);
  std::string snappy = std::string("\x82SNAPPY\0", 8) + Jute(int32_t{1}, int32_t{1});
  for (size_t at = 0; at < plain.size(); at += 32 << 10) {
    const std::string piece = plain.substr(at, 32 << 10);
    std::string block(snappy_max_compressed_length(piece.size()), '\0');
    size_t size = block.size();
    ASSERT_EQ(snappy_compress(piece.data(), piece.size(), block.data(), &size), SNAPPY_OK);
    snappy += Jute(block.substr(0, size));
  }
  gzFile out = gzopen((folder_ + "/backup").c_str(), "w");
  gzwrite(out, plain.data(), static_cast<unsigned>(plain.size()));
  gzclose(out);
  for (const std::string& packed : {snappy, *env::ReadWholeFile(files_, folder_ + "/backup")}) {
    Write("backup", packed);
    EXPECT_EQ(Load("backup"), "/large");
    EXPECT_TRUE(nodes_ == nodes);
    Write("backup", packed.substr(0, packed.size() - 3));
    EXPECT_THAT(Load("backup"), HasSubstr("its end is missing"));
  }
}

}  // namespace
}  // namespace cairn::zookeeper::saved_tree_test
