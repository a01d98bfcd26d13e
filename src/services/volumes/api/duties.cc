#include "src/services/volumes/api/duties.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/base/wire.h"
#include "src/services/volumes/state/history.h"

namespace cairn::volumes {
namespace {

constexpr uint32_t kMostUndoEntries = 4;
// With a quota, the history may have to shrink quickly.
constexpr env::Duration kQuotaLook = env::seconds(1);

std::string LockAnswer(uint64_t number) {
  std::string bytes;
  WireWriter(&bytes).Varint(number);
  return bytes;
}

}  // namespace

std::string EncodeLockQuery(LockAsk ask, Ticket ticket) {
  std::string bytes(1, static_cast<char>(kLockQuery));
  WireWriter w(&bytes);
  w.Varint(static_cast<uint64_t>(ask));
  w.Varint(ticket.session);
  w.Varint(ticket.tag);
  return bytes;
}

std::optional<LogIndex> GrantOf(std::string_view answer) {
  const uint64_t number = WireReader(answer).Varint();
  return number == 0 ? std::nullopt : std::optional(LogIndex(number - 1));
}

Duties::Duties(const VolumeParts& parts) : parts_(parts), queue_(parts.times.lock_silence) {
  OnReplicaChanged();
  TrimLater();
}

Duties::~Duties() {
  parts_.executor.Cancel(tick_timer_);
  parts_.executor.Cancel(trim_timer_);
}

// Members repeat their open queries to a new leader, also if it is the old one again.
void Duties::EnterTerm(Term term) {
  if (std::exchange(term_, term) == term) return;
  queue_.Clear();
  upload_heard_ = parts_.executor.Now();
}

void Duties::OnReplicaChanged() {
  EnterTerm(leads() ? parts_.replica.term() : Term());
  Review();
}

void Duties::OnQuery(Term term, std::string_view query, replica::Replica::QueryDone answer) {
  EnterTerm(term);
  WireReader r(query.substr(1));
  const auto ask = static_cast<LockAsk>(r.U8());
  const Ticket ticket{r.Varint(), r.Varint()};
  if (!r.done() || ask > LockAsk::kClosed) return answer(command::Malformed());
  const env::Time now = parts_.executor.Now();
  const std::optional<Upload>& upload = parts_.machine.upload();
  const bool uploads = upload && upload->owner.session == ticket.session;
  if (uploads && ask != LockAsk::kAlive && ask != LockAsk::kClosed &&
      ticket.tag > upload->owner.tag)
    Abandon("its writer has given it up");
  if (ask == LockAsk::kAcquire || ask == LockAsk::kAwait) {
    auto tell = [this, answer = std::move(answer)](WriterQueue::Place place) mutable {
      if (place == WriterQueue::Place::kOutdated)
        return answer(Status(StatusCode::kUnavailable, "the session has gone on elsewhere"));
      const bool holds = place == WriterQueue::Place::kHolds;
      answer(LockAnswer(holds ? parts_.machine.last_command().value + 1 : 0));
    };
    queue_.Acquire(ticket, /*patient=*/ask == LockAsk::kAwait, now, std::move(tell));
    return Review();
  }
  if (ask == LockAsk::kAlive) {
    if (uploads) upload_heard_ = now;
    queue_.Hear(ticket, now);
  } else if (ask == LockAsk::kRelease || !uploads) {
    queue_.Release(ticket, now);
  }
  answer(LockAnswer(0));
  Review();
}

void Duties::OnApplied(const std::optional<Machine::Progress>& progress) {
  const env::Time now = parts_.executor.Now();
  queue_.SetBlocked(parts_.machine.upload().has_value(), now);
  if (progress && progress->finished) {
    queue_.Release(progress->by, now);
  } else if (progress) {
    upload_heard_ = now;
    if (leads()) queue_.Hear(progress->by, now);
  }
  Review();
}

void Duties::Abandon(std::string_view why) {
  const Upload& upload = *parts_.machine.upload();
  if (std::exchange(abandoned_, upload.id) == upload.id || upload.undoing) return;
  ++parts_.stats->uploads_abandoned;
  log::Info("undoing an unfinished commit of a volume",
            {{"reason", why}, {"parts", upload.next_part - 1}});
}

void Duties::Review() {
  const bool uploading = parts_.machine.upload().has_value();
  queue_.SetBlocked(uploading, parts_.executor.Now());
  if (!leads() || (!uploading && !queue_.waiting())) return;
  Undo();
  if (tick_timer_ != env::TimerId()) return;
  tick_timer_ =
      parts_.executor.Schedule(parts_.executor.Now() + parts_.times.tick, [this] { Tick(); });
}

void Duties::Tick() {
  tick_timer_ = {};
  const env::Time now = parts_.executor.Now();
  if (leads() && parts_.machine.upload() && now - upload_heard_ >= parts_.times.lock_silence)
    Abandon("its writer is silent");
  queue_.Tick(now);
  Review();
}

void Duties::Undo() {
  const std::optional<Upload>& upload = parts_.machine.upload();
  if (!upload || (!upload->undoing && upload->id != abandoned_)) return;
  for (; undo_entries_ < std::min(kMostUndoEntries, upload->next_part - 1); ++undo_entries_) {
    parts_.replica.Propose(CommandOf(kUndoCommand, {upload->id, parts_.UnixMs()}),
                           parts_.Deadline(),
                           lifetime_.Guard([this](const Result<std::string>& reply) {
                             --undo_entries_;
                             if (reply.ok()) Review();  // otherwise at the next tick
                           }));
  }
}

void Duties::Protect(const Snapshot& snapshot) {
  if (pinning_ || snapshot.commit == parts_.machine.head().commit) return;
  const uint64_t now = parts_.UnixMs(), lease = InMs(parts_.times.pin_lease);
  if (now < snapshot.time_ms + InMs(parts_.times.pin_after)) return;
  const auto suffices = [&](const auto& pin) {
    return pin.first <= snapshot.commit.revision && pin.second > now + lease / 2;
  };
  if (std::ranges::any_of(parts_.machine.pins(), suffices)) return;
  if (MUTATION("volumes-pin-not-written")) return;
  pinning_ = true;
  const auto revision = static_cast<uint64_t>(snapshot.commit.revision);
  parts_.replica.Propose(CommandOf(kPinCommand, {revision, now + lease, now}), parts_.Deadline(),
                         lifetime_.Guard([this](const Result<std::string>&) { pinning_ = false; }));
}

void Duties::TrimLater() {
  env::Duration pause = parts_.times.trim_every;
  if (parts_.quota.limit() >= 0) pause = std::min(pause, kQuotaLook);
  trim_timer_ = parts_.executor.Schedule(parts_.executor.Now() + pause, [this] {
    if (leads() && !trimming_) Trim();
    TrimLater();
  });
}

void Duties::Trim() {
  const uint64_t now = parts_.UnixMs();
  uint64_t keep = parts_.machine.keep_ms();
  uint64_t pins_until = now;
  // Near the quota, history and pins must go. Short readers are spared for as long as possible.
  const int64_t quota = parts_.quota.limit();
  const uint64_t eighths = quota < 0 ? 0
                                     : frontend::DataBytes(parts_.store.stats()) /
                                           (static_cast<uint64_t>(quota) / 8 + 1);
  const bool pressed = eighths >= 6;
  if (pressed) {
    keep = std::min(keep, InMs(eighths == 6 ? parts_.times.pin_after : kQuotaLook));
    pins_until = UINT64_MAX;
  }
  const Result<Snapshot> oldest =
      CommitAt(parts_.store, parts_.machine.head(), now - std::min(now, keep));
  if (!oldest.ok()) return parts_.read_failed(oldest.status());
  int64_t revision = oldest->commit.revision;
  for (const auto& [pinned, end] : parts_.machine.pins()) {
    if (end > pins_until) revision = std::min(revision, pinned);
  }
  if (revision <= parts_.store.compacted_revision()) return;
  // Each compaction causes a flush, so they stay rare without need.
  const env::Time time = parts_.executor.Now();
  if (!pressed && time < next_trim_) return;
  next_trim_ = time + parts_.times.trim_every;
  trimming_ = true;
  parts_.replica.Propose(
      CommandOf(kTrimCommand, {static_cast<uint64_t>(revision), pins_until}), parts_.Deadline(),
      lifetime_.Guard([this](const Result<std::string>&) { trimming_ = false; }));
}

}  // namespace cairn::volumes
