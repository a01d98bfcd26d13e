#include "src/services/mount/wiring/lost_files.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "src/base/quoted.h"
#include "src/cluster/background/pages.h"
#include "src/cluster/background/proposal.h"
#include "src/objects/ledger/losses.h"
#include "src/services/mount/machine/machine.h"

namespace cairn::mount {
namespace {

constexpr size_t kNamesInALostPage = 256, kChunksJudgedAtOnce = 16;
constexpr size_t kMaxKnownDirectories = 1 << 18, kLongestLostPath = 4096;
constexpr env::Duration kLostPageTime = env::seconds(1);  // and as long again for its locks
constexpr uint32_t kDroppingLeaseSeconds = 10;

Result<objects::Loss> AddLosses(objects::Loss sum, const std::vector<objects::Slice>& slices,
                                mvcc::Store& files) {
  objects::Losses losses(files);
  for (const objects::Slice& slice : slices) {
    if (Status s = losses.Add(slice, &sum); !s.ok()) return s;
  }
  return sum;
}

// Some entries of one file system, on its loop.
class LostPage {
 public:
  LostPage(env::Executor& executor, member::StoreCopy& group, objects::Node& node,
           KnownDirectories& directories)
      : group_(group), executor_(executor), files_(executor, node), directories_(directories) {}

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
  // The stored bytes of some chunks from `from` on. It moves that on, and empties it at the file's end.
  Result<std::vector<objects::Slice>> SlicesOf(Ino ino, std::string* from) const;
  env::Routine<Result<objects::Loss>> LossOf(Ino ino);
  env::Routine<std::string> PathOf(std::string key);
  bool Holds(Ino ino) const;
  env::Future<Status> SendStep();
  env::Routine<Status> Lock(std::set<Ino> wanted);

  member::StoreCopy& group_;
  env::Executor& executor_;
  mvcc::Store& store_ = group_.store();
  const Machine& machine_ = Machine::Of(group_.kind_applier());
  const FilesHandle files_;
  KnownDirectories& directories_;
  std::vector<Name> names_;
  cmd::Step step_{.link = 1};
};

env::Routine<Status> LostPage::Find(std::string* from) {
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

Result<std::vector<objects::Slice>> LostPage::SlicesOf(Ino ino, std::string* from) const {
  std::vector<Chunk> chunks;
  bool whole = true;
  const auto rest = ReadPage(
      store_, *from, KeyOf(Table::kChunks, ino.value + 1), kChunksJudgedAtOnce,
      [&](const mvcc::KeyValue& kv) { whole &= DecodeRecord(kv.value, &chunks.emplace_back()); });
  if (!rest.ok() || !whole) return whole ? rest.status() : DamagedRecord();
  *from = rest->value_or("");
  std::vector<objects::Slice> slices;
  for (const Chunk& chunk : chunks) {
    for (const Piece& piece : chunk) {
      if (piece.inlined) continue;
      Segment segment;
      const Result<bool> found =
          ReadRecord(store_, KeyOf(Table::kSegments, piece.source), &segment);
      if (!found.ok()) return found.status();
      slices.push_back({segment.slice.extent, segment.slice.offset + piece.offset, piece.length});
    }
  }
  return slices;
}

env::Routine<Result<objects::Loss>> LostPage::LossOf(Ino ino) {
  objects::Loss loss;
  for (std::string from = KeyOf(Table::kChunks, ino.value); !from.empty();) {
    co_await env::NextTurn(executor_);
    std::string next = from;
    const auto slices = SlicesOf(ino, &next);
    if (!slices.ok()) co_return slices.status();
    const auto asked = files_.ReadStore<objects::Loss>(std::bind_front(AddLosses, loss, *slices));
    const Result<objects::Loss> sum = co_await asked;
    if (!sum.ok()) co_return sum;
    // The first such bytes condemn the file. This copy may lag behind the cleaner that has freed them.
    if (loss.gone_bytes == 0 && sum->gone_bytes > 0) {
      const Status fresh = co_await background::ReadIndex(group_.replica(), Deadline());
      if (!fresh.ok()) co_return fresh;
    }
    // The cleaner takes no lock. It may have moved these bytes meanwhile, and freed their old place.
    if (sum->away_bytes + sum->lost_bytes > loss.away_bytes + loss.lost_bytes) {
      std::string again = from;
      const auto now = SlicesOf(ino, &again);
      if (!now.ok()) co_return now.status();
      if (*now != *slices) continue;
    }
    loss = *sum;
    from = std::move(next);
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
    for (const Ino ino : wanted) step_.ops.emplace_back(op::Take{{ino}});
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

env::Routine<Result<diskspb::LostFiles>> ServeLostPage(
    objects::Node& node, const std::shared_ptr<KnownDirectories>& directories, std::string from,
    bool drops, member::HostView& host, member::StoreCopy& group) {
  LostPage page(host.executor(), group, node, *directories);
  Status status = co_await page.Find(&from);
  if (status.ok() && drops) status = co_await page.Drop(host.cluster().id);
  if (!status.ok()) co_return status;
  diskspb::LostFiles reply;
  page.Report(&reply);
  if (from.empty()) directories->clear();
  reply.set_next(codec::Encode(GroupId(group.id().value + (from.empty() ? 1 : 0)), from));
  co_return reply;
}

}  // namespace

env::Routine<Result<diskspb::LostFiles>> LostFiles::Serve(
    const frontend::Incoming<objects::calls::kLostFiles>& call) {
  if (std::exchange(busy_, true))
    co_return Status(StatusCode::kUnavailable, "another drop-lost is running");
  Result<diskspb::LostFiles> reply = co_await NextPage(call.request, call.deadline);
  busy_ = false;
  co_return reply;
}

env::Routine<Result<diskspb::LostFiles>> LostFiles::NextPage(
    const diskspb::LostFilesRequest& request, env::Time deadline) {
  GroupId first;
  std::string from;
  if (!request.from().empty() && !codec::Decode(request.from(), first, from))
    co_return frontend::MalformedCall();
  const FilesHandle files(host_.executor(), node_);
  const Status fresh = co_await files.CatchUp(deadline);
  if (!fresh.ok()) co_return FilesDoNotServe();
  const auto asked = files.ReadStore<bool>(&objects::MayHaveLosses);
  const Result<bool> has_losses = co_await asked;
  if (!has_losses.ok()) co_return has_losses.status();
  const auto& all = host_.stores().all();
  const auto record = std::find_if(all.lower_bound(first), all.end(),
                                   [](const auto& each) { return each.second.kind == kStoreKind; });
  if (record == all.end() || !*has_losses) co_return diskspb::LostFiles();
  const CopyRoutines::Target target{record->first, deadline, NoSuchFileSystem(record->second.name)};
  if (!host_.StatusOf(target.group).serves) {
    co_return Status(StatusCode::kUnavailable,
                     "its copy of " + Quoted(record->second.name) + " does not serve");
  }
  if (target.group != first) from.clear();
  if (std::exchange(known_, target.group) != target.group || from.empty())
    directories_ = std::make_shared<KnownDirectories>();
  const auto serving = copies_.Run<diskspb::LostFiles>(
      host_, target,
      std::bind_front(ServeLostPage, std::ref(node_), directories_, from, request.drops()));
  co_return co_await serving;
}

}  // namespace cairn::mount
