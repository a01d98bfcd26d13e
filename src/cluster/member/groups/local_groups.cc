#include "src/cluster/member/groups/local_groups.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/cluster/background/report.h"
#include "src/cluster/member/groups/group_folders.h"
#include "src/cluster/member/host_context.h"
#include "src/env/disk_reads.h"
#include "src/env/worker.h"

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

LocalGroups::LocalGroups(HostLoop& host)
    : host_(host),
      options_(host.options()),
      folder_(GroupsFolder(options_.store_folder)),
      queue_(host.executor()) {}

void LocalGroups::Start(const std::set<GroupId>& found) {
  started_ = true;
  for (const GroupId id : found) found_[id] = host_.LaneOf(id);
  if (MUTATION("deletion-not-resumed")) found_.clear();
  OnMapChanged();
}

template <class T, class Work, class Done>
void LocalGroups::AskLog(Work work, Done done) {
  env::Ask<T>(host_.executor(), host_.On(env::kMainLoop).executor(),
              std::bind_front(std::move(work), std::ref(host_.context().io->log().wal())),
              std::move(done));
}

const placement::StoreRecord* LocalGroups::Wanted(GroupId id) const {
  const placement::StoreRecord* store = host_.stores().Find(id);
  return store != nullptr && store->HasCopyOn(host_.self()) ? store : nullptr;
}

void LocalGroups::OnMapChanged() {
  if (!started_ || halted_) return;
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
  for (const auto& [id, store] : host_.stores().all()) {
    const env::Lane lane = host_.LaneOf(id);
    if (found_.contains(id)) found_[id] = lane;
    if (lane == host_.lane() && store.HasCopyOn(host_.self()) && !copies_.contains(id)) Open(id);
  }
  if (host_.catalog().doubtful) return;
  // What a crash has left of deleted copies.
  for (const auto& [id, lane] : std::exchange(found_, {})) {
    if (lane == host_.lane() && !copies_.contains(id) && id <= host_.stores().last_group())
      Delete(id);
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
  if (GroupMember* const open = Find(id)) {
    return {.stage = CopyStatus::Stage::kOpen,
            .closing = found->second.stage == Stage::kClosing && !halted_,
            .serves = open->serves(),
            .leader = open->replica().leader()};
  }
  if (found == copies_.end() || Wanted(id) == nullptr) return {};
  const Status& failure = found->second.failure;
  return {failure.ok() ? CopyStatus::Stage::kOpening : CopyStatus::Stage::kFailed, failure};
}

std::map<GroupId, CopyStatus> LocalGroups::Statuses() const {
  std::map<GroupId, CopyStatus> all;
  for (const auto& [id, copy] : copies_) all.emplace_hint(all.end(), id, StatusOf(id));
  return all;
}

void LocalGroups::Deliver(GroupId id, NodeId from, uint8_t kind, SharedBytes payload) {
  const auto found =
      MUTATION("frame-for-the-next-group") ? copies_.lower_bound(id) : copies_.find(id);
  if (found == copies_.end()) return;
  Copy& copy = found->second;
  if (copy.member != nullptr) return copy.member->OnFrame(from, kind, std::move(payload));
  if (copy.stage != Stage::kOpening || payload.size() > kEarlyFrameBytes) return;
  if (copy.early.empty()) queue_.Prioritize(id, OpenQueue::Asker::kPeer);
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
  const bool far = host_.lane() != env::kMainLoop;
  AskLog<LogOfGroup>([id, far](wal::Wal& log) { return LogOfGroup::Read(log, id, far); },
                     std::bind_front(&LocalGroups::OpenFiles, this, id));
}

void LocalGroups::OpenFiles(GroupId id, LogOfGroup log) {
  if (halted_ || copies_.at(id).unwanted) return Continue(id);
  const placement::StoreRecord& store = *Wanted(id);
  const auto options = std::make_shared<GroupOptions>(options_);
  options->store_folder = GroupFolder(folder_, id);
  const auto kind = options_.kinds.find(store.kind);
  if (kind != options_.kinds.end() && kind->second.adjust) kind->second.adjust(*options);
  if (options_.adjust) options_.adjust(store, *options);
  // A copy that asks to rejoin, or whose log has begun, can only get a missing state from another
  // member.
  const bool takes_seed = store.seed != 0 && !host_.catalog().rejoining.contains(id) &&
                          log.state.log.last == LogIndex();
  const auto files = std::make_shared<GroupFiles>();
  queue_.Add(
      id,
      [this, id, options, files, seed = takes_seed ? store.seed : 0] {
        files->status = PrepareGroupFolder(host_.env().files, folder_, id, seed);
        if (files->status.ok()) *files = GroupFiles::Open(host_.env().files, *options);
      },
      [this, id, options, files, held = std::move(log)]() mutable {
        OnFilesOpen(id, std::move(*options), std::move(*files), std::move(held));
      });
}

void LocalGroups::OnFilesOpen(GroupId id, GroupOptions options, GroupFiles files, LogOfGroup log) {
  if (halted_ || copies_.at(id).unwanted) {
    files = {};
    return Continue(id);
  }
  if (!LogHasRoom(log)) {
    return Fail(id,
                {StatusCode::kResourceExhausted, "this member's log has no room for more stores"});
  }
  if (Status s = Begin(*Wanted(id), std::move(options), std::move(files), std::move(log)); !s.ok())
    Fail(id, s);
}

bool LocalGroups::LogHasRoom(const LogOfGroup& log) const {
  if (!log.empty()) return true;
  size_t copies = copies_.size() + (copies_.contains(kFirstGroup) ? 0 : 1);
  for (const auto& [id, store] : host_.stores().all()) {
    if (!copies_.contains(id) && store.HasCopyOn(host_.self())) ++copies;  // on another loop
  }
  return copies <= log.max_groups;
}

Status LocalGroups::Begin(const placement::StoreRecord& record, GroupOptions options,
                          GroupFiles files, LogOfGroup log) {
  auto member =
      GroupMember::Load(host_, record, std::move(options), std::move(files), std::move(log));
  if (!member.ok()) return member.status();
  if (Status s = (*member)->Start(); !s.ok()) return s;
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
  host_.OnOpened(*copy.member);
  host_.OnCopyChanged(/*tell=*/false);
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
    host_.OnCopyChanged(/*tell=*/true);
  }
  // No try succeeds once the log has failed, and on an idle member nobody else notices that.
  AskLog<Status>([](wal::Wal& log) { return log.failure(); },
                 [this, id](const Status& failure) {
                   if (!failure.ok()) return OnLogFailed(failure);
                   env::Executor& executor = host_.executor();
                   executor.Schedule(
                       executor.Now() + kRetryAfter * options_.replica.election_timeout,
                       [this, id] { Continue(id); });
                 });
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
  host_.OnCopyChanged(/*tell=*/false);
  const bool with_confs = id == kFirstGroup && host_.lane() != env::kMainLoop;
  const auto close = [id, with_confs](wal::Wal& log, const env::Reply<Result<LogOfGroup>>& back) {
    const auto on_closed = [&log, id, with_confs, back](const Status& closed) {
      back(closed.ok() ? Result(LogOfGroup::Read(log, id, with_confs)) : closed);
    };
    MUTATION("reopened-before-log-is-durable") ? on_closed(OkStatus()) : log.Close(id, on_closed);
  };
  host_.executor().Post([this, id, close] {
    AskLog<Result<LogOfGroup>>(close, [this, id](Result<LogOfGroup> closed) {
      if (!closed.ok()) return OnLogFailed(closed.status());
      host_.executor().AtTurnEnd(
          [this, id, log = *std::move(closed)]() mutable { OnLogClosed(id, std::move(log)); });
    });
  });
}

void LocalGroups::OnLogClosed(GroupId id, LogOfGroup log) {
  if (halted_) return;
  Copy& copy = copies_.at(id);
  copy.member->CutOff();
  host_.OnClosing(*copy.member);
  copy.member.reset();
  host_.OnCopyChanged(/*tell=*/false);
  if (id != kFirstGroup) return Continue(id);
  const Status opened =
      Begin(FirstRecord(), options_, GroupFiles::Open(host_.env().files, options_), std::move(log));
  if (opened.ok()) return;
  log::Error("the default store cannot be opened again; the member restarts", {{"error", opened}});
  // Much on this loop counts on the first group. The main loop ends by the restart.
  host_.context().lost_first_group = true;
  host_.context().loops.Quit(host_.lane());
  host_.Halt(opened);
  host_.Restart();
}

void LocalGroups::OnLogFailed(const Status& why) {
  if (halted_) return;
  log::Error("the log has failed: this member serves nobody until its disk works again",
             {{"error", why}});
  host_.Halt(why);
  if (why.code() == StatusCode::kDataLoss) host_.RestartSoon();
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
  if (probing_) return;
  probing_.emplace(ProbeDisks()).Start([this] {
    const Status failure = probing_->result();
    probing_.reset();
    if (failure.ok()) return;
    log::Warn("the disk works again, so the member restarts", {{"stopped-for", failure}});
    host_.Halt(failure);
    host_.Restart();
  });
}

// After a failed write or sync, only a start finds out what the disk holds.
env::Routine<Status> LocalGroups::ProbeDisks() {
  for (;;) {
    co_await env::Sleep(host_.executor(), kProbeDisksAfter);
    const Status why = DiskFailure();
    if (why.ok()) co_return why;
    // With less room it would stop again at once.
    uint64_t for_stores = 0, for_log = 0;
    if (why.code() == StatusCode::kResourceExhausted) {
      for (GroupMember* group : OpenGroups()) for_stores += group->store().stats().sealed_bytes;
      for_log = options_.wal.segment_bytes / 16 * 17;
    }
    const auto probe = [this, for_stores, for_log] {
      const Status stores = CheckDiskTakes(host_.env().files, options_.store_folder, for_stores);
      return stores.ok() ? CheckDiskTakes(host_.env().files, options_.wal.directory, for_log)
                         : stores;
    };
    const Status probed = co_await env::OnWorker(worker(), probe);
    if (probed.ok()) co_return DiskFailure();
  }
}

// ---- Deleting ----

env::Worker& LocalGroups::worker() {
  if (worker_ == nullptr) {
    worker_ = host_.executor().NewWorker("groups", env::Priority::kBackground);
  }
  return *worker_;
}

// The catalog is durable without this copy. So a crash at any point leaves only remains, which the
// next start deletes. If the member gets a new copy before that, it asks to rejoin, whatever is
// left.
void LocalGroups::Delete(GroupId id) {
  copies_[id].stage = Stage::kDeleting;
  copies_[id].unwanted = true;
  const auto end = [id](wal::Wal& log, const env::Reply<Status>& back) { log.End(id, back); };
  AskLog<Status>(end, [this, id](const Status& ended) {
    if (!ended.ok()) return OnLogFailed(ended);
    const auto remove = [this, id] { return RemoveGroupFolder(host_.env().files, folder_, id); };
    env::OnWorker(worker(), remove, [this, id](const Status& removed) {
      if (!removed.ok()) return Fail(id, removed);
      log::Info("this member deletes its replica of a store", {{"group", id.value}});
      copies_.erase(id);
      if (!halted_ && Wanted(id) != nullptr) Open(id);
    });
  });
}

void LocalGroups::DeleteUnusedSeeds(const std::set<uint64_t>& seeds) {
  deleting_seeds_.emplace(DeleteSeedsUnlessUsed(seeds)).Start();
}

// Only a fresh map says whether their stores were made.
env::Routine<> LocalGroups::DeleteSeedsUnlessUsed(std::set<uint64_t> seeds) {
  env::Executor& executor = host_.executor();
  for (bool first = true;; first = false) {
    const env::Time later = executor.Now() + kRetryAfter * options_.replica.election_timeout;
    const env::Future<Status> refreshed;
    host_.admin().Refresh(later, refreshed.Setter());
    const Status fresh = co_await refreshed;
    if (fresh.ok()) break;
    if (first) background::LogFailure("find unused states")(fresh);
    co_await env::Sleep(executor, later - executor.Now());
  }
  for (const auto& [id, store] : host_.stores().all()) seeds.erase(store.seed);
  for (const uint64_t seed : seeds) {
    const auto remove = [this, seed] {
      return env::RemoveTree(host_.env().files, SeedFolder(folder_, seed));
    };
    const Status removed = co_await env::OnWorker(worker(), remove);
    if (!removed.ok()) log::Warn("an unused state cannot be deleted", {{"error", removed}});
  }
}

}  // namespace cairn::member
