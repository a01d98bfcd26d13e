// The target jute: the size of pieces, then the frames that a client of ZooKeeper sends. A real
// tree carries out its requests.
#include <variant>

#include "fuzz/target.h"
#include "fuzz/zookeeper/tree.h"
#include "src/base/check.h"
#include "src/services/zookeeper/api/inbox.h"
#include "src/services/zookeeper/api/reconfig.h"
#include "src/services/zookeeper/client/calls.h"
#include "src/services/zookeeper/machine/requests_job.h"
#include "src/services/zookeeper/tree/acl.h"
#include "src/services/zookeeper/tree/operation.h"
#include "src/services/zookeeper/tree/path.h"
#include "src/services/zookeeper/tree/records.h"

namespace cairn::zookeeper::jute_target {

const Caller kCaller{{{"ip", "10.1.2.3"}, {"digest", "user:hash"}, {"sasl", "user"}}};

std::vector<std::string> FramesOf(std::string_view bytes, size_t piece_size) {
  Inbox inbox(1 << 10);
  std::vector<std::string> frames;
  for (const std::string_view piece : fuzz::Pieces(bytes, piece_size)) {
    const bool ok = inbox.Add(piece, {});
    for (; !inbox.empty(); inbox.Pop(1)) frames.emplace_back(inbox.front());
    if (!ok) break;
  }
  CHECK_EQ(inbox.received(), frames.size());
  return frames;
}

void CheckPath(std::string_view path) {
  std::string key;
  NodeKey(path, &key);
  if (!IsValidPath(path) || path == kRootPath) return;
  CHECK_EQ(PathOfNodeKey(key), path);
  CHECK(IsValidPath(ParentOf(path)));
  const KeySpan siblings = ChildKeys(ParentOf(path));
  CHECK(siblings.from < key && key < siblings.to);
}

void CheckAcl(std::string_view given) {
  std::string stored, again, shown;
  if (!SettleAcl(given, kCaller, &stored)) return;
  CHECK(stored.empty() || (SettleAcl(stored, {}, &again) && again == stored));
  CHECK(Permits(stored, kCaller, kMayAll) || !Permits(stored, {}, kMayAll));
  JuteWriter writer(&shown);
  ShowAcl(stored, /*administrator=*/false, writer);
  JuteReader reader(shown);
  CHECK(ReadAcl(reader) == shown && reader.ok());
}

void CheckOperation(Op op, JuteReader& reader) {
  const Operation read = ReadOperation(op, reader);
  if (!reader.ok()) return;
  CheckPath(read.path);
  if (read.acl.empty()) return;
  CheckAcl(read.acl);
  const Call written = call::ImportNode(read.path, read.data, read.acl, read.stat);
  JuteReader back(written.body);
  const Operation again = ReadOperation(written.op, back);
  CHECK(back.ok() && back.rest().empty() && again.path == read.path && again.data == read.data &&
        again.acl == read.acl && again.stat == read.stat);
}

void CheckRequest(const Request& request) {
  JuteReader reader(request.body);
  if (request.op != Op::kMulti) return CheckOperation(request.op, reader);
  while (reader.ok()) {
    const MultiHeader header = ReadMultiHeader(reader);
    if (header.done) return;
    CheckOperation(header.op, reader);
  }
}

void CheckConnect(std::string_view frame) {
  JuteReader reader(frame);
  const ConnectRequest request = ReadConnectRequest(reader);
  if (!reader.ok()) return;
  std::string bytes;
  JuteWriter writer(&bytes);
  Write(writer, request);
  CHECK_EQ(bytes.size() + reader.rest().size(), frame.size());
}

// Returns the number of nodes. Each must know how many children it has.
int64_t Walk(TestTree& tree, const std::string& path) {
  const Call list = call::GetChildren(path);
  const ReadAnswer answer = tree.Read({0, list.op, list.body}, {.super = true});
  CHECK(answer.error == Error::kOk, path);
  JuteReader reader(answer.body);
  const std::vector<std::string> names = ReadSortedNames(reader);
  CHECK_EQ(ReadStat(reader).num_children, std::ssize(names));
  int64_t nodes = 1;
  for (const std::string& name : names) nodes += Walk(tree, (path == "/" ? "" : path) + "/" + name);
  return nodes;
}

void Read(std::string_view input) {
  const uint8_t piece_size = fuzz::TakeByte(input);
  const std::vector<std::string> frames = FramesOf(input, 0);
  CHECK(FramesOf(input, piece_size) == frames, "pieces must make no difference");
  if (frames.empty()) return;
  TestTree tree;
  for (const std::string& frame : frames) {
    const Request request = ReadRequest(frame);
    CheckConnect(frame);
    CheckRequest(request);
    ReconfigPlan plan;
    if (request.op == Op::kReconfig) PlanReconfig(request.body, tree.machine().ensemble(), &plan);
    if (IsRead(request.op)) tree.Read(request, kCaller);
    if (IsWrite(request.op)) tree.Write(frame, kCaller);
    JuteReader names(frame);
    CHECK_LT(ReadSortedNames(names).size(), frame.size());
  }
  CHECK_EQ(Walk(tree, "/"), tree.machine().nodes());
}

// The call whose body has these numbers and texts.
Call CallOf(Op op, std::initializer_list<std::variant<int, const char*>> fields) {
  Call made{op};
  JuteWriter writer(&made.body);
  for (const auto& field : fields) {
    field.index() == 0 ? writer.Int(std::get<0>(field)) : writer.String(std::get<1>(field));
  }
  return made;
}

std::vector<std::string> Seeds() {
  std::string acl;
  JuteWriter entries(&acl);
  entries.Count(5);
  for (const AclEntry& entry :
       {AclEntry{1, "ip", "10.1.0.0/16"}, AclEntry{2, "digest", "a:b"}, AclEntry{4, "auth", ""},
        AclEntry{8, "x509", "CN=a"}, AclEntry{16, "sasl", "user"}}) {
    Write(entries, entry);
  }
  using namespace call;
  const Call a = Create("/a", "data");
  const std::vector<std::vector<Call>> sessions = {
      {a, GetData("/a", true), SetAcl("/a", acl), GetAcl("/a"), Sync(), {Op::kPing}},
      {Multi(std::vector{a, Check("/", 0), SetData("/a", {}), Delete("/a")}), Exists("/ü", true)},
      {AddWatch("/", true),
       Create("/e", {}, CreateMode::kEphemeralSequential),
       GetChildren("/"),
       CallOf(Op::kGetEphemerals, {"/"}),
       CallOf(Op::kRemoveWatches, {"/", 3}),
       {Op::kCloseSession}},
      {ImportBegin(1), ImportNode("/a", "", kOpenAcl, {.pzxid = 1}), ImportEnd(2)},
      {Create("/zookeeper/quota/a", {}), Create("/zookeeper/quota/a/zookeeper_stats", ""),
       Create("/zookeeper/quota/a/zookeeper_limits", "count=0,byteHardLimit=9"), a},
      {CallOf(Op::kCreateTtl, {"/t", "", 1, kMayAll, "world", "anyone", 5, 0, 100}),
       CountDescendants("/"),
       {Op::kMultiRead, Multi(std::vector{GetData("/t")}).body}},
      {CallOf(Op::kSetWatches2, {0, 0, 1, "/a", 1, "/", 1, "/", 0, 1, "/b"}),
       CallOf(Op::kReconfig, {"server.2=b:1:2:observer;3", "1", "", -1, -1})}};
  std::vector<std::string> seeds;
  for (const std::vector<Call>& session : sessions) {
    JuteWriter writer(&seeds.emplace_back("\5"));
    const size_t connect = writer.BeginFrame();
    Write(writer, ConnectRequest{.timeout_ms = 4000});
    writer.EndFrame(connect);
    for (const Call& request : session) {
      writer.Count(kRequestHeaderBytes + request.body.size());
      writer.Int(1);
      writer.Int(static_cast<int32_t>(request.op));
      writer.Bytes(request.body);
    }
  }
  return seeds;
}

const bool kAdded = fuzz::AddTarget("jute", {Read, Seeds});

}  // namespace cairn::zookeeper::jute_target
