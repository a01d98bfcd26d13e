#include "src/cluster/member/groups/local_groups.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/cluster/member/groups/group_folders.h"
#include "src/cluster/member/lanes/group_lanes.h"
#include "src/env/disk_reads.h"

namespace cairn::member {
namespace {

// In election timeouts: the pause before work on the disk is tried again.
constexpr int kRetryAfter = 5;
// A group that is opening keeps this many small frames. So it misses no request for its vote.
constexpr size_t kEarlyFrames = 4;
constexpr size_t kEarlyFrameBytes = 256;
// Longer than the pause after which a group that lacked descriptors is opened again.
constexpr env::Duration kProbeDisksAfter = env::seconds(6);

// Damage, and the errors of env/file.h that may pass.
bool IsDiskFailure(const Status& why) {
  return why.code() == StatusCode::kInternal || why.code() == StatusCode::kResourceExhausted ||
         why.code() == StatusCode::kPermissionDenied || why.code() == StatusCode::kDataLoss;
}

Status CheckDiskTakes(env::FileSystem& files, const std::string& folder, uint64_t bytes) {
  const auto space = files.Space(folder);
  if (!space.ok()) return space.status();
  if (space->free_bytes < bytes) return {StatusCode::kResourceExhausted, "no room in " + folder};
  return env::ProbeDisk(files, folder);
}

}  // namespace

LocalGroups::LocalGroups(const HostParts& host, const GroupOptions& options,
                         transport::Sender& sender, GroupObserver& observer,
                         std::function<void()> restart)
    : host_(host),
      options_(options),
      sender_(sender),
      observer_(observer),
      restart_(std::move(restart)),
      folder_(GroupsFolder(options.store_folder)),
      queue_(host.env.executor) {}

Status LocalGroups::Start(std::unique_ptr<GroupMember> first) {
  auto found = FindGroupFolders(host_.env.files, folder_);
  if (!found.ok()) return found.status();
  found_ = std::move(found->groups);
  for (const GroupId id : host_.log.wal().Groups()) found_.insert(id);
  if (MUTATION("deletion-not-resumed")) found_.clear();
  Adopt(std::move(first));
  OnMapChanged();
  if (!found->seeds.empty()) DeleteUnusedSeeds(found->seeds);
  return OkStatus();
}

const placement::StoreRecord* LocalGroups::Wanted(GroupId id) const {
  const placement::StoreRecord* store = host_.map.map().Find(id);
  return store != nullptr && store->HasCopyOn(host_.options.self) ? store : nullptr;
}

void LocalGroups::OnMapChanged() {
  if (halted_) return;
  for (auto& [id, copy] : copies_) {
    if (id == kFirstGroup) continue;
    const placement::StoreRecord* store = Wanted(id);
    if (store == nullptr) {
      copy.unwanted = true;
      Close(id, "the store is no longer on this member");
    } else if (copy.stage == Stage::kOpen) {
      copy.member->SetRecord(*store);
    }
  }
  for (const auto& [id, store] : host_.map.map().all()) {
    if (store.HasCopyOn(host_.options.self) && !copies_.contains(id)) Open(id);
  }
  if (host_.map.doubtful()) return;
  // What a crash has left of deleted copies.
  for (const GroupId id : std::exchange(found_, {})) {
    if (!copies_.contains(id) && id <= host_.map.map().last_group()) Delete(id);
  }
}

void LocalGroups::Halt(const Status& why) {
  if (std::exchange(halted_, true)) return;
  for (GroupMember* group : OpenGroups()) group->replica().End(why);
}

// ---- Finding ----

GroupMember* LocalGroups::Find(GroupId id) const {
  const auto found = copies_.find(id);
  return found == copies_.end() ? nullptr : found->second.member.get();
}

std::vector<GroupMember*> LocalGroups::OpenGroups() const {
  std::vector<GroupMember*> groups;
  for (const auto& [id, copy] : copies_) {
    if (copy.member != nullptr) groups.push_back(copy.member.get());
  }
  return groups;
}

CopyStatus LocalGroups::StatusOf(GroupId id) const {
  const auto found = copies_.find(id);
  if (Find(id) != nullptr) {
    return {.stage = CopyStatus::Stage::kOpen,
            .closing = found->second.stage == Stage::kClosing && !halted_};
  }
  if (found == copies_.end() || Wanted(id) == nullptr) return {};
  const Status& failure = found->second.failure;
  return {failure.ok() ? CopyStatus::Stage::kOpening : CopyStatus::Stage::kFailed, failure};
}

void LocalGroups::Deliver(GroupId id, NodeId from, uint8_t kind, SharedBytes payload) {
  const auto found =
      MUTATION("frame-for-the-next-group") ? copies_.lower_bound(id) : copies_.find(id);
  if (found == copies_.end()) return;
  Copy& copy = found->second;
  if (copy.member != nullptr) return copy.member->OnFrame(from, kind, std::move(payload));
  if (copy.stage != Stage::kOpening || payload.size() > kEarlyFrameBytes) return;
  if (copy.early.empty()) queue_.Hurry(id, OpenQueue::Asker::kPeer);
  if (copy.early.size() == kEarlyFrames) copy.early.erase(copy.early.begin());
  copy.early.push_back({from, kind, std::string(payload.view())});
}

// ---- Opening ----

// The copy is closed, and no work on it is under way.
void LocalGroups::Continue(GroupId id) {
  if (!halted_) copies_.at(id).unwanted ? Delete(id) : Open(id);
}

void LocalGroups::Open(GroupId id) {
  copies_[id].stage = Stage::kOpening;
  const placement::StoreRecord& store = *Wanted(id);
  const auto options = std::make_shared<GroupOptions>(options_);
  options->store_folder = GroupFolder(folder_, id);
  const auto kind = host_.options.kinds.find(store.kind);
  if (kind != host_.options.kinds.end() && kind->second.adjust) kind->second.adjust(*options);
  if (host_.options.adjust) host_.options.adjust(store, *options);
  // A copy that asks to rejoin, or whose log has begun, can only get a missing state from another
  // member.
  const bool takes_seed = store.seed != 0 && !host_.map.Rejoins(id) &&
                          host_.log.wal().Recovered(id).log.last == LogIndex();
  const auto files = std::make_shared<GroupFiles>();
  queue_.Add(
      id,
      [this, id, options, files, seed = takes_seed ? store.seed : 0] {
        files->status = PrepareGroupFolder(host_.env.files, folder_, id, seed);
        if (files->status.ok()) *files = GroupFiles::Open(host_.env.files, *options);
      },
      [this, id, options, files] { OnFilesOpen(id, std::move(*options), std::move(*files)); });
}

void LocalGroups::OnFilesOpen(GroupId id, GroupOptions options, GroupFiles files) {
  if (halted_ || copies_.at(id).unwanted) {
    files = {};
    return Continue(id);
  }
  const wal::Wal& wal = host_.log.wal();
  if (copies_.size() > wal.max_groups() && std::ranges::count(wal.Groups(), id) == 0) {
    return Fail(id,
                {StatusCode::kResourceExhausted, "this member's log has no room for more stores"});
  }
  if (Status s = Begin(*Wanted(id), std::move(options), std::move(files)); !s.ok()) Fail(id, s);
}

Status LocalGroups::Begin(const placement::StoreRecord& record, GroupOptions options,
                          GroupFiles files) {
  auto member = GroupMember::Load(host_, record, std::move(options), std::move(files));
  if (!member.ok()) return member.status();
  if (Status s = (*member)->Start(sender_); !s.ok()) return s;
  Adopt(*std::move(member));
  return OkStatus();
}

void LocalGroups::Adopt(std::unique_ptr<GroupMember> member) {
  Copy& copy = copies_[member->id()];
  copy.stage = Stage::kOpen;
  copy.failure = OkStatus();
  copy.member = std::move(member);
  copy.member->replica_observers().Add(this, [this, &replica = copy.member->replica()] {
    if (IsDiskFailure(replica.stopped())) AwaitDisks();
  });
  observer_.OnOpened(*copy.member);
  for (const EarlyFrame& frame : std::exchange(copy.early, {})) {
    copy.member->OnFrame(frame.from, frame.kind, SharedBytes::Copy(frame.payload));
  }
}

void LocalGroups::Fail(GroupId id, const Status& why) {
  Copy& copy = copies_.at(id);
  copy.stage = Stage::kFailed;
  if (std::exchange(copy.failure, why).message() != why.message()) {
    if (copy.unwanted) {
      log::Error("a store's files cannot be deleted; will retry",
                 {{"group", id.value}, {"error", why}});
    } else {
      log::Error("a store cannot be opened; will retry",
                 {{"store", Wanted(id)->name}, {"error", why}});
    }
    host_.serving_changed();
  }
  // No try succeeds once the log has failed, and on an idle member nobody else notices that.
  if (Status s = host_.log.wal().failure(); !s.ok()) return OnLogFailed(s);
  env::Executor& executor = host_.env.executor;
  executor.Schedule(executor.Now() + kRetryAfter * options_.replica.election_timeout,
                    [this, id] { Continue(id); });
}

// ---- Closing ----

void LocalGroups::Reopen(GroupId id) {
  if (copies_.contains(id)) Close(id, "the store is being opened anew");
}

// The replica answers its clients at the end of this turn, so the group must outlive the turn. The
// next replica takes all that the log holds for durable, so it must wait for this one's writes.
void LocalGroups::Close(GroupId id, const std::string& why) {
  Copy& copy = copies_.at(id);
  if (halted_ || copy.stage != Stage::kOpen) return;
  copy.stage = Stage::kClosing;
  copy.member->replica().End({StatusCode::kUnavailable, why});
  const auto close_log = [this, id] {
    host_.lanes.queue().Drain();
    if (MUTATION("reopened-before-log-is-durable")) return OnLogClosed(id);
    host_.log.wal().Close(id, [this, id](const Status& closed) {
      if (!closed.ok()) return OnLogFailed(closed);
      host_.env.executor.AtTurnEnd([this, id] { OnLogClosed(id); });
    });
  };
  if (copy.member->lane() == env::kMainLoop) return host_.env.executor.Post(close_log);
  env::Executor& lane = copy.member->env().executor;
  lane.AtTurnEnd([this, &lane, close_log] {
    lane.Post([this, close_log] { host_.env.executor.Post(close_log); });
  });
}

void LocalGroups::OnLogClosed(GroupId id) {
  if (halted_) return;
  Copy& copy = copies_.at(id);
  copy.member->CutOff();
  observer_.OnClosing(*copy.member);
  copy.member.reset();
  if (id != kFirstGroup) return Continue(id);
  const Status opened = Begin(FirstRecord(), options_, GroupFiles::Open(host_.env.files, options_));
  if (opened.ok()) return;
  log::Error("the default store cannot be opened again; the member restarts", {{"error", opened}});
  Halt(opened);
  // The main loop ends with this turn. Lanes end theirs later, and their groups count on the first.
  for (GroupMember* group : OpenGroups()) {
    if (group->lane() != env::kMainLoop) group->CutOff();
  }
  restart_();
}

void LocalGroups::OnLogFailed(const Status& why) {
  if (halted_) return;
  log::Error("the log has failed: this member serves nobody until its disk works again",
             {{"error", why}});
  Halt(why);
  if (why.code() == StatusCode::kDataLoss) host_.restart();
  if (!IsDiskFailure(why)) return;
  log_failure_ = why;
  AwaitDisks();
}

// ---- Returning after a failure of the disks ----

// A member that was halted for another reason stays so. It may have a rejoin request to record.
Status LocalGroups::DiskFailure() const {
  if (halted_) return log_failure_;
  for (const auto& [id, copy] : copies_) {
    if (copy.stage != Stage::kOpen) continue;
    if (Status why = copy.member->replica().stopped(); IsDiskFailure(why)) return why;
  }
  return OkStatus();
}

void LocalGroups::AwaitDisks() {
  env::EnterMain();
  if (std::exchange(awaits_disks_, true)) return;
  env::Executor& executor = host_.env.executor;
  executor.Schedule(executor.Now() + kProbeDisksAfter, [this] { ProbeDisks(); });
}

// After a failed write or sync, only a start finds out what the disk holds.
void LocalGroups::ProbeDisks() {
  const Status why = DiskFailure();
  awaits_disks_ = !why.ok();
  if (why.ok()) return;
  // With less room it would stop again at once.
  uint64_t for_stores = 0, for_log = 0;
  if (why.code() == StatusCode::kResourceExhausted) {
    for (GroupMember* group : OpenGroups()) for_stores += group->store().stats().sealed_bytes;
    for_log = host_.options.wal.segment_bytes / 16 * 17;
  }
  const auto probed = std::make_shared<Status>();
  worker().Run(
      [this, probed, for_stores, for_log] {
        *probed = CheckDiskTakes(host_.env.files, options_.store_folder, for_stores);
        if (probed->ok())
          *probed = CheckDiskTakes(host_.env.files, host_.options.wal.directory, for_log);
      },
      [this, probed] {
        awaits_disks_ = false;
        const Status failure = DiskFailure();
        if (failure.ok()) return;
        if (!probed->ok()) return AwaitDisks();
        log::Warn("the disk works again, so the member restarts", {{"stopped-for", failure}});
        Halt(failure);
        restart_();
      });
}

// ---- Deleting ----

env::Worker& LocalGroups::worker() {
  if (worker_ == nullptr) {
    worker_ = host_.env.executor.NewWorker("groups", env::Priority::kBackground);
  }
  return *worker_;
}

// The catalog is durable without this copy. So a crash at any point leaves only remains, which the
// next start deletes. If the member gets a new copy before that, it asks to rejoin, whatever is
// left.
void LocalGroups::Delete(GroupId id) {
  copies_[id].stage = Stage::kDeleting;
  copies_[id].unwanted = true;
  host_.log.wal().End(id, [this, id](const Status& ended) {
    if (!ended.ok()) return OnLogFailed(ended);
    const auto removed = std::make_shared<Status>();
    worker().Run(
        [this, id, removed] { *removed = RemoveGroupFolder(host_.env.files, folder_, id); },
        [this, id, removed] {
          if (!removed->ok()) return Fail(id, *removed);
          log::Info("this member deletes its replica of a store", {{"group", id.value}});
          copies_.erase(id);
          if (!halted_ && Wanted(id) != nullptr) Open(id);
        });
  });
}

// An earlier process prepared them. Only a fresh map says whether their stores were made.
void LocalGroups::DeleteUnusedSeeds(const std::set<uint64_t>& seeds) {
  const env::Time later =
      host_.env.executor.Now() + kRetryAfter * options_.replica.election_timeout;
  host_.map.Refresh(later, [this, seeds, later](const Status& fresh) {
    if (!fresh.ok()) {
      host_.env.executor.Schedule(later, [this, seeds] { DeleteUnusedSeeds(seeds); });
      return;
    }
    std::set<uint64_t> unused = seeds;
    for (const auto& [id, store] : host_.map.map().all()) unused.erase(store.seed);
    for (const uint64_t seed : unused) {
      worker().Run(
          [this, seed] {
            const Status s = env::RemoveTree(host_.env.files, SeedFolder(folder_, seed));
            if (!s.ok()) log::Warn("an unused state cannot be deleted", {{"error", s}});
          },
          [] {});
    }
  });
}

}  // namespace cairn::member
