#include "src/services/mount/gateway/session_link.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/cluster/background/report.h"
#include "src/replication/replica/replica.h"
#include "src/services/mount/machine/view.h"
#include "src/store/lease/query.h"

namespace cairn::mount {
namespace {

constexpr size_t kMaxStepsInFlight = 4;
// A step takes ops up to this weight, which is some milliseconds of work. A lock weighs as much as an
// item.
constexpr size_t kStepWeight = 96 << 10;
// A mount's own limits keep it well below this: its journal, and a release of all its locks.
constexpr size_t kMaxQueuedWeight = 8 * wire::kMaxUnconfirmedBytes;
constexpr size_t kTakenLocksPerPage = 4096;
constexpr env::Duration kRepeatStepsAfter = env::milliseconds(20);

using Cause = wire::Farewell::Cause;

LockId StoredLock(LockId of_mount) {
  return of_mount == LockId{wire::kSnapshotsIno} ? kSnapshotsLock : of_mount;
}

LockId LockOfMount(LockId stored) {
  return stored == kSnapshotsLock ? LockId{wire::kSnapshotsIno} : stored;
}

size_t WeightOf(const wire::Release& release) {
  return (1 + release.locks.size() + release.offers.size()) * wire::kItemOverheadBytes;
}

}  // namespace

SessionLink::SessionLink(const Parts& parts, LinkId id, SessionId session)
    : parts_(parts),
      id_(id),
      session_(session),
      link_(parts.machine.sessions().at(session).link),
      root_(parts.machine.sessions().at(session).root),
      subtree_(parts.machine.sessions().at(session).subtree),
      confirmed_(parts.machine.sessions().at(session).applied),
      submitted_(confirmed_),
      next_taken_(KeyOf(Table::kTaken, session.value)),
      propose_(parts.executor, [this] { ProposeSteps(); }),
      repeat_(parts.executor) {
  if (Status s = RepeatRevocations(); !s.ok()) Fail(s);
  if (Status s = RevokeTakenLocks(); !s.ok()) Fail(s);
  AskForJournal();
}

// A mount may have lost all its locks. Each page waits for earlier releases, so that neither the loop
// nor a keep-alive is held up. A lock that is taken later has an event of its own.
Status SessionLink::RevokeTakenLocks() {
  if (parts_.machine.sessions().at(session_).taken == 0) next_taken_.reset();
  if (!next_taken_ || revocations_.size() + control_.size() >= kTakenLocksPerPage)
    return OkStatus();
  bool whole = true;
  const auto read = ReadPage(parts_.store, *next_taken_, KeyOf(Table::kTaken, session_.value + 1),
                             kTakenLocksPerPage, [&](const mvcc::KeyValue& kv) {
                               TakenLock taken;
                               whole = DecodeRecord(kv.value, &taken) && whole;
                               if (whole) Revoke(LockIn(kv.key), taken.grant, LockMode::kPin);
                             });
  if (read.ok()) next_taken_ = *read;
  return whole ? read.status() : DamagedRecord();
}

Status SessionLink::RepeatRevocations() {
  if (parts_.machine.head().counts.queues == 0 || MUTATION("mount-revocation-not-resent")) {
    return OkStatus();
  }
  std::vector<LockId> queues;
  const auto read =
      ReadPage(parts_.store, KeyOf(Table::kQueues), EndOf(Table::kQueues), SIZE_MAX - 1,
               [&](const mvcc::KeyValue& kv) { queues.push_back(LockIn(kv.key)); });
  for (const LockId id : queues) {
    Node node;
    const Result<bool> found = ReadRecord(parts_.store, KeyOf(Table::kNodes, id.ino.value), &node);
    if (!found.ok()) return found.status();
    const LockState& lock = node.lock(id.part);
    if (lock.waiters.empty()) return DamagedRecord();
    for (const Holder& holder : lock.holders) {
      if (holder.session != session_ || !StandsInWay(holder, lock.waiters.front())) continue;
      Revoke(id, holder.grant, ModeBeside(lock.waiters.front()));
    }
  }
  return read.status();
}

void SessionLink::Send(wire::Frame frame) {
  if (!ended_) parts_.port.Call(&PortSide::Send, id_, std::move(frame));
}

std::vector<Ino> SessionLink::FullSubtrees() const {
  const std::set<Ino>& full = parts_.machine.full_subtrees();
  std::vector<Ino> told;
  if (subtree_ == Ino()) told.assign(full.begin(), full.end());
  if (full.contains(subtree_)) told.push_back(subtree_);
  const Head& head = parts_.machine.head();
  if (head.paused_for != 0) told.emplace_back(wire::kPauseMarks + head.pauses);
  if (head.locking_readers) told.push_back(wire::kSeventhFormatMark);
  return told;
}

void SessionLink::SendAlive(uint64_t call) {
  wire::Space space = parts_.space;
  space.upgraded = true;
  told_full_ = FullSubtrees();
  space.full_subtrees.insert(space.full_subtrees.end(), told_full_.begin(), told_full_.end());
  if (const auto own = parts_.machine.subtrees().find(subtree_);
      own != parts_.machine.subtrees().end()) {
    const Subtree& subtree = own->second;
    if (subtree.quota > 0)
      space.free_bytes =
          std::min(space.free_bytes, subtree.full() ? 0 : subtree.quota - subtree.used_bytes);
    space.total_bytes = subtree.used_bytes + space.free_bytes;
    space.inodes = subtree.inodes;
  }
  Send(wire::Alive{call, std::move(space)});
}

std::optional<Inode> SessionLink::FindInode(Ino ino, uint64_t snapshot) {
  Node node;
  const Result<bool> found =
      View(parts_.store, snapshot).Get(KeyOf(Table::kNodes, ino.value), &node);
  if (!found.ok()) Fail(found.status());
  return found.ok() && *found ? std::optional(std::move(node.inode)) : std::nullopt;
}

bool SessionLink::Reaches(Ino ino, uint64_t snapshot) {
  if (subtree_ == Ino()) return true;
  return FindInode(ino, snapshot).value_or(Inode()).subtree == subtree_;
}

void SessionLink::End(Cause cause, std::string message) {
  if (std::exchange(ended_, true)) return;
  parts_.port.Call(&PortSide::End, id_, wire::Farewell{cause, std::move(message)});
}

void SessionLink::Serve(const wire::Frame& request, bool stuck) {
  // The mount must not release a lock before its items are applied, so this delay is not its fault.
  if (stuck) {
    for (auto& [id, revocation] : revocations_) revocation.since = parts_.executor.Now();
  }
  const auto serve = [this]<class T>(const T& frame) {
    if constexpr (std::is_same_v<T, wire::KeepAlive> || std::is_same_v<T, wire::LockRequest> ||
                  std::is_same_v<T, wire::Release> || std::is_same_v<T, wire::List> ||
                  std::is_same_v<T, wire::Probe> || std::is_same_v<T, wire::Goodbye> ||
                  std::is_same_v<T, wire::Confirmed> || std::is_same_v<T, wire::Inspect> ||
                  std::is_same_v<T, wire::Flushed> || std::is_same_v<T, wire::Seek> ||
                  std::is_same_v<T, wire::Paused>) {
      Do(frame);
    }
  };
  if (!ended_) std::visit(serve, request);
}

void SessionLink::Do(const wire::KeepAlive& keep_alive) {
  kept_alive_ = true;
  parts_.presence.OnHeard(parts_.executor.Now(), parts_.options.lease);
  TakeBlocked();
  AskForLease(keep_alive);
}

void SessionLink::AskForLease(const wire::KeepAlive& keep_alive) {
  const lease::Query query{command::QueryKind::kKeepAlive, static_cast<int64_t>(session_.value)};
  parts_.replica.AskLeader(lease::Encode(query), Deadline(),
                           lifetime_.Guard([this, keep_alive](const Result<std::string>& answer) {
                             if (!answer.ok()) return Fail(answer.status());
                             if (lease::DecodeKeepAliveAnswer(*answer).value_or(0) > 0) {
                               return SendAlive(keep_alive.call);
                             }
                             Queue(op::Renew(), [this, keep_alive] { OnRenewed(keep_alive); });
                           }));
}

void SessionLink::OnRenewed(const wire::KeepAlive& keep_alive) {
  if (parts_.machine.sessions().at(session_).returning) return SendAlive();
  AskForLease(keep_alive);
}

bool SessionLink::MayTake() const {
  if (MUTATION("mount-no-grace")) return true;
  return kept_alive_ && parts_.presence.IsSteady(parts_.executor.Now(), parts_.options.lease);
}

void SessionLink::TakeBlocked() {
  if (blocked_.empty() || !MayTake()) return;
  for (const LockId id : std::exchange(blocked_, {})) Queue(op::Take{id});
}

void SessionLink::Do(const wire::LockRequest& request) {
  for (const wire::LockRequest::Lock& lock : request.locks)
    Queue(op::LockRequest{StoredLock(lock.id), lock.mode});
}

void SessionLink::Do(const wire::Release& release) {
  const bool follows = release.after > confirmed_;
  if (follows && !parts_.machine.head().locking_readers)
    return End(Cause::kElsewhere, "the mount has sent a release that needs format version 7");
  if (follows && release.after > submitted_) {
    early_releases_.emplace(release.after, release);
    return AddWeight(WeightOf(release));
  }
  std::deque<Queued>& queue = follows ? batches_ : control_;
  for (const wire::Release::Lock& lock : release.locks) {
    const auto asked = revocations_.find(StoredLock(lock.id));
    if (asked != revocations_.end() && asked->second.grant == lock.grant &&
        lock.keep <= asked->second.keep) {
      revocations_.erase(asked);
    }
    const op::Release plain{StoredLock(lock.id), lock.grant, lock.keep};
    Queue(queue, {follows ? Op(op::ReleaseAfter{release.after, plain}) : Op(plain),
                  wire::kItemOverheadBytes});
  }
  for (const auto& [directory, file] : release.offers)
    Queue(queue, {op::Offer{directory, file}, wire::kItemOverheadBytes});
  const wire::Released released{release.call};
  if (release.locks.empty()) return Send(released);
  // If the item was refused, the link ends before long, and the mount repeats both.
  queue.back().applied = [this, released, after = release.after] {
    if (after <= confirmed_) Send(released);
  };
}

void SessionLink::Do(const wire::List& list, wire::Listed listed) {
  if (list.directory == wire::kSnapshotsIno) return ListSnapshots(list.call);
  if (IsRemoved(list.snapshot)) return Send(wire::Listed{.call = list.call, .gone = true});
  listed.call = list.call;
  if (!Reaches(list.directory, list.snapshot)) return Send(std::move(listed));
  bool whole = true;
  const std::string end = EntryKey(list.directory, std::string(kMaxNameBytes + 1, '\xff'));
  const auto add = [&](std::string_view key, std::string_view value) {
    auto& entry = listed.entries.emplace_back(NameIn(key), Entry());
    whole = DecodeRecord(value, &entry.second) && whole;
  };
  const View view(parts_.store, list.snapshot);
  const auto rest = view.Page(EntryKey(list.directory, list.from), end, list.limit, add);
  if (!rest.ok() || !whole) return Fail(rest.ok() ? DamagedRecord() : rest.status());
  listed.more = rest->has_value();
  if (!listed.more || listed.entries.size() >= std::min(list.limit, 2U))
    return Send(std::move(listed));
  // The other names are younger than the snapshot. The mount may know the first, so it needs two.
  wire::List next = list;
  next.from = NameIn(**rest);
  next.limit = std::min(2 * list.limit, wire::kMaxListed / 2);
  parts_.executor.Post(lifetime_.Guard([this, next, listed] { Do(next, listed); }));
}

void SessionLink::Do(const wire::Seek& seek) {
  const bool visible = !IsRemoved(seek.snapshot) && Reaches(seek.ino, seek.snapshot);
  const std::optional<Inode> inode = visible ? FindInode(seek.ino, seek.snapshot) : std::nullopt;
  if (!inode) return Send(wire::Sought{.call = seek.call, .gone = true});
  uint64_t offset = seek.offset;
  const Result<bool> done = SeekInFile(parts_.store, seek.snapshot, seek.ino, seek.hole, &offset);
  if (!done.ok()) return Fail(done.status());
  Send(wire::Sought{.call = seek.call, .offset = offset, .more = !*done, .stored = inode->stored});
}

void SessionLink::Do(const wire::Probe& probe) {
  const auto answer = [this, probe] {
    // A session that this copy does not know yet has not ended.
    const bool ended = probe.session.value <= parts_.machine.head().last_session &&
                       !parts_.machine.sessions().contains(probe.session);
    Send(wire::Probed{probe.call, ended});
  };
  const auto other = parts_.machine.sessions().find(probe.session);
  if (other == parts_.machine.sessions().end() || !other->second.lapsed || !MayTake())
    return answer();
  Queue(op::Probe{probe.session}, answer);
}

void SessionLink::Do(const wire::Goodbye&) { Queue(batches_, {op::Goodbye()}); }

// Without a pause, some member might not know the operation.
void SessionLink::Do(const wire::Paused& paused) {
  if (parts_.machine.head().paused_for != 0) Queue(op::Paused{paused.number});
}

// No mount can send this, but a planted bug of the intake does.
void SessionLink::Do(const wire::Confirmed& confirmed) {
  confirmed_ = std::max(confirmed_, confirmed.number);
  Send(confirmed);
}

void SessionLink::Submit(op::Batch batch, size_t weight) {
  const auto removes_subtree = [](const Item& item) {
    return std::holds_alternative<item::RemoveSubtree>(item.change);
  };
  if (!parts_.machine.head().locking_readers && std::ranges::any_of(batch.items, removes_subtree))
    return End(Cause::kElsewhere, "the mount has sent a change that needs format version 7");
  parts_.stats.items += batch.items.size();
  parts_.stats.inline_bytes += batch.inline_data.size() - batch.cipher_head().size();
  for (const Item& item : batch.items) parts_.stats.written_bytes += DataBytes(item);
  submitted_ = batch.first + batch.items.size() - 1;
  Queue(batches_, {std::move(batch), weight});
  while (!early_releases_.empty() && early_releases_.begin()->first <= submitted_) {
    const auto due = early_releases_.extract(early_releases_.begin());
    queued_weight_ -= WeightOf(due.mapped());
    Do(due.mapped());
  }
}

void SessionLink::Locate(const wire::Read& read, bool fresh) {
  if (ended_) return;
  if (fresh) {
    return parts_.replica.ReadIndex(Deadline(), lifetime_.Guard([this, read](const Status& status) {
      status.ok() ? Locate(read, false) : Fail(status);
    }));
  }
  if (IsRemoved(read.snapshot)) {
    return parts_.port.Call(&PortSide::Fetch, id_, read.call,
                            Status(StatusCode::kNotFound, "the snapshot was removed"));
  }
  if (!Reaches(read.ino, read.snapshot))
    return parts_.port.Call(&PortSide::Fetch, id_, read.call, std::vector<Source>());
  parts_.stats.read_bytes += read.length;
  parts_.port.Call(&PortSide::Fetch, id_, read.call,
                   FindSources(parts_.store, read.ino, read.offset, read.length, read.snapshot));
}

void SessionLink::Queue(Op op, env::Task applied) {
  Queue(control_, {std::move(op), wire::kItemOverheadBytes, std::move(applied)});
}

void SessionLink::Queue(std::deque<Queued>& queue, Queued queued) {
  AddWeight(queued.weight);
  queue.push_back(std::move(queued));
  propose_.Request();
}

void SessionLink::AddWeight(size_t weight) {
  queued_weight_ += weight;
  if (queued_weight_ > kMaxQueuedWeight) End(Cause::kElsewhere, "the mount has asked for too much");
}

void SessionLink::ProposeSteps() {
  while (!ended_ && sent_.size() < kMaxStepsInFlight && !(control_.empty() && batches_.empty())) {
    cmd::Step step{session_, link_, ++last_step_};
    SentStep sent{step.number, parts_.executor.Now()};
    // Each queue gets a share, so neither starves.
    for (std::deque<Queued>* queue : {&control_, &batches_}) {
      for (size_t weight = 0; !queue->empty() && weight < kStepWeight; queue->pop_front()) {
        Queued& next = queue->front();
        weight += next.weight;
        queued_weight_ -= next.weight;
        step.ops.push_back(std::move(next.op));
        if (next.applied) sent.applied.push_back(std::move(next.applied));
      }
    }
    sent.command = EncodeCommand(std::move(step));
    Propose(sent_.emplace_back(std::move(sent)));
  }
}

// Success shows as an event, in order with those of other sessions' entries.
void SessionLink::Propose(const SentStep& step) {
  parts_.replica.Propose(
      step.command, Deadline(), lifetime_.Guard([this](const Result<std::string>& reply) {
        if (reply.ok() || ended_) return;
        const Status why = reply.status();
        const bool passes = why.code() == StatusCode::kOutOfRange || why.outcome_unknown() ||
                            why.reason() == Reason::kTooManyRequests ||
                            why.reason() == Reason::kLeaderChanged;
        if (!passes) return Fail(why);
        if (std::exchange(repeating_, true)) return;
        repeat_.After(kRepeatStepsAfter, [this] {
          repeating_ = false;
          for (const SentStep& unapplied : sent_) {
            if (!ended_) Propose(unapplied);
          }
        });
      }));
}

void SessionLink::OnEvent(const Event& event) {
  if (ended_) return;
  switch (event.kind) {
    case Event::Kind::kStep:
      return OnStep();
    case Event::Kind::kGranted:
      return Grant(event);
    case Event::Kind::kGone:
      return Send(wire::Granted{.id = LockOfMount(event.lock), .gone = true});
    case Event::Kind::kRevoke:
      return Revoke(event.lock, event.grant, event.mode);
    case Event::Kind::kSuperseded:
      return End(Cause::kElsewhere, "the session has a newer connection");
    case Event::Kind::kTooLate:
      return End(Cause::kElsewhere, "written bytes have waited too long, and must be sent again");
    case Event::Kind::kEnded:
      return End(Cause::kSessionEnded, "the session has ended, or was evicted");
    case Event::Kind::kBlocked:
      blocked_.insert(event.lock);
      return TakeBlocked();
    case Event::Kind::kFlush:
      return AskForJournal();
    case Event::Kind::kPause:
      return SendAlive();
    case Event::Kind::kResend:
      return End(Cause::kElsewhere, "changes have waited for a lock, and must be sent again");
  }
}

void SessionLink::OnStep() {
  const auto session = parts_.machine.sessions().find(session_);
  if (session == parts_.machine.sessions().end()) return;
  if (told_full_ != FullSubtrees()) SendAlive();
  if (session->second.applied > confirmed_) {
    confirmed_ = session->second.applied;
    Send(wire::Confirmed{confirmed_});
  }
  for (; !sent_.empty() && sent_.front().number <= session->second.step; sent_.pop_front()) {
    ++parts_.stats.steps;
    parts_.stats.step_time += parts_.executor.Now() - sent_.front().since;
    for (env::Task& applied : sent_.front().applied) applied();
  }
  if (Status s = RevokeTakenLocks(); !s.ok()) return Fail(s);
  if (!control_.empty() || !batches_.empty()) propose_.Request();
}

void SessionLink::Grant(const Event& event) {
  const uint64_t ino = event.lock.ino.value;
  Node node;
  Result<bool> found = ReadRecord(parts_.store, KeyOf(Table::kNodes, ino), &node);
  if (!found.ok()) return Fail(found.status());
  wire::Granted granted{
      .id = LockOfMount(event.lock), .mode = event.mode, .grant = event.grant, .gone = !*found};
  if (event.lock.part == LockPart::kFileLocks) {
    found = ReadRecord(parts_.store, KeyOf(Table::kFileLocks, ino), &granted.file_locks);
    std::erase_if(granted.file_locks, [this](const FileLock& lock) {
      return !parts_.machine.sessions().contains(lock.session);
    });
  } else {
    if (node.inode.xattr_bytes > 0) {
      found = ReadRecord(parts_.store, KeyOf(Table::kXattrs, ino), &granted.xattrs);
    }
    granted.inode = std::move(node.inode);
  }
  if (!found.ok()) return Fail(found.status());
  ++parts_.stats.grants;
  revocations_.erase(event.lock);
  blocked_.erase(event.lock);
  Send(std::move(granted));
}

void SessionLink::Revoke(LockId id, uint64_t grant, LockMode keep) {
  const auto [at, added] = revocations_.try_emplace(id);
  if (!added && at->second.grant == grant && at->second.keep <= keep) return;
  at->second = {grant, keep, parts_.executor.Now()};
  ++parts_.stats.revocations;
  Send(wire::Revoke{LockOfMount(id), grant, keep});
}

void SessionLink::TellUrgency() {
  if (parts_.options.meter == nullptr || ended_) return;
  const auto session = parts_.machine.sessions().find(session_);
  if (session == parts_.machine.sessions().end()) return;
  const Head& head = parts_.machine.head();
  const bool owes_journal = !session->second.read_only && session->second.flushed < head.flushes;
  const bool urgent =
      !revocations_.empty() || !early_releases_.empty() || owes_journal || head.paused_for != 0;
  if (std::exchange(urgent_, urgent) != urgent) parts_.port.Call(&PortSide::SetUrgent, id_, urgent);
}

void SessionLink::Tick() {
  TellUrgency();
  if (told_full_ != FullSubtrees()) SendAlive();
  const auto is_ignored = [this](const auto& each) {
    return parts_.executor.Now() - each.second.since >= parts_.options.revoke_limit;
  };
  if (ended_ || !batches_.empty() || std::ranges::none_of(revocations_, is_ignored)) return;
  // In an outage, or while this member was paused, the mount has had no chance.
  if (!parts_.presence.IsSteady(parts_.executor.Now(), parts_.options.lease)) return;
  log::Warn("a mount does not give a lock back, and is evicted", {{"session", session_.value}});
  parts_.replica.Propose(EncodeCommand(cmd::Evict{session_}), Deadline(),
                         background::LogFailure("evict a mount"));
}

}  // namespace cairn::mount
