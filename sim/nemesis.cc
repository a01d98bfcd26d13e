#include "sim/nemesis.h"

#include <algorithm>
#include <bit>

namespace cairn::sim {

using env::Duration;
using env::milliseconds;
using env::Time;
using env::sim::CrashKind;
using env::sim::Host;
using env::sim::Process;

Nemesis::Nemesis(env::sim::World& world, Cluster& cluster, const RunOptions& options)
    : world_(world),
      cluster_(cluster),
      options_(options),
      random_(world.random().Fork()),
      changes_(world, cluster, options),
      restart_at_(cluster.size(), Time::Never()) {}

size_t Nemesis::faults() const {
  size_t sum = 0;
  for (const size_t n : counts_) sum += n;
  return sum;
}

std::string Nemesis::Summary() const {
  std::string text;
  for (int i = 0; i < kFaults; ++i) {
    if (counts_[i] == 0) continue;
    text += (text.empty() ? "" : ", ") + std::to_string(counts_[i]) + " " +
            FaultName(static_cast<Fault>(i));
  }
  return text.empty() ? "no fault" : text;
}

Duration Nemesis::Length() {
  return milliseconds(20) +
         Duration(random_.Below(static_cast<uint64_t>(options_.fault_length_max.count())));
}

// Some majority is running, and all of its members can reach one another.
bool Nemesis::MajorityCanWork() {
  const std::vector<size_t> voters = cluster_.Voters();
  const size_t n = voters.size();
  for (unsigned set = 0; set < 1u << n; ++set) {
    if (2 * static_cast<size_t>(std::popcount(set)) <= n) continue;
    bool works = true;
    for (size_t a = 0; a < n && works; ++a) {
      if ((set >> a & 1) == 0) continue;
      const Process* process = cluster_.host(voters[a]).process();
      works = process != nullptr && !process->paused();
      for (size_t b = 0; b < n && works; ++b) {
        works = (set >> b & 1) == 0 || a == b ||
                !world_.network().Blocked(cluster_.host(voters[a]), cluster_.host(voters[b]));
      }
    }
    if (works) return true;
  }
  return false;
}

Duration Nemesis::LengthNow() {
  const Duration length = Length();
  return MajorityCanWork() ? length : std::min(length, options_.election);
}

CrashKind Nemesis::AnyCrash() {
  return random_.Chance(0.5) ? CrashKind::kPower : CrashKind::kProcess;
}

void Nemesis::Start() {
  on_ = true;
  Keep();
  if (options_.AnyFault()) ScheduleNext();
  if (options_.AnyFault() && options_.group_loops > 1) StallLanes();
}

void Nemesis::ScheduleNext() {
  const Duration gap(random_.Below(static_cast<uint64_t>(options_.fault_gap_max.count())));
  world_.After(gap, [this] {
    if (!on_) return;
    Strike();
    ScheduleNext();
  });
}

// Runs `undo` later, unless everything was healed before that.
void Nemesis::After(Duration delay, absl::AnyInvocable<void()> undo) {
  world_.After(delay, [this, undo = std::move(undo)]() mutable {
    if (on_) undo();
  });
}

void Nemesis::Strike() {
  std::vector<Fault> allowed;
  for (int i = 0; i < kFaults; ++i) {
    if (options_.fault_on[i]) allowed.push_back(static_cast<Fault>(i));
  }
  Fault fault = allowed[random_.Below(allowed.size())];
  // Nothing else can happen while all members are down, so this fault is less frequent.
  if (fault == Fault::kAllPowerLoss) fault = allowed[random_.Below(allowed.size())];
  if (Do(fault)) ++counts_[static_cast<int>(fault)];
}

bool Nemesis::Do(Fault fault) {
  switch (fault) {
    case Fault::kKill:
    case Fault::kPowerLoss:
    case Fault::kCrashAtFileOp:
    case Fault::kCrashAtTask:
    case Fault::kAllPowerLoss:
      return Crash(fault);
    case Fault::kIsolate:
    case Fault::kSplit:
    case Fault::kOneWay:
      return Cut(fault);
    case Fault::kSlowDisk:
    case Fault::kDiskStall:
    case Fault::kDiskFull:
    case Fault::kDiskNearlyFull:
    case Fault::kSyncError:
      return TroubleDisk(fault);
    case Fault::kReadErrors:
      return FailReads();
    case Fault::kDamageStore:
      return DamageStore();
    case Fault::kDamageLog:
      return DamageLog();
    case Fault::kReset:
      for (uint64_t n = random_.Between(1, 6); n > 0; --n) world_.network().ResetOne(random_);
      return true;
    case Fault::kMembers:
      return changes_.Strike();
    case Fault::kPause:
    case Fault::kSuspend:
      return Pause(fault);
    case Fault::kClockDrift:
      return Drift();
    case Fault::kTransfer:
    case Fault::kPlannedStop:
      return Transfer(fault);
    case Fault::kClockJump: {
      const auto jump = static_cast<int64_t>(random_.Below(120'000)) - 60'000;
      cluster_.host(random_.Below(cluster_.size())).SetWallClockOffset(milliseconds(jump));
      return true;
    }
  }
  return false;
}

bool Nemesis::Pause(Fault fault) {
  size_t i = cluster_.AnyMember(random_);
  if (fault == Fault::kSuspend && random_.Chance(0.5)) i = cluster_.Leader().value_or(i);
  Process* process = cluster_.host(i).process();
  if (process == nullptr || process->paused()) return false;
  if (const auto& loops = process->loops(); loops.size() > 1 && random_.Chance(0.5)) {
    Process& loop = *loops[random_.Below(loops.size())];
    const Duration time = std::min(Length(), 2 * options_.election);
    if (!loop.stopped()) loop.StallFor(time);
    return true;
  }
  if (fault == Fault::kSuspend) {
    process->Suspend();
  } else {
    process->Pause();
  }
  After(LengthNow(), [this, i] {
    if (Process* p = cluster_.host(i).process(); p != nullptr) p->Resume();
  });
  return true;
}

// A thread may lose its core at any time. Then the other lanes and the main loop get ahead of it.
void Nemesis::StallLanes() {
  After(env::sim::Upto(random_, options_.heartbeat), [this] { StallLanes(); });
  const Process* process = cluster_.host(cluster_.AnyMember(random_)).process();
  if (process == nullptr || process->loops().size() <= options_.group_loops) return;
  Process& loop = *process->loops()[random_.Below(options_.group_loops + 1)];
  const bool for_long = loop.lane() != env::kMainLoop && random_.Chance(0.05);
  if (!loop.stalled())
    loop.StallFor(env::sim::Upto(random_, for_long ? 2 * options_.election : options_.heartbeat));
}

// Sets all clocks anew, most of them to the allowed extremes. The leader often gets a slow one.
bool Nemesis::Drift() {
  const int64_t most = options_.clock_drift_ppm_max();
  const std::optional<size_t> leader = cluster_.Leader();
  for (size_t i = 0; i < cluster_.size(); ++i) {
    const bool slow = random_.Chance(leader == i ? 0.8 : 0.3);
    const bool whole = random_.Chance(0.7);
    const int64_t part =
        whole ? most : static_cast<int64_t>(random_.Below(static_cast<uint64_t>(most) + 1));
    cluster_.host(i).SetClockRate(slow ? -part : part);
  }
  return true;
}

bool Nemesis::Transfer(Fault fault) {
  const std::optional<size_t> leader = cluster_.Leader();
  if (!leader) return false;
  const NodeId to = fault == Fault::kPlannedStop || random_.Chance(0.3)
                        ? kNobody
                        : cluster_.id(cluster_.AnyMember(random_));
  if (!TransferTo(*leader, to, fault)) return false;
  // Sometimes transfers back while the first transfer is still in progress.
  if (fault == Fault::kTransfer && random_.Chance(0.6)) {
    After(Duration(random_.Below(static_cast<uint64_t>(options_.election.count()))),
          [this, i = *leader] {
            const std::optional<size_t> now = cluster_.Leader();
            if (now.has_value() && now != i) TransferTo(*now, cluster_.id(i), Fault::kTransfer);
          });
  }
  return true;
}

bool Nemesis::TransferTo(size_t leader, NodeId to, Fault fault) {
  Process* process = cluster_.host(leader).process();
  return cluster_.Post(
      leader, kFirstGroup, [this, process, to, fault](Process&, member::GroupMember* member) {
        if (member == nullptr) return;
        member->replica().TransferLeadership(to, [this, process, fault](const Status&) {
          if (fault == Fault::kPlannedStop && on_) process->Crash(CrashKind::kProcess);
        });
      });
}

bool Nemesis::Crash(Fault fault) {
  if (fault == Fault::kAllPowerLoss) {
    for (size_t i = 0; i < cluster_.size(); ++i) cluster_.host(i).Kill(CrashKind::kPower);
    return true;
  }
  // Picks the leader more often than others, because it has the most work in progress.
  size_t i = cluster_.AnyMember(random_);
  if (random_.Chance(0.4)) i = cluster_.Leader().value_or(i);
  Host& host = cluster_.host(i);
  Process* process = host.process();
  if (process == nullptr) return false;
  if (fault == Fault::kCrashAtFileOp) {
    process->CrashAtFileOperation(random_.Between(1, 30), AnyCrash());
  } else if (fault == Fault::kCrashAtTask) {
    process->CrashAtTask(random_.Between(1, 200), AnyCrash());
  } else {
    host.Kill(fault == Fault::kKill ? CrashKind::kProcess : CrashKind::kPower);
  }
  return true;
}

bool Nemesis::Cut(Fault fault) {
  env::sim::Fabric& network = world_.network();
  std::vector<std::pair<size_t, size_t>> links;  // (from, to)
  const size_t n = cluster_.size();
  if (fault == Fault::kOneWay) {
    const size_t from = cluster_.AnyMember(random_);
    links.emplace_back(from, (from + 1 + random_.Below(n - 1)) % n);
  } else {
    std::vector<bool> side(n);
    if (fault == Fault::kIsolate) {
      side[cluster_.AnyMember(random_)] = true;
      if (random_.Chance(0.4) && cluster_.Leader()) {
        side.assign(n, false);
        side[*cluster_.Leader()] = true;
      }
    } else {
      for (size_t i = 0; i < n; ++i) side[i] = random_.Chance(0.5);
    }
    for (size_t a = 0; a < n; ++a) {
      for (size_t b = 0; b < n; ++b) {
        if (side[a] != side[b]) links.emplace_back(a, b);
      }
    }
  }
  for (const auto& [a, b] : links) network.Block(cluster_.host(a), cluster_.host(b));
  After(LengthNow(), [this, links] {
    for (const auto& [a, b] : links) world_.network().Unblock(cluster_.host(a), cluster_.host(b));
  });
  return true;
}

bool Nemesis::TroubleDisk(Fault fault) {
  size_t i = cluster_.AnyMember(random_);
  if (fault == Fault::kDiskStall && random_.Chance(0.6)) i = cluster_.Leader().value_or(i);
  env::sim::Disk& disk = cluster_.host(i).disk();
  if (fault == Fault::kDiskStall) {
    disk.faults().hangs_until =
        world_.now() + options_.election * static_cast<int>(random_.Between(1, 6));
  } else if (fault == Fault::kSlowDisk) {
    // Up to half a second per sync.
    const double most = 5e8 / static_cast<double>(options_.world.disk.sync_max.count());
    disk.faults().sync_slowdown = 2 + random_.Double() * std::min(200.0, most);
  } else if (fault == Fault::kDiskFull) {
    disk.faults().capacity_bytes = disk.used_bytes() + random_.Below(20'000);
    cluster_.excuses().OnDiskFull(i, world_.now());
    cluster_.SetDiskTrouble(i, true);
  } else if (fault == Fault::kDiskNearlyFull) {
    disk.faults().capacity_bytes = disk.used_bytes() + disk.used_bytes() / random_.Between(10, 40);
    cluster_.excuses().OnDiskFull(i, world_.now());
    cluster_.SetDiskTrouble(i, true);
  } else {
    disk.faults().sync_error = 0.3;
    cluster_.SetDiskTrouble(i, true);
  }
  After(Length(), [this, i] {
    cluster_.host(i).disk().faults() = {};
    cluster_.SetDiskTrouble(i, false);
  });
  return true;
}

// No byte changes. So even if all members are hit, the cluster must return with all its data.
bool Nemesis::FailReads() {
  const double chance = random_.Chance(0.7) ? 1 : 0.01;
  const bool all = random_.Chance(0.5);
  const size_t one = cluster_.AnyMember(random_);
  const Duration length = all ? std::min(Length(), options_.election) : Length();
  for (size_t i = 0; i < cluster_.size(); ++i) {
    if (!all && i != one) continue;
    cluster_.host(i).disk().faults().read_error = chance;
    cluster_.SetDiskTrouble(i, true);
    cluster_.SetHurt(i);
    After(length, [this, i] {
      cluster_.host(i).disk().faults() = {};
      cluster_.SetDiskTrouble(i, false);
    });
  }
  return true;
}

// Something that changed nothing is not damage.
bool Nemesis::Note(size_t member, Damage damage, bool done) {
  if (!done) return false;
  ++damages_[static_cast<int>(damage)];
  cluster_.SetHurt(member);
  return true;
}

// Damage that disks do to files over time: flipped bits, lost files and folders. The member finds
// it at its next start, or when it reads there.
bool Nemesis::DamageStore() {
  const size_t i = cluster_.AnyMember(random_);
  if (!cluster_.OthersWhole(i)) return false;  // only data that another member has can be repaired
  cluster_.host(i).Kill(AnyCrash());
  env::sim::Disk& disk = cluster_.host(i).disk();
  const std::string folder = random_.Chance(0.3) ? "/data/groups/" : "/data/store/";
  std::vector<std::string> paths;
  for (const std::string& path : disk.Paths()) {
    if (path.starts_with(folder)) paths.push_back(path);
  }
  if (paths.empty()) return false;
  const std::string path = paths[random_.Below(paths.size())];
  if (random_.Chance(0.2)) return Note(i, Damage::kStoreFileLost, disk.Lose(path));
  if (random_.Chance(0.1)) {
    return Note(i, Damage::kStoreFolderLost, disk.Lose(path.substr(0, path.rfind('/'))));
  }
  const bool current = path.ends_with("/current");
  const uint64_t bytes = disk.FileBytes(path);
  if (bytes == 0) return false;
  cluster_.NoteDamagedFile(i, path);
  if (random_.Chance(0.3)) {
    // Each copy in `current` has its own block.
    bool done = disk.BreakBlock(path, random_.Below(bytes));
    if (random_.Chance(0.5)) done |= disk.BreakBlock(path, random_.Below(bytes));
    return Note(i, Damage::kStoreBlock, done);
  }
  const bool twice = current || random_.Chance(0.2);
  const uint64_t at = random_.Below(current ? 19 : std::min<uint64_t>(4096, bytes));
  const int bit = static_cast<int>(random_.Below(8));
  bool done = disk.FlipBit(path, at, bit);
  if (twice) done |= disk.FlipBit(path, at + 4096, bit);
  return Note(i, Damage::kStoreBits, done);
}

// Damages single bytes, longer ranges, whole segments, or the entire log.
bool Nemesis::DamageLog() {
  const size_t i = cluster_.AnyMember(random_);
  if (!cluster_.OthersWhole(i)) return false;
  cluster_.host(i).Kill(AnyCrash());
  env::sim::Disk& disk = cluster_.host(i).disk();
  std::vector<std::string> segments;
  for (const std::string& path : disk.Paths()) {
    if (path.starts_with("/data/wal/") && path.ends_with(".wal")) segments.push_back(path);
  }
  if (segments.empty()) return false;
  const std::string path = segments[random_.Below(segments.size())];
  const uint64_t kind = random_.Below(20);
  if (kind == 0) return Note(i, Damage::kLogFolderLost, disk.Lose("/data/wal"));
  if (kind == 1) return Note(i, Damage::kLogIdentityLost, disk.Lose("/data/wal/log"));
  if (kind < 4) return Note(i, Damage::kSegmentLost, disk.Lose(path));
  if (kind < 6 && cluster_.LoseAll(i)) return Note(i, Damage::kAllLost, true);
  const bool block = kind >= 17;
  bool done = false;
  for (uint64_t n = kind < 14 ? random_.Between(1, 5) : 1; n > 0; --n) {
    // Mostly in the part that holds data.
    const uint64_t at = random_.Below(random_.Chance(0.7) ? 24'000 : options_.segment_bytes);
    done |= block ? disk.BreakBlock(path, at)
                  : disk.Garble(path, at, kind < 14 ? 1 : random_.Between(1, 9000));
  }
  return Note(i,
              block       ? Damage::kLogBlock
              : kind < 14 ? Damage::kLogByte
                          : Damage::kLogStretch,
              done);
}

// Runs regularly and restarts members that are down, after some time, and members whose disk
// failed. After a disk failure, the page cache may survive and still show what the disk has lost
// (disk.h). This continues after the faults end, because an earlier disk error may stop a member
// only then.
void Nemesis::Keep() {
  changes_.Keep();
  if (!on_) cluster_.EndWhoCannotKnow();
  for (size_t i = 0; i < cluster_.size(); ++i) {
    if (!cluster_.used(i)) continue;
    // A removed member that is restarted by accident must end again.
    if (cluster_.gone(i) && (!on_ || !random_.Chance(0.005))) continue;
    // A removed member is about to end by itself, but that may take a while.
    if (cluster_.Stopped(i) && (!cluster_.removed(i) || random_.Chance(0.1))) {
      cluster_.host(i).Kill(AnyCrash());
    }
    if (cluster_.host(i).process() != nullptr) continue;
    if (restart_at_[i] == Time::Never()) {
      // Often restarts it quickly. Then it meets the same election again, and a forgotten vote
      // would show.
      const Duration soon(random_.Below(static_cast<uint64_t>(options_.election.count()) / 8));
      restart_at_[i] = world_.now() + (random_.Chance(0.3) ? soon : LengthNow());
    } else if (restart_at_[i] <= world_.now()) {
      restart_at_[i] = Time::Never();
      cluster_.Start(i);
      // A crash may also happen during recovery.
      if (on_ && options_.fault_on[static_cast<int>(Fault::kCrashAtFileOp)] &&
          random_.Chance(0.2)) {
        cluster_.host(i).process()->CrashAtFileOperation(random_.Between(1, 12), AnyCrash());
      }
    }
  }
  world_.After(milliseconds(20), [this] { Keep(); });
}

void Nemesis::Heal() {
  on_ = false;
  changes_.Stop();
  cluster_.CancelReopenings();
  cluster_.excuses().OnHealed(world_.now());
  world_.network().HealAll();
  world_.network().options().spike_chance = 0;
  cluster_.link_faults() = {};
  for (size_t i = 0; i < cluster_.size(); ++i) {
    Host& host = cluster_.host(i);
    host.disk().faults() = {};
    host.SetClockRate(0);
    cluster_.SetDiskTrouble(i, false);
    if (!cluster_.used(i) || (cluster_.gone(i) && host.process() == nullptr)) continue;
    if (cluster_.Stopped(i)) host.Kill(AnyCrash());
    if (Process* process = host.process(); process != nullptr) {
      process->CrashAtFileOperation(0, CrashKind::kProcess);  // disabled
      process->CrashAtTask(0, CrashKind::kProcess);
      process->Resume();
    } else {
      restart_at_[i] = Time::Never();
      cluster_.Start(i);
    }
  }
}

}  // namespace cairn::sim
