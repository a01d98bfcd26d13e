#include "sim/zookeeper/model.h"

#include <fmt/format.h>

#include <algorithm>

namespace cairn::sim::zk {
namespace {

std::string Parent(const std::string& path) {
  return path.substr(0, std::max<size_t>(1, path.rfind('/')));
}

bool Allows(const Model::Node& node, int32_t permission) {
  JuteReader acl(node.acl);
  acl.Count();
  return (zookeeper::ReadAclEntry(acl).permissions & permission) != 0;
}

bool Fits(int32_t expected, int32_t version) { return expected == -1 || expected == version; }

void WriteStat(JuteWriter out, const Model::Node& node) {
  zookeeper::Stat stat = node.stat;
  stat.data_length = static_cast<int32_t>(node.data.value_or("").size());
  stat.num_children = static_cast<int32_t>(node.children.size());
  Write(out, stat);
}

}  // namespace

Model::Model() {
  // As in ZooKeeper, nobody has created this child.
  Node& root = versions_["/"][0].emplace();
  root.children = {"zookeeper"};
  root.stat.cversion = -1;
}

const Model::Node* Model::Find(const std::string& path, int64_t at) const {
  const auto all = versions_.find(path);
  if (all == versions_.end()) return nullptr;
  const auto later = all->second.upper_bound(at);
  if (later == all->second.begin()) return nullptr;
  const std::optional<Node>& node = std::prev(later)->second;
  return node ? &*node : nullptr;
}

Model::Node& Model::Edit(const std::string& path) {
  const Node* before = Find(path, zxid_);
  Node copy = before != nullptr ? *before : Node();
  edited_.insert(path);
  return versions_[path][zxid_].emplace(std::move(copy));
}

Model::Answer Model::Read(const zookeeper::Request& request, int64_t at) const {
  if (request.op == Op::kSync) return {.body = std::string(request.body)};
  if (request.op == Op::kAddWatch) return {.body = std::string(sizeof(int32_t), '\0')};
  if (request.xid == zookeeper::kSetWatchesXid) return {};
  const Node* node = Find(std::string(JuteReader(request.body).String()), at);
  if (node == nullptr) return {Error::kNoNode};
  Answer answer;
  JuteWriter out(&answer.body);
  if (request.op == Op::kGetData) out.Buffer(node->data);
  if (request.op == Op::kGetAcl) out.Bytes(node->acl);
  if (request.op == Op::kGetChildren2) {
    out.Count(node->children.size());
    for (const std::string& name : node->children) out.String(name);
  }
  WriteStat(out, *node);
  return answer;
}

Model::Answer Model::Write(const zookeeper::Request& request, int64_t session, int64_t time_ms) {
  ++zxid_;
  session_ = session;
  time_ms_ = time_ms;
  edited_.clear();
  std::string body;
  JuteReader in(request.body);
  const bool multi = request.op == Op::kMulti;
  const Error error =
      multi ? Multi(in, JuteWriter(&body)) : Operate(request.op, in, JuteWriter(&body));
  if (error != Error::kOk || edited_.empty()) {
    for (const std::string& path : edited_) versions_[path].erase(zxid_);
    while (!changes_.empty() && changes_.back().zxid == zxid_) changes_.pop_back();
    --zxid_;
  }
  return {multi ? Error::kOk : error, body};
}

Error Model::Multi(JuteReader& in, JuteWriter out) {
  std::string if_passed, if_failed;
  JuteWriter passed(&if_passed), failed(&if_failed);
  Error first = Error::kOk;
  for (auto header = ReadMultiHeader(in); !header.done; header = ReadMultiHeader(in)) {
    zookeeper::Write(passed, zookeeper::MultiHeader{header.op, false, Error::kOk});
    const Error error = Operate(header.op, in, passed);
    WriteErrorResult(failed, first == Error::kOk ? error : Error::kRuntimeInconsistency);
    if (first == Error::kOk) first = error;
  }
  out.Bytes(first == Error::kOk ? if_passed : if_failed);
  zookeeper::Write(out, zookeeper::kMultiEnd);
  return first;
}

Error Model::Operate(Op op, JuteReader& in, JuteWriter out) {
  const std::string path(in.String());
  if (op == Op::kCreate || op == Op::kCreateContainer) return Create(op, path, in, out);
  if (op == Op::kDelete) return Delete(path, in.Int());
  const zookeeper::Data data = op == Op::kSetData ? in.Buffer() : std::nullopt;
  const std::string_view acl = op == Op::kSetAcl ? ReadAcl(in) : "";
  const int32_t version = in.Int();
  const Node* before = Find(path, zxid_);
  if (before == nullptr) return Error::kNoNode;
  if (op == Op::kSetData && !Allows(*before, zookeeper::kMayWrite)) return Error::kNoAuth;
  if (!Fits(version, op == Op::kSetAcl ? before->stat.aversion : before->stat.version))
    return Error::kBadVersion;
  if (op == Op::kCheck) return Error::kOk;
  Node& node = Edit(path);
  if (op == Op::kSetAcl) {
    node.acl = acl;
    ++node.stat.aversion;
  } else {
    node.data = data;
    node.stat.mzxid = zxid_;
    node.stat.mtime = std::max(time_ms_, node.stat.ctime);
    ++node.stat.version;
    changes_.push_back({zxid_, EventType::kDataChanged, path});
  }
  WriteStat(out, node);
  return Error::kOk;
}

Error Model::Create(Op op, std::string path, JuteReader& in, JuteWriter out) {
  using enum zookeeper::CreateMode;
  const zookeeper::Data data = in.Buffer();
  const std::string_view acl = ReadAcl(in);
  const zookeeper::CreateMode mode{in.Int()};
  const Node* parent = Find(Parent(path), zxid_);
  if (parent == nullptr) return Error::kNoNode;
  if (!Allows(*parent, zookeeper::kMayCreate)) return Error::kNoAuth;
  if (mode == kPersistentSequential || mode == kEphemeralSequential) {
    path += fmt::format("{:010}", parent->next_sequence);
  }
  if (Find(path, zxid_) != nullptr) return Error::kNodeExists;
  if (parent->stat.ephemeral_owner != 0) return Error::kNoChildrenForEphemerals;
  Node& node = Edit(path);
  node.data = data;
  node.acl = acl;
  node.container = mode == kContainer;
  node.stat.czxid = node.stat.mzxid = node.stat.pzxid = zxid_;
  node.stat.ctime = node.stat.mtime = time_ms_;
  if (mode == kEphemeral || mode == kEphemeralSequential) node.stat.ephemeral_owner = session_;
  NoteChild(EventType::kCreated, path);
  out.String(path);
  if (op != Op::kCreate) WriteStat(out, node);
  return Error::kOk;
}

Error Model::Delete(const std::string& path, int32_t version) {
  const Node *parent = Find(Parent(path), zxid_), *node = Find(path, zxid_);
  if (parent != nullptr && !Allows(*parent, zookeeper::kMayDelete)) return Error::kNoAuth;
  if (node == nullptr) return Error::kNoNode;
  if (!Fits(version, node->stat.version)) return Error::kBadVersion;
  if (!node->children.empty()) return Error::kNotEmpty;
  Remove(path);
  return Error::kOk;
}

void Model::Remove(const std::string& path) {
  edited_.insert(path);
  versions_[path][zxid_].reset();
  NoteChild(EventType::kDeleted, path);
}

void Model::NoteChild(EventType type, const std::string& path) {
  Node& parent = Edit(Parent(path));
  const std::string name = path.substr(path.rfind('/') + 1);
  if (type == EventType::kCreated) {
    parent.children.insert(name);
    ++parent.next_sequence;
  } else {
    parent.children.erase(name);
  }
  ++parent.stat.cversion;
  parent.stat.pzxid = zxid_;
  changes_.push_back({zxid_, type, path});
  changes_.push_back({zxid_, EventType::kChildrenChanged, Parent(path)});
}

void Model::EndSession(int64_t session) {
  ++zxid_;
  // The protocol leaves the order open. Cairn goes by parent, and then by name.
  std::set<std::pair<std::string, std::string>> owned;
  for (const auto& [path, all] : versions_) {
    const Node* node = Find(path, zxid_);
    if (node != nullptr && node->stat.ephemeral_owner == session) owned.emplace(Parent(path), path);
  }
  for (const auto& [parent, path] : owned) Remove(path);
}

void Model::Sweep(const std::string& path) {
  ++zxid_;
  Remove(path);
}

}  // namespace cairn::sim::zk
