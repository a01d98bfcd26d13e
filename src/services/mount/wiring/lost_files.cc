#include "src/services/mount/wiring/lost_files.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "proto/cairn/disks.pb.h"
#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/cluster/background/pages.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/member/group_observer.h"
#include "src/cluster/member/host_view.h"
#include "src/objects/ledger/losses.h"
#include "src/objects/node/node.h"
#include "src/services/mount/machine/machine.h"
#include "src/services/mount/wiring/disk_reading.h"

namespace cairn::mount {
namespace {

constexpr size_t kNamesInALostPage = 256, kChunksJudgedAtOnce = 16;
constexpr size_t kMaxKnownDirectories = 1 << 18, kLongestLostPath = 4096;
constexpr env::Duration kLostPageTime = env::seconds(1);  // and as long again for its locks
constexpr uint32_t kDroppingLeaseSeconds = 10;

// The keys of their entries. Inodes do not know their names.
using KnownDirectories = std::map<Ino, std::string>;

// Some entries of one file system. It also reads `files`, so it needs the executor of the main loop.
class LostPage {
 public:
  LostPage(env::Executor& executor, member::GroupMember& group, objects::Node& node,
           KnownDirectories& directories)
      : group_(group), executor_(executor), node_(node), directories_(directories) {}

  // Moves `from` to the next page, or empties it.
  env::Routine<Status> Find(std::string* from);
  env::Routine<Status> Drop(ClusterId cluster);
  void Report(diskspb::LostFiles* reply) const;

 private:
  struct Name {
    std::string key, path;
    Ino ino;
    objects::Loss loss;
    bool dropped = false;

    Ino parent() const { return Ino(NumberIn(key, 0)); }
  };

  env::Time Deadline() const { return executor_.Now() + env::seconds(5); }
  env::Routine<Result<objects::Loss>> LossOf(Ino ino);
  env::Routine<std::string> PathOf(std::string key);
  bool Holds(Ino ino) const;
  env::Future<Status> SendStep();
  env::Routine<Status> Lock(std::set<Ino> wanted);

  member::GroupMember& group_;
  env::Executor& executor_;
  mvcc::Store& store_ = group_.store();
  const Machine& machine_ = Machine::Of(group_.kind_applier());
  objects::Node& node_;
  KnownDirectories& directories_;
  std::vector<Name> names_;
  cmd::Step step_{.link = 1};
};

env::Routine<Status> LostPage::Find(std::string* from) {
  const Status fresh = co_await background::ReadIndex(group_.replica(), Deadline());
  if (!fresh.ok()) co_return fresh;
  const env::Time end = executor_.Now() + kLostPageTime;
  background::Pages entries(executor_, store_,
                            {std::max(*from, KeyOf(Table::kEntries)), EndOf(Table::kEntries),
                             kNamesInALostPage, /*values=*/true});
  co_await entries.Next();
  from->clear();
  for (const auto& record : entries) {
    *from = record.key + '\0';
    Entry entry;
    if (!DecodeRecord(record.value, &entry)) co_return DamagedRecord();
    if (entry.type != FileType::kRegular) continue;
    const Result<objects::Loss> loss = co_await LossOf(entry.ino);
    if (!loss.ok()) co_return loss.status();
    if (loss->away_bytes + loss->lost_bytes > 0) {
      std::string path = co_await PathOf(record.key);
      names_.push_back({record.key, std::move(path), entry.ino, *loss});
    }
    if (executor_.Now() >= end) break;
  }
  co_return entries.status();
}

env::Routine<Result<objects::Loss>> LostPage::LossOf(Ino ino) {
  objects::Loss loss;
  for (std::optional<std::string> from = KeyOf(Table::kChunks, ino.value); from;) {
    co_await env::NextTurn(executor_);
    std::vector<Chunk> chunks;
    bool whole = true;
    const auto rest = ReadPage(
        store_, *from, KeyOf(Table::kChunks, ino.value + 1), kChunksJudgedAtOnce,
        [&](const mvcc::KeyValue& kv) { whole &= DecodeRecord(kv.value, &chunks.emplace_back()); });
    if (!rest.ok() || !whole) co_return whole ? rest.status() : DamagedRecord();
    from = *rest;
    if (node_.store() == nullptr) co_return FilesDoNotServe();
    objects::Losses losses(node_.store()->store());
    for (const Chunk& chunk : chunks) {
      for (const Piece& piece : chunk) {
        if (piece.inlined) continue;
        Segment segment;
        Status s = ReadRecord(store_, KeyOf(Table::kSegments, piece.source), &segment).status();
        const objects::Slice& all = segment.slice;
        if (s.ok()) s = losses.Add({all.extent, all.offset + piece.offset, piece.length}, &loss);
        if (!s.ok()) co_return s;
      }
    }
  }
  co_return loss;
}

// It begins with "?" if a directory is moved meanwhile.
env::Routine<std::string> LostPage::PathOf(std::string key) {
  std::string path;
  while (path.size() < kLongestLostPath) {
    path.insert(0, "/" + std::string(NameIn(key)));
    const Ino directory(NumberIn(key, 0));
    if (directory == kRootIno) co_return path;
    const auto note = [&](const mvcc::KeyValue& kv) {
      Entry entry;
      if (!DecodeRecord(kv.value, &entry) || entry.type != FileType::kDirectory) return true;
      if (directories_.size() < kMaxKnownDirectories || entry.ino == directory)
        directories_[entry.ino] = kv.key;
      return true;
    };
    Node node;
    if (!directories_.contains(directory) &&
        ReadRecord(store_, KeyOf(Table::kNodes, directory.value), &node).ok()) {
      if (directories_.size() >= kMaxKnownDirectories) directories_.clear();
      const uint64_t above = node.inode.parent.value;
      const std::string from = KeyOf(Table::kEntries, above),
                        to = KeyOf(Table::kEntries, above + 1);
      const mvcc::RangeSpec siblings{.keys = {from, to}};
      (void)co_await background::Scan(executor_, store_, siblings, note);
    }
    if (!directories_.contains(directory)) break;
    key = directories_.at(directory);
  }
  co_return "?" + path;
}

bool LostPage::Holds(Ino ino) const {
  Node node;
  return ReadRecord(store_, KeyOf(Table::kNodes, ino.value), &node).ok() &&
         Locks::Holds(node.content, step_.session, LockMode::kExclusive);
}

env::Future<Status> LostPage::SendStep() {
  ++step_.number;
  const std::string command = EncodeCommand(step_);
  step_.ops.clear();
  return background::Propose(group_.replica(), command, Deadline());
}

// It gives up soon, because a mount may be waiting for a lock that this session has got.
env::Routine<Status> LostPage::Lock(std::set<Ino> wanted) {
  for (const Ino ino : wanted) step_.ops.emplace_back(op::LockRequest{{ino}, LockMode::kExclusive});
  for (const env::Time end = executor_.Now() + kLostPageTime;;) {
    const Status sent = co_await SendStep();
    std::erase_if(wanted, [this](Ino ino) { return Holds(ino); });
    if (!sent.ok() || wanted.empty() || executor_.Now() >= end) co_return sent;
    co_await env::Sleep(executor_, kLostPageTime / 20);
    for (const Ino ino : wanted) {
      if (machine_.head().upgraded()) step_.ops.emplace_back(op::Take{{ino}});
    }
  }
}

env::Routine<Status> LostPage::Drop(ClusterId cluster) {
  std::set<Ino> wanted;
  for (const Name& name : names_) {
    if (name.loss.gone_bytes > 0) wanted.insert({name.parent(), name.ino});
  }
  if (wanted.empty()) co_return OkStatus();
  const cmd::Attach attach{.cluster = cluster.value,
                           .user = std::string(auth::kRoot),
                           .host = "drop-lost",
                           .lease_seconds = kDroppingLeaseSeconds};
  const env::Future<Result<std::string>> attached;
  group_.replica().Propose(EncodeCommand(attach), Deadline(), attached.Setter());
  const Result<std::string> session = co_await attached;
  if (!session.ok()) co_return session.status();
  step_.session = SessionId(WireReader(*session).Varint());
  Status status = co_await Lock(wanted);

  const auto exists = [this](const Name& name) {
    Entry entry;
    return ReadRecord(store_, name.key, &entry).ok() && entry.ino == name.ino;
  };
  op::Batch batch{.first = 1};
  for (Name& name : names_) {
    if (!status.ok() || !Holds(name.parent()) || !Holds(name.ino) || !exists(name)) continue;
    // A mount may have written the file again before it gave the lock up.
    const Result<objects::Loss> loss = co_await LossOf(name.ino);
    status = loss.status();
    if (loss.ok()) name.loss = *loss;
    name.dropped = loss.ok() && loss->gone_bytes > 0;
    const item::Unlink unlink{name.parent(), std::string(NameIn(name.key))};
    if (name.dropped) batch.items.push_back({executor_.UnixNanos(), unlink});
  }
  step_.ops.emplace_back(std::move(batch));
  step_.ops.emplace_back(op::Goodbye());
  const Status ended = co_await SendStep();
  for (Name& name : names_) name.dropped = name.dropped && !exists(name);
  co_return status.ok() ? ended : status;
}

void LostPage::Report(diskspb::LostFiles* reply) const {
  using File = diskspb::CheckReport::Object;
  for (const Name& name : names_) {
    if (name.loss.away_bytes + name.loss.lost_bytes == 0) continue;
    File& file = *reply->add_files();
    file.set_bucket(group_.name());
    file.set_key(name.path);
    file.set_bytes(name.loss.away_bytes + name.loss.lost_bytes);
    file.set_harm(name.loss.gone_bytes > 0 ? File::LOST : File::UNREACHABLE);
    if (name.dropped) file.set_harm(File::DROPPED);
  }
}

}  // namespace

// It serves one call at a time.
class LostFiles::Server final : private member::GroupObserver {
 public:
  Server(member::HostView& host, objects::Node& node) : host_(host), node_(node) {
    host_.AddObserver(this);
  }
  ~Server() { host_.RemoveObserver(this); }

  void Serve(std::string_view bytes, env::Time deadline, frontend::RootCall::Answer answer) {
    diskspb::LostFilesRequest request;
    if (!request.ParseFromString(std::string(bytes)))
      return answer(Invalid("the request is malformed"));
    if (call_) return answer(Status(StatusCode::kUnavailable, "another drop-lost is running"));
    answer_ = std::move(answer);
    call_.emplace(NextPage(std::move(request), deadline)).Start([this] { End(call_->result()); });
  }

 private:
  void OnOpened(member::GroupMember&) override {}
  void OnClosing(member::GroupMember&) override {
    if (call_) End(Status(StatusCode::kUnavailable, "a store has closed on this member"));
  }
  void End(Result<std::string> reply) {
    call_.reset();
    std::exchange(answer_, nullptr)(std::move(reply));
  }

  env::Routine<Result<std::string>> NextPage(diskspb::LostFilesRequest request,
                                             env::Time deadline) {
    GroupId first;
    std::string from;
    if (!request.from().empty() && !codec::Decode(request.from(), first, from))
      co_return Invalid("the request is malformed");
    if (node_.store() == nullptr) co_return FilesDoNotServe();
    Status status = co_await background::ReadIndex(node_.store()->replica(), deadline);
    if (!status.ok() || node_.store() == nullptr) co_return FilesDoNotServe();
    const auto& all = host_.stores().all();
    const auto record = std::find_if(all.lower_bound(first), all.end(), [](const auto& each) {
      return each.second.kind == kStoreKind;
    });
    if (record == all.end() || !objects::MayHaveLosses(node_.store()->store()))
      co_return std::string();
    const GroupId id = record->first;
    member::GroupMember* group = host_.Find(id);
    if (group == nullptr || !group->serves()) {
      co_return Status(StatusCode::kUnavailable,
                       "its copy of " + Quoted(record->second.name) + " does not serve");
    }
    if (id != first) from.clear();
    if (std::exchange(known_, id) != id || from.empty()) directories_.clear();
    LostPage page(host_.executor(), *group, node_, directories_);
    status = co_await page.Find(&from);
    if (status.ok() && request.drops()) status = co_await page.Drop(cluster_);
    if (!status.ok()) co_return status;
    diskspb::LostFiles reply;
    page.Report(&reply);
    if (from.empty()) directories_.clear();
    reply.set_next(codec::Encode(from.empty() ? GroupId(id.value + 1) : id, from));
    co_return reply.SerializeAsString();
  }

  member::HostView& host_;
  objects::Node& node_;
  const ClusterId cluster_ = host_.group().cluster().id();
  GroupId known_;  // whose `directories_` these are
  KnownDirectories directories_;
  frontend::RootCall::Answer answer_;
  std::optional<env::Routine<Result<std::string>>> call_;
};

LostFiles::LostFiles(member::HostView& host, objects::Node& node)
    : server_(std::make_unique<Server>(host, node)) {}
LostFiles::~LostFiles() = default;

frontend::RootCall LostFiles::AsCall() {
  return {"/cairnpb.Mount/LostFiles", std::bind_front(&Server::Serve, server_.get())};
}

}  // namespace cairn::mount
