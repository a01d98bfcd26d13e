#include "src/operations/sites/switch.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "src/base/file_fields.h"
#include "src/base/log.h"
#include "src/cluster/apply/skip.h"
#include "src/cluster/datadir/folder_writer.h"
#include "src/cluster/datadir/identity.h"
#include "src/cluster/member/group_member.h"
#include "src/cluster/member/log_folder.h"
#include "src/cluster/member/repair/lost_log.h"
#include "src/cluster/placement/map_commands.h"
#include "src/cluster/trust/promotion.h"
#include "src/objects/ledger/following.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/offline/skipping.h"
#include "src/operations/sites/stage.h"
#include "src/replication/replica/conf_record.h"
#include "src/services/etcd/restore/without_keys.h"
#include "src/store/auth/records.h"
#include "src/store/mvcc/files/latest_family.h"

namespace cairn::standby {
namespace {

// A site that is cut off would need twelve days at a million writes a second to use this many.
constexpr int64_t kSkippedRevisions = int64_t{1} << 40;
// For numbers that rise more slowly, and for the revisions that a root hands out in advance.
constexpr int64_t kSkippedNumbers = int64_t{1} << 32;
constexpr int64_t kSkippedNearTheClock = int64_t{1} << 24;  // 17 seconds of the clock

std::string PlanFile(const std::string& stage) { return stage + "/plan"; }
std::string OrderFile(const std::string& stage) { return stage + "/switch"; }
// The member's old stores are gone, so those in their place are new.
std::string EmptiedFile(const std::string& stage) { return stage + "/emptied"; }

template <class T>
Result<T> ReadChecked(env::FileSystem& files, const std::string& path) {
  const Result<std::string> bytes = env::ReadWholeFile(files, path);
  if (!bytes.ok()) return bytes.status();
  const std::optional<std::string_view> body = codec::WithoutChecksum(*bytes);
  if (std::optional<T> value = body ? codec::Parse<T>(*body) : std::nullopt)
    return *std::move(value);
  return Status(StatusCode::kDataLoss, path + " is damaged; replace this member");
}

using RecordChanges = std::map<std::string, std::optional<std::string>>;

std::string SystemKey(std::string_view name) {
  return mvcc::kSystemRecordPrefix + std::string(name);
}

class Switching {
 public:
  Switching(const SwitchParts& parts, datadir::Identity own)
      : parts_(parts),
        files_(parts.env.files),
        folder_(parts.folder),
        member_(folder_.data_dir + "/member"),
        stage_(StageFolder(folder_.data_dir)),
        writer_(parts.env, folder_, std::move(own)) {}

  env::Routine<Status> Run() {
    const Result<uint64_t> identity = ReadChecked<uint64_t>(files_, OrderFile(stage_));
    if (!identity.ok()) co_return identity.status();
    next_.lineage = *identity;
    if (Status s = Empty(); !s.ok()) co_return s;
    if (Status s = writer_.RemoveLog(); !s.ok()) co_return s;
    if (Status s = HasPlan(files_, stage_) ? TakeStage() : Rejoin(); !s.ok()) co_return s;
    const Status written = co_await writer_.Finish(next_);
    co_return written.ok() ? RemoveStage(*identity) : written;
  }

 private:
  Status RemoveStage(uint64_t identity) {
    // All of the stage goes at once, because a later promotion must find none of it.
    const std::string used = stage_ + ".old";
    if (Status s = env::RemoveTree(files_, used); !s.ok()) return s;
    if (Status s = files_.Rename(stage_, used); !s.ok()) return s;
    if (Status s = files_.SyncDirectory(member_); !s.ok()) return s;
    log::Info("this member has switched to the promoted stores",
              {{"identity", log::Hex(identity)}});
    return env::RemoveTree(files_, used);
  }

  Status Empty() {
    // Without its disk, the old log would come back later.
    const auto log = member::InspectLogFolder(files_, LogFolder(folder_));
    if (!log.ok()) return log.status();
    const bool emptied = files_.Exists(EmptiedFile(stage_));
    if (!log->exists || (!log->has_log() && !emptied))
      return {StatusCode::kFailedPrecondition, "no log is in " + LogFolder(folder_)};
    if (emptied) return OkStatus();
    for (const std::string& old : {StoreFolder(folder_, kFirstGroup), GroupsFolder(folder_)}) {
      if (Status s = env::RemoveTree(files_, old); !s.ok()) return s;
    }
    if (Status s = files_.SyncDirectory(member_); !s.ok()) return s;
    return env::ReplaceFile(files_, EmptiedFile(stage_), "");
  }

  Status Rejoin() {
    return member::NoteRejoin(files_, LogFolder(folder_),
                              "the standby was promoted before this member was ready");
  }

  Status TakeStage() {
    Result<SwitchPlan> plan = ReadChecked<SwitchPlan>(files_, PlanFile(stage_));
    if (!plan.ok()) return plan.status();
    plan_ = *std::move(plan);
    const std::optional<placement::StoreMap> map = placement::DecodeMap(plan_.map);
    if (!map) return {StatusCode::kDataLoss, PlanFile(stage_) + " has no map of stores"};
    if (Status s = files_.CreateDirectories(GroupsFolder(folder_)); !s.ok()) return s;
    if (Status s = TakeStore(member::FirstRecord()); !s.ok()) return s;
    std::string replace;
    command::Encode(command::Kind::kStoreMap, placement::EncodeMapCommand(placement::Replace{*map}),
                    &replace);
    next_.logs.front().Add(replace);
    for (const auto& [group, store] : map->all()) {
      if (!store.IsHolder(writer_.identity().self) || store.kind == placement::kShardedKind)
        continue;
      if (Status s = TakeStore(store); !s.ok()) return s;
    }
    next_.catalog.emplace().map = *map;  // it says that no copy has promised anything before
    return OkStatus();
  }

  datadir::LogStart& BeginLog(GroupId group, raft::EntryId applied) {
    datadir::LogStart& log = next_.logs.emplace_back(datadir::LogStart::After(group, applied));
    log.term = plan_.term;
    return log;
  }

  Status TakeStore(const placement::StoreRecord& store) {
    const std::string staged = StagedFolder(stage_, store), own = StoreFolder(folder_, store.group);
    if (Status s = files_.Exists(own) ? OkStatus() : files_.Rename(staged, own); !s.ok()) return s;
    const auto set = writer_.OpenStore(store.group);
    if (!set.ok()) return set.status();
    const Result<mvcc::DurablePoint> point = Adapt(store, **set);
    if (!point.ok()) return point.status();
    datadir::LogStart& log = BeginLog(store.group, point->applied);
    if (store.kind == objects::kStoreName) {
      log.Add(objects::follow::Encode(
          objects::follow::End{plan_.takeovers * static_cast<uint64_t>(kSkippedNumbers)}));
    }
    if (parts_.commands.contains(store.kind)) log.Add(parts_.commands.at(store.kind));
    if (!store.is_shard()) return OkStatus();
    BeginLog(store.owner, point->applied);
    if (Status s = env::RemoveTree(files_, StoreFolder(folder_, store.owner)); !s.ok()) return s;
    const auto root = writer_.OpenStore(store.owner);
    if (!root.ok()) return root.status();
    return etcd::restore::CopyWithoutKeys(**set, **root, plan_.skips);
  }

  // One batch makes a staged store a group's state. It removes the label, so it counts only once.
  Result<mvcc::DurablePoint> Adapt(const placement::StoreRecord& store, mvcc::SortedFiles& set) {
    const auto stored = mvcc::ReadDurablePoint(set);
    if (!stored.ok()) return stored.status();
    if (!*stored)
      return Status(StatusCode::kDataLoss, "the staged store " + store.name + " is empty");
    std::string label;
    const Result<bool> staged = set.Get(mvcc::Family::kSystem, kLabelKey, &label);
    if (!staged.ok()) return staged.status();
    // `files` has no label, and a repetition changes nothing there.
    if (!*staged && store.kind != objects::kStoreName) return **stored;
    const Result<mvcc::LatestState> latest = mvcc::ReadLatestState(set);
    Result<RecordChanges> records = latest.ok() ? ChangedRecords(store, set) : latest.status();
    if (!records.ok()) return records.status();
    const mvcc::DurablePoint point = Raised(store, **stored);
    (*records)[std::string(mvcc::kDurablePointKey)] = mvcc::EncodeDurablePoint(point);
    if (*latest != mvcc::LatestState::kUnknown)
      (*records)[std::string(mvcc::kLatestMarkKey)] = mvcc::EncodeLatestMark(*latest, point);
    const auto batch = set.NewBatch();
    for (const auto& [key, value] : *records) {
      value ? batch->Put(mvcc::Family::kSystem, key, *value)
            : batch->Delete(mvcc::Family::kSystem, key);
    }
    if (Status s = batch->Commit(); !s.ok()) return s;
    return point;
  }

  Result<RecordChanges> ChangedRecords(const placement::StoreRecord& store,
                                       mvcc::SortedFiles& set) {
    RecordChanges records = {{std::string(kLabelKey), std::nullopt},
                             {SystemKey(replica::kConfRecord), std::nullopt},
                             {SystemKey(auth::kCopyKey), std::nullopt}};
    // Alarms name members of the other site, or may differ between the replicas of `files`. A store
    // whose cause lasts raises its alarm again.
    const std::string alarms = SystemKey(alarm::kRecordPrefix);
    const auto cursor = set.NewCursor(mvcc::Family::kSystem);
    for (cursor->Seek(alarms); cursor->Valid() && cursor->key().starts_with(alarms); cursor->Next())
      records[std::string(cursor->key())] = std::nullopt;
    if (Status s = cursor->status(); !s.ok()) return s;
    if (plan_.skips && offline::HasTokens(store.kind))
      records[SystemKey(mvcc::kSkipDueRecord)] = "";
    if (store.group != kFirstGroup) return records;
    const std::string trust_key = SystemKey(trust::kRecordName);
    records[trust_key] = std::nullopt;
    for (const auto& [name, value] : plan_.records) records[SystemKey(name)] = value;
    std::string bytes;
    const Result<bool> found = set.Get(mvcc::Family::kSystem, trust_key, &bytes);
    if (!found.ok()) return found.status();
    std::optional<std::string>& own = records[trust_key];
    if (const auto followed = codec::Parse<trust::Record>(bytes); followed && own)
      own = codec::Encode(trust::WithClientsOf(trust::DecodeRecord(own), *followed));
    return records;
  }

  mvcc::DurablePoint Raised(const placement::StoreRecord& store, mvcc::DurablePoint point) const {
    if (store.kind == objects::kStoreName) {
      point.applied = {plan_.term, LogIndex(plan_.files_index + kSkippedNumbers)};
      point.compacted_revision = point.revision;
      return point;
    }
    int64_t skipped = static_cast<int64_t>(plan_.takeovers) * kSkippedRevisions;
    if (plan_.planned) skipped = store.is_shard() ? kSkippedNumbers : 0;
    point.applied = {plan_.term,
                     LogIndex(point.applied.index.value + static_cast<uint64_t>(skipped) + 1)};
    // More than the clock's skip could put the store ahead of a later restore.
    if (plan_.skips && (store.is_shard() || offline::HasTokens(store.kind))) return point;
    // A store that has skipped before runs close to the clock, and its root reserves far less.
    if (plan_.planned && point.revision >= apply::kLeastClockToken)
      skipped = std::min(skipped, kSkippedNearTheClock);
    point.revision += skipped;
    // A watcher that has seen lost writes must read everything again. But a volume needs its past to
    // undo an open upload, and its programs notice the loss by the ids of commits.
    if (!plan_.planned && store.kind != placement::kVolumeKind)
      point.compacted_revision = point.revision;
    return point;
  }

  const SwitchParts& parts_;
  env::FileSystem& files_;
  const datadir::OfflineFolder& folder_;
  const std::string member_, stage_;
  datadir::FolderWriter writer_;
  SwitchPlan plan_;
  datadir::FolderPlan next_;
};

}  // namespace

Status WritePlan(env::FileSystem& files, const std::string& stage, const std::string& plan) {
  return env::ReplaceFile(files, PlanFile(stage), codec::WithChecksum(plan));
}

bool HasPlan(env::FileSystem& files, const std::string& stage) {
  return files.Exists(PlanFile(stage));
}

Status OrderSwitch(env::FileSystem& files, const std::string& stage, uint64_t identity) {
  if (Status s = files.CreateDirectories(stage); !s.ok()) return s;
  if (Status s = env::SyncFoldersAbove(files, stage); !s.ok()) return s;
  return env::ReplaceFile(files, OrderFile(stage), codec::WithChecksum(codec::Encode(identity)));
}

bool IsSwitchOrdered(env::FileSystem& files, const std::string& data_dir) {
  return files.Exists(OrderFile(StageFolder(data_dir)));
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): it outlasts its caller
env::Routine<Status> Switch(SwitchParts parts) {
  auto found = datadir::ReadIdentity(parts.env.files, parts.folder.data_dir);
  if (!found.ok()) co_return found.status();
  Switching switching(parts, std::move(found->identity));
  const env::Routine<Status> work = switching.Run();
  co_return co_await work;
}

}  // namespace cairn::standby
