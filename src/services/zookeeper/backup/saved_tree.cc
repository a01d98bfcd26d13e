#include "src/services/zookeeper/backup/saved_tree.h"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <utility>

#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/services/zookeeper/backup/log_reader.h"
#include "src/services/zookeeper/backup/replay.h"
#include "src/services/zookeeper/backup/tree_digest.h"
#include "src/services/zookeeper/tree/path.h"

namespace cairn::zookeeper {
namespace {

constexpr std::string_view kSnapshotPrefix = "snapshot.", kLogPrefix = "log.";

// The upper half of a zxid is the leader's epoch. Its transactions count from 1 in the lower half.
int64_t EpochOf(int64_t zxid) { return zxid >> 32; }
uint32_t CounterOf(int64_t zxid) { return static_cast<uint32_t>(zxid); }

std::string ZxidText(int64_t zxid) { return "0x" + log::Hex(zxid); }

// A name may go on behind the zxid, as in snapshot.1a.gz.
std::optional<int64_t> ZxidInName(std::string_view path, std::string_view prefix) {
  std::string_view name = path.substr(path.rfind('/') + 1);
  if (!name.starts_with(prefix)) return std::nullopt;
  name.remove_prefix(prefix.size());
  return ParseZxid(name.substr(0, name.find('.')));
}

std::string VersionFolder(env::FileSystem& files, const std::string& folder) {
  const std::string inner = env::NormalPath(folder + "/version-2");
  return files.Exists(inner) ? inner : env::NormalPath(folder);
}

Status About(const std::string& path, const Status& status) {
  return {status.code(), Quoted(path) + ": " + status.message()};
}

// The nodes with which ZooKeeper begins.
class FirstNodes final : public NodeSource {
 public:
  Result<const SnapshotNode*> Next() override {
    if (next_ == std::size(kFirstPaths)) return static_cast<const SnapshotNode*>(nullptr);
    node_ = {kFirstPaths[next_++], "", kOpenAcl, {}};
    return &node_;
  }
  int64_t zxid() const override { return 0; }

 private:
  size_t next_ = 0;
  SnapshotNode node_;
};

}  // namespace

std::optional<int64_t> ParseZxid(std::string_view text) {
  if (text.starts_with("0x")) text.remove_prefix(2);
  int64_t zxid = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), zxid, 16);
  if (error != std::errc() || end != text.data() + text.size() || zxid < 0) return std::nullopt;
  return zxid;
}

SavedTree::SavedTree(env::FileSystem& files, SavedPlace place, Say say)
    : files_(files), place_(std::move(place)), say_(std::move(say)) {}

SavedTree::~SavedTree() = default;

Result<std::unique_ptr<SavedTree>> SavedTree::Open(env::FileSystem& files, const SavedPlace& place,
                                                   Say say) {
  std::unique_ptr<SavedTree> tree(new SavedTree(files, place, std::move(say)));
  if (Status s = tree->Load(); !s.ok()) return s;
  return tree;
}

std::unique_ptr<NodeSource> SavedTree::NewPass() const {
  if (snapshot_ == nullptr) return replay_->Over(std::make_unique<FirstNodes>());
  auto snapshot = std::make_unique<SnapshotReader>(*snapshot_);
  if (replay_ == nullptr) return snapshot;
  return replay_->Over(std::move(snapshot));
}

// ---- Choosing the files ----

Status SavedTree::Load() {
  const bool is_folder = files_.List(place_.path).ok();
  const Status chosen = is_folder ? LoadFolder(VersionFolder(files_, place_.path)) : LoadFile();
  if (!chosen.ok() || replay_ == nullptr) return chosen;
  if (Status s = ReplayLogs(); !s.ok()) return s;
  if (Status s = CheckEnd(); !s.ok()) return s;
  return CheckTree();
}

Status SavedTree::FindFiles(const std::string& folder) {
  const auto find = [this](const std::string& in, std::string_view prefix, auto* found) {
    const auto names = files_.List(in);
    if (!names.ok()) return names.status();
    for (const std::string& name : *names) {
      if (const auto zxid = ZxidInName(name, prefix)) found->push_back({*zxid, in + "/" + name});
    }
    std::ranges::sort(*found);
    return OkStatus();
  };
  if (Status s = find(folder, kSnapshotPrefix, &snapshots_); !s.ok()) return s;
  if (place_.log_folder.empty()) return find(folder, kLogPrefix, &logs_);
  const Status listed = find(VersionFolder(files_, place_.log_folder), kLogPrefix, &logs_);
  if (!listed.ok() || !logs_.empty()) return listed;
  return {StatusCode::kNotFound,
          Quoted(place_.log_folder) + " has no files log.*; give the dataLogDir of zoo.cfg"};
}

Status SavedTree::LoadFile() {
  auto file = files_.Open(place_.path, env::OpenMode::kRead);
  if (!file.ok()) return file.status();
  snapshot_ = *std::move(file);
  // A file may be readable in a folder that is not.
  const Status found = FindFiles(env::ParentOf(place_.path));
  if (!found.ok() && !place_.log_folder.empty()) return found;
  const std::optional<int64_t> zxid = ZxidInName(place_.path, kSnapshotPrefix);
  // The wrong kind of file is the first thing to say.
  if (const auto first = SnapshotReader(*snapshot_).Next(); !first.ok() && !zxid) {
    return About(place_.path, first.status());
  }
  if (zxid && !logs_.empty()) {
    const Status s = ReadSnapshot({*zxid, place_.path});
    if (s.ok()) return s;
    return {s.code(), s.message() + ". To begin with an older snapshot, give the folder instead"};
  }
  const std::string why =
      zxid ? "there are no transaction logs beside " + Quoted(place_.path) +
                 "; if ZooKeeper had a dataLogDir, give it with --data-log-dir"
           : "transaction logs are replayed only after a file with its name snapshot.ZXID";
  if (place_.last_zxid || !place_.log_folder.empty()) return {StatusCode::kFailedPrecondition, why};
  if (zxid || !logs_.empty()) Warn("writes after the snapshot are left out: " + why);
  return OkStatus();
}

Status SavedTree::LoadFolder(const std::string& folder) {
  if (Status s = FindFiles(folder); !s.ok()) return s;
  if (logs_.empty()) {
    return {StatusCode::kNotFound,
            Quoted(folder) +
                (snapshots_.empty()
                     ? " has no files snapshot.* or log.*; give the dataDir of zoo.cfg"
                     : " has no transaction logs; if ZooKeeper had a dataLogDir, give it with "
                       "--data-log-dir. To do without the later writes, give a snapshot file")};
  }
  for (size_t i = snapshots_.size(); i-- > 0;) {
    if (snapshots_[i].zxid > place_.last_zxid.value_or(INT64_MAX)) continue;
    const Status s = ReadSnapshot(snapshots_[i]);
    if (s.code() != StatusCode::kDataLoss && s.code() != StatusCode::kOutOfRange) return s;
    say_("skipped " + s.message());
  }
  // ZooKeeper 3.4 writes its first snapshot late. An ensemble's first epoch is 1.
  if (CounterOf(logs_.front().zxid) != 1 || EpochOf(logs_.front().zxid) > 1) {
    return {StatusCode::kDataLoss,
            Quoted(folder) +
                " has no snapshot that can be used, and the logs do not go back to "
                "the beginning; give the dataDir of zoo.cfg, or another server's"};
  }
  Warn("there is no snapshot that can be used, so the logs are replayed on an empty tree");
  snapshot_ = nullptr;
  replay_ = std::make_unique<Replay>(files_, 0);
  return OkStatus();
}

Status SavedTree::ReadSnapshot(const Numbered& snapshot) {
  auto file = files_.Open(snapshot.path, env::OpenMode::kRead);
  if (!file.ok()) return file.status();
  snapshot_ = *std::move(file);
  replay_ = std::make_unique<Replay>(files_, snapshot.zxid);
  SnapshotReader reader(*snapshot_);
  while (true) {
    const Result<const SnapshotNode*> read = reader.Next();
    if (!read.ok()) return About(snapshot.path, read.status());
    const SnapshotNode* const node = *read;
    if (node == nullptr) break;
    if (node->ephemeral()) replay_->AddEphemeral(node->path, node->stat.ephemeral_owner);
  }
  const int64_t end = std::max(reader.zxid(), snapshot.zxid);
  if (end > place_.last_zxid.value_or(INT64_MAX)) {
    return About(snapshot.path, {StatusCode::kOutOfRange, "it has changes after --last-zxid"});
  }
  reached_ = snapshot.zxid;
  snapshot_end_ = end;
  say_("the snapshot is " + Quoted(snapshot.path));
  return OkStatus();
}

// ---- The logs ----

// A log has the name of its first transaction.
Status SavedTree::ReplayLogs() {
  size_t next = 0;
  while (next + 1 < logs_.size() && logs_[next + 1].zxid - 1 <= reached_) ++next;
  const int64_t last = place_.last_zxid.value_or(INT64_MAX);
  for (; next < logs_.size() && reached_ < last && logs_[next].zxid <= last; ++next) {
    if (Status s = ReplayLog(logs_[next]); !s.ok()) return s;
  }
  say_("replayed " + std::to_string(replayed_) + " transactions from the logs");
  return OkStatus();
}

Status SavedTree::ReplayLog(const Numbered& log) {
  // Even an empty log shows that all before it was written.
  if (Status s = CheckFollows(log.zxid, log); !s.ok()) return s;
  const auto file = files_.Open(log.path, env::OpenMode::kRead);
  if (!file.ok()) return file.status();
  LogReader reader(**file);
  replay_->BeginLog(log.path);
  const int64_t last = place_.last_zxid.value_or(INT64_MAX);
  while (reached_ < last) {
    const Result<const Transaction*> read = reader.Next();
    if (!read.ok()) return Lost(About(log.path, read.status()).message());
    const Transaction* const transaction = *read;
    if (transaction == nullptr || transaction->zxid > last) break;
    last_logged_ = std::max(last_logged_, transaction->zxid);
    if (transaction->zxid <= reached_) continue;  // a server may log one twice
    if (Status s = CheckFollows(transaction->zxid, log); !s.ok()) return s;
    replay_->Apply(*transaction, reader);
    reached_ = transaction->zxid;
    // A request that has failed may be logged without a digest.
    const bool may_change = !transaction->changes.empty() || transaction->closed_session;
    if (transaction->digest || may_change) digest_ = transaction->digest;
    ++replayed_;
  }
  // After a crash, ZooKeeper has gone on without that record too.
  const bool goes_on = std::ranges::any_of(
      logs_, [&](const Numbered& l) { return l.zxid > log.zxid && l.zxid - 1 <= reached_; });
  if (reader.torn() && !goes_on) {
    Warn("the log " + Quoted(log.path) + " ends in a torn record after zxid " + ZxidText(reached_) +
         ". A crash leaves one, and so does a copy that was cut short");
  }
  return OkStatus();
}

// Nothing tells how many transactions an epoch had. Only the digest may show that its end is lost.
Status SavedTree::CheckFollows(int64_t zxid, const Numbered& log) const {
  if (zxid - 1 <= reached_ || (EpochOf(zxid) > EpochOf(reached_) && CounterOf(zxid) == 1)) {
    return OkStatus();
  }
  return Lost("a transaction log is missing or cut short: " + Quoted(log.path) + " goes on with " +
              ZxidText(zxid) + " after " + ZxidText(reached_));
}

Status SavedTree::CheckEnd() {
  const std::string end = "the transaction logs end at zxid " + ZxidText(reached_);
  if (place_.last_zxid) {
    if (reached_ == *place_.last_zxid) return OkStatus();
    return Lost("the logs lack the transaction of --last-zxid; the last before it is " +
                ZxidText(reached_));
  }
  // A snapshot at the beginning of an epoch has a zxid that no transaction has.
  for (const Numbered& snapshot : snapshots_) {
    if (snapshot.zxid <= reached_ || CounterOf(snapshot.zxid) == 0) continue;
    return Lost(end + ", but " + Quoted(snapshot.path) + " shows that more was written");
  }
  if (snapshot_end_ > reached_ && CounterOf(snapshot_end_) != 0) {
    digest_.reset();
    Warn(end + ", but the snapshot has parts of later ones, up to " + ZxidText(snapshot_end_) +
         ". The rest of those is lost. Copy the logs after the snapshots");
  } else if (last_logged_ < reached_ && CounterOf(reached_) != 0) {
    Warn("the transaction logs end before the snapshot, so a later log may be missing");
  }
  return OkStatus();
}

// ZooKeeper itself goes on after a wrong digest, and has written wrong ones.
Status SavedTree::CheckTree() {
  const std::unique_ptr<NodeSource> pass = NewPass();
  TreeDigest digest;
  while (true) {
    const Result<const SnapshotNode*> node = pass->Next();
    if (!node.ok()) {
      return {node.status().code(),
              node.status().message() + ". Take another server's files, or give --last-zxid"};
    }
    if (*node == nullptr) break;
    if (digest_) digest.Add(**node);
  }
  if (!digest_) return OkStatus();
  if (digest.Is(*digest_)) {
    say_("the tree has the digest that ZooKeeper logged");
  } else {
    Warn(
        "the tree's digest is not the one that ZooKeeper logged. A log may be missing, or that "
        "server's tree was already wrong. Compare with another server's files");
  }
  return OkStatus();
}

Status SavedTree::Lost(const std::string& what) const {
  return {StatusCode::kDataLoss,
          what + ". Nothing was changed. Take another server's files, or accept the loss of all " +
              "later writes with --last-zxid=" + ZxidText(reached_)};
}

void SavedTree::Warn(const std::string& what) {
  warned_ = true;
  say_("WARNING: " + what);
}

}  // namespace cairn::zookeeper
