#include "src/store/mvcc/store.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "src/base/check.h"
#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/store/mvcc/applied_point.h"
#include "src/store/mvcc/changes.h"
#include "src/store/mvcc/files/flusher.h"
#include "src/store/mvcc/files/latest_rebuild.h"
#include "src/store/mvcc/files/sealer.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/hash_scan.h"
#include "src/store/mvcc/latest_ahead.h"
#include "src/store/mvcc/memory/flushed_values.h"
#include "src/store/mvcc/memory/memory.h"
#include "src/store/mvcc/memory/prefetch.h"
#include "src/store/mvcc/owned_records.h"
#include "src/store/mvcc/range_counts.h"
#include "src/store/mvcc/reader.h"
#include "src/store/mvcc/removal.h"
#include "src/store/mvcc/scan.h"
#include "src/store/mvcc/system_records.h"
#include "src/store/mvcc/txn.h"

namespace cairn::mvcc {
namespace {

constexpr env::Duration kMeasureDiskEvery = env::milliseconds(100);
constexpr env::Duration kWarnOfDiskEvery = env::seconds(60);

// Files without a durable point are new.
Status CheckEmpty(SortedFiles& files) {
  for (int family = 0; family < kFamilies; ++family) {
    const auto cursor = files.NewCursor(static_cast<Family>(family));
    cursor->Seek("");
    if (Status s = cursor->status(); !s.ok()) return s;
    if (cursor->Valid()) {
      return {StatusCode::kDataLoss, "store: the files hold data without a durable point"};
    }
  }
  return OkStatus();
}

// Puts the parts together. Each fact belongs to one of them, except the disk's room.
class StoreImpl final : public Store, private Flusher::Owner, private MemoryBudget::User {
 public:
  StoreImpl(env::Executor& executor, std::unique_ptr<SortedFiles> files,
            const StoreOptions& options, MemoryBudget* budget)
      : executor_(executor),
        files_(std::move(files)),
        memory_(*files_, options,
                budget != nullptr ? *budget : own_budget_.emplace(executor, options),
                executor.random().Next()),
        flushed_values_(executor, memory_.view(), options.cached_first_windows),
        counts_(executor, memory_.view(), scan_workers_, applied_, options.count_piece_keys),
        reader_(&memory_.view()),
        upcoming_reads_(memory_.view()),
        upcoming_writes_(memory_.view()),
        ahead_(executor, *files_),
        prefetch_(executor, *files_, applied_, memory_, options.value_cache_bytes),
        removal_(executor, *files_, applied_, [this](const Status& s) { OnReclaimed(s); }),
        flusher_(executor, *files_, *this),
        sealer_(executor, options, applied_, memory_, system_, marks_, flusher_),
        txn_(Txn::Parts{.applied = applied_,
                        .memory = memory_,
                        .reader = reader_,
                        .upcoming = upcoming_writes_,
                        .counts = counts_,
                        .ahead = ahead_,
                        .system = system_,
                        .removal = removal_,
                        .sealer = sealer_,
                        .observers = observers_}) {
    memory_.budget().Add(this);
  }
  ~StoreImpl() override {
    files_->StopReclaiming();  // the loop waits for a running flush, which must not wait for merges
    memory_.budget().Remove(this);
  }

  // Called once, before anything else. `latest` is what the files say of that family. If it is to
  // be rebuilt, `rebuild` is the same files, else null.
  Status Load(LatestState latest, LatestFromVersions* rebuild);

  StoreObservers& observers() override { return observers_; }
  raft::EntryId applied() const override { return applied_.entry(); }
  raft::EntryId durable() const override { return flusher_.durable(); }
  WriteTxn& Begin(raft::EntryId entry) override {
    applied_.Begin(entry);
    return txn_;
  }
  void Skip(raft::EntryId entry) override { applied_.Skip(entry); }
  void BeginBatch() override { applied_.BeginBatch(); }
  void EndBatch(raft::EntryId entry) override {
    applied_.EndBatch(entry);
    sealer_.OnCommit();
  }

  Result<RangeSummary> Range(const RangeSpec& spec, Visitor visit) override {
    return reader_.Range(spec, applied_, applied_.revision(), applied_.keys(), visit);
  }
  Result<std::optional<RangeSummary>> RangeNow(const RangeSpec& spec, Visitor visit) override;
  bool Fetch(std::string_view key, env::Task done) override {
    return prefetch_.Fetch(key, std::move(done));
  }
  Result<std::unique_ptr<RangeScan>> Scan(const RangeSpec& spec) override;
  Result<std::unique_ptr<HashScan>> ScanHash(int64_t revision) override;
  Status CheckRevision(int64_t revision) const override {
    return applied_.Resolve(revision, applied_.revision()).status();
  }

  int64_t revision() const override { return applied_.revision(); }
  int64_t compacted_revision() const override { return applied_.compacted_revision(); }
  void RemoveHidden() override {
    removal_.RemoveAll();
    flusher_.Prioritize(applied_.entry().index);
    sealer_.FlushCompaction();
  }
  int64_t removed_revision() const override { return removal_.removed_revision(); }

  Result<Revision> Changes(Revision from, int64_t last, size_t about_bytes, ChangeVisitor visit,
                           const ChangesHold* hold, KeyFilter wanted) override;
  Result<bool> Before(std::string_view key, int64_t revision, Visitor visit,
                      const ChangesHold* hold) override;
  std::unique_ptr<ChangesHold> HoldChanges(int64_t revision) override {
    CHECK_GE(revision, removal_.LowestRead(applied_.compacted_revision()));
    return NewChangesHold(removal_.pins(), revision);
  }

  std::optional<std::string> System(std::string_view key) const override {
    return system_.Get(key);
  }
  void VisitSystem(std::string_view prefix, RecordVisitor visit) const override {
    system_.Visit(prefix, visit);
  }
  Status VisitRecords(std::string_view prefix, RecordVisitor visit) override {
    CHECK(applied() == durable() && !applied_.within_entry(),
          "records are only read before the first entry");
    return VisitRecordsInFiles(*files_, prefix, visit);
  }

  void Flush() override { sealer_.Flush(); }
  void Checkpoint(std::string folder, std::string system_key, CheckpointDone done) override;
  void AddMark(const ChangeMark& mark) override { marks_.Add(mark); }
  bool HasMark(uint64_t id) const override { return marks_.Has(id); }
  void CompareLatest(std::string from, size_t about_bytes, LatestCompared done) override;
  bool was_rebuilt() const override { return memory_.view().latest != LatestState::kRight; }
  bool overloaded() const override { return sealer_.overloaded(); }
  bool nearly_overloaded() const override { return sealer_.nearly_overloaded(); }
  bool flushes_behind() const override { return flusher_.sealed().size() > 1; }
  bool expects() const override { return prefetch_.expects(); }
  void Expect(std::string_view key) override { prefetch_.Expect(key); }
  void AnnounceRead(std::string_view key) override {
    upcoming_reads_.Add(memory_.keys().Hash(key));
  }
  void AnnounceWrite(std::string_view key) override {
    upcoming_writes_.Add(memory_.keys().Hash(key));
  }
  void ExpectReadsBeforeWrites() override {
    flushed_values_.KeepAll();
    txn_.ExpectMissingKeys();
  }
  bool DiskIsNearlyFull() override;
  StoreStats stats() const override;
  Result<uint64_t> Hash() override;

 private:
  // The lowest revision that can be read. `hold` may be null.
  int64_t Readable(const ChangesHold* hold) const {
    const int64_t compacted = applied_.compacted_revision();
    return hold == nullptr ? compacted : std::min(compacted, hold->revision());
  }
  // MemoryBudget::User
  size_t Holds(MemoryBudget::Use use) const override;
  bool GiveWay(MemoryBudget::Use use) override;
  // Flusher::Owner
  int64_t OnFlushBegins(SealedWindow& sealed) override;
  void OnFlushed(SealedWindow& sealed) override;
  void OnProgress(const Status& status) override { observers_.flush.Notify(status); }
  // Only a member's stores share a budget. Any other is being built, and needs its flush to end.
  bool CanWaitForRoom() const override { return !own_budget_ && !overloaded(); }
  void MeasureDisk();
  void OnReclaimed(const Status& status);
  void OnRebuilt(int64_t miscounted_keys);

  env::Executor& executor_;
  const std::unique_ptr<SortedFiles> files_;
  uint64_t room_bytes_ = UINT64_MAX;
  env::Time measure_at_, warn_at_;
  StoreObservers observers_;
  AppliedPoint applied_;
  SystemRecords system_;
  ChangeMarks marks_;
  std::optional<MemoryBudget> own_budget_;
  Memory memory_;
  FlushedValues flushed_values_;
  ScanWorkers scan_workers_{executor_};
  RangeCounts counts_;
  Reader reader_;
  UpcomingKeys upcoming_reads_, upcoming_writes_;
  LatestAhead ahead_;
  Prefetch prefetch_;
  Removal removal_;
  std::optional<LatestRebuild> rebuild_;
  Flusher flusher_;  // ends before all of the above, because its work reads it
  Sealer sealer_;
  Txn txn_;
};

Status StoreImpl::Load(LatestState latest, LatestFromVersions* rebuild) {
  const auto found = ReadDurablePoint(*files_);
  if (!found.ok()) return found.status();
  if (!found->has_value()) {
    if (Status s = CheckEmpty(*files_); !s.ok()) return s;
  }
  if (Status s = system_.Load(*files_); !s.ok()) return s;
  if (Status s = marks_.Load(*files_); !s.ok()) return s;
  applied_.Restore(found->value_or(DurablePoint()));
  applied_.SetSkips(system_.Get(kSkipsRecord).value_or(""));
  flusher_.StartAt(applied_.entry());
  memory_.Start(applied_.revision(), latest);
  sealer_.Start();
  if (latest != LatestState::kUnknown) prefetch_.WarmUpKeys();
  removal_.OnDurable(applied_.compacted_revision());
  if (rebuild != nullptr) {
    rebuild_.emplace(*rebuild, flusher_, HoldChanges(applied_.revision()), applied_.keys(),
                     [this](int64_t miscounted_keys) { OnRebuilt(miscounted_keys); });
  }
  return OkStatus();
}

// --- Reading

Result<std::optional<RangeSummary>> StoreImpl::RangeNow(const RangeSpec& spec, Visitor visit) {
  CHECK(spec.keys.range_end.empty(), "RangeNow reads one key");
  upcoming_reads_.Reach(memory_.keys().Hash(spec.keys.key));
  reader_.SetWaits(false);
  const Result<RangeSummary> read = Range(spec, visit);
  const bool would_wait = reader_.would_wait();
  reader_.SetWaits(true);
  if (would_wait) return std::optional<RangeSummary>();
  if (!read.ok()) return read.status();
  return std::optional(*read);
}

Result<std::unique_ptr<RangeScan>> StoreImpl::Scan(const RangeSpec& spec) {
  const Result<int64_t> revision = applied_.Resolve(spec.revision, applied_.revision());
  if (!revision.ok()) return revision.status();
  return NewRangeScan(memory_.view(), removal_.pins(), scan_workers_, spec, *revision,
                      counts_.KnownFor(spec, *revision));
}

Result<std::unique_ptr<HashScan>> StoreImpl::ScanHash(int64_t revision) {
  const Result<int64_t> at = applied_.Resolve(revision, applied_.revision());
  if (!at.ok()) return at.status();
  return NewHashScan(memory_.view(), removal_.pins(), *at, applied_.compacted_revision());
}

Result<uint64_t> StoreImpl::Hash() {
  CHECK(!applied_.open(), "no hash while a transaction is open");
  const auto scan = ScanHash(0);
  if (!scan.ok()) return scan.status();
  while (true) {
    const Result<bool> more = (*scan)->Step(SIZE_MAX, SIZE_MAX);
    if (!more.ok()) return more.status();
    if (!*more) break;
  }
  return HashRecords(memory_.view(), system_.all(), (*scan)->hash());
}

Result<Revision> StoreImpl::Changes(Revision from, int64_t last, size_t about_bytes,
                                    ChangeVisitor visit, const ChangesHold* hold,
                                    KeyFilter wanted) {
  if (from.main < Readable(hold)) return RevisionIsCompacted();
  return ReadChanges(memory_.view(), from, std::min(last, applied_.revision()), about_bytes, visit,
                     wanted);
}

Result<bool> StoreImpl::Before(std::string_view key, int64_t revision, Visitor visit,
                               const ChangesHold* hold) {
  if (revision - 1 < Readable(hold)) return false;
  bool found = false;
  const Result<RangeSummary> read =
      reader_.RangeAt({.keys = {key, {}}}, revision - 1, std::nullopt, [&](const KeyValue& kv) {
        found = true;
        visit(kv);
      });
  if (!read.ok()) return read.status();
  return found;
}

StoreStats StoreImpl::stats() const {
  return {.revision = applied_.revision(),
          .compacted_revision = applied_.compacted_revision(),
          .keys = applied_.keys(),
          .window_bytes = memory_.window_bytes(),
          .sealed_bytes = BytesOf(flusher_.sealed()),
          .files_bytes = files_->SizeBytes(),
          .foreseen = prefetch_.foreseen(),
          .flushes = flusher_.flushes(),
          .last_flush = flusher_.last_flush(),
          .last_flush_wait = sealer_.last_wait()};
}

// --- Memory

size_t StoreImpl::Holds(MemoryBudget::Use use) const {
  if (use == MemoryBudget::Use::kKeys) return memory_.keys().bytes();
  if (use == MemoryBudget::Use::kValues) return memory_.view().values->bytes();
  return sealer_.sealable_bytes();
}

bool StoreImpl::GiveWay(MemoryBudget::Use use) {
  if (use == MemoryBudget::Use::kKeys) return memory_.ShrinkKeys();
  if (use == MemoryBudget::Use::kValues) return memory_.ShrinkValues();
  if (sealer_.sealable_bytes() == 0) return false;
  sealer_.Seal();
  return true;
}

// --- The files

void StoreImpl::Checkpoint(std::string folder, std::string system_key, CheckpointDone done) {
  const LogIndex least = applied_.entry().index;
  flusher_.Prioritize(least);
  Flush();
  flusher_.Checkpoint(std::move(folder), std::move(system_key), least, std::move(done));
}

void StoreImpl::MeasureDisk() {
  room_bytes_ = files_->RoomBytes();
  measure_at_ = executor_.Now() + kMeasureDiskEvery;
}

// During a flush the measurement from its beginning holds, or its window would count twice.
bool StoreImpl::DiskIsNearlyFull() {
  const env::Time now = executor_.Now();
  if (now >= measure_at_ && (flusher_.sealed().empty() || flusher_.waits_for_room())) MeasureDisk();
  if (room_bytes_ > memory_.window_bytes() + BytesOf(flusher_.sealed())) return false;
  if (now >= warn_at_) {
    warn_at_ = now + kWarnOfDiskEvery;
    log::Warn(
        "the disk is nearly full; new data is refused unless a majority has room; free space "
        "there, or delete keys and compact");
  }
  return true;
}

int64_t StoreImpl::OnFlushBegins(SealedWindow& sealed) {
  MeasureDisk();
  memory_.OnFlushBegins(sealed.point.revision);
  if (MUTATION("durable-point-ahead")) sealed.point.applied = applied_.entry();
  if (MUTATION("compaction-forgotten")) {
    sealed.point.compacted_revision = removal_.durable_compacted();
  }
  // No scan that begins later reads below this, because it begins at or above the compacted
  // revision.
  return removal_.LowestRead(sealed.point.compacted_revision);
}

void StoreImpl::OnFlushed(SealedWindow& sealed) {
  measure_at_ = {};
  sealer_.OnFlushed();
  memory_.OnFlushed(sealed.point.revision);
  removal_.OnDurable(sealed.point.compacted_revision);
  flushed_values_.Offer(sealed.window);
}

void StoreImpl::OnReclaimed(const Status& status) {
  if (!status.ok()) return flusher_.Stop(status);
  observers_.removal.Notify();
}

void StoreImpl::CompareLatest(std::string from, size_t about_bytes, LatestCompared done) {
  if (!memory_.view().latest_is_right()) {
    return executor_.Post([done = std::move(done)]() mutable { done(RestOfKeys()); });
  }
  auto rest = std::make_shared<Result<RestOfKeys>>(RestOfKeys());
  flusher_.BetweenFlushes(
      [this, rest, from = std::move(from), about_bytes] {
        *rest = mvcc::CompareLatest(*files_, from, {.bytes = about_bytes});
        if (rest->status().code() != StatusCode::kAborted) return;
        if (Status s = RemoveLatestMark(*files_); !s.ok()) *rest = s;
      },
      [this, rest, done = std::move(done)]() mutable {
        if (rest->status().code() == StatusCode::kAborted) flusher_.Stop(rest->status());
        done(std::move(*rest));
      });
}

void StoreImpl::OnRebuilt(int64_t miscounted_keys) {
  applied_.CorrectKeys(miscounted_keys);
  rebuild_.reset();
  memory_.SetLatest(LatestState::kRebuilt);
  prefetch_.WarmUpKeys();
  sealer_.Seal();  // only a flush writes the mark, and none may be due
}

}  // namespace

Result<std::unique_ptr<Store>> Store::Open(env::Executor& executor,
                                           std::unique_ptr<SortedFiles> files, StoreOptions options,
                                           MemoryBudget* budget) {
  Result<CheckedFiles> checked = CheckFiles(std::move(files));
  if (!checked.ok()) return checked.status();
  LatestFromVersions* const rebuild = options.rebuilds_latest ? checked->untrusted : nullptr;
  auto store = std::make_unique<StoreImpl>(executor, std::move(checked->files), options, budget);
  if (Status s = store->Load(checked->latest, rebuild); !s.ok()) return s;
  return std::unique_ptr<Store>(std::move(store));
}

}  // namespace cairn::mvcc
