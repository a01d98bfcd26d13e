#include "src/services/zookeeper/tree/tree.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdlib>

#include "src/base/mutation.h"
#include "src/base/probe.h"
#include "src/services/zookeeper/tree/acl.h"
#include "src/services/zookeeper/tree/path.h"
#include "src/services/zookeeper/wire/stored_owner.h"

namespace cairn::zookeeper {
namespace {

// A small multi may name many nodes with large ACLs. This limits its memory.
constexpr size_t kMaxDraftBytes = 32 << 20;

bool HasTtl(CreateMode m) { return m == CreateMode::kTtl || m == CreateMode::kTtlSequential; }

bool IsEphemeral(CreateMode m) {
  return m == CreateMode::kEphemeral || m == CreateMode::kEphemeralSequential;
}

Error CheckMode(const Operation& o, const Author& author) {
  if (o.mode < CreateMode::kPersistent || o.mode > CreateMode::kTtlSequential) {
    return Error::kBadArguments;
  }
  if (!HasTtl(o.mode)) return o.op == Op::kCreateTtl ? Error::kBadArguments : Error::kOk;
  if (!author.ttl_nodes) return Error::kUnimplemented;
  return o.ttl_ms > 0 && o.ttl_ms <= kMaxTtlMs ? Error::kOk : Error::kBadArguments;
}

bool NamesAParent(std::string_view path) {
  return path.find('/') != path.npos && path.find('\0') == path.npos;
}

bool IsVersion(uint32_t version, int32_t expected) {
  return expected == kAnyVersion || static_cast<uint32_t>(expected) == version;
}

// As "%010d" would.
void AppendSequence(int32_t number, std::string* to) {
  std::array<char, 10> digits;
  char* const end = std::to_chars(digits.begin(), digits.end(), std::abs(int64_t{number})).ptr;
  if (number < 0) to->push_back('-');
  const ptrdiff_t zeros = digits.end() - end - (number < 0 ? 1 : 0);
  if (zeros > 0) to->append(static_cast<size_t>(zeros), '0');
  to->append(digits.data(), end);
}

}  // namespace

void Tree::BeginRequest() {
  if (!MUTATION("zk-batch-shares-revision")) txn_.BeginRevision();
  zxid_ = last_zxid() + 1;
  settled_ = changes_.size();
  acl_bytes_ = 0;
}

void Tree::Abandon() {
  draft_.Clear();
  changes_.Truncate(settled_);
}

bool Tree::WriteSome() {
  if (count_) {
    if (!count_->Step(changes_, draft_)) count_.reset();
    return true;
  }
  if (draft_.WriteSome()) return true;
  while (settled_ < changes_.size()) {
    const Change change = changes_[settled_++];
    totals_.nodes += change.added_nodes();
    if (!IsBelow(change.path, kQuotaPath)) continue;
    totals_.quota_nodes += change.added_nodes();
    if (const auto top = CountedBy(change.path); top && change.type != EventType::kDeleted) {
      count_.emplace(store_, txn_, *top);
      return true;
    }
  }
  txn_.EndRevision();
  return false;
}

Error Tree::Do(const Operation& operation, const Author& author) {
  if (draft_.bytes() + acl_bytes_ > kMaxDraftBytes) return Error::kBadArguments;
  if (IsCreation(operation.op)) return Create(operation, author);
  if (operation.op == Op::kDelete) return Delete(operation, author);
  if (!IsValidPath(operation.path)) return Error::kBadArguments;
  switch (operation.op) {
    case Op::kSetData:
      return SetData(operation, author);
    case Op::kSetAcl:
      return SetAcl(operation, author);
    case Op::kCheck:
      return Open(operation, author, kMayRead);
    case Op::kImportNode:
      return MayImport(operation.path, author.caller) ? Import(operation) : Error::kNoAuth;
    default:
      return Error::kUnimplemented;
  }
}

bool Tree::Allows(std::string_view path, const Caller& caller, int32_t permission) {
  return Permits(draft_.Load(path).acl(), caller, permission);
}

// An administrator of a node could give itself all other permissions.
bool Tree::MayImport(std::string_view path, const Caller& caller) {
  return draft_.Load(path).exists() ? Allows(path, caller, kMayAdminister)
                                    : Allows(ParentOf(path), caller, kMayCreate);
}

bool Tree::Settle(std::string_view acl, const Caller& caller) {
  const bool valid = SettleAcl(acl, caller, &acl_);
  acl_bytes_ += acl_.size();
  txn_.AddWork(acl.size() + acl_.size());
  return valid;
}

// Here and below, the order of the checks is ZooKeeper's. It decides which error a client gets.
Error Tree::Create(const Operation& operation, const Author& author) {
  if (const Error error = CheckMode(operation, author); error != Error::kOk) return error;
  if (!NamesAParent(operation.path)) return Error::kBadArguments;
  if (!Settle(operation.acl, author.caller)) return Error::kInvalidAcl;
  Entry& parent = draft_.Load(ParentOf(operation.path));
  if (!parent.exists()) return Error::kNoNode;
  if (!Permits(parent.acl(), author.caller, kMayCreate)) return Error::kNoAuth;
  std::string_view path = operation.path;
  if (IsSequential(operation.mode)) {
    path_ = path;
    AppendSequence(static_cast<int32_t>(parent.node().counters.created), &path_);
    path = path_;
  }
  if (!IsValidPath(path)) return Error::kBadArguments;
  Entry& entry = draft_.Load(path);
  if (entry.exists()) return Error::kNodeExists;
  if (parent.node().owner != 0) return Error::kNoChildrenForEphemerals;

  entry.Create({.czxid = zxid_,
                .mzxid = zxid_,
                .ctime = author.time_ms,
                .mtime = author.time_ms,
                .owner = IsEphemeral(operation.mode) ? author.session : 0,
                .swept = HasTtl(operation.mode) || operation.mode == CreateMode::kContainer,
                .ttl_ms = HasTtl(operation.mode) ? operation.ttl_ms : 0},
               acl_);
  entry.SetData(operation.data);
  Counters& counters = parent.ChangeCounters();
  counters = {counters.created + 1, counters.children + 1, zxid_};
  subject_ = &entry;
  const Excess excess = Note(EventType::kCreated, entry, entry.node().data_length);
  Note(EventType::kChildrenChanged, parent);
  return Judge(excess, author);
}

Error Tree::Delete(const Operation& operation, const Author& author) {
  if (!NamesAParent(operation.path) || std::ranges::count(kFirstPaths, operation.path) > 0) {
    return Error::kBadArguments;
  }
  Entry& parent = draft_.Load(ParentOf(operation.path));
  if (!parent.exists()) return Error::kNoNode;
  if (!Permits(parent.acl(), author.caller, kMayDelete)) return Error::kNoAuth;
  Entry& entry = draft_.Load(operation.path);
  if (!entry.exists()) return Error::kNoNode;
  if (!IsVersion(entry.node().version, operation.version)) return Error::kBadVersion;
  if (entry.node().counters.children > 0) return Error::kNotEmpty;
  Remove(entry, parent);
  return Error::kOk;
}

void Tree::Remove(Entry& entry, Entry& parent) {
  Note(EventType::kDeleted, entry, -int64_t{entry.node().data_length});
  Note(EventType::kChildrenChanged, parent);
  entry.Delete();
  Counters& counters = parent.ChangeCounters();
  --counters.children;
  counters.pzxid = zxid_;
}

Error Tree::Open(const Operation& operation, const Author& author, int32_t permission) {
  subject_ = &draft_.Load(operation.path);
  if (!subject_->exists()) return Error::kNoNode;
  if (!Permits(subject_->acl(), author.caller, permission)) return Error::kNoAuth;
  const Node& node = subject_->node();
  const uint32_t version = operation.op == Op::kSetAcl ? node.aversion : node.version;
  return IsVersion(version, operation.version) ? Error::kOk : Error::kBadVersion;
}

Error Tree::SetData(const Operation& operation, const Author& author) {
  if (const Error error = Open(operation, author, kMayWrite); error != Error::kOk) return error;
  Entry& entry = *subject_;
  const int64_t before = entry.node().data_length;
  entry.SetData(operation.data);
  MarkWritten(entry, author.time_ms);
  return Judge(Note(EventType::kDataChanged, entry, entry.node().data_length - before), author);
}

void Tree::MarkWritten(Entry& entry, int64_t time_ms) {
  Node& node = entry.ChangeNode();
  ++node.version;
  node.mzxid = zxid_;
  node.mtime = std::max(node.ctime, time_ms);  // the members' clocks differ
}

Error Tree::SetAcl(const Operation& operation, const Author& author) {
  if (!Settle(operation.acl, author.caller)) return Error::kInvalidAcl;
  const Error error = Open(operation, author, kMayAdminister);
  if (error != Error::kOk) return error;
  subject_->SetAcl(acl_);
  ++subject_->ChangeNode().aversion;
  return Error::kOk;
}

Error Tree::Import(const Operation& operation) {
  if (operation.acl.size() > kMaxAclBytes) return Error::kInvalidAcl;
  Entry& parent = draft_.Load(ParentOf(operation.path));
  if (!parent.exists()) return Error::kNoNode;
  if (parent.node().owner != 0) return Error::kNoChildrenForEphemerals;
  Entry& entry = draft_.Load(operation.path);
  const bool is_new = !entry.exists();
  const Node old = entry.node();
  const Stat& stat = operation.stat;
  const std::optional<int64_t> ttl_ms = TtlOfOwner(stat.ephemeral_owner);
  if (ttl_ms && std::ranges::count(kFirstPaths, operation.path) > 0) return Error::kBadArguments;
  entry.Create({.czxid = stat.czxid,
                .mzxid = stat.mzxid,
                .ctime = stat.ctime,
                .mtime = stat.mtime,
                .version = static_cast<uint32_t>(stat.version),
                .aversion = static_cast<uint32_t>(stat.aversion),
                .swept = ttl_ms.has_value(),
                .ttl_ms = ttl_ms.value_or(0)},
               operation.acl == kOpenAcl ? std::string_view() : operation.acl);
  entry.SetData(operation.data);
  const uint32_t created =
      (static_cast<uint32_t>(stat.cversion) + static_cast<uint32_t>(stat.num_children)) / 2;
  if (old.counted || created != 0 || stat.pzxid != stat.czxid) {
    entry.ChangeCounters() = {created, old.counters.children, stat.pzxid};
  }
  Note(is_new ? EventType::kCreated : EventType::kDataChanged, entry,
       int64_t{entry.node().data_length} - old.data_length);
  if (!is_new) return Error::kOk;
  ++parent.ChangeCounters().children;
  Note(EventType::kChildrenChanged, parent);
  return Error::kOk;
}

Excess Tree::Note(EventType type, const Entry& entry, int64_t added_bytes) {
  const Change change{type, zxid_, entry.path(), entry.acl(), added_bytes};
  changes_.Add(change);
  if (totals_.quota_nodes == 0) return Excess::kNone;
  return ChargeQuotas(draft_, entry.path(), {change.added_nodes(), added_bytes});
}

Error Tree::Judge(Excess excess, const Author& author) {
  if (excess == Excess::kHard && author.enforce_quota) return Error::kQuotaExceeded;
  if (excess != Excess::kNone) over_quota_ = subject_->path();
  return Error::kOk;
}

void Tree::MakeFirstNodes() {
  std::string readable;
  JuteWriter w(&readable);
  w.Count(1);
  Write(w, AclEntry{kMayRead, "world", "anyone"});
  for (const std::string_view path : kFirstPaths) {
    Entry& entry = draft_.Load(path);
    entry.Create({}, path == kConfigPath ? readable : std::string_view());
    entry.SetData("");
    Note(EventType::kCreated, entry);
    if (path != kRootPath) ++draft_.Load(ParentOf(path)).ChangeCounters().children;
  }
}

void Tree::SetConfig(std::string text, int64_t time_ms) {
  Entry& entry = draft_.Load(kConfigPath);
  entry.SetOwnData(std::move(text));
  MarkWritten(entry, time_ms);
  Note(EventType::kDataChanged, entry);
}

void Tree::DeleteEphemeral(std::string_view path, int64_t session) {
  Entry& entry = draft_.Load(path);
  Entry& parent = draft_.Load(ParentOf(path));
  if (entry.node().owner != session || !parent.exists()) return txn_.Note(DamagedRecord());
  const Counters before = parent.node().counters;
  Remove(entry, parent);
  if (MUTATION("zk-expiry-keeps-counters")) parent.ChangeCounters() = before;
}

void Tree::Sweep(std::string_view path, int64_t mzxid, int64_t pzxid) {
  Entry& entry = draft_.Load(path);
  const Stat stat = entry.node().ToStat();
  if (entry.node().swept && stat.num_children == 0 && stat.mzxid == mzxid && stat.pzxid == pzxid) {
    Remove(entry, draft_.Load(ParentOf(path)));
  } else {
    RARE_PROBE("zookeeper", "a node changes before its sweep");
  }
}

}  // namespace cairn::zookeeper
