#include "src/cluster/member/groups/map_follower.h"

#include <algorithm>
#include <iterator>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/cluster/background/report.h"
#include "src/cluster/member/group_member.h"
#include "src/cluster/member/groups/group_folders.h"
#include "src/cluster/placement/map_records.h"
#include "src/env/worker.h"
#include "src/replication/replica/errors.h"

namespace cairn::member {
namespace {

// A member publishes its versions only after it has confirmed its catalog.
constexpr env::Duration kLongestConfirmPause = env::milliseconds(100);
// A member that never publishes must not keep stores from being made.
constexpr env::Duration kLongestWaitForVoter = env::seconds(3);

}  // namespace

MapFollower::MapFollower(env::Env env, const MemberOptions& options, ConnectedSince connected_since,
                         std::function<void()> on_change)
    : executor_(env.executor),
      files_(env.files),
      options_(options),
      folder_(GroupsFolder(options.store_folder)),
      connected_since_(std::move(connected_since)),
      on_change_(std::move(on_change)),
      write_(executor_, [this] { MaybeWrite(); }) {}

Status MapFollower::Load(const MemberLog& log) {
  bool whole = true;
  auto read = ReadCatalog(files_, folder_, &whole);
  const StatusCode code = read.status().code();
  if (code == StatusCode::kDataLoss) {
    log::Error("the catalog of stores is lost; they open once the cluster has confirmed its map",
               {{"error", read.status()}});
  }
  // A new member has none either. It gets no store before it has written one: see VersionKeeper.
  if (code == StatusCode::kDataLoss || code == StatusCode::kNotFound) {
    catalog_.doubtful = true;
    return OkStatus();
  }
  if (!read.ok()) return read.status();
  catalog_ = *std::move(read);
  if (log.rejoining()) catalog_.Doubt(options_.self);
  if (log.rejoining() || !whole) return WriteCatalog(files_, folder_, catalog_);
  // What was read may only be in the page cache. So may the names of the groups' folders.
  return files_.SyncDirectory(folder_);
}

void MapFollower::Follow(GroupMember* first) {
  first_ = first;
  confirmed_ = confirming_ = false;
  if (first_ == nullptr) return;
  first_->SetMapObserver([this] { write_.Request(); });
  write_.Request();
  if (!catalog_.doubtful) return;
  first_->replica_observers().Add(this, [this] { Confirm(); });
  Confirm();
}

GroupMember* MapFollower::first() const {
  return first_ != nullptr && first_->replica().health().ok() ? first_ : nullptr;
}

bool MapFollower::AwaitsVoter() const {
  const env::Time now = executor_.Now();
  return std::ranges::any_of(first_->cluster().Members(), [&](const membership::Member& member) {
    if (member.is_learner || member.joining || member.is_witness) return false;
    if (first_->versions().HasPublished(member.id)) return false;
    const std::optional<env::Time> since = connected_since_(member.id);
    return since && now - *since < kLongestWaitForVoter;
  });
}

uint64_t MapFollower::AppliedVersion() const {
  return first_ == nullptr ? 0 : placement::MapRecords(first_->store()).version();
}

void MapFollower::Confirm() {
  if (first() == nullptr) return;  // it is opened again if it can be repaired
  // A read that waits for an election would count as slow in the metrics.
  if (confirmed_ || confirming_ || first_->replica().leader() == kNobody) return;
  confirming_ = true;
  const env::Time deadline = executor_.Now() + 10 * options_.replica.election_timeout;
  first_->ungated_replica().ReadIndex(deadline, [this](const Status& read) {
    background::LogFailure("confirm the catalog of stores")(read);
    confirming_ = false;
    confirmed_ = read.ok();
    if (confirmed_) return write_.Request();
    const auto pause = std::min(options_.replica.heartbeat_interval / 2, kLongestConfirmPause);
    first_->env().executor.Schedule(executor_.Now() + pause, [this] { Confirm(); });
  });
}

// ---- Writing the catalog ----

void MapFollower::EndRejoin(GroupId group, env::Task done) {
  ended_rejoins_.emplace_back(group, std::move(done));
  write_.Request();
}

void MapFollower::MaybeWrite() {
  if (writing_) return;
  bool advance = catalog_.doubtful ? confirmed_ : AppliedVersion() > map().version();
  if (MUTATION("map-goes-back") && first_ != nullptr) advance |= AppliedVersion() < map().version();
  if (!advance && ended_rejoins_.empty()) return;
  const auto next = std::make_shared<Catalog>(catalog_);
  // These come first: the newer map may bring another copy of the same group, with its own rejoin
  // request.
  for (const auto& [group, done] : ended_rejoins_) next->rejoining.erase(group);
  if (advance) Advance(next.get());
  writing_ = true;
  if (worker_ == nullptr) worker_ = executor_.NewWorker("catalog", env::Priority::kOrdinary);
  env::OnWorker(
      *worker_, [this, next] { return WriteCatalog(files_, folder_, *next); },
      [this, next, ended = ended_rejoins_.size()](const Status& written) {
        if (written.ok()) return OnWritten(std::move(*next), ended);
        log::Error("the catalog of stores cannot be written; will retry", {{"error", written}});
        executor_.Schedule(executor_.Now() + options_.replica.election_timeout, [this] {
          writing_ = false;
          MaybeWrite();
        });
      });
}

void MapFollower::Advance(Catalog* catalog) const {
  const bool catalog_lost = catalog->doubtful && catalog->map.version() == 0;
  catalog->Advance(placement::MapRecords(first_->store()).Read(), options_.self);
  if (!catalog_lost || !options_.alone_at_start) return;
  // A member that is alone does not start without its log, so the log still has all promises.
  std::erase_if(catalog->rejoining, [&](GroupId group) {
    return catalog->map.Find(group)->holders == std::vector{options_.self};
  });
}

void MapFollower::OnWritten(Catalog catalog, size_t ended_rejoins) {
  writing_ = false;
  write_.Request();
  catalog_.rejoining = std::move(catalog.rejoining);
  if (ended_rejoins > 0) on_change_();
  for (size_t i = 0; i < ended_rejoins; ++i) ended_rejoins_[i].second();
  ended_rejoins_.erase(ended_rejoins_.begin(),
                       ended_rejoins_.begin() + static_cast<std::ptrdiff_t>(ended_rejoins));
  if (catalog.map.version() == map().version() && catalog.doubtful == catalog_.doubtful) return;
  catalog_.map = std::move(catalog.map);
  catalog_.doubtful = catalog.doubtful;
  on_change_();
  for (auto waiter = waiters_.begin(); waiter != waiters_.end();) {
    if (waiter->version > map().version()) {
      ++waiter;
      continue;
    }
    waiter->done(OkStatus());
    waiter = waiters_.erase(waiter);
  }
}

// ---- Requests ----

// Waits until the catalog has the map that the first group has applied by now.
void MapFollower::AwaitApplied(env::Time deadline, Done done) {
  if (AppliedVersion() <= map().version()) {
    // The replica is still on the stack.
    return executor_.AtTurnEnd([done = std::move(done)]() mutable { done(OkStatus()); });
  }
  const auto waiter =
      waiters_.emplace(waiters_.end(), executor_, AppliedVersion(), std::move(done));
  waiter->timer.At(deadline, [this, waiter] {
    waiter->done(replica::TimedOut());
    waiters_.erase(waiter);
  });
}

// A replica that works answers before its group closes. A stopped one may not.
void MapFollower::Refresh(env::Time deadline, Done done) {
  if (first() == nullptr) {
    return executor_.Post([done = std::move(done)]() mutable { done(replica::ServerStopped()); });
  }
  first_->replica().ReadIndex(deadline,
                              [this, deadline, done = std::move(done)](const Status& read) mutable {
                                read.ok() ? AwaitApplied(deadline, std::move(done)) : done(read);
                              });
}

void MapFollower::Propose(const placement::MapCommand& command, env::Time deadline, Changed done) {
  if (first() == nullptr) {
    return executor_.Post([done = std::move(done)]() mutable { done(replica::ServerStopped()); });
  }
  std::string bytes;
  command::Encode(command::Kind::kStoreMap, placement::EncodeMapCommand(command), &bytes);
  auto applied = [this, deadline,
                  done = std::move(done)](const Result<std::string>& reply) mutable {
    if (!reply.ok()) return done(reply.status());
    AwaitApplied(deadline, [done = std::move(done), record = *reply](const Status& known) mutable {
      if (!known.ok()) return done(Status::OutcomeUnknown(known));
      done(placement::DecodeRecord(record).value());
    });
  };
  first_->replica().Propose(bytes, deadline, std::move(applied));
}

}  // namespace cairn::member
