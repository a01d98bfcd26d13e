#include "src/services/volumes/api/duties.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "src/base/fields.h"
#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/cluster/background/proposal.h"

namespace cairn::volumes {
namespace {

constexpr uint32_t kMostUndoEntries = 4;
// With a quota, the history may have to shrink quickly.
constexpr env::Duration kVolumeQuotaPollInterval = env::seconds(1);
// A restart of all members makes the history longer by up to the time between two saves of the ages.
constexpr int kSavesInAHistory = 16;
constexpr env::Duration kLongestUnsaved = std::chrono::hours(1);
// An idle writer on a leader that dies cannot report, and would hold up the others.
constexpr int kIdleWriterTicks = 4;
// An early turn mostly comes sooner. Telling its writer to wait would cost it a second query.
constexpr env::Duration kShortWaitForLock = env::milliseconds(10);

std::string LockAnswer(uint64_t number) { return codec::Encode(number); }

}  // namespace

std::string EncodeLockQuery(LockAsk ask, Ticket ticket, uint64_t first_tag, bool early) {
  std::string query =
      codec::Encode(codec::Fixed(kLockQuery), codec::Fixed(ask), ticket.session, ticket.tag);
  if (first_tag != 0) codec::Append(&query, first_tag);
  if (early) codec::Append(&query, true);
  return query;
}

std::optional<LockGrant> GrantOf(std::string_view answer) {
  WireReader r(answer);
  const uint64_t number = r.Varint();
  if (number == 0) return std::nullopt;
  return LockGrant{LogIndex(number - 1), std::string(r.rest())};
}

Duties::Duties(const VolumeParts& parts)
    : parts_(parts),
      queue_(parts.times.lock_silence),
      next_save_(parts.executor.Now() + parts.times.trim_every),
      runner_(parts.executor, parts.name, PollInterval(), [this] { Poll(); }),
      save_ages_(
          runner_, "save the history's ages", "", [this](auto&) { return SaveAges(); },
          [this] { return leads(); }),
      trim_(
          runner_, "trim the history", "", [this](auto&) { return Trim(); },
          [this] { return leads(); }),
      disarm_(runner_, "disarm the alarm", "", [this](auto&) { return Disarm(); }),
      undo_(runner_, "undo an unfinished commit", "parts", std::bind_front(&Duties::Undo, this),
            [this] { return leads(); }),
      pin_(runner_, "pin a reader's snapshot", "", [this](auto&) { return WritePin(); }) {
  runner_.ReportTo(parts_.board);
  OnReplicaChanged();
  NoteAges();
}

void Duties::TellLeader(LockAsk ask, Ticket ticket) {
  parts_.replica.AskLeader(EncodeLockQuery(ask, ticket), parts_.Deadline(),
                           background::LogFailure("tell the leader of a writer", parts_.name));
}

// Members repeat their open queries to a new leader, also if it is the old one again.
void Duties::EnterTerm(Term term) {
  if (term_ == term) return;
  const env::Time now = parts_.executor.Now();
  // The holder may have no stream that could report it. And without one, nobody need wait for it.
  // But the writers of pending commits may have to repeat them, and one name cannot say that.
  const bool knows = term_ != Term() && pending_.empty() &&
                     (elected_ ? now - *elected_ >= parts_.times.lock_grace : !queue_.InDoubt(now));
  if (knows && !MUTATION("volumes-lock-not-handed-over"))
    TellLeader(LockAsk::kHandOver, queue_.Holder(now).value_or(Ticket()));
  term_ = term;
  queue_.Clear();
  pending_.Clear();
  writers_ = {};
  grants_.clear();
  elected_ = upload_heard_ = now;
  // Writers that have gone must leave the list, also if nobody else asks anything in this term.
  if (term != Term()) TellLeader(LockAsk::kIdle, {});
}

// Only at the first query is the state that of this term.
void Duties::AwaitLastHolder() {
  const std::optional<env::Time> elected = std::exchange(elected_, std::nullopt);
  if (!elected) return;
  const std::optional<WriterList>& listed = parts_.machine.writers();
  if (listed) writers_.Inherit(*listed, parts_.executor.Now());
  // Without a list, only the first writer of a new volume need not wait.
  const bool may_be_held = listed ? !listed->empty() : parts_.machine.head().commit.id != 0;
  if (!may_be_held || MUTATION("volumes-election-frees-lock")) return;
  queue_.Doubt(*elected + parts_.times.lock_grace);
  if (listed && listed->size() > 1 && parts_.HasEarlyTurns())
    queue_.DoubtAll(*elected + parts_.times.lock_grace);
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
  const uint64_t first_tag = r.done() ? ticket.tag : r.Varint();
  const bool early = !r.done() && r.U8() != 0;
  if (!r.done() || ask > LockAsk::kLeft) return answer(command::Malformed());
  const env::Time now = parts_.executor.Now();
  AwaitLastHolder();
  if (!queue_.InDoubt(now)) writers_.StopAwaiting();
  const std::optional<Upload>& upload = parts_.machine.upload();
  const bool uploads = upload && upload->owner.session == ticket.session;
  const bool acquires = ask == LockAsk::kAcquire || ask == LockAsk::kAwait;
  if (uploads && (acquires || ask == LockAsk::kRelease) && ticket.tag > upload->owner.tag)
    Abandon("its writer has given it up");
  if (acquires) writers_.Note({ticket.session, first_tag}, now);
  const bool lacks_lock = acquires || ask == LockAsk::kRelease || ask >= LockAsk::kIdle;
  bool all_known = lacks_lock && writers_.Report(ticket);
  if (acquires) {
    Acquire(ticket, /*again=*/ask == LockAsk::kAwait, early, std::move(answer));
    if (all_known) queue_.EndAllDoubt(now);
    return Review();
  }
  if (ask == LockAsk::kAlive) {
    if (uploads) upload_heard_ = now;
    queue_.Hear(ticket, now);
    if (const auto holder = queue_.Holder(now)) all_known = writers_.Report(*holder);
  } else if (ask == LockAsk::kRelease) {
    queue_.Release(ticket, now);
  } else if (ask == LockAsk::kClosed && !uploads) {
    queue_.Close(ticket, parts_.times.lock_grace, now);
  } else if (ask == LockAsk::kHandOver && queue_.InDoubt(now)) {
    if (ticket.session != 0) queue_.Hear(ticket, now);
    all_known = true;
  }
  if (all_known) queue_.EndAllDoubt(now);
  if (ask == LockAsk::kLeft || ask == LockAsk::kClosed) {
    writers_.Leave(ticket);
    DropIdleWriters();
  }
  answer(LockAnswer(0));
  Review();
}

void Duties::Acquire(Ticket ticket, bool again, bool early, replica::Replica::QueryDone answer) {
  const env::Time now = parts_.executor.Now();
  auto tell = [this, ticket, early, answer = std::move(answer)](WriterQueue::Place place) mutable {
    OnPlace(ticket, early, place, std::move(answer));
  };
  queue_.Acquire(ticket, /*blocking=*/again || early, early, now, std::move(tell));
  if (again || !early || !queue_.waiting()) return;
  parts_.executor.Schedule(now + kShortWaitForLock, lifetime_.Guard([this, ticket] {
    queue_.TellToWait(ticket, parts_.executor.Now());
  }));
}

void Duties::OnPlace(Ticket ticket, bool early, WriterQueue::Place place,
                     replica::Replica::QueryDone answer) {
  if (place == WriterQueue::Place::kOutdated)
    return answer(Status(StatusCode::kUnavailable, "the session has moved to another connection"));
  if (place == WriterQueue::Place::kWaits) return answer(LockAnswer(0));
  if (writers_.IsListed(ticket.session)) {
    std::string grant = LockAnswer(parts_.machine.last_command().value + 1);
    if (early && !pending_.empty()) grant += pending_.Describe(parts_.machine.head());
    return answer(std::move(grant));
  }
  writers_.Keep(ticket, parts_.executor.Now());
  grants_.push_back({ticket, early, std::move(answer)});
}

void Duties::OnAppended(Ticket by, const Write& write) {
  if (!leads() || elected_ || !parts_.HasEarlyTurns() || parts_.machine.upload()) return;
  // Only then does each commit get the next revision.
  if (parts_.store.revision() != parts_.machine.head().commit.revision) return;
  if (pending_.MaybeAdd(parts_.machine.head(), by, write, parts_.replica.status().last_index))
    pass_lock_on_.Request();
}

void Duties::PassLockOn() {
  SetGate();
  const env::Time now = parts_.executor.Now();
  for (const PendingCommits::Entry& entry : pending_.entries()) {
    const std::optional<Ticket> holder = queue_.Holder(now);
    if (holder && holder->session == entry.by.session) queue_.Release(entry.by, now);
  }
}

void Duties::SetGate() {
  using Gate = WriterQueue::Gate;
  const Gate gate = pending_.empty() ? Gate::kOpen : Gate::kOnlyEarly;
  queue_.SetGate(parts_.machine.upload() ? Gate::kClosed : gate, parts_.executor.Now());
}

// At most once a tick, because some programs open a session for each transaction.
void Duties::DropIdleWriters() {
  const env::Time now = parts_.executor.Now();
  if (now < next_drop_ || queue_.InDoubt(now)) return;
  if (const auto holder = queue_.Holder(now)) writers_.Keep(*holder, now);
  for (const Grant& grant : grants_) writers_.Keep(grant.ticket, now);
  for (const PendingCommits::Entry& entry : pending_.entries()) writers_.Keep(entry.by, now);
  const env::Duration idle =
      writers_.size() > 1 ? kIdleWriterTicks * parts_.times.tick : parts_.times.lock_silence;
  if (writers_.MaybeDrop(idle, now)) next_drop_ = now + parts_.times.tick;
}

void Duties::ListWriters() {
  const env::Time now = parts_.executor.Now();
  if (elected_ || now < next_listing_) return;
  // The first list would leave out a holder that has yet to report.
  if (!parts_.machine.writers() && queue_.InDoubt(now)) return;
  if (const auto holder = queue_.Holder(now)) writers_.Keep(*holder, now);
  const std::optional<WriterList> list = writers_.TakeChange();
  if (!list) return;
  parts_.replica.Propose(
      CommandOf(kWritersCommand, {term_.value}) + codec::Encode(codec::Rest(*list)),
      parts_.Deadline(), lifetime_.Guard([this, term = term_](const Result<std::string>& listed) {
        if (term == term_) OnListed(listed.status());
      }));
}

void Duties::OnListed(const Status& status) {
  writers_.OnProposed(status.ok());
  if (!status.ok()) next_listing_ = parts_.executor.Now() + parts_.times.tick;
  for (Grant& grant : std::exchange(grants_, {})) {
    if (status.ok()) {
      // During a slow commit, the lock may have passed on.
      const Ticket holder = queue_.Holder(parts_.executor.Now()).value_or(grant.ticket);
      const bool holds = holder.session == grant.ticket.session;
      OnPlace(grant.ticket, grant.early,
              holds ? WriterQueue::Place::kHolds : WriterQueue::Place::kWaits,
              std::move(grant.answer));
    } else {
      grant.answer(status);
    }
  }
  Review();
}

void Duties::OnApplied(const std::optional<Machine::Progress>& progress) {
  const env::Time now = parts_.executor.Now();
  const bool passed_on = pending_.MaybeRetire(parts_.machine.head(), parts_.store.applied().index);
  SetGate();
  runner_.SetTick(PollInterval());  // a quota or an alarm may be new
  // No holder can report while a new leader catches up.
  if (elected_ && now - *elected_ < parts_.times.lock_grace) elected_ = now;
  if (progress && progress->finished) {
    queue_.Release(progress->by, now);
    // A later holder may have built on this commit.
    if (!passed_on) queue_.EndDoubt(now);
    if (writers_.Report(progress->by)) queue_.EndAllDoubt(now);
  } else if (progress) {
    upload_heard_ = now;
    if (leads() && !elected_) queue_.Hear(progress->by, now);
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
  SetGate();
  if (!leads()) return;
  ListWriters();
  if (!uploading && !queue_.waiting() && !writers_.has_work()) return;
  if (uploading) {
    undo_.RunSoon();
    undo_.Poll();
  }
  if (tick_timer_.waiting()) return;
  tick_timer_.After(parts_.times.tick, [this] { Tick(); });
}

void Duties::Tick() {
  const env::Time now = parts_.executor.Now();
  if (leads() && parts_.machine.upload() && now - upload_heard_ >= parts_.times.lock_silence)
    Abandon("its writer is silent");
  pending_.MaybeRetire(parts_.machine.head(), parts_.store.applied().index);
  queue_.Tick(now);
  DropIdleWriters();
  Review();
}

env::Routine<Status> Duties::Undo(background::Job& job) {
  for (Status failure;;) {
    const std::optional<Upload>& upload = parts_.machine.upload();
    // An entry is refused if those of an earlier leader have done its work.
    if (!leads() || !upload || (!upload->undoing && upload->id != abandoned_)) co_return OkStatus();
    if (!failure.ok() || upload->next_part <= 1) co_return failure;
    const std::string command = CommandOf(kUndoCommand, {upload->id, parts_.UnixMs()});
    std::vector<env::Future<Status>> entries;
    for (uint32_t left = std::min(kMostUndoEntries, upload->next_part - 1); left > 0; --left)
      entries.push_back(background::Propose(parts_.replica, command, parts_.Deadline()));
    for (const env::Future<Status>& entry : entries) {
      const Status undone = co_await entry;
      if (undone.ok()) {
        job.Advance();
      } else {
        failure = undone;
      }
    }
  }
}

void Duties::Protect(const Snapshot& snapshot) {
  if (pinning_ || snapshot.commit == parts_.machine.head().commit) return;
  const env::Time now = parts_.executor.Now();
  const int64_t revision = snapshot.commit.revision;
  const uint64_t wall = parts_.UnixMs();
  const uint64_t apart = std::max(wall, snapshot.time_ms) - std::min(wall, snapshot.time_ms);
  if (apart < InMs(parts_.times.pin_after) &&
      ages_.OlderThan(parts_.times.pin_after, now) <= revision)
    return;
  // Only of its own pins does a member know the age.
  std::erase_if(own_pins_,
                [&](const auto& pin) { return now - pin.second >= parts_.times.pin_lease / 2; });
  const auto covers = [revision](const auto& pins) {
    return !pins.empty() && pins.begin()->first <= revision;
  };
  if (covers(own_pins_) && covers(parts_.machine.pins())) return;
  if (MUTATION("volumes-pin-not-written")) return;
  pinning_ = revision;
  pin_.RunSoon();
  pin_.Poll();
}

env::Routine<Status> Duties::WritePin() {
  if (!pinning_) co_return OkStatus();
  const env::Time began = parts_.executor.Now();
  // Whatever this clock says, the newest pin ends last.
  uint64_t end = parts_.UnixMs() + InMs(parts_.times.pin_lease);
  for (const auto& pin : parts_.machine.pins()) end = std::max(end, pin.second + 1);
  const std::string command = CommandOf(kPinCommand, {static_cast<uint64_t>(*pinning_), end, 0});
  const Status written = co_await background::Propose(parts_.replica, command, parts_.Deadline());
  if (written.ok()) own_pins_[*pinning_] = began;
  pinning_.reset();
  co_return written;
}

env::Duration Duties::PollInterval() const {
  const bool limited = parts_.quota.limit() >= 0 || parts_.alarms.IsRaised(alarm::Type::kNoSpace);
  return limited ? std::min(parts_.times.trim_every, kVolumeQuotaPollInterval)
                 : parts_.times.trim_every;
}

void Duties::Poll() {
  runner_.SetTick(PollInterval());
  NoteAges();
}

void Duties::NoteAges() {
  const env::Time now = parts_.executor.Now();
  if (loaded_ages_ != parts_.machine.ages()) {
    loaded_ages_ = parts_.machine.ages();
    ages_.Load(loaded_ages_, now);
  }
  ages_.Note(parts_.machine.head().commit.revision, now, now);
  ages_.DropUpTo(std::max<int64_t>(parts_.store.compacted_revision(), 1));
}

env::Routine<Status> Duties::SaveAges() {
  const env::Time now = parts_.executor.Now();
  if (ages_.empty() || now < next_save_) co_return OkStatus();
  const uint64_t pause_ms = parts_.machine.keep_ms() / kSavesInAHistory;
  next_save_ =
      now + std::max<env::Duration>(env::milliseconds(std::min(pause_ms, InMs(kLongestUnsaved))),
                                    parts_.times.trim_every);
  const std::string command = CommandOf(kAgesCommand, {}) + ages_.Save(now);
  co_return co_await background::Propose(parts_.replica, command, parts_.Deadline());
}

uint64_t Duties::EndOfOldPins() {
  const env::Time now = parts_.executor.Now();
  const std::map<int64_t, uint64_t>& pins = parts_.machine.pins();
  std::erase_if(seen_pins_, [&pins](const auto& seen) { return !pins.contains(seen.first); });
  uint64_t last_old = 0, first_young = UINT64_MAX;
  for (const auto& [revision, end] : pins) {
    SeenPin& seen = seen_pins_[revision];
    if (seen.end != end) seen = {end, now};
    if (now - seen.since >= parts_.times.pin_lease) {
      last_old = std::max(last_old, end);
    } else {
      first_young = std::min(first_young, end);
    }
  }
  return std::min(last_old, first_young - 1);
}

env::Routine<Status> Duties::Trim() {
  const env::Time now = parts_.executor.Now();
  env::Duration keep =
      env::milliseconds(std::min(parts_.machine.keep_ms(), InMs(env::Duration::max())));
  uint64_t pins_until = EndOfOldPins();
  // Near the quota, history and pins must go. Short readers are spared for as long as possible.
  const int64_t quota = parts_.quota.limit();
  const uint64_t eighths = quota < 0 ? 0
                                     : frontend::DataBytes(parts_.store.stats()) /
                                           (static_cast<uint64_t>(quota) / 8 + 1);
  const bool pressed = eighths >= 6;
  if (pressed) {
    keep = std::min(keep, eighths == 6 ? parts_.times.pin_after : kVolumeQuotaPollInterval);
    pins_until = UINT64_MAX;
  }
  int64_t revision = ages_.OlderThan(keep, now);
  const Snapshot& head = parts_.machine.head();
  if (MUTATION("volumes-history-by-wall-clock") && head.time_ms + InMs(keep) < parts_.UnixMs())
    revision = head.commit.revision;
  bool drops_pin = false;
  for (const auto& [pinned, end] : parts_.machine.pins()) {
    drops_pin |= end <= pins_until;
    if (end > pins_until) revision = std::min(revision, pinned);
  }
  if (revision <= parts_.store.compacted_revision() && !drops_pin) co_return OkStatus();
  // Each compaction causes a flush, so they stay rare without need.
  if (!pressed && now < next_trim_) co_return OkStatus();
  next_trim_ = now + parts_.times.trim_every;
  const std::string command =
      CommandOf(kTrimCommand, {static_cast<uint64_t>(revision), pins_until});
  co_return co_await background::Propose(parts_.replica, command, parts_.Deadline());
}

// As on a full disk, writing goes on when there is room, without an operator.
env::Routine<Status> Duties::Disarm() {
  const std::vector<alarm::Alarm> raised = parts_.alarms.Get(alarm::Type::kNoSpace);
  for (const alarm::Alarm& alarm : raised) {
    if (alarm.member != parts_.self && parts_.has_copy(alarm.member)) continue;
    const int64_t quota = parts_.quota.limit();
    if (quota >= 0 && frontend::DataBytes(parts_.store.stats()) >= static_cast<uint64_t>(quota))
      break;
    const env::Time deadline = parts_.executor.Now() + kVolumeQuotaPollInterval;
    const Status disarmed =
        co_await background::Propose(parts_.replica, alarm::DisarmCommand(alarm), deadline);
    if (!disarmed.ok()) co_return disarmed;
  }
  co_return OkStatus();
}

}  // namespace cairn::volumes
