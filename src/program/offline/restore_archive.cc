#include "src/program/offline/restore_archive.h"

#include <absl/time/time.h>

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/apply/skip.h"
#include "src/cluster/archive/parts.h"
#include "src/cluster/monitor/words.h"
#include "src/cluster/placement/map_records.h"
#include "src/cluster/version/versions.h"
#include "src/program/offline/skipping.h"
#include "src/services/etcd/restore/without_keys.h"
#include "src/store/auth/closing.h"
#include "src/store/auth/records.h"
#include "src/store/mvcc/files/files_home.h"

namespace cairn::offline {
namespace {

// Must change whenever a program makes another state or another map of the same file.
constexpr std::string_view kArchiveSalt = "cairn: a restored archive";

std::string RootUserKey() { return std::string(auth::kUserPrefix).append(auth::kRoot); }

// Reads the default store. No value: its users did not guard the other stores.
Result<std::optional<auth::User>> ReadClosingRoot(archive::Reader& reader) {
  const std::string records{static_cast<char>(archive::kRecordsPart), mvcc::kSystemRecordPrefix};
  bool closed = false;
  std::string root;
  const auto note = [&](std::string_view key, std::string_view value) {
    if (!key.starts_with(records)) return OkStatus();
    key.remove_prefix(records.size());
    if (key == auth::kClosedKey) closed = true;
    if (key == RootUserKey()) root = value;
    return OkStatus();
  };
  while (true) {
    const Result<std::string_view> piece = reader.NextPiece();
    if (!piece.ok()) return piece.status();
    if (piece->empty()) break;
    if (!piece->starts_with(records.front())) continue;
    if (Status s = archive::VisitEntries(*piece, note); !s.ok()) return reader.Explain(s);
  }
  if (!closed || root.empty()) return std::optional<auth::User>();
  return std::optional(auth::DecodeUser(root));
}

class ArchiveRestoring : public std::enable_shared_from_this<ArchiveRestoring> {
 public:
  ArchiveRestoring(env::Env env, datadir::RestoreOptions options, ArchiveOptions archive,
                   RestoreArchiveDone done)
      : env_(env),
        options_(std::move(options)),
        archive_(std::move(archive)),
        member_(env, options_.folder, options_.identity),
        done_(std::move(done)) {
    restored_.backup = options_.backup;
    restored_.only = archive_.store;
  }

  void Start() {
    if (Status s = Prepare(); !s.ok() || !copies_.contains(options_.identity.self))
      return Finish(s);
    member_.Begin([this](const Status& begun) {
      if (Status s = begun.ok() ? WriteStores() : begun; !s.ok()) Finish(s);
    });
  }

 private:
  // Before anything is written. A pipe can only be checked while it is restored.
  Status Prepare() {
    if (Status s = member_.Check(); !s.ok()) return s;
    if (!archive_.pipe) {
      auto file = env_.files.Open(options_.backup, env::OpenMode::kRead);
      if (!file.ok()) return file.status();
      file_ = *std::move(file);
      const auto names = archive::ListStores(options_.backup, *file_, archive_.store);
      if (!names.ok()) return names.status();
    }
    auto reader =
        archive::Reader::Open(options_.backup, file_ ? archive::InputOf(*file_) : archive_.pipe);
    if (!reader.ok()) return reader.status();
    reader_.emplace(*std::move(reader));
    restored_.unix_seconds = reader_->head().unix_seconds();
    return FindWitness();
  }

  Status FindWitness() {
    const std::vector<membership::Member>& members = options_.identity.first_members;
    const std::string name = archive_.witness.value_or(reader_->head().witness());
    for (const membership::Member& member : members) {
      if (!name.empty() && member.name == name && members.size() > 1) {
        restored_.witness = name;
      } else {
        copies_[member.id] = 0;
      }
    }
    if (!archive_.witness || restored_.witness == name) return OkStatus();
    return Invalid("--witness=" + Quoted(name) + " must name one of several members in " +
                   "--initial-cluster");
  }

  Status WriteStores() {
    map_ = {1, GroupId(std::max(reader_->head().last_group(), kFirstGroup.value))};
    while (true) {
      const auto store = reader_->NextStore();
      if (!store.ok()) return store.status();
      if (!*store) break;
      old_names_.insert((*store)->members().begin(), (*store)->members().end());
      if (archive_.store.empty() || archive_.store == (*store)->name()) {
        if (Status s = WriteStore(**store); !s.ok()) return s;
      } else {
        restored_.left_out.push_back((*store)->name());
        if (GroupId((*store)->group()) != kFirstGroup) continue;
        const auto root = ReadClosingRoot(*reader_);
        if (!root.ok()) return root.status();
        closing_root_ = *root;
      }
    }
    if (restored_.stores.empty())
      return archive::NoSuchStore(options_.backup, archive_.store, restored_.left_out);
    // The catalog says that no copy has promised anything before.
    const Status noted =
        member::WriteCatalog(env_.files, GroupsFolder(options_.folder), {map_, {}, false});
    if (!noted.ok()) return noted;
    const std::string origin =
        Join({std::string(kArchiveSalt), std::to_string(reader_->checksum()),
              std::to_string(options_.bump_revision), archive_.store, restored_.witness},
             ",") +
        (closing_root_ ? ",closed" : "") + (options_.skips ? ",skips" : "");
    member_.Finish([this](mvcc::Store& store) { WriteCluster(store); }, groups_, origin,
                   [this](const Status& status) { Finish(status); });
    return OkStatus();
  }

  Status WriteStore(const cairnpb::BackupStore& store) {
    const bool first = GroupId(store.group()) == kFirstGroup ||
                       (!archive_.store.empty() && store.kind() == placement::kEtcdKind);
    const placement::Placement place =
        Place(store, first ? placement::kEverywhere : store.copies());
    RestoredArchive::Store& result = restored_.stores.emplace_back();
    result.name = store.name();
    result.kind = store.kind();
    for (const NodeId id : place.members) result.members.push_back(NameOf(id));
    std::ranges::sort(result.members);
    if (!first) {
      map_.Add(
          {.group = GroupId(store.group()),
           .name = store.name(),
           .kind = store.kind(),
           .first = place,
           .quota_bytes = store.quota_bytes(),
           .copies = store.copies(),
           .wanted = place,
           .holders = place.members,
           // A clone that was saved before its first entry must not open as an empty file system.
           .origin = store.kind() == "file_system" ? "restored" : "",
           .balanced = store.kind() == placement::kShardedKind});
    }
    if (store.kind() == placement::kShardedKind) AddShard(*map_.Find(GroupId(store.group())));
    if (!place.Has(options_.identity.self)) return OkStatus();
    const auto state = first ? archive::LoadState(*reader_, member_.files(), options_.bump_revision)
                             : WriteCopy(store);
    if (state.ok()) result.state = *state;
    return state.status();
  }

  // One shard gets all keys. Its group is a new one, and the last of the map.
  void AddShard(placement::StoreRecord shard) {
    placement::StoreMap larger(map_.version(), GroupId(map_.last_group().value + 1));
    for (const auto& [group, store] : map_.all()) larger.Add(store);
    map_ = std::move(larger);
    shard.owner = std::exchange(shard.group, map_.last_group());
    shard.name = placement::ShardName(shard.name, 1);
    shard.kind = placement::kShardKind;
    shard.quota_bytes = 0;
    shard.balanced = false;
    for (const NodeId id : shard.holders) ++copies_.at(id);
    map_.Add(std::move(shard));
  }

  // Prefers the store's old members, then other old members, then those with few copies. A member
  // with a new name may be a witness that nobody has told of. A witness joins its stores once the
  // cluster has admitted it.
  placement::Placement Place(const cairnpb::BackupStore& store, uint32_t copies) {
    std::vector<NodeId> members;
    members.reserve(copies_.size());
    for (const auto& [id, count] : copies_) members.push_back(id);
    std::ranges::sort(members, {}, [&](NodeId id) {
      return std::tuple(std::ranges::count(store.members(), NameOf(id)) == 0,
                        !old_names_.contains(NameOf(id)), copies_.at(id), id);
    });
    if (copies != placement::kEverywhere && copies < members.size()) members.resize(copies);
    for (const NodeId id : members) ++copies_.at(id);
    std::ranges::sort(members);
    return {members};
  }

  const std::string& NameOf(NodeId id) const {
    return std::ranges::find(options_.identity.first_members, id, &membership::Member::id)->name;
  }

  Result<archive::LoadedState> WriteCopy(const cairnpb::BackupStore& store) {
    const GroupId group(store.group());
    // A bump compacts, but a volume needs its past to undo an open upload. Its programs notice a
    // restore by the ids of commits.
    const uint64_t bump = store.kind() == placement::kVolumeKind ? 0 : options_.bump_revision;
    const bool sharded = store.kind() == placement::kShardedKind;
    return WriteGroup(sharded ? map_.last_group() : group, [&](mvcc::SortedFiles& files) {
      auto state = archive::LoadState(*reader_, files, bump);
      if (!state.ok()) return state;
      const auto mark = [&](mvcc::SortedFiles& set) {
        const Status marked =
            options_.skips && HasTokens(store.kind()) ? apply::MarkSkipDue(set) : OkStatus();
        return marked.ok() ? state : marked;
      };
      if (!sharded) return mark(files);
      return WriteGroup(group, [&](mvcc::SortedFiles& root) {
        const Status copied = etcd::restore::CopyWithoutKeys(files, root);
        return copied.ok() ? mark(root) : copied;
      });
    });
  }

  Result<archive::LoadedState> WriteGroup(
      GroupId group, absl::FunctionRef<Result<archive::LoadedState>(mvcc::SortedFiles&)> fill) {
    const std::string folder = StoreFolder(options_.folder, group);
    const auto home = mvcc::FilesHome::Open(env_.files, folder);
    if (!home.ok()) return home.status();
    auto files = options_.folder.files.open(env_.files, home->current());
    if (!files.ok()) return files.status();
    auto state = fill(**files);
    if (!state.ok()) return state;
    files->reset();
    for (const std::string& path : {home->current(), folder}) {
      if (Status s = env_.files.SyncDirectory(path); !s.ok()) return s;
    }
    groups_[group] = state->point.applied;
    return state;
  }

  // The first group's records of the new cluster. New stores need members whose version is known.
  void WriteCluster(mvcc::Store& store) {
    const version::Range speaks{
        version::kFirst,
        std::max(version::kManyGroups, version::Version(reader_->head().format_version()))};
    version::Versions versions(store, speaks);
    const membership::Cluster cluster(options_.identity.cluster, store, {});
    const auto saved_auth = store.System(auth::kStateKey);
    const auth::State auth_state = saved_auth ? auth::DecodeState(*saved_auth) : auth::State();
    auth::Directory users(store);
    mvcc::WriteTxn& txn = store.Begin({Term(1), store.applied().index.Next()});
    if (closing_root_ && !auth_state.enabled) KeepRoot(*closing_root_, auth_state, txn);
    if (options_.skips) txn.SetSystem(mvcc::kSkipDueRecord, "");
    versions.Agree(txn, speaks.highest);
    for (const auto& [id, count] : copies_) version::Versions::Publish(txn, id, speaks);
    // One store with its own users begins a new cluster, of which nothing has been open so far.
    if (!archive_.store.empty() && users.own_enabled() && !users.closed()) {
      if (speaks.highest >= version::kSeventh) {
        auth::CloseByEnable(users, txn);
      } else if (speaks.highest >= version::kClosedClusters) {
        std::ignore = users.SetClosed(txn, true);  // as in CloseByEnable
      }
    }
    CHECK(placement::MapRecords(store).Apply(placement::Replace{map_}, cluster, txn).ok());
    txn.Commit();
  }

  // A store of a closed cluster must not come back open, so the new cluster is closed too.
  void KeepRoot(auth::User root, auth::State state, mvcc::WriteTxn& txn) {
    state.enabled = true;
    root.since = ++state.revision;
    root.id = root.since;
    root.roles = {std::string(auth::kRoot)};
    txn.SetSystem(auth::kStateKey, auth::Encode(state));
    txn.SetSystem(RootUserKey(), auth::Encode(root));
    txn.SetSystem(auth::kClosedKey, {});
    restored_.kept_root = true;
  }

  void Finish(Status status) {
    if (!status.ok()) member_.Abandon();
    env_.executor.Post([weak = weak_from_this(), status = std::move(status)] {
      const auto self = weak.lock();
      if (self == nullptr) return;
      if (!status.ok()) return self->done_(status);
      self->restored_.member = self->member_.made();
      self->done_(self->restored_);
    });
  }

  env::Env env_;
  const datadir::RestoreOptions options_;
  const ArchiveOptions archive_;
  datadir::NewMember member_;
  RestoreArchiveDone done_;
  std::unique_ptr<env::File> file_;  // null for a pipe
  std::optional<archive::Reader> reader_;
  std::map<NodeId, size_t> copies_;  // how many each member with data has so far
  std::set<std::string> old_names_;
  std::optional<auth::User> closing_root_;  // of a default store that is left out
  placement::StoreMap map_;
  std::map<GroupId, raft::EntryId> groups_;  // this member's other copies, with their last entries
  RestoredArchive restored_;
};

std::string StoreLine(const RestoredArchive::Store& store) {
  std::string line = "  " + store.name + ": ";
  if (store.state) {
    const archive::LoadedState& state = *store.state;
    line += "revision " + std::to_string(state.point.revision) + ", ";
    if (store.kind == placement::kEtcdKind || store.kind == placement::kShardedKind) {
      line += monitor::Counted(static_cast<uint64_t>(state.point.keys), "key", "keys") + ", " +
              monitor::Counted(state.users, "user", "users") + ", ";
    }
    if (state.alarms > 0) line += monitor::Counted(state.alarms, "alarm", "alarms") + ", ";
  }
  return line + "on " + monitor::Listed(store.members) + "\n";
}

}  // namespace

std::string Describe(const RestoredArchive& restored) {
  const datadir::Identity& identity = restored.member.identity;
  if (restored.stores.empty())
    return identity.name + " is the witness, which holds no data; nothing was written.\n" +
           "Start it with an empty directory. If it should hold data, give --witness=none for "
           "all members.\n";
  std::string out =
      "restored " + Quoted(restored.backup) + ", saved at " +
      absl::FormatTime("%Y-%m-%d %H:%M:%S UTC", absl::FromUnixSeconds(restored.unix_seconds),
                       absl::UTCTimeZone()) +
      ":\n";
  for (const RestoredArchive::Store& store : restored.stores) out += StoreLine(store);
  if (!restored.only.empty() && restored.only != placement::kDefaultStore) {
    out += restored.stores.front().kind == placement::kEtcdKind
               ? "It is the default store of the new cluster.\n"
               : "The default store of the new cluster is empty.\n";
    out += restored.kept_root
               ? "Of the saved cluster's users it has only root, with the saved password.\n"
               : "It has none of the saved cluster's users.\n";
  }
  if (!restored.left_out.empty())
    out += "These stores are left out: " + monitor::Listed(restored.left_out) + ".\n";
  if (!restored.witness.empty())
    out += restored.witness + " is the witness. Start it with an empty directory.\n";
  return out + DescribePlace(restored.member) + NextSteps(identity, restored.witness);
}

std::shared_ptr<void> RestoreArchive(env::Env env, datadir::RestoreOptions options,
                                     ArchiveOptions archive, RestoreArchiveDone done) {
  auto restoring = std::make_shared<ArchiveRestoring>(env, std::move(options), std::move(archive),
                                                      std::move(done));
  restoring->Start();
  return restoring;
}

}  // namespace cairn::offline
