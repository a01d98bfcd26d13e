#include "src/services/sharding/reshard/gatherer.h"

#include <algorithm>

#include "src/cluster/member/group_member.h"
#include "src/services/sharding/reshard/room.h"
#include "src/services/sharding/state/import.h"

namespace cairn::sharding::reshard {
namespace {

// History takes a sixteenth of this.
constexpr uint64_t kGatherMemory = 512 << 20;
constexpr env::Duration kGatherRetry = env::milliseconds(20);

}  // namespace

Gatherer::Gatherer(RootCopy& root, Calls& calls, const ReshardOptions& options, std::string folder,
                   std::string self, std::function<void(const Status&)> done)
    : root_(root),
      calls_(calls),
      options_(options),
      executor_(root.group().env().executor),
      system_(root.group().env().files),
      election_timeout_(root.group().options().replica.election_timeout),
      open_(root.group().files_kind().open),
      folder_(std::move(folder)),
      self_(std::move(self)),
      seed_(executor_.random().Next()),
      done_(std::move(done)),
      progressed_(executor_.Now()),
      worker_(executor_.NewWorker("gather", env::Priority::kOrdinary)) {
  Begin();
}

void Gatherer::Begin() {
  root_.store().AskNow(Deadline(), lifetime_.Guard([this](const Result<Now>& now) {
    if (!now.ok()) return Retry(now.status(), &Gatherer::Begin);
    root_.group().replica().ReadIndex(
        Deadline(), lifetime_.Guard([this, revision = now->revision](const Status& fresh) {
          if (!fresh.ok()) return Retry(fresh, &Gatherer::Begin);
          root_.group().applier().BetweenEntries(
              lifetime_.Guard([this, revision] { ReadRoot(revision); }));
        }));
  }));
}

// This copy has all items up to `now`. If it has later ones too, the backup ends with the last.
void Gatherer::ReadRoot(int64_t now) {
  member::GroupMember& group = root_.group();
  revision_ = std::max(now, group.store().revision());
  records_ = {};
  records_.compacted_revision = group.store().compacted_revision();
  for (size_t shard = 0; shard < lease::Lessor::kShards; ++shard) {
    group.lessor().VisitShard(shard, [this](int64_t id, const lease::Lessor::Lease& lease) {
      records_.leases.push_back({id, lease.ttl, lease.remaining});
    });
  }
  settings_.clear();
  for (const std::string_view prefix :
       {auth::kStateKey, auth::kUserPrefix, auth::kRolePrefix, alarm::kRecordPrefix}) {
    group.store().VisitSystem(prefix, [this](std::string_view name, std::string_view value) {
      settings_.emplace_back(name, value);
    });
  }
  tap_.emplace(executor_, calls_,
               Tap::Options{records_.compacted_revision, 1, options_.piece_bytes,
                            5 * election_timeout_, options_.reader_silence});
  Aim();
}

void Gatherer::Aim() {
  root_.store().AskNow(Deadline(), lifetime_.Guard([this](const Result<Now>& now) {
    if (!now.ok()) return Retry(now.status(), &Gatherer::Aim);
    std::vector<Position> shards;
    for (const Shard& shard : now->list->shards)
      shards.push_back({shard.group, now->ItemOf(shard.group)});
    tap_->Aim(revision_, shards, /*near=*/false);
    NextPiece();
  }));
}

void Gatherer::NextPiece() {
  if (!tap_->reached())
    return tap_->Next([this](Result<Tap::Piece> piece) { OnPiece(std::move(piece)); });
  OnWorker(
      [this] {
        if (Status s = Open(); !s.ok()) return s;
        const auto go_on = [this] {
          ++counted_;
          return !stop_;
        };
        if (Status s = history_->EndOld(revision_, go_on); !s.ok()) return s;
        std::ranges::sort(records_.leases, {},
                          [](const auto& lease) { return static_cast<uint64_t>(lease.id); });
        return history_->Finish(records_).status();
      },
      &Gatherer::WriteRecords);
}

void Gatherer::OnPiece(Result<Tap::Piece> piece) {
  if (piece.status().reason() == Reason::kCompacted) {
    if (!history_) return Retry(piece.status(), &Gatherer::Begin);
    return Finish({StatusCode::kAborted, "a compaction has overtaken the backup; try again"});
  }
  if (!piece.ok()) return Retry(piece.status(), &Gatherer::Aim);
  if (const Status room = CheckRoom(system_, env::ParentOf(folder_), self_, options_); !room.ok())
    return Finish({room.code(), "a backup first gathers all shards, but " + room.message()});
  bytes_ += piece->versions.size();
  OnWorker([this, versions = std::move(piece->versions)] { return Add(versions); },
           &Gatherer::NextPiece);
}

Status Gatherer::Open() {
  if (history_) return OkStatus();
  auto files = open_(system_, folder_);
  if (!files.ok()) return files.status();
  files_ = *std::move(files);
  history_.emplace(*files_, kGatherMemory, seed_).Begin(records_.compacted_revision);
  return OkStatus();
}

Status Gatherer::Add(std::string_view versions) {
  if (Status s = Open(); !s.ok()) return s;
  mvcc::Revision last;
  for (WireReader from(versions); !from.rest().empty();) {
    mvcc::Change change = ReadVersion(from);
    last = {change.revision.main, change.revision.main == last.main ? last.sub + 1 : 0};
    change.revision = last;
    if (Status s = history_->AddOld(change); !s.ok()) return s;
  }
  return OkStatus();
}

void Gatherer::WriteRecords() {
  auto store = mvcc::Store::Open(executor_, std::move(files_),
                                 {.key_table_bytes = 1 << 20, .value_cache_bytes = 1 << 20});
  if (!store.ok()) return Finish(store.status());
  store_ = *std::move(store);
  etcd::restore::WriteRecords(records_, history_->leased_keys(), *store_);
  history_.reset();
  mvcc::WriteTxn& txn = store_->Begin({Term(1), store_->applied().index.Next()});
  for (const auto& [name, value] : settings_) txn.SetSystem(name, value);
  txn.Commit();
  store_->observers().flush.Add(this, [this](const Status& flushed) {
    if (flushed.ok() && store_->durable() != store_->applied()) return;
    // The store must not be destroyed within its own observer.
    executor_.Post(lifetime_.Guard([this, flushed] {
      if (std::exchange(store_, nullptr) != nullptr) Finish(flushed);
    }));
  });
  store_->Flush();
}

void Gatherer::Retry(const Status& why, void (Gatherer::*step)()) {
  if (std::exchange(seen_bytes_, bytes()) != bytes()) progressed_ = executor_.Now();
  if (executor_.Now() - progressed_ > options_.patience * election_timeout_)
    return Finish(
        {StatusCode::kUnavailable, "a shard or the root does not answer: " + why.message()});
  executor_.Schedule(executor_.Now() + kGatherRetry,
                     lifetime_.Guard([this, step] { (this->*step)(); }));
}

void Gatherer::OnWorker(absl::AnyInvocable<Status()> work, void (Gatherer::*then)()) {
  const auto status = std::make_shared<Status>();
  worker_->Run([status, job = std::move(work)]() mutable { *status = job(); },
               [this, status, then] { status->ok() ? (this->*then)() : Finish(*status); });
}

void Gatherer::Finish(const Status& status) {
  executor_.Post(lifetime_.Guard([done = done_, status] { done(status); }));
}

}  // namespace cairn::sharding::reshard
