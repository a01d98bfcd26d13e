#include "src/operations/backups/transfer/save.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "src/cluster/version/versions.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/backups/repository/choice.h"
#include "src/operations/backups/repository/marks.h"
#include "src/operations/backups/repository/upkeep.h"
#include "src/operations/backups/transfer/block_saver.h"
#include "src/operations/backups/transfer/bytes_hold.h"
#include "src/operations/backups/transfer/store_saver.h"
#include "src/services/mount/machine/commands.h"

namespace cairn::backup {
namespace {

// Progress is noted this often, so that it costs a fiftieth of the time.
constexpr env::Duration kLeastBetweenNotes = env::seconds(1), kMostBetweenNotes = env::seconds(30);

bool NamesBytes(const std::string& kind) {
  return kind == objects::kStoreName || kind == mount::kStoreKind;
}

// The best first, which is usually the newest. An unfinished full backup lacks most bytes, so it is
// last. Once it has finished it is first, because the backups that ran beside it use the old files.
std::vector<BackupId> PossibleBases(const Contents& contents, const Marks& marks) {
  std::vector<BackupId> ids;
  for (const auto& [id, stages] : contents) {
    const bool has_trees = stages.finished() || (stages.has[kBegun] && stages.has[kProgress]);
    if (has_trees && id.number > marks.distrusted) ids.push_back(id);
  }
  std::ranges::stable_sort(ids, {}, [&](BackupId id) {
    if (!marks.full.contains(id)) return 1;
    return contents.at(id).finished() ? 0 : 2;
  });
  return ids;
}

class Saving {
 public:
  Saving(Cluster& cluster, const Repository& repository, const SaveOptions& options)
      : cluster_(cluster),
        repository_(repository),
        options_(options),
        fetcher_(cluster, /*held=*/true),
        meter_(cluster, options.bytes_a_second),
        packs_{repository},
        blobs_(repository) {}

  Result<Manifest> Run() {
    if (Status s = repository_.CheckIdentity(); !s.ok()) return s;
    if (Status s = repository_.MendConfig(); !s.ok()) return s;
    for (bool announced = false; !announced;) {
      const Result<bool> outcome = Announce();
      if (!outcome.ok()) return outcome.status();
      announced = *outcome;
    }
    // The announcement has a random name, so the cluster has it only if it keeps the repository.
    hold_.emplace(cluster_, packs_.run, repository_.place().ObjectOf(FileOf(made_.id, kBegun)));
    Status status = SaveAll();
    blocks_.reset();
    hold_.reset();
    if (status.ok()) status = Commit();
    // A prune removes what stays here.
    if (status.ok() || !has_progress_) (void)repository_.Remove(made_.id, kDone);
    if (!status.ok()) return status;
    for (const BackupId id : passed_full_) (void)ClearMark(repository_, FullMark(id));
    if (made_.whole()) fetcher_.NoteDone();
    return made_;
  }

 private:
  // Tells prunes what this backup builds on. False: one has removed some of that just before.
  Result<bool> Announce() {
    const Result<Contents> contents = repository_.List();
    if (!contents.ok()) return contents.status();
    const Result<Marks> marks = Marks::Read(repository_);
    if (!marks.ok()) return marks.status();
    packs_.damaged = marks->damaged;
    const uint64_t last = contents->empty() ? 0 : contents->begin()->first.number;
    if (Status s = Plan({std::max(last, marks->distrusted) + 1, packs_.run}); !s.ok()) return s;
    if (Status s = CountRestarts(*contents); !s.ok()) return s;
    const auto sources = ChooseBase(*contents, *marks);
    if (!sources.ok()) return sources.status();
    if (Status s = repository_.Write(base_, kBegun); !s.ok()) return s;
    if (Status s = options_.full ? SetMark(repository_, FullMark(made_.id)) : OkStatus(); !s.ok())
      return s;
    const Result<Contents> now = repository_.List();
    if (!now.ok()) return now.status();
    const bool stay = std::ranges::all_of(*sources, [&](BackupId id) {
      return now->contains(id) && now->at(id) == contents->at(id);
    });
    if (Status s = stay ? OkStatus() : repository_.Remove(made_.id); !s.ok()) return s;
    return stay;
  }

  Status Plan(BackupId id) {
    Result<cairnpb::BackupPlan> plan = fetcher_.Plan();
    if (!plan.ok()) return plan.status();
    plan_ = *std::move(plan);
    if (plan_.cluster() == 0) {
      return {StatusCode::kFailedPrecondition,
              "the member is too old for repositories; upgrade it, or run `cairn backup FILE`"};
    }
    began_ = cluster_.Now();
    next_note_ = began_ + kLeastBetweenNotes;
    made_ = {};
    made_.id = id;
    made_.unix_seconds = plan_.head().unix_seconds();
    made_.scheduled_by = options_.scheduled_by;
    made_.cluster = plan_.cluster();
    made_.applied_index = plan_.applied_index();
    made_.identity = plan_.head().identity();
    made_.upgraded = plan_.head().upgraded();
    made_.every_seconds = options_.every_seconds;
    plan_.mutable_head()->set_every_seconds(options_.every_seconds);
    made_.head = plan_.head().SerializeAsString();
    return OkStatus();
  }

  // Programs of 0.4.0 know no identity. They still tell clusters apart if each counts from its own.
  Status CountRestarts(const Contents& contents) {
    made_.restarts = made_.upgraded ? 0 : made_.identity;
    for (const auto& [id, stages] : contents) {
      const Result<Manifest> earlier = repository_.Read(id, stages);
      if (earlier.status().code() == StatusCode::kUnavailable) return earlier.status();
      if (!earlier.ok() || !IsSameCluster(made_, *earlier)) continue;
      made_.restarts = earlier->restarts + (made_.applied_index < earlier->applied_index ? 1 : 0);
      break;
    }
    return OkStatus();
  }

  // Takes each tree from the best backup of this cluster that has it, also from an unfinished one.
  // A cluster without any takes another's, because it may have been restored from that.
  Result<std::vector<BackupId>> ChooseBase(const Contents& contents, const Marks& marks) {
    base_ = made_;
    forerunner_ = {};
    passed_full_.clear();
    std::vector<BackupId> sources;
    if (options_.full) return sources;
    std::optional<Manifest> foreign;
    bool known = false, complete = false;
    for (const BackupId id : PossibleBases(contents, marks)) {
      const Stages& stages = contents.at(id);
      const bool new_full = stages.finished() && marks.full.contains(id);
      if (complete && !new_full) break;
      const Result<Manifest> earlier = repository_.Read(id, stages);
      if (earlier.status().code() == StatusCode::kUnavailable) return earlier.status();
      if (!earlier.ok()) continue;
      if (!IsSameCluster(made_, *earlier)) {
        if (!foreign) foreign = *earlier;
        continue;
      }
      known = true;
      if (new_full) passed_full_.push_back(id);
      if (!complete && BuildOn(*earlier)) sources.push_back(id);
      complete |= stages.finished() && earlier->missing_stores.empty();
    }
    if (!known && foreign && BuildOn(*foreign)) sources.push_back(foreign->id);
    return sources;
  }

  bool BuildOn(const Manifest& earlier) {
    bool used = base_.windows.levels == 0 && earlier.windows.levels > 0;
    if (used) {
      base_.windows = earlier.windows;
      forerunner_ = earlier;
    }
    for (const SavedStore& store : earlier.stores) {
      if (base_.Find(store.name) != nullptr) continue;
      base_.stores.push_back(store);
      used = true;
    }
    return used;
  }

  Status SaveAll() {
    uint64_t last_extent = 0;
    if (HasBytes(plan_)) {
      const Result<blockspb::HoldReply> held = hold_->Begin();
      if (held.ok()) last_extent = held->last_extent();
      if (!held.ok())
        cluster_.Report("objects and files cannot be saved: " + held.status().message());
      if (held.ok() && held->has_object()) {
        return repository_.Explain(
            {StatusCode::kFailedPrecondition,
             "it is a bucket of this cluster, and would be lost with it; give a folder, or "
             "https://HOST/BUCKET/PREFIX of another store"});
      }
    }
    for (int place = 0; place < plan_.sources_size(); ++place) {
      if (Status s = SaveStore(place); !s.ok()) return s;
    }
    if (!hold_->holds()) return OkStatus();
    blocks_.emplace(cluster_, meter_, packs_, base_.windows,
                    [this](bool in_doubt) { return in_doubt ? hold_->Renew() : Tick(); });
    Result<WindowScope> scope = FindWindowScope(blobs_, forerunner_, made_, packs_.damaged);
    if (!scope.ok()) return scope.status();
    scope->without = old_trash_;
    if (Status s = blocks_->Run(*scope, last_extent, &made_); !s.ok()) return s;
    return hold_->Renew();
  }

  Status SaveStore(int place) {
    const cairnpb::BackupStore& store = plan_.sources(place).store();
    if (NamesBytes(store.kind()) && !hold_->holds()) {
      made_.missing_stores.push_back(store.name());
      return OkStatus();
    }
    // Without a recent answer, the trash is saved as well. A standby of format 6 needs it too.
    const bool may_trim = plan_.head().format_version() >= version::kSeventh.value;
    if (store.kind() == objects::kStoreName && may_trim && hold_->Renew().ok())
      old_trash_ = hold_->old_trash();
    const SavedStore* before = base_.Find(store.name());
    StoreSaver saver(
        packs_, blobs_, meter_, [this] { return Tick(); },
        before != nullptr ? *before : SavedStore());
    const Result<FetchedStore> got = saver.Run(fetcher_, plan_, place);
    if (!got.ok() || got->outcome == FetchedStore::kRemoved) return got.status();
    if (got->outcome == FetchedStore::kUnreadable) {
      // No cluster can be made without the default store.
      if (place == 0) return {StatusCode::kUnavailable, got->text};
      cluster_.Report(got->text);
      made_.missing_stores.push_back(store.name());
      return OkStatus();
    }
    made_.stores.push_back(saver.store());
    made_.bytes += saver.store().bytes;
    return OkStatus();
  }

  Status Tick() {
    const env::Time now = cluster_.Now();
    if (Status s = hold_->RenewIfDue(); !s.ok()) return s;
    if (now < next_note_) return OkStatus();
    const Status noted = NoteProgress();
    next_note_ = cluster_.Now() +
                 std::clamp(50 * (cluster_.Now() - now), kLeastBetweenNotes, kMostBetweenNotes);
    return noted;
  }

  Status NoteProgress() {
    Manifest progress = made_;
    progress.unix_seconds += (cluster_.Now() - began_) / env::seconds(1);
    for (const SavedStore& store : base_.stores) {
      if (made_.Find(store.name) == nullptr) progress.stores.push_back(store);
    }
    const Result<Tree> windows = blocks_ ? blocks_->Progress() : base_.windows;
    if (!windows.ok()) return windows.status();
    progress.windows = *windows;
    has_progress_ = true;
    return repository_.Write(progress, kProgress);
  }

  // A prune first removes the announcement of a silent backup, and then looks for its manifest.
  Status Commit() {
    made_.added_bytes = packs_.bytes;
    if (Status s = repository_.CheckIdentity(); !s.ok()) return s;
    if (Status s = CheckAnnounced(); !s.ok()) return s;
    if (Status s = repository_.Write(made_, kDone); !s.ok()) return s;
    const Status announced = CheckAnnounced();
    if (announced.code() == StatusCode::kAborted) (void)repository_.Remove(made_.id);
    return announced.ok() ? repository_.Write(made_, kCopy) : announced;
  }

  Status CheckAnnounced() const {
    const Status read = repository_.Read(made_.id, kBegun).status();
    if (read.code() != StatusCode::kNotFound) return read;
    return {StatusCode::kAborted, "this backup was removed while it ran; make another one"};
  }

  Cluster& cluster_;
  const Repository& repository_;
  const SaveOptions& options_;
  StoreFetcher fetcher_;
  Meter meter_;
  NewPacks packs_;
  BlobReader blobs_;
  cairnpb::BackupPlan plan_;
  Manifest base_, made_;
  std::vector<BackupId> passed_full_;  // this backup takes their place as the best base
  env::Time began_, next_note_;
  bool has_progress_ = false;
  std::optional<BytesHold> hold_;
  blockspb::OldTrash old_trash_;  // that it leaves out
  Manifest forerunner_;           // whose windows `base_` has
  std::optional<BlockSaver> blocks_;
};

}  // namespace

Result<Manifest> Save(Cluster& cluster, const Repository& repository, const SaveOptions& options) {
  return Saving(cluster, repository, options).Run();
}

}  // namespace cairn::backup
