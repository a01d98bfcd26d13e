#include "src/services/mount/machine/machine.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <type_traits>
#include <utility>

#include "src/base/mutation.h"
#include "src/services/mount/machine/fill.h"
#include "src/services/mount/machine/old_rules.h"
#include "src/services/mount/machine/subtrees.h"
#include "src/store/auth/rights.h"
#include "src/store/lease/entries.h"
#include "src/store/lease/lessor.h"

namespace cairn::mount {
namespace {

constexpr size_t kChunksPerReap = 256;
constexpr size_t kInodesPerUpgrade = 1024;

Status Refusal(StatusCode code, const char* why) { return {code, Reason::kOther, why}; }

Status NotOpen() { return Refusal(StatusCode::kUnavailable, "the file system is not open yet"); }

}  // namespace

class Machine::LongStep final : public apply::LongWork {
 public:
  LongStep(MachineTables& tables, cmd::Step step)
      : tables_(tables), work_(tables, std::move(step)) {}

  replica::StateMachine::Reply Go(apply::Context& context) override {
    if (!work_.Go()) return std::nullopt;
    context.store_failure = tables_.End();
    return std::string();
  }

 private:
  MachineTables& tables_;
  StepWork work_;
};

Result<std::unique_ptr<apply::KindApplier>> Machine::Open(mvcc::Store& store, lease::Lessor& lessor,
                                                          alarm::Alarms& alarms,
                                                          const auth::Directory* directory) {
  std::unique_ptr<Machine> machine(new Machine(store, lessor, alarms));
  machine->directory_ = directory;
  if (Status s = machine->tables_.metadata.Load(); !s.ok()) return s;
  if (Status s = machine->tables_.snapshots.Load(); !s.ok()) return s;
  store.ExpectReadsBeforeWrites();
  return std::unique_ptr<apply::KindApplier>(std::move(machine));
}

Result<std::string> Machine::Apply(apply::Context& context, command::Kind kind,
                                   std::string_view body) {
  const bool expires = kind == command::Kind::kLeaseExpire;
  if (kind != kMountCommand && !expires) return common_.Apply(context, kind, body);
  std::optional<Command> command = expires ? std::nullopt : DecodeCommand(body);
  if (!expires && !command) return command::Malformed();
  // A recovery is likely under this alarm.
  if (alarms_.IsRaised(alarm::Type::kCorrupt) &&
      !(command && std::holds_alternative<cmd::Suspend>(*command))) {
    return apply::CorruptCluster();
  }
  if (auto* step = command ? std::get_if<cmd::Step>(&*command) : nullptr) {
    return BeginStep(context, std::move(*step));
  }
  const auto run = [this]<class T>(const T& short_command) -> Result<std::string> {
    if constexpr (std::is_same_v<T, cmd::Step>) {
      return command::Unknown();
    } else {
      return Do(short_command);
    }
  };
  tables_.metadata.Begin(context.txn());
  Result<std::string> reply =
      expires ? Expire(context.entry().term, body) : std::visit(run, *command);
  context.store_failure = tables_.End();
  return reply;
}

void Machine::Committed() {
  std::vector<Event>& events = tables_.metadata.events();
  if (!events.empty() && observer_) observer_(events);
  events.clear();
}

Result<std::string> Machine::Expire(Term term, std::string_view body) {
  const std::optional<lease::Expire> expire = lease::DecodeExpire(body);
  if (!expire) return command::Malformed();
  if (expire->term != term) return apply::OfAnotherTerm();
  for (const int64_t id : expire->ids) {
    if (lessor_.IsAbsent(id, expire->decided_at)) continue;
    tables_.locks.Lapse(Locks::OwnerOfLease(id));
  }
  return std::string();
}

// A gateway that lags may not know it yet.
bool Machine::IsRevoked(const Session& session) const {
  const auth::Directory* const users = directory_ != nullptr ? directory_->cluster() : nullptr;
  if (users == nullptr) return false;
  const auth::Caller caller{session.user};
  const mvcc::KeyRange key{
      session.right.empty() ? auth::kOwnFileSystem : std::string_view(session.right), {}};
  return !users->MayRead(caller, key).ok() ||
         (!session.read_only && !users->MayWrite(caller, key).ok());
}

Result<std::string> Machine::BeginStep(apply::Context& context, cmd::Step step) {
  Metadata& metadata = tables_.metadata;
  if (MUTATION("mount-session-unchecked") && !metadata.IsAlive(step.session)) {
    Session& ghost = metadata.ChangeSession(step.session);
    ghost = {.user = {},
             .host = {},
             .lease_seconds = 1,
             .lapsed = true,
             .link = step.link,
             .step = step.number - 1,
             .last_ino = {}};
    for (auto op = step.ops.rbegin(); op != step.ops.rend(); ++op) {
      if (const auto* batch = std::get_if<op::Batch>(&*op)) ghost.applied = batch->first - 1;
    }
  }
  const auto session = sessions().find(step.session);
  if (head().cluster == 0 || session == sessions().end() || session->second.evicted ||
      session->second.link != step.link) {
    return Refusal(StatusCode::kAborted, "the link has ended");
  }
  if (IsRevoked(session->second))
    return Refusal(StatusCode::kAborted, "the user's permissions have changed");
  const uint64_t last = session->second.step;
  if (step.number <= last && !MUTATION("mount-item-applied-twice")) return std::string();
  if (step.number > last + 1) return Refusal(StatusCode::kOutOfRange, "an earlier step is missing");
  metadata.Begin(context.txn());
  metadata.ChangeSession(step.session).step = std::max(last, step.number);
  metadata.events().push_back({Event::Kind::kStep, step.session});
  return context.Do(std::make_unique<LongStep>(tables_, std::move(step)));
}

Result<std::string> Machine::Do(const cmd::Open& open) {
  Head& now = tables_.metadata.head();
  if (now.cluster == open.cluster) return std::string();
  if (now.incomplete()) return NotOpen();
  if (now.life == 0) {
    if (open.upgraded) now.counted = UINT64_MAX;
    // As in a new tmpfs, everybody can begin to work.
    tables_.nodes.Add(kRootIno, {{.mode = ModeOf(FileType::kDirectory, 01777),
                                  .links = 2,
                                  .atime = open.time,
                                  .mtime = open.time,
                                  .ctime = open.time,
                                  .parent = kRootIno}});
  }
  while (!sessions().empty()) tables_.locks.End(sessions().begin()->first);
  now.cluster = open.cluster;
  now.life = open.life;
  now.paused_for = 0;  // the last backup of a hand-over is made in its pause
  // The store `files` may be older than this one. It must not give out the number of a dead segment
  // again, because the cleaner would give the new one back.
  now.floor = std::max(now.floor, now.last_segment);
  now.swept = 0;
  return std::string();
}

Result<std::string> Machine::Do(const cmd::Fill& fill) {
  const Result<bool> complete = ApplyFill(tables_, fill);
  if (!complete.ok()) return complete.status();
  if (*complete) return Do(cmd::Open{fill.cluster, fill.life});
  return std::string();
}

Result<std::string> Machine::Do(const cmd::Suspend&) {
  tables_.metadata.head().cluster = 0;
  return std::string();
}

Result<std::string> Machine::Do(const cmd::Announce& announce) {
  tables_.metadata.SetGateway(announce.member, announce.urls);
  return std::string();
}

Result<std::string> Machine::Do(const cmd::Attach& attach) {
  const Result<MountRoot> root = FindMountRoot(tables_, attach);
  if (!root.ok()) return root.status();
  const Result<SessionId> session = tables_.locks.Attach(attach, *root);
  if (!session.ok()) return session.status();
  std::string reply;
  WireWriter(&reply).Varint(session->value);
  return reply;
}

Result<std::string> Machine::Do(const cmd::Evict& evict) {
  if (!tables_.metadata.IsAlive(evict.session)) {
    return Refusal(StatusCode::kNotFound, "there is no such session; see `cairn fs status`");
  }
  tables_.locks.Evict(evict.session);
  return std::string();
}

Result<std::string> Machine::Do(const cmd::Sweep& sweep) {
  Head& now = tables_.metadata.head();
  if (now.cluster == 0) return NotOpen();
  now.floor = std::max(now.floor, sweep.floor);
  now.swept = std::clamp(sweep.swept, now.swept, now.floor);
  return std::string();
}

Result<std::string> Machine::Do(const cmd::Forget& forget) {
  for (const uint64_t number : forget.segments) {
    tables_.metadata.Mark(KeyOf(Table::kDead, number), false, tables_.metadata.counts().dead);
  }
  return std::string();
}

Result<std::string> Machine::Do(const cmd::Reap& reap) {
  tables_.locks.ReapAbandoned();
  for (const Ino ino : reap.orphans) tables_.nodes.Change(ino);
  size_t work = 0;
  for (const Ino ino : reap.remains) {
    if (work < kChunksPerReap) work += tables_.nodes.ReapRemains(ino, kChunksPerReap - work);
  }
  return std::string();
}

Result<std::string> Machine::Do(const cmd::Relocate& relocate) {
  if (head().cluster == 0) return NotOpen();
  if (!tables_.contents.BeginPayload(relocate.segments, {})) {
    return Refusal(StatusCode::kAborted, "the copies come too late");
  }
  for (const cmd::Relocate::Moves& moves : relocate.moves) tables_.contents.Move(moves);
  tables_.contents.EndPayload();
  return std::string();
}

Result<std::string> Machine::Do(const cmd::Flush&) {
  if (head().cluster == 0) return NotOpen();
  ++tables_.metadata.head().flushes;
  for (const auto& [id, session] : sessions())
    tables_.metadata.events().push_back({Event::Kind::kFlush, id});
  return std::string();
}

Result<std::string> Machine::Do(const cmd::TakeSnapshot& take) {
  if (head().cluster == 0) return NotOpen();
  if (Status s = tables_.snapshots.Take(take); !s.ok()) return s;
  return std::string();
}

Result<std::string> Machine::Do(const cmd::RemoveSnapshot& remove) {
  const auto found = snapshots().all().find(remove.number);
  const bool exists = found != snapshots().all().end();
  const bool gives_way = exists && found->second.gives_way && remove.rule == kDefaultSchedule;
  if (!remove.rule.empty() && remove.rule != snapshots().state().schedule.keep && !gives_way)
    return Refusal(StatusCode::kAborted, "the schedule has changed");
  if (!exists) return std::string();
  if (!format5::LacksSnapshotsLock(head())) {
    if (!tables_.locks.Vacate(kSnapshotsLock))
      return Refusal(StatusCode::kOutOfRange, "the removal of a snapshot waits for a mount");
    tables_.locks.EndOperatorSession();
  }
  tables_.snapshots.Remove(remove.number);
  for (auto next = sessions().begin(); next != sessions().end();) {
    const auto& [id, session] = *next++;
    if (session.snapshot == remove.number) tables_.locks.End(SessionId(id));
  }
  return std::string();
}

Result<std::string> Machine::Do(const cmd::SetSchedule& set) {
  tables_.snapshots.SetSchedule(set);
  return std::string();
}

Result<std::string> Machine::Do(const cmd::Prune&) {
  tables_.snapshots.Prune(std::bind_front(&Contents::Release, &tables_.contents));
  return std::string();
}

Result<std::string> Machine::Do(const cmd::Upgrade& upgrade) {
  Metadata& metadata = tables_.metadata;
  Head& now = metadata.head();
  const auto rest =
      ReadPage(metadata.store(), KeyOf(Table::kNodes, now.counted), EndOf(Table::kNodes),
               kInodesPerUpgrade, [&](const mvcc::KeyValue& kv) {
                 Node node;
                 if (!DecodeRecord(kv.value, &node)) metadata.Note(DamagedRecord());
                 now.record_bytes += RecordBytes(node.inode);
               });
  metadata.Note(rest.status());
  now.counted = rest.ok() && *rest ? NumberIn(**rest, 0) : UINT64_MAX;
  now.merges = now.merges || upgrade.merges;
  now.locking_readers = now.locking_readers || upgrade.locking_readers;
  return std::string();
}

Result<std::string> Machine::Do(const cmd::MakeSubtree& make) {
  if (head().cluster == 0 || format4::LacksSubtrees(head())) return NotOpen();
  if (Status s = MakeSubtree(tables_, make); !s.ok()) return s;
  return std::string();
}

Result<std::string> Machine::Do(const cmd::SetQuota& set) {
  if (Status s = SetSubtreeQuota(tables_, set); !s.ok()) return s;
  return std::string();
}

Result<std::string> Machine::Do(const cmd::SetPause& set) {
  Head& now = tables_.metadata.head();
  if (set.after != now.pauses) return std::string();
  ++now.pauses;
  now.paused_for = set.order;
  for (const auto& [id, session] : sessions())
    tables_.metadata.events().push_back({Event::Kind::kPause, id});
  return std::string();
}

}  // namespace cairn::mount
