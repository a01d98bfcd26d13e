#include "src/replication/wal/wal_impl.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/env/worker.h"
#include "src/replication/wal/format.h"

namespace cairn::wal {
namespace {

// After this time without a write, a mark confirms the last record. It also writes what waits
// without needing a sync.
constexpr env::Duration kIdle = env::milliseconds(50);
// A sync slower than this is worth two thread hops.
constexpr env::Duration kSlowSync = env::milliseconds(5);
// After a record with this many commands of several groups, the next one waits this long.
constexpr size_t kCrowdCommands = 32;
constexpr env::Duration kGather = env::milliseconds(1);
// A short segment would leave a burst of writes little time to fill its successor. So that begins
// early, but only after the syncs of a new member's start.
constexpr env::Duration kFillAfterShort = env::seconds(1);

bool IsEmpty(const Write& write) {
  return !write.hard_state && !write.reset && write.entries.empty();
}

// A single write of a second group does not make the batch crowded.
bool IsCrowded(const std::vector<WriteQueue::Item>& batch) {
  size_t changes = 0, commands = 0;
  for (size_t i = 0; i < batch.size(); ++i) {
    if (batch[i].write.yields) return false;
    commands += batch[i].write.entries.size() + batch[i].write.further_commands;
    if (i > 0 && batch[i].write.group != batch[i - 1].write.group) ++changes;
  }
  return changes >= 2 && commands >= kCrowdCommands;
}

// Beside a busy group every sync is slow, and the loop has the quiet one's messages to pass on.
bool NeedsFreeLoop(const std::vector<WriteQueue::Item>& batch) {
  return std::ranges::any_of(batch, [](const WriteQueue::Item& item) { return item.write.yields; });
}

}  // namespace

WalImpl::WalImpl(env::Env env, Options options, RecoveredLog found,
                 std::unique_ptr<env::File> active, std::unique_ptr<env::File> next)
    : env_(env),
      options_(std::move(options)),
      log_id_(found.log_id),
      version_(found.version),
      queue_(options_.segment_bytes),
      groups_(std::move(found.groups)),
      segments_(
          env, options_, found, std::move(active), std::move(next),
          [this](const Status& status) { OnPrepared(status); },
          [this](const Status& status) { Fail(status); }),
      end_(found.tail, found.next_record.sequence, found.next_record.previous),
      reader_(env.files, options_.directory, log_id_),
      idle_(env.executor, kIdle, [this] { OnIdle(); }),
      turn_end_(env.executor, [this] { OnTurnEnd(); }),
      checker_(env.executor.NewWorker("wal-check", env::Priority::kBackground)),
      writer_(env.executor.NewWorker("wal-write", env::Priority::kOrdinary)) {
  if (!found.last_is_mark) idle_.Arm();
}

// ---- One record, in the order of the steps ----

void WalImpl::Append(Write write, Done done) {
  if (!IsEmpty(write)) groups_.Append(write);
  queue_.Add(std::move(write), std::move(done));
  turn_end_.Request();
}

// A sync may block the loop. Other components send to peers and clients at the end of this turn, so
// the log yields to them once.
void WalImpl::OnTurnEnd() {
  if (IsBusy()) return;
  if (phase_ == Phase::kReady) {
    phase_ = Phase::kYielding;
    turn_end_.Request();
    return;
  }
  phase_ = Phase::kReady;
  if (!failed_.ok()) return queue_.FailWaiting(failed_);
  if (queue_.WantsSync()) {
    if (std::exchange(crowded_, false)) return Gather();
    StartRecord(/*may_inline=*/true);
  } else if (queue_.HasWaiting()) {
    idle_.Arm();
  }
}

// With several busy groups, every turn has something to write. So the record waits for more.
void WalImpl::Gather() {
  phase_ = Phase::kGathering;
  gathered_.At(env_.executor.NowExact() + kGather, [this] {
    if (phase_ != Phase::kGathering) return;
    phase_ = Phase::kReady;
    turn_end_.Request();
  });
}

void WalImpl::StartRecord(bool may_inline) {
  // A batch may not fit into a short segment, which can only be left once it holds a record. So that
  // segment begins with a mark.
  if (!segments_.IsActiveShort() || !end_.OpensSegment()) queue_.TakeBatch();
  crowded_ = IsCrowded(queue_.batch());
  const bool last_needed = std::exchange(needs_free_loop_, NeedsFreeLoop(queue_.batch()));
  BuildRecord();
  if (EnsureRoom()) WriteRecord(may_inline && !last_needed && !needs_free_loop_);
}

void WalImpl::BuildRecord() {
  builder_.Start();
  if (end_.OpensSegment()) groups_.AddStates(&builder_);
  for (const WriteQueue::Item& item : queue_.batch()) {
    if (!IsEmpty(item.write)) builder_.AddWrite(item.write);
    if (item.purpose == WriteQueue::Purpose::kEnd) builder_.AddEnd(item.write.group);
  }
}

bool WalImpl::Fits() const {
  // Cuts are not in the record yet. They are small, so this keeps room for twice their number.
  const uint64_t cuts = 2 * (groups_.WaitingCutBytes() + kSectorBytes);
  return end_.offset() + builder_.bytes() + cuts <= segments_.active().bytes;
}

// If the segment has no room for the record, the next one is begun. False: it is not prepared yet,
// so the batch waits for OnPrepared.
bool WalImpl::EnsureRoom() {
  if (Fits() && !(segments_.IsLeavingActive() && segments_.HasNext())) return true;
  if (!segments_.HasNext()) {
    phase_ = Phase::kWaitsForSegment;
    segments_.PrepareNext(/*at_once=*/true);
    return false;
  }
  segments_.Switch();
  end_.EnterSegment();
  BuildRecord();
  CHECK(Fits(), "a record does not fit into an empty segment");
  return true;
}

// Notes where the batch will be, and adds the cuts that may be written with it.
void WalImpl::PlaceBatch() {
  const uint64_t active = segments_.active().number;
  if (end_.OpensSegment() && groups_.size() > 1) to_carry_ = groups_.Ids();
  for (const WriteQueue::Item& item : queue_.batch()) {
    if (item.purpose == WriteQueue::Purpose::kEnd) {
      version_ = kVersion;
      groups_.OnEndRecorded(item.write.group);
    }
    if (IsEmpty(item.write)) continue;
    // An older program would neither serve nor cut another group, so it must refuse the log.
    if (item.write.group != kFirstGroup) version_ = kVersion;
    groups_.OnRecorded(item.write, active, end_.offset(), builder_.ShareOf(item.bytes));
  }
  groups_.AddCuts(queue_, &builder_);
  // While a cut waits for entries that are not written, a restart needs the segments as before.
  if (!groups_.HasWaitingCuts()) segments_.SetFirst(groups_.FirstNeededSegment(active));
}

void WalImpl::WriteRecord(bool may_inline) {
  PlaceBatch();
  RecordHead head = end_.NextHead();
  head.prefix.version = version_;
  head.prefix.log_id = log_id_;
  head.segment = segments_.active().number;
  head.generation = segments_.active().generation;
  head.first_segment = segments_.first();
  const uint64_t bytes = builder_.bytes();
  end_.Advance(bytes, builder_.Finish(head));
  phase_ = Phase::kWriting;
  stats_.bytes_written += bytes;
  ++stats_.records;

  const env::Time begin = env_.executor.NowExact();
  const auto write_and_sync = [this, &file = segments_.active_file(), at = head.offset] {
    Status s = file.WriteAt(at, builder_.pieces());
    if (MUTATION("sync-skipped")) return s;
    return s.ok() ? file.Sync() : s;
  };
  // If the last sync was slow, the next may be slow too, and must not block the loop.
  const bool quick = stats_.last_sync <= kSlowSync;
  if (may_inline && quick && bytes <= options_.inline_sync_bytes) {
    const Status s = write_and_sync();
    OnWritten(s, env_.executor.NowExact() - begin);
    return;
  }
  env::OnWorker(*writer_, write_and_sync, [this, begin](const Status& outcome) {
    OnWritten(outcome, env_.executor.NowExact() - begin);
  });
}

// The record is durable, or the log has failed. Only now may anybody be told.
void WalImpl::OnWritten(const Status& status, env::Duration took) {
  phase_ = Phase::kReady;
  if (!status.ok()) {
    const std::string path = segments_.PathOf(segments_.active().number);
    return Fail(Status(status.code(), "log: " + path + ": " + status.message()));
  }
  if (!failed_.ok()) {
    // Something else has failed in the meantime. This write succeeded, but later ones fail.
    queue_.CompleteBatch(OkStatus());
    return queue_.FailWaiting(failed_);
  }
  end_.SetDurable();
  idle_.NoteWrite();
  ++stats_.syncs;
  stats_.last_sync = took;
  if (observer_) observer_(took);
  reader_.CloseBelow(segments_.first());
  segments_.Retire();
  if (end_.offset() >= segments_.active().bytes / 4 || segments_.IsLeavingActive()) {
    segments_.PrepareNext(/*at_once=*/false);
  } else if (segments_.IsActiveShort() && !segments_.HasNext() && !fill_.waiting()) {
    fill_.After(kFillAfterShort, [this] {
      if (failed_.ok() && segments_.IsActiveShort()) segments_.PrepareNext(/*at_once=*/false);
    });
  }
  if (queue_.BatchWantsSync() || groups_.HasWaitingCuts() || queue_.HasWaiting()) idle_.Arm();
  if (queue_.WantsSync()) turn_end_.Request();
  queue_.CompleteBatch(OkStatus());
  CarryOn();
}

// ---- Other events ----

void WalImpl::OnIdle() {
  if (!failed_.ok() || IsBusy() || queue_.WantsSync()) return;  // armed again after the write
  if (idle_.IsIdle()) {
    StartRecord(/*may_inline=*/false);
  } else {
    idle_.Arm();
  }
}

void WalImpl::OnPrepared(const Status& status) {
  if (!failed_.ok()) return;
  const bool waits = phase_ == Phase::kWaitsForSegment;
  lacks_room_ = !status.ok();
  if (!status.ok()) {
    // A full disk or a lack of descriptors is no reason to stop while the active segment has room.
    // Any other error means that the disk has failed.
    if (waits || status.code() != StatusCode::kResourceExhausted) return Fail(status);
    log::Warn("the log's next segment could not be prepared", {{"error", status}});
    return;
  }
  if (segments_.IsLeavingActive()) idle_.Arm();
  if (!waits) return;
  CHECK(EnsureRoom());
  WriteRecord(/*may_inline=*/false);
}

// Nobody knows what reached the disk, so nothing more is written.
void WalImpl::Fail(const Status& status) {
  if (failed_.ok()) {
    failed_ = status;
    log::Error("the log has failed", {{"directory", options_.directory}, {"error", status}});
  }
  // The worker still reads the batch. OnWritten completes it, and then the waiting writes.
  if (phase_ == Phase::kWriting) return;
  phase_ = Phase::kReady;
  queue_.CompleteBatch(failed_);
  queue_.FailWaiting(failed_);
}

// ---- What the log holds ----

void WalImpl::Cut(GroupId group, raft::EntryId upto) {
  if (groups_.MaybeCut(group, upto)) idle_.Arm();
}

uint64_t WalImpl::RetainedBytes(GroupId group) const {
  const GroupLog* log = groups_.Find(group);
  return log == nullptr ? 0 : log->RetainedBytes();
}

uint64_t WalImpl::WrittenBytes(GroupId group) const {
  const GroupLog* log = groups_.Find(group);
  return log == nullptr ? 0 : log->written_bytes();
}

Stats WalImpl::stats() const {
  Stats stats = stats_;
  const uint64_t full = segments_.active().number - segments_.first();
  stats.retained_bytes = segments_.BytesFrom(segments_.first()) + end_.offset();
  stats.segments = static_cast<uint32_t>(full + 1);
  return stats;
}

// Entries that wait for the disk come from memory, the others from the segments.
Result<std::vector<raft::Entry>> WalImpl::Read(GroupId group, LogIndex first, LogIndex last,
                                               size_t max_bytes) {
  GroupLog* log = groups_.Find(group);
  CHECK(log != nullptr, "a group that the log does not know");
  CHECK(first > log->base().index && first <= last && last <= log->last(),
        "entries that the log does not hold");
  if (!failed_.ok()) return failed_;  // waiting writes are neither on the disk nor kept
  const LogIndex first_queued = queue_.FirstIndex(group, last.Next());
  EntryBatch batch{max_bytes};
  for (LogIndex index = first; index <= last;) {
    if (index >= first_queued) {
      const raft::Entry* entry = queue_.Find(group, index);
      CHECK(entry != nullptr);
      if (!batch.HasRoom(entry->data.size())) break;
      batch.Add(*entry);
      index = index.Next();
      continue;
    }
    const GroupLog::Found found = log->Find(index);
    const LogIndex to = std::min({found.last, last, first_queued.Prev()});
    const EntryReader::Outcome outcome = reader_.Read(group, found.ref, index, to, &batch);
    if (outcome.damaged) log->Lose(outcome.damaged->index, outcome.damaged->data);
    if (outcome.record_damaged) Leave(found.ref.segment);
    if (!outcome.status.ok()) return outcome.status;
    index = first + batch.entries.size();
    if (index <= to) break;  // the batch is full, or damage follows
  }
  return std::move(batch.entries);
}

// ---- Damage (docs/internals/snapshots.md#damage) ----

std::vector<raft::EntryId> WalImpl::Lost(GroupId group) const {
  std::vector<raft::EntryId> ids;
  const GroupLog* log = groups_.Find(group);
  if (log == nullptr) return ids;
  for (const auto& [index, data] : log->lost()) ids.push_back({data.term, index});
  return ids;
}

bool WalImpl::Mend(GroupId group, const raft::Entry& entry, Done done) {
  const GroupLog* log = groups_.Find(group);
  if (log == nullptr || !failed_.ok()) return false;
  const LostData* lost = log->FindLost(entry);
  // The entry may also have been cut or overwritten meanwhile.
  if (lost == nullptr && std::ranges::count(Lost(group), entry.id()) > 0) {
    log::Warn("a member's copy of an entry differs from the one that was lost here",
              {{"index", entry.index}, {"term", entry.term}, {"group", group.value}});
  }
  if (lost == nullptr) return false;
  const auto& token = mending_.try_emplace(group, std::make_shared<const bool>()).first->second;
  Done tell = [open = std::weak_ptr(token), done = std::move(done)](const Status& status) mutable {
    if (!open.expired()) done(status);
  };
  segments_.Rewrite(lost->segment, lost->at, entry.data, DurableEnd(lost->segment),
                    [this, group, id = entry.id(), segment = lost->segment,
                     done = std::move(tell)](const Status& outcome) mutable {
                      if (MaybePostponeRepair(outcome, segment)) return done(OkStatus());
                      // NotFound: the segment is no longer needed.
                      if (!outcome.ok() && outcome.code() != StatusCode::kNotFound) {
                        Fail(Status(outcome.code(),
                                    "log: data could not be written again: " + outcome.message()));
                        return done(failed_);
                      }
                      if (GroupLog* mended = groups_.Find(group)) mended->Regain(id);
                      done(OkStatus());
                    });
  return true;
}

void WalImpl::Check(CheckPlace from, uint64_t about_bytes, CheckDone done) {
  if (from.segment < segments_.first()) from = {.segment = segments_.first()};
  const uint64_t active = segments_.active().number;
  const DiskCheck check{options_.directory, log_id_, from, about_bytes, active, DurableEnd(active)};
  env::OnWorker(
      *checker_, [&files = env_.files, check] { return CheckDisk(files, check); },
      [this, segment = from.segment, then = std::move(done)](const DiskCheckResult& found) mutable {
        OnChecked(segment, found, std::move(then));
      });
}

void WalImpl::OnChecked(uint64_t from_segment, const DiskCheckResult& found, CheckDone done) {
  // A segment that is no longer needed may have been reused while it was read.
  if (from_segment < segments_.first() || !failed_.ok()) return done(CheckPlace{});
  for (const DiskCheckResult::LostEntry& lost : found.lost) NoteLost(lost);
  for (const DiskCheckResult::DamagedHead& head : found.heads) MendHead(head);
  if (found.status.ok()) return done(found.next);
  if (found.status.code() == StatusCode::kDataLoss) Leave(found.damaged_segment);
  done(found.status);
}

// Ignored if the entry was cut, or if a newer write holds it.
void WalImpl::NoteLost(const DiskCheckResult::LostEntry& lost) {
  const DamagedEntry& entry = lost.entry;
  GroupLog* log = groups_.Find(entry.group);
  if (log == nullptr || entry.index <= log->base().index || entry.index > log->last() ||
      queue_.FirstIndex(entry.group, log->last().Next()) <= entry.index) {
    return;
  }
  const RecordRef place = log->Find(entry.index).ref;
  if (place.segment != entry.data.segment || place.offset != lost.record) return;
  log->Lose(entry.index, entry.data);
}

void WalImpl::MendHead(const DiskCheckResult::DamagedHead& head) {
  log::Warn("a head in the log was damaged, and is rewritten from its copy",
            {{"file", head.repair.path}, {"offset", head.repair.offset}});
  segments_.Rewrite(head.segment, head.repair.offset, SharedBytes::Copy(head.repair.bytes),
                    DurableEnd(head.segment),
                    [this, segment = head.segment](const Status& outcome) {
                      if (outcome.ok() || outcome.code() == StatusCode::kNotFound)
                        return;  // retired since
                      if (MaybePostponeRepair(outcome, segment))
                        return;  // the next check finds it again
                      Fail(Status(outcome.code(),
                                  "log: a head could not be written again: " + outcome.message()));
                    });
}

// The log never rewrites bytes below this offset. Repairs must not write above it.
uint64_t WalImpl::DurableEnd(uint64_t segment) const {
  return segment == segments_.active().number ? end_.durable_offset() : UINT64_MAX;
}

// Returns true if a repair failed for a reason that says nothing about the disk. Either there is no free
// descriptor, or a whole block must be written that the next records also need. In the latter case
// new records go to another segment.
bool WalImpl::MaybePostponeRepair(const Status& outcome, uint64_t segment) {
  if (outcome.code() == StatusCode::kDataLoss) Leave(segment);
  const bool later =
      outcome.code() == StatusCode::kDataLoss || outcome.code() == StatusCode::kResourceExhausted;
  if (later) log::Warn("the log could not be repaired yet", {{"error", outcome}});
  return later;
}

// The segment is damaged beyond repair. It is removed once nothing in it is needed.
void WalImpl::Leave(uint64_t segment) {
  if (!segments_.MaybeLeave(segment) || !segments_.IsLeavingActive() || !failed_.ok()) return;
  // There must never be two segments without a durable record. If this one has none yet, OnWritten
  // prepares the next segment.
  if (end_.durable_offset() > kFirstRecord) segments_.PrepareNext(/*at_once=*/false);
  idle_.Arm();
}

LogIndex WalImpl::DamagedUpTo(GroupId group) const {
  const GroupLog* log = groups_.Find(group);
  if (log == nullptr) return {};
  LogIndex last = log->LastUpToSegment(segments_.damaged());
  // Waiting writes will go to another segment.
  last = std::min(last, queue_.FirstWaiting(group, last.Next()).Prev());
  return last > log->base().index ? last : LogIndex();
}

}  // namespace cairn::wal
