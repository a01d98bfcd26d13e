#include "src/services/volumes/api/session_stream.h"

#include <algorithm>
#include <array>
#include <utility>

#include "src/base/fields.h"
#include "src/base/invalid.h"
#include "src/base/mutation.h"
#include "src/cluster/apply/fence.h"
#include "src/cluster/apply/stats.h"
#include "src/services/etcd/api/calls/resumed.h"
#include "src/services/frontend/call_meter.h"
#include "src/services/volumes/state/history.h"

namespace cairn::volumes {
namespace {

// With room for the requests that get no reply.
constexpr size_t kMostWaiting = 8 * kMaxUnanswered;
constexpr size_t kMostHeldBytes = 64 << 20;  // in the inboxes of all streams
// A larger request gives way to others: see the uses.
constexpr size_t kLargeBytes = 32 << 10;
constexpr env::Duration kFlushPause = env::milliseconds(2);

// Roughly. Only reads have long replies.
size_t ReplyBytesOf(const Request& request) {
  const auto* const read = std::get_if<Read>(&request.what);
  return read != nullptr ? std::min<size_t>(read->count, kMaxReadBlocks) * kBlockBytes : 0;
}

Outcome OutcomeOf(const Status& why) {
  if (why.outcome_unknown()) return Outcome::kUnavailable;
  switch (why.reason()) {
    case Reason::kCompacted:
      return Outcome::kGone;
    case Reason::kKeyNotFound:
      return Outcome::kForeign;
    case Reason::kFenced:
      return Outcome::kConflict;
    case Reason::kUserEmpty:
    case Reason::kInvalidAuthToken:
      return Outcome::kLogIn;
    case Reason::kPermissionDenied:
      return Outcome::kDenied;
    case Reason::kNoSpace:
      return Outcome::kNoSpace;
    default:
      return why.code() == StatusCode::kInvalidArgument ? Outcome::kInvalid : Outcome::kUnavailable;
  }
}

std::string_view TextOf(const Status& why) {
  switch (why.reason()) {
    case Reason::kUserEmpty:
      return "the volume has users; put a user and a password file, or a certificate, into the "
             "link";
    case Reason::kNoSpace:
      return "the volume's quota is used up, or the members' disks are nearly full; see "
             "docs/operating/volumes.md#space";
    default:
      return why.message();
  }
}

Status Conflict() { return {StatusCode::kAborted, Reason::kFenced, "another commit came first"}; }

}  // namespace

SessionStream::Job SessionStream::Waiting::job() const {
  const auto* const write = std::get_if<Write>(&request.what);
  const std::string_view call = write != nullptr ? (write->last ? "Commit" : "Write")
                                : std::holds_alternative<Begin>(request.what) ? "Begin"
                                : std::holds_alternative<Read>(request.what)  ? "Read"
                                                                              : "Abort";
  return {{request.session, request.tag}, came, call, message.size()};
}

template <class Callback>
auto SessionStream::IfOpen(Callback callback) {
  return lifetime_.Guard([this, callback = std::move(callback)](const auto&... arguments) mutable {
    if (api_ != nullptr) callback(arguments...);
  });
}

SessionStream::SessionStream(VolumeApi& api, uint64_t number, const etcd::Callers& callers,
                             const http::CallInfo& info, http::StreamCall call)
    : api_(&api),
      number_(number),
      call_(call),
      caller_(callers, info),
      peer_(info.peer),
      pass_(parts().executor.loop(), parts().meter) {
  if (info.resumed.empty()) return;
  WireReader r = etcd::Resumed(info.resumed).rest;
  codec::Read(r, is_new_, holds_);
  if (const Ticket ticket{r.Varint(), r.Varint()}; ticket.tag != 0) lock_ = ticket;
  if (r.U8() != 0) may_be_cut_until_ = parts().executor.Now() + parts().times.lock_silence;
  NoteLife();
  KeepLock();
}

void SessionStream::OnMessage(std::string_view message) {
  if (api_ == nullptr) return;
  if (inbox_.size() >= kMostWaiting) return Finish(Invalid("too many requests are unanswered"));
  VolumeStats::Count& held = parts().stats->held_bytes;
  if (held > kMostHeldBytes && message.size() > kLargeBytes) {
    parts().memory.CountRefusal();
    return Finish({StatusCode::kResourceExhausted, "too many commits wait on this member"});
  }
  const env::Time now = parts().executor.Now();
  if (inbox_.empty() && !beginning_ && proposed_.empty()) quiet_since_ = now;
  Waiting& waiting = inbox_.emplace_back(Waiting{.message = std::string(message), .came = now});
  held += message.size();
  const Request& request = waiting.request;
  if (!Decode(waiting.message, &waiting.request) || request.session == 0 || request.tag == 0)
    return Finish(Invalid("a request of the session cannot be parsed"));
  NoteLife();
  Run();
}

void SessionStream::Run() {
  if (std::exchange(running_, true)) return;
  while (api_ != nullptr && awaited_ == 0 && !inbox_.empty()) {
    if (!call_.HasRoom(ReplyBytesOf(inbox_.front().request)) || !Take(inbox_.front())) break;
    if (api_ != nullptr) Pop();
  }
  running_ = false;
}

void SessionStream::Pop() {
  parts().stats->held_bytes -= inbox_.front().message.size();
  inbox_.pop_front();
}

void SessionStream::Resume() {
  --awaited_;
  Run();
}

bool SessionStream::Take(Waiting& waiting) {
  const Job job = waiting.job();
  const auto& what = waiting.request.what;
  const auto* const begin = std::get_if<Begin>(&what);
  const auto* const read = std::get_if<Read>(&what);
  const bool answered = !std::holds_alternative<End>(what) && !std::holds_alternative<Alive>(what);
  // An old state might not know the user, or not even that there are users.
  const bool writes = begin != nullptr ? begin->lock != Begin::Lock::kNo : read == nullptr;
  const Status allowed = CheckRights(begin != nullptr || read != nullptr, writes);
  if (!waiting.refreshed && (!allowed.ok() || !parts().catch_up.done())) return AwaitRefresh();
  // The lock and its queue were got with the rights, so giving them up needs none.
  if (!allowed.ok() && (answered || !lock_)) return !answered || Fail(job, allowed);
  if (answered && pass_.counts() && !MayBegin(waiting)) return false;
  if (first_tag_ == 0) first_tag_ = job.ticket.tag;
  if (writes) last_write_ = job.ticket;

  if (read != nullptr) return TakeRead(waiting, *read);
  if (const auto* write = std::get_if<Write>(&what))
    return TakeWrite(waiting, {write->id, write->base, write->early}, write);
  if (const auto* abort = std::get_if<Abort>(&what))
    return TakeWrite(waiting, {abort->id, abort->base, abort->early}, nullptr);
  if (begin != nullptr) {
    TakeBegin(job, *begin, waiting.refreshed);
  } else if (std::holds_alternative<End>(what)) {
    beginning_.reset();
    Release(job.ticket);
  } else if (allowed.ok()) {
    TakeAlive(job.ticket);
  }
  return true;
}

// Other writers wait while this one has the lock, so its next transaction waits instead.
bool SessionStream::MayBegin(Waiting& waiting) {
  if (std::exchange(waiting.paid, true)) return true;
  const etcd::CallerPtr& caller = caller_.last();
  pass_.SetUser(frontend::UserOfCluster(parts().name, caller != nullptr ? caller->name : ""));
  const traffic::Cost cost{1, waiting.message.size()};
  if (lock_ || std::holds_alternative<Abort>(waiting.request.what)) {
    pass_.Pay(cost);
  } else if (!pass_.MayGo(cost)) {
    ++awaited_;
    pass_.Then(IfOpen([this] { Resume(); }));
    return false;
  }
  return true;
}

Status SessionStream::CheckRights(bool reads, bool writes) {
  const auth::Directory& directory = parts().directory;
  if (!directory.enabled()) return OkStatus();
  if (const Status s = caller_.Check(); !s.ok()) {
    const bool denied = s.code() == StatusCode::kPermissionDenied;
    return {s.code(), denied ? Reason::kPermissionDenied : Reason::kInvalidAuthToken, s.message()};
  }
  if (caller_.last() == nullptr) return directory.CheckCaller({});
  const auth::Caller& caller = *caller_.last();
  Status status = reads ? directory.MayRead(caller, kAllKeys) : OkStatus();
  const bool may_read = status.ok();
  if (may_read && writes) status = directory.MayWrite(caller, kAllKeys);
  if (status.reason() != Reason::kPermissionDenied) return status;
  return {status.code(), status.reason(),
          "permission denied: the user " + caller.name + " may not " +
              (may_read ? "write" : "read") + " all keys of the volume"};
}

bool SessionStream::AwaitRefresh() {
  ++awaited_;
  api_->Refresh(IfOpen([this](const Status& status) {
    Waiting& waiting = inbox_.front();
    waiting.refreshed = true;
    if (!status.ok()) {
      Fail(waiting.job(), status);
      if (api_ == nullptr) return;
      Pop();
    }
    Resume();
  }));
  return false;
}

// The loop must not wait for the disk. Returns true if the blocks can be read now.
bool SessionStream::AwaitBlocks(Waiting& waiting, const std::vector<uint32_t>& blocks) {
  if (std::exchange(waiting.fetched, true)) return true;
  mvcc::Store& store = parts().store;
  for (const uint32_t index : blocks) {
    for (const BlockKey::Part part : {BlockKey::kImage, BlockKey::kPatch}) {
      const BlockKey key(index, part);
      const auto found = store.RangeNow({.keys = {key.view(), {}}}, [](const mvcc::KeyValue&) {});
      if (found.ok() && !found->has_value() &&
          store.Fetch(key.view(), IfOpen([this] { Resume(); })))
        ++awaited_;
    }
  }
  return awaited_ == 0;
}

bool SessionStream::AwaitTime(env::Duration pause) {
  ++awaited_;
  parts().executor.Schedule(parts().executor.Now() + pause, IfOpen([this] { Resume(); }));
  return false;
}

// ---- Begin

void SessionStream::TakeBegin(const Job& job, const Begin& begin, bool refreshed) {
  const bool locks = begin.lock != Begin::Lock::kNo;
  // A mere reader must not end the upload of a session whose number it has read.
  const bool may_hold = is_new_ && job.ticket.tag > 1 && CheckRights(false, true).ok();
  if (!locks && (lock_ || may_hold)) Release(job.ticket);
  is_new_ = false;
  beginning_ = Beginning{job, begin};
  early_turn_.clear();
  if (locks) {
    lock_ = job.ticket;
    holds_ = false;
    if (begin.at_ms != 0) return FailBegin(Invalid("the past cannot be written"));
    return AskForLock(LockAsk::kAcquire);
  }
  if (refreshed || MUTATION("volumes-begin-without-leader")) return AnswerBegin(0);
  if (begin.max_stale_ms > 0 && begin.at_ms == 0 && begin.have.revision <= head().commit.revision) {
    const uint64_t age_ms = api_->AgeMs(begin.max_stale_ms);
    if (age_ms <= begin.max_stale_ms) return AnswerBegin(age_ms);
  }
  api_->Refresh(IfOpen([this, tag = job.ticket.tag](const Status& status) {
    if (!beginning_ || beginning_->job.ticket.tag != tag) return;
    status.ok() ? AnswerBegin(0) : FailBegin(status);
  }));
}

// The leader confirms itself before it answers, so a grant also makes the snapshot linearizable.
void SessionStream::AskForLock(LockAsk ask) {
  const Begin& begin = beginning_->begin;
  if (begin.lock == Begin::Lock::kIfUnchanged && begin.have.revision < head().commit.revision)
    return FailBegin(Conflict());
  const Ticket ticket = beginning_->job.ticket;
  const bool early = begin.early && begin.lock == Begin::Lock::kYes && parts().HasEarlyTurns();
  parts().replica.AskLeader(EncodeLockQuery(ask, ticket, first_tag_, early), parts().Deadline(),
                            IfOpen([this, tag = ticket.tag](const Result<std::string>& answer) {
                              if (beginning_ && beginning_->job.ticket.tag == tag)
                                OnLockAnswer(answer);
                            }));
}

void SessionStream::OnLockAnswer(const Result<std::string>& answer) {
  if (!answer.ok()) return FailBegin(answer.status());
  beginning_->grant = GrantOf(*answer);
  if (beginning_->grant) return OnApplied();
  if (!std::exchange(beginning_->queued, true)) {
    ++parts().stats->lock_waits;
    SendInterim(beginning_->job, Outcome::kQueued);
  }
  if (api_ != nullptr) AskForLock(LockAsk::kAwait);
}

void SessionStream::OnApplied() {
  if (!beginning_ || !beginning_->grant) return;
  if (parts().store.applied().index < beginning_->grant->after)
    return api_->TellOfNextEntry(number_);
  holds_ = true;
  early_turn_ = std::move(beginning_->grant->pending);
  NoteLife();
  told_ = heard_;
  AnswerBegin(0);
}

void SessionStream::AnswerBegin(uint64_t age_ms) {
  const Begin& begin = beginning_->begin;
  mvcc::Store& store = parts().store;
  if (Status s = CheckRights(true, begin.lock != Begin::Lock::kNo); !s.ok()) return FailBegin(s);
  if (begin.only_serving_site && parts().alarms.IsRaised(alarm::Type::kFenced))
    return FailBegin(apply::FencedError(parts().alarms));
  const Status had =
      begin.have.revision == 0 ? OkStatus() : FindCommit(store, head(), begin.have).status();
  if (!had.ok() && had.reason() != Reason::kCompacted) return FailBegin(had);
  if (begin.lock == Begin::Lock::kIfUnchanged && begin.have != head().commit)
    return FailBegin(Conflict());
  Result<Snapshot> snapshot = begin.at_ms == 0 ? head() : CommitAt(store, head(), begin.at_ms);
  if (!snapshot.ok()) return FailBegin(snapshot.status());
  Reply reply;
  if (!Decode(early_turn_, &reply)) return FailBegin(command::Malformed());
  if (reply.pending.commit.revision <= head().commit.revision) {
    reply = {.snapshot = *snapshot};
  } else if (reply.snapshot.commit.revision < store.compacted_revision()) {
    return FailBegin({StatusCode::kUnavailable, "the lock has come too late"});
  }
  reply.tag = beginning_->job.ticket.tag;
  reply.age_ms = age_ms;
  api_->duties().Protect(reply.snapshot);
  const Result<std::string> changes = ChangesFor(begin, had.ok(), reply);
  if (!changes.ok()) return FailBegin(changes.status());
  std::string bytes;
  Encode(reply, &bytes);
  bytes += *changes;
  frontend::AuditStep(call_.ref(), "Begin", {}, OkStatus());
  Send(std::exchange(beginning_, std::nullopt)->job, std::move(bytes));
}

// One list serves the program's own cache and the shared one, or else the newer of them. The reply
// says which.
Result<std::string> SessionStream::ChangesFor(const Begin& begin, bool knows_have, Reply& reply) {
  mvcc::Store& store = parts().store;
  Snapshot shown = reply.snapshot;
  if (MUTATION("volumes-begin-ignores-upload") && begin.at_ms == 0)
    shown.commit.revision = store.revision();
  const int64_t own = knows_have ? begin.have.revision : 0;
  int64_t shared = begin.shared.revision <= shown.commit.revision ? begin.shared.revision : 0;
  if (begin.shared == begin.have) {
    shared = own;
  } else if (shared != 0 && !FindCommit(store, head(), begin.shared).ok() &&
             !MUTATION("volumes-shared-state-trusted")) {
    shared = 0;
  }
  std::string changes;
  int64_t tried = 0;
  reply.drop_all = true;
  for (const int64_t from : {std::min(own, shared), std::max(own, shared)}) {
    if (std::exchange(tried, from) == from) continue;
    const Result<bool> told = AppendChanges(store, from, shown, &changes);
    if (!told.ok()) return told.status();
    if (!*told) continue;
    reply.drop_all = own < from;
    reply.covers_shared = shared >= from;
    break;
  }
  return changes;
}

void SessionStream::FailBegin(const Status& why) {
  const Job job = std::exchange(beginning_, std::nullopt)->job;
  if (lock_) Release(job.ticket);
  Fail(job, why);
}

// ---- Read

bool SessionStream::TakeRead(Waiting& waiting, const Read& read) {
  const Job job = waiting.job();
  mvcc::Store& store = parts().store;
  if (read.count == 0 || read.count > kMaxReadBlocks)
    return Fail(job, Invalid("a read has 1 to 256 blocks"));
  int64_t revision = read.snapshot.revision;
  if (revision > head().commit.revision && MUTATION("volumes-member-lags")) {
    last_read_ = {read.snapshot, kMaxVolumeBytes};
    revision = head().commit.revision;
  }
  if (revision > head().commit.revision && !waiting.refreshed) return AwaitRefresh();
  if (read.snapshot != last_read_.commit || revision == 0 ||
      revision < store.compacted_revision()) {
    const Result<Snapshot> found = FindCommit(store, head(), read.snapshot);
    if (!found.ok()) return Fail(job, found.status());
    last_read_ = *found;
  }
  const uint64_t blocks = BlocksIn(last_read_.size);
  const auto count = static_cast<uint32_t>(
      std::min<uint64_t>(read.count, blocks - std::min<uint64_t>(read.first, blocks)));
  if (count == 1 && !AwaitBlocks(waiting, {read.first})) return false;
  api_->duties().Protect(last_read_);

  std::string bytes;
  bytes.reserve((count + 1) * (kBlockBytes + 20));
  Encode(Reply{.tag = job.ticket.tag}, &bytes);
  const auto append = [&bytes](const Block& block) { AppendBlock(block, &bytes); };
  if (Status s = ReadBlocks(store, revision, read.first, count, append); !s.ok())
    return Fail(job, s);
  parts().stats->blocks_read += count;
  frontend::AuditStep(call_.ref(), "Read", {}, OkStatus());
  // The next one gets a turn of its own.
  if (bytes.size() > kLargeBytes) AwaitTime(env::Duration(0));
  Send(job, std::move(bytes));
  return true;
}

// ---- Write and Abort

bool SessionStream::TakeWrite(Waiting& waiting, Attempt attempt, const Write* write) {
  const Job job = waiting.job();
  const bool ends = write == nullptr || write->last;
  const bool trusted =
      MUTATION("volumes-no-comparison") || (holds_ && MUTATION("volumes-lock-trusted"));
  is_new_ = false;
  if (Status s = write != nullptr ? CheckWrite(*write) : OkStatus(); !s.ok()) return Fail(job, s);
  // The base of an early turn is in the leader's log, so its successor need not wait for it here.
  const int64_t lead = attempt.base.revision - head().commit.revision;
  Reply turn;
  const bool follows = lead > 0 && write != nullptr && Decode(early_turn_, &turn) &&
                       turn.pending.commit == attempt.base &&
                       turn.snapshot.commit.revision >= parts().store.compacted_revision();
  if (!follows) turn = {.snapshot = head()};
  if (lead > 0 && !follows) {
    if (!waiting.refreshed) return AwaitRefresh();
    if (MayStillCome(attempt)) return AwaitBase(waiting, /*patient=*/write != nullptr);
  }
  if (attempt.base != head().commit && !follows && !trusted) {
    Settle(job, attempt);
    return true;
  }
  if (write != nullptr) {
    // An overloaded store would hold up all other requests.
    if (waiting.message.size() > kLargeBytes && parts().store.flushes_behind())
      return AwaitTime(kFlushPause);
    std::vector<uint32_t> patched;
    for (const Block& block : write->blocks) {
      if (block.form == Block::Form::kPatch && block.index < BlocksIn(head().size))
        patched.push_back(block.index);
    }
    if (!AwaitBlocks(waiting, patched)) return false;
    if (Status s = CheckChecksums(*write, turn); !s.ok()) return Fail(job, s);
    if (!HasRoom(*write, waiting.message.size()))
      return Fail(job, {StatusCode::kResourceExhausted, Reason::kNoSpace, "no space"});
    parts().stats->bytes_written += waiting.message.size();
  }
  Propose(waiting, attempt, /*commits=*/write != nullptr && write->last, ends);
  return true;
}

bool SessionStream::MayStillCome(const Attempt& attempt) const {
  const int64_t lead = attempt.base.revision - head().commit.revision;
  return attempt.early && lead > 0 && std::cmp_less_equal(lead, kMaxPendingCommits) &&
         !MUTATION("volumes-missing-base-is-final");
}

// The base was pending, and no leader has it now. Its writer may be about to repeat it, so the
// successor can be neither made nor refused. If the base does not come, empty commits take its place.
bool SessionStream::AwaitBase(Waiting& waiting, bool patient) {
  const env::Time now = parts().executor.Now();
  if (!waiting.lacks_base) waiting.lacks_base = now;
  const env::Duration pause = parts().times.tick / 10;
  if (patient && now - *waiting.lacks_base < parts().times.lock_grace) return AwaitTime(pause);
  // Under the session's own number, the first of them would free its lock.
  const uint64_t id = parts().executor.random().Next() | 1;
  std::string message, command;
  Encode(Request{id, 1, Abort{id, head().commit}}, &message);
  EncodeRequestCommand(kRequestCommand, parts().UnixMs(), caller_.last().get(), message, &command);
  ++awaited_;
  parts().replica.Propose(command, parts().Deadline(),
                          IfOpen([this, pause](const Result<std::string>& made) {
                            if (made.status().code() == StatusCode::kAborted) {
                              AwaitTime(pause);
                            } else if (!made.ok()) {
                              Fail(inbox_.front().job(), made.status());
                              if (api_ == nullptr) return;
                              Pop();
                            }
                            Resume();
                          }));
  return false;
}

// Deleting rows needs room for the history too. So a commit in place may go on to twice the quota,
// and into the disk's reserve.
bool SessionStream::HasRoom(const Write& write, size_t message_bytes) {
  const uint64_t cost = message_bytes + write.blocks.size() * apply::kKeyRecordCost;
  if (parts().quota.DiskAdmits() && parts().quota.Admit(cost)) return true;
  const uint64_t bytes = frontend::DataBytes(parts().store.stats()) + cost;
  return write.size <= head().size && bytes / 2 < static_cast<uint64_t>(parts().quota.limit());
}

Status SessionStream::CheckChecksums(const Write& write, const Reply& turn) {
  std::array<char, kBlockBytes> bytes;
  const auto copy = [&bytes](const Block& old) { old.bytes.copy(bytes.data(), bytes.size()); };
  for (const Block& block : write.blocks) {
    if (block.form == Block::Form::kPatch && block.index >= BlocksIn(turn.snapshot.size)) {
      bytes.fill(0);
    } else if (block.form == Block::Form::kPatch) {
      const int64_t revision = turn.snapshot.commit.revision;
      if (Status s = ReadBlocks(parts().store, revision, block.index, 1, copy); !s.ok()) return s;
    }
    const auto earlier = std::ranges::find(turn.pending_blocks, block.index, &Block::index);
    const bool builds = block.form == Block::Form::kPatch && earlier != turn.pending_blocks.end();
    if (builds && !ApplyChange(*earlier, bytes))
      return {StatusCode::kUnavailable, "a pending commit does not fit this copy"};
    const bool right = block.form == Block::Form::kWhole
                           ? BlockChecksum(block.index, block.bytes) == block.checksum
                           : ApplyChange(block, bytes);
    if (!right)
      return Invalid("the checksum of block " + std::to_string(block.index) + " is wrong");
  }
  return OkStatus();
}

void SessionStream::Propose(const Waiting& waiting, Attempt attempt, bool commits, bool ends) {
  const Job job = waiting.job();
  proposed_.push_back(job);
  std::string command;
  const auto* write = std::get_if<Write>(&waiting.request.what);
  const bool in_place = write != nullptr && write->size <= head().size;
  EncodeRequestCommand(in_place ? kInPlaceCommand : kRequestCommand, parts().UnixMs(),
                       caller_.last().get(), waiting.message, &command);
  if (holds_ && MUTATION("volumes-lock-trusted")) {
    // The later of two equal fields counts, so this replaces the base.
    std::string base;
    Encode(Reply{.snapshot = {head().commit}}, &base);
    command += base;
  }
  if (ends) holds_ = false;
  auto done = [this, job, attempt, commits, ends](const Result<std::string>& reply) {
    std::erase_if(proposed_, [&job](const Job& j) { return j.ticket.tag == job.ticket.tag; });
    if (!reply.ok() && reply.status().code() != StatusCode::kAborted) {
      Fail(job, reply.status());
    } else if (reply.ok() && commits) {
      // The entry has freed the lock.
      if (lock_ && lock_->tag <= job.ticket.tag) lock_.reset();
      ReportIfIdle();
      ++parts().stats->commits;
      frontend::AuditStep(call_.ref(), "Commit", {}, OkStatus());
      Answer(job, head());
    } else if (reply.ok() && !ends) {
      Answer(job);
    } else {
      Settle(job, attempt);
    }
  };
  parts().replica.Propose(command, parts().Deadline(), IfOpen(done));
}

// Entries that this copy has applied are final, however old.
void SessionStream::Settle(const Job& job, Attempt attempt) {
  const std::optional<Upload>& upload = parts().machine.upload();
  Result<Snapshot> next = head();
  if (MayStillCome(attempt)) {
    next = Status(StatusCode::kUnavailable, "the commit has come before its base");
  } else if (attempt.base == head().commit) {
    // An upload always ends with a new head.
    const bool barred = upload && (upload->id != attempt.id || upload->undoing);
    next = barred ? Conflict() : Status(StatusCode::kUnavailable, "the commit was not taken");
  } else if (head().commit.id != attempt.id) {
    next = MUTATION("volumes-repeated-write-refused")
               ? Conflict()
               : CommitAfter(parts().store, head(), attempt.base);
    if (next.ok() && next->commit.id != attempt.id) next = Conflict();
    if (attempt.early && next.status().reason() == Reason::kKeyNotFound)
      next = Status(StatusCode::kAborted, Reason::kFenced, "the commit before this one was lost");
  }
  if (next.ok() || OutcomeOf(next.status()) != Outcome::kUnavailable) Release(job.ticket);
  if (next.ok()) return Answer(job, *next);
  Fail(job, next.status());
}

// ---- The lock

// An Alive may cross the reply to a commit. It must not take the lock again then.
void SessionStream::TakeAlive(Ticket ticket) {
  if (std::exchange(is_new_, false)) {
    lock_ = ticket;
    holds_ = true;
    NoteLife();  // this copy may have caught up since the message came
  }
  KeepLock();
}

void SessionStream::KeepLock() {
  if (!holds_ || !lock_) return;
  told_ = parts().executor.Now();
  api_->duties().TellLeader(LockAsk::kAlive, *lock_);
}

void SessionStream::NoteLife() {
  heard_ = parts().executor.Now();
  heard_at_ = head().commit.revision;
  if (Reply turn; !early_turn_.empty() && Decode(early_turn_, &turn))
    heard_at_ = std::max(heard_at_, turn.pending.commit.revision);
  api_->KeepTicking();
}

// After another commit, the program has left this stream, or its own commit would be refused.
bool SessionStream::SeemsToWork() const {
  return holds_ && head().commit.revision <= heard_at_ &&
         parts().executor.Now() - heard_ < parts().times.lock_idle;
}

void SessionStream::OnNewLeader() {
  if (beginning_) beginning_->queued = false;  // until the new leader says so
  if (SeemsToWork()) KeepLock();
  owes_report_ = true;
  ReportIfIdle();
}

bool SessionStream::IsListedButIdle() const {
  const std::optional<WriterList>& listed = parts().machine.writers();
  return !lock_ && listed && listed->contains(last_write_.session);
}

// The library has no thread, so the member speaks for an idle program.
void SessionStream::ReportIfIdle() {
  if (!owes_report_ || !IsListedButIdle()) return;
  owes_report_ = false;
  api_->duties().TellLeader(LockAsk::kIdle, last_write_);
}

void SessionStream::Release(Ticket ticket) {
  is_new_ = false;
  if (lock_ && lock_->tag <= ticket.tag) {
    lock_.reset();
    holds_ = false;
  }
  api_->duties().TellLeader(LockAsk::kRelease, ticket);
}

// ---- Replies, and the end

void SessionStream::Answer(const Job& job, const Snapshot& snapshot) {
  std::string bytes;
  Encode(Reply{.tag = job.ticket.tag, .snapshot = snapshot}, &bytes);
  Send(job, std::move(bytes));
}

bool SessionStream::Fail(const Job& job, const Status& why) {
  const Outcome outcome = OutcomeOf(why);
  frontend::AuditStep(call_.ref(), {}, {}, why);
  if (outcome == Outcome::kConflict) ++parts().stats->conflicts;
  if (outcome == Outcome::kUnavailable) ++parts().stats->failed;
  if (why.reason() == Reason::kNone) parts().read_failed(why);
  std::string bytes;
  Encode(Reply{.tag = job.ticket.tag, .outcome = outcome, .text = TextOf(why)}, &bytes);
  Send(job, std::move(bytes), why.message());
  return true;
}

void SessionStream::Send(const Job& job, std::string reply, std::string_view error) {
  pass_.Pay({.bytes = reply.size()});
  if (pass_.watched()) {
    pass_.Record({.service = traffic::Service::kSqlite,
                  .call = job.call,
                  .client = peer_,
                  .target = parts().name,
                  .error = error,
                  .received = job.bytes,
                  .sent = reply.size(),
                  .took = (parts().executor.NowExact() - job.came).count()});
  }
  quiet_since_ = parts().executor.Now();
  ++parts().stats->requests;
  parts().stats->time += (quiet_since_ - job.came).count();
  call_.Send(std::move(reply));
}

void SessionStream::SendInterim(const Job& job, Outcome outcome) {
  quiet_since_ = parts().executor.Now();
  std::string bytes;
  Encode(Reply{.tag = job.ticket.tag, .outcome = outcome}, &bytes);
  call_.Send(std::move(bytes));
}

void SessionStream::TellClaim() {
  const bool holds = SeemsToWork();
  if (!pass_.watched() || !(holds || (beginning_ && beginning_->queued))) return;
  const etcd::CallerPtr& caller = caller_.last();
  const std::string user = frontend::UserOfCluster(parts().name, caller ? caller->name : "");
  parts().meter->NoteClaim(traffic::Spelled(traffic::Service::kSqlite, parts().name),
                           traffic::ClientName(user, peer_), holds);
}

void SessionStream::Tick() {
  OnApplied();  // an entry without a command tells nobody
  if (api_ == nullptr) return;
  TellClaim();
  if (SeemsToWork() && !MUTATION("volumes-idle-holder-loses-lock")) {
    api_->KeepTicking();
    const bool due = parts().executor.Now() - told_ >= parts().times.lock_silence / 5;
    if (due && CheckRights(false, true).ok()) KeepLock();
  }
  if (inbox_.empty() && !beginning_ && proposed_.empty()) return;
  api_->KeepTicking();
  const bool quiet = parts().executor.Now() - quiet_since_ >= parts().times.tick;
  if (!quiet || parts().replica.leader() == kNobody || call_.unsent_bytes() > 0) return;
  // The program's own signs of life wait in the inbox, for example behind a slow flush.
  if (!inbox_.empty()) KeepLock();
  if (beginning_)
    return SendInterim(beginning_->job, beginning_->queued ? Outcome::kQueued : Outcome::kWorking);
  SendInterim(proposed_.empty() ? inbox_.front().job() : proposed_.front(), Outcome::kWorking);
}

// A proposed Write stays here. Elsewhere it might get an error that passes for a refusal.
std::optional<http::Suspended> SessionStream::Suspend() {
  if (api_ == nullptr || !proposed_.empty()) return std::nullopt;
  http::Suspended suspended{etcd::BeginState(caller_.Earlier().get())};
  const Ticket lock = lock_.value_or(Ticket());
  codec::Append(&suspended.state, is_new_, holds_, lock.session, lock.tag);
  if (MayBeCutByStop()) codec::Append(&suspended.state, true);
  if (beginning_) {
    const Ticket& ticket = beginning_->job.ticket;
    Encode(Request{ticket.session, ticket.tag, beginning_->begin},
           &suspended.messages.emplace_back());
  }
  for (const Waiting& waiting : inbox_) suspended.messages.push_back(waiting.message);
  Leave();
  return suspended;
}

void SessionStream::Finish(const Status& status) {
  Close();
  call_.Finish(status);
}

// A member that stops first passes its streams on, as for a move. It ends them a moment later, if
// their programs are connected to it. That looks to the next member as if the program had died.
bool SessionStream::MayBeCutByStop() const {
  return parts().stats->stopping || parts().executor.Now() < may_be_cut_until_;
}

void SessionStream::Close() {
  if (api_ == nullptr) return;
  if (lock_ && !MayBeCutByStop() && !MUTATION("volumes-lock-outlives-stream"))
    api_->duties().TellLeader(LockAsk::kClosed, *lock_);
  if (!parts().stats->stopping && IsListedButIdle())
    api_->duties().TellLeader(LockAsk::kLeft, last_write_);
  Leave();
}

// The inbox stays, because this may run within the call that takes its first request.
void SessionStream::Leave() {
  if (api_ == nullptr) return;
  for (const Waiting& waiting : inbox_) parts().stats->held_bytes -= waiting.message.size();
  std::exchange(api_, nullptr)->Forget(number_);
}

}  // namespace cairn::volumes
