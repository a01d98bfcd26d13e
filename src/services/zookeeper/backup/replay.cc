#include "src/services/zookeeper/backup/replay.h"

#include <algorithm>

#include "src/base/quoted.h"
#include "src/services/zookeeper/tree/path.h"

namespace cairn::zookeeper {

void Replay::AddEphemeral(std::string_view path, int64_t session) {
  const auto [owner, added] = owners_.emplace(path, session);
  if (added) ephemerals_.emplace(session, owner->first);
}

void Replay::ForgetEphemeral(const std::string& path) {
  const auto owner = owners_.find(path);
  if (owner == owners_.end()) return;
  ephemerals_.erase({owner->second, owner->first});
  owners_.erase(owner);
}

Replay::Outcome& Replay::OutcomeOf(std::string_view path) {
  const auto found = outcomes_.find(path);
  return found != outcomes_.end() ? found->second : outcomes_[std::string(path)];
}

void Replay::Apply(const Transaction& transaction, const LogReader& log) {
  zxid_ = transaction.zxid;
  for (const NodeChange& change : transaction.changes) Apply(change, transaction, log);
  if (!transaction.closed_session) return;
  last_close_ = transaction.zxid;
  const int64_t session = *transaction.closed_session;
  while (true) {
    const auto next = ephemerals_.lower_bound({session, ""});
    if (next == ephemerals_.end() || next->first != session) return;
    Delete(std::string(next->second), transaction.zxid);
  }
}

void Replay::Apply(const NodeChange& change, const Transaction& transaction, const LogReader& log) {
  using Kind = NodeChange::Kind;
  if (change.kind == Kind::kDelete) return Delete(std::string(change.path), transaction.zxid);
  if (change.path == kConfigPath) return;  // it is not imported, and 3.4's snapshots lack it
  Outcome& node = OutcomeOf(change.path);
  if (change.kind == Kind::kCreate) {
    node = Outcome();
    node.fate = Outcome::Fate::kCreated;
    node.stat.czxid = node.stat.pzxid = transaction.zxid;
    node.stat.ctime = transaction.time_ms;
    node.stat.ephemeral_owner = change.owner;
    ForgetEphemeral(std::string(change.path));
    if (IsSession(change.owner)) AddEphemeral(change.path, change.owner);
    Outcome& parent = OutcomeOf(ParentOf(change.path));
    parent.has_cversion = true;
    parent.stat.cversion = change.version;
    parent.stat.pzxid = transaction.zxid;
  }
  if (change.kind != Kind::kSetAcl) {
    node.data = LoggedData();
    if (change.data) {
      node.data = {logs_.size() - 1, log.OffsetOf(*change.data),
                   static_cast<uint32_t>(change.data->size())};
    }
    node.stat.mzxid = transaction.zxid;
    node.stat.mtime = transaction.time_ms;
  }
  if (change.kind != Kind::kSetData) node.acl = *acls_.emplace(change.acl).first;
  if (change.kind == Kind::kSetData) node.stat.version = change.version;
  if (change.kind == Kind::kSetAcl) node.stat.aversion = change.version;
}

void Replay::Delete(const std::string& path, int64_t zxid) {
  ForgetEphemeral(path);
  OutcomeOf(path).fate = Outcome::Fate::kDeleted;
  OutcomeOf(ParentOf(path)).stat.pzxid = zxid;
}

// Returns the nodes that the snapshot has and the logs keep, and then those that the logs create.
class Replay::Pass final : public NodeSource {
 public:
  Pass(const Replay& replay, std::unique_ptr<NodeSource> snapshot)
      : replay_(replay), snapshot_(std::move(snapshot)), next_(replay.outcomes_.begin()) {}

  Result<const SnapshotNode*> Next() override {
    while (!snapshot_ended_) {
      Result<const SnapshotNode*> read = snapshot_->Next();
      if (!read.ok()) return read;
      snapshot_ended_ = *read == nullptr;
      if (snapshot_ended_ || FateOf((*read)->path) != Fate::kKept) continue;
      if (FateOf(ParentOf((*read)->path)) != Fate::kKept) return Misfit((*read)->path);
      const auto found = replay_.outcomes_.find((*read)->path);
      if (found == replay_.outcomes_.end()) return read;
      met_.insert(&found->second);
      node_ = **read;
      return Update(found->second);
    }
    while (next_ != replay_.outcomes_.end()) {
      const auto& [path, outcome] = *next_++;
      // An ephemeral node may have gone with its session before the snapshot came to it.
      const bool may_be_gone = outcome.stat.pzxid == 0 && outcome.stat.mzxid < replay_.last_close_;
      if (outcome.fate == Fate::kKept && !met_.contains(&outcome) && !may_be_gone) {
        return Misfit(path);
      }
      if (outcome.fate != Fate::kCreated) continue;
      if (FateOf(ParentOf(path)) == Fate::kDeleted) return Misfit(path);
      node_ = {path, std::nullopt, {}, outcome.stat};
      return Update(outcome);
    }
    return static_cast<const SnapshotNode*>(nullptr);
  }

  int64_t zxid() const override { return std::max(snapshot_->zxid(), replay_.zxid_); }

 private:
  using Fate = Outcome::Fate;

  Fate FateOf(std::string_view path) const {
    const auto found = replay_.outcomes_.find(path);
    return found == replay_.outcomes_.end() ? Fate::kKept : found->second.fate;
  }

  // The snapshot's node is the newer one only if the logs end too early.
  Result<const SnapshotNode*> Update(const Outcome& logged) {
    Stat& stat = node_.stat;
    if (logged.data && logged.stat.mzxid >= stat.mzxid) {
      if (Status s = ReadData(*logged.data); !s.ok()) return s;
      stat.mzxid = logged.stat.mzxid;
      stat.mtime = logged.stat.mtime;
      stat.version = logged.stat.version;
    }
    if (!logged.acl.empty() && logged.stat.aversion >= stat.aversion) {
      node_.acl = logged.acl;
      stat.aversion = logged.stat.aversion;
    }
    if (logged.has_cversion) stat.cversion = std::max(stat.cversion, logged.stat.cversion);
    stat.pzxid = std::max(stat.pzxid, logged.stat.pzxid);
    return &node_;
  }

  Status ReadData(const LoggedData& place) {
    node_.data = std::nullopt;
    if (!place.bytes) return OkStatus();
    const std::string& path = replay_.logs_[place.log];
    if (log_ == nullptr || open_log_ != place.log) {
      auto file = replay_.files_.Open(path, env::OpenMode::kRead);
      if (!file.ok()) return file.status();
      log_ = *std::move(file);
      open_log_ = place.log;
    }
    data_.resize(*place.bytes);
    node_.data = data_;
    const Result<size_t> read = log_->ReadAt(place.offset, data_);
    if (!read.ok() || *read == data_.size()) return read.status();
    return {StatusCode::kAborted, Quoted(path) + " has changed meanwhile; import a copy"};
  }

  static Status Misfit(std::string_view path) {
    return {StatusCode::kDataLoss, "the logs do not fit the snapshot at the node " + Quoted(path) +
                                       "; a log is missing, or is from another ensemble"};
  }

  const Replay& replay_;
  const std::unique_ptr<NodeSource> snapshot_;
  bool snapshot_ended_ = false;
  std::set<const Outcome*> met_;  // in the snapshot
  decltype(outcomes_)::const_iterator next_;
  SnapshotNode node_;
  std::string data_;
  std::unique_ptr<env::File> log_;
  size_t open_log_ = 0;
};

std::unique_ptr<NodeSource> Replay::Over(std::unique_ptr<NodeSource> snapshot) const {
  return std::make_unique<Pass>(*this, std::move(snapshot));
}

}  // namespace cairn::zookeeper
