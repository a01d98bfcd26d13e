#include "src/operations/offline/restore_archive.h"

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
#include "src/cluster/datadir/folder_writer.h"
#include "src/cluster/datadir/start_work.h"
#include "src/cluster/monitor/words.h"
#include "src/cluster/placement/map_records.h"
#include "src/cluster/version/versions.h"
#include "src/operations/offline/saved_stores.h"
#include "src/operations/offline/skipping.h"
#include "src/services/etcd/restore/close_store.h"
#include "src/services/etcd/restore/without_keys.h"
#include "src/store/auth/closing.h"
#include "src/store/auth/records.h"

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

class ArchiveRestoring {
 public:
  ArchiveRestoring(env::Env env, datadir::RestoreOptions options, ArchiveOptions archive)
      : env_(env),
        options_(std::move(options)),
        archive_(std::move(archive)),
        writer_(env, options_.folder, options_.identity) {
    restored_.backup = options_.backup;
    restored_.only = archive_.store;
  }

  env::Routine<Result<RestoredArchive>> Run() {
    Status status = Prepare();
    if (status.ok() && copies_.contains(options_.identity.self)) status = co_await WriteMember();
    if (!status.ok()) {
      first_files_.reset();
      writer_.Abandon();
      co_return status;
    }
    restored_.member = {options_.folder.data_dir, writer_.identity()};
    co_return restored_;
  }

 private:
  // Before anything is written. A pipe can only be checked while it is restored.
  Status Prepare() {
    if (Status s = writer_.CheckNew(); !s.ok()) return s;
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

  env::Routine<Status> WriteMember() {
    if (Status s = writer_.BeginNew(); !s.ok()) co_return s;
    if (Status s = WriteStores(); !s.ok()) co_return s;
    auto store = mvcc::Store::Open(env_.executor, std::move(first_files_), {});
    if (!store.ok()) co_return store.status();
    WriteCluster(**store);
    plan_.logs.push_back(datadir::LogStart::After(kFirstGroup, (*store)->applied()));
    const Status flushed = co_await etcd::restore::FlushAndClose(env_.executor, *std::move(store));
    if (!flushed.ok()) co_return flushed;
    plan_.cluster = datadir::ClusterWithData(options_.identity.cluster, Origin());
    plan_.skips = options_.skips;
    plan_.catalog.emplace().map = map_;  // it says that no copy has promised anything before
    co_return co_await writer_.Finish(plan_);
  }

  std::string Origin() const {
    return Join({std::string(kArchiveSalt), std::to_string(reader_->checksum()),
                 std::to_string(options_.bump_revision), archive_.store, restored_.witness},
                ",") +
           (closing_root_ ? ",closed" : "") + (options_.skips ? ",skips" : "");
  }

  Status WriteStores() {
    auto first = writer_.OpenStore(kFirstGroup);
    if (!first.ok()) return first.status();
    first_files_ = *std::move(first);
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
    if (!first) map_.Add(RecordOfSaved(store, place.members));
    if (store.kind() == placement::kShardedKind) AddShard(*map_.Find(GroupId(store.group())));
    if (!place.Has(options_.identity.self)) return OkStatus();
    const auto state = first ? archive::LoadState(*reader_, *first_files_, options_.bump_revision)
                             : WriteCopy(store);
    if (state.ok()) result.state = *state;
    return state.status();
  }

  // The shard's group is a new one, and the last of the map.
  void AddShard(const placement::StoreRecord& root) {
    placement::StoreMap larger(map_.version(), GroupId(map_.last_group().value + 1));
    for (const auto& [group, store] : map_.all()) larger.Add(store);
    larger.Add(OnlyShardOf(root, larger.last_group()));
    for (const NodeId id : root.holders) ++copies_.at(id);
    map_ = std::move(larger);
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
    const GroupId of_keys = sharded ? map_.last_group() : group;
    const auto files = writer_.OpenStore(of_keys);
    if (!files.ok()) return files.status();
    auto state = archive::LoadState(*reader_, **files, bump);
    if (!state.ok()) return state;
    plan_.logs.push_back(datadir::LogStart::After(of_keys, state->point.applied));
    Status written;
    if (sharded) {
      const auto root = writer_.OpenStore(group);
      if (!root.ok()) return root.status();
      written = etcd::restore::CopyWithoutKeys(**files, **root, options_.skips);
      plan_.logs.push_back(datadir::LogStart::After(group, state->point.applied));
    } else if (options_.skips && HasTokens(store.kind())) {
      written = apply::MarkSkipDue(**files);
    }
    return written.ok() ? state : written;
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
      } else if (speaks.highest >= version::kFifth) {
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

  env::Env env_;
  const datadir::RestoreOptions options_;
  const ArchiveOptions archive_;
  datadir::FolderWriter writer_;
  datadir::FolderPlan plan_;
  std::unique_ptr<mvcc::SortedFiles> first_files_;  // until the default store owns them
  std::unique_ptr<env::File> file_;                 // null for a pipe
  std::optional<archive::Reader> reader_;
  std::map<NodeId, size_t> copies_;  // how many each member with data has so far
  std::set<std::string> old_names_;
  std::optional<auth::User> closing_root_;  // of a default store that is left out
  placement::StoreMap map_;
  RestoredArchive restored_;
};

env::Routine<Result<RestoredArchive>> RestoreStores(env::Env env, datadir::RestoreOptions options,
                                                    ArchiveOptions archive) {
  ArchiveRestoring restoring(env, std::move(options), std::move(archive));
  co_return co_await restoring.Run();
}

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
  return datadir::StartWork(
      env.executor, RestoreStores(env, std::move(options), std::move(archive)), std::move(done));
}

}  // namespace cairn::offline
