#include "sim/mount/run.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <set>

#include "sim/mount/computer.h"
#include "src/env/sim/loops.h"
#include "src/objects/ledger/placement.h"
#include "src/objects/node/store_kind.h"
#include "src/services/mount/cleaner/fsck.h"
#include "src/services/mount/cleaner/tenancy.h"
#include "src/services/mount/machine/pause.h"
#include "src/services/mount/wiring/hosted_mounts.h"

namespace cairn::sim::fs {
namespace {

using env::milliseconds;
using env::sim::CrashKind;

constexpr std::string_view kFileSystem = "home";

env::Address MountPortOf(size_t member) { return {fmt::format("m{}:2391", member)}; }

struct MemberParts {
  ~MemberParts() { node->Stop(); }
  std::unique_ptr<objects::Node> node;
  std::unique_ptr<mount::HostedMounts> mounts;
};

// While it exists, a member's files can be read from outside its process.
class Inspection {
 public:
  explicit Inspection(env::sim::Host& host) : process_(*host.observed()) {
    process_.SetInspecting(true);
  }
  ~Inspection() { process_.SetInspecting(false); }

 private:
  env::sim::Process& process_;
};

class MountRun final : public bucket::StoreRun {
 public:
  MountRun(const RunOptions& options, const Settings& settings)
      : StoreRun(options, settings.store,
                 {"blocked drops",
                  "cached attributes",
                  "cached names",
                  "cached pages",
                  "calls",
                  "calls on unlinked files",
                  "changes",
                  "copied bytes",
                  "discarded replies",
                  "dropped names",
                  "file locks",
                  "interrupted calls",
                  "lost changes",
                  "lost sessions",
                  "merged changes",
                  "outages",
                  "pauses",
                  "replayed changes",
                  "reported losses",
                  "resolved handles",
                  "revocations",
                  "sessions with taken locks",
                  "snapshot reads",
                  "snapshots",
                  "stale handles",
                  "stored sizes",
                  "syncs"}),
        settings_(settings) {
    Extend([](size_t, member::MemberOptions& member) { mount::AddStoreKind(member); },
           std::bind_front(&MountRun::Serve, this));
  }

 private:
  std::shared_ptr<void> Serve(size_t i, env::sim::Process& process, member::Host& host) {
    if (!process.alive()) return nullptr;
    env::sim::SimLoops loops(process);
    objects::NodeOptions node = NodeOptionsOf(i);
    node.writes = true;
    auto parts = std::make_shared<MemberParts>();
    member::HostView& files = host.OfKind(objects::kStoreName);
    env::LoopsAt beside_files(loops, files.env());
    parts->node = *objects::Node::Make(beside_files, files, node);
    parts->mounts = *mount::HostedMounts::Make(host, *parts->node,
                                               {.listen = {MountPortOf(i)},
                                                .urls = "http://" + MountPortOf(i).text,
                                                .gateway = settings_.gateway,
                                                .cleaner = settings_.cleaner});
    parts->node->Start();
    parts_[i] = parts;
    return parts;
  }

  // ---- Watching the file system

  member::GroupMember* Copy(size_t i) {
    member::GroupMember* copy = home_ == GroupId() ? nullptr : cluster_.member(i, home_);
    return copy != nullptr && cluster_.host(i).process() != nullptr ? copy : nullptr;
  }
  const mount::Machine& MachineOf(size_t i) { return mount::Machine::Of(Copy(i)->kind_applier()); }

  // The first member that applies an entry shows what a session has left, before any mount sees it.
  void AfterEvent() override {
    for (size_t i = 0; i < options_.members; ++i) {
      member::GroupMember* copy = Copy(i);
      if (copy == nullptr || copy->store().applied().index <= watched_) continue;
      watched_ = copy->store().applied().index;
      const mount::Machine& machine = MachineOf(i);
      const auto stored = [&](Ino ino) -> std::optional<Stamp> {
        const Inspection inspection(cluster_.host(i));
        mount::Node node;
        const auto key = mount::KeyOf(mount::Table::kNodes, ino.value);
        if (!*mount::ReadRecord(copy->store(), key, &node)) return std::nullopt;
        return node.inode.ctime;
      };
      for (const auto& [id, session] : machine.sessions()) {
        // The state machine also evicts a session whose item fails, which is always a bug.
        if (session.evicted && !evicted_.contains(id) &&
            settings_.gateway.revoke_limit > world_.now().since_start)
          violations_.Report("evictions", fmt::format("session {} is evicted", id.value));
        if (session.taken > 0 && !tree_.IsAway(id)) tree_.OnLockTaken(id, stored);
      }
      for (SessionId id(1); id.value <= machine.head().last_session; ++id.value) {
        if (!machine.sessions().contains(id) && ended_.insert(id).second)
          tree_.OnSessionEnded(id, stored);
      }
      for (const auto& [id, session] : machine.sessions()) {
        if (!tree_.IsAway(id)) continue;
        if (std::exchange(applied_[id], session.applied) != session.applied)
          tree_.OnReplayed(id, stored);
        if (session.taken == 0) tree_.OnBack(id);
      }
      NoteSnapshots(i);
      CheckPause(machine);
    }
  }

  // Unlike Until, it calls `done` before each pause, because `done` gives the programs their work.
  bool Poll(env::Duration bound, Condition done) {
    for (const env::Time end = world_.now() + bound; world_.now() < end && violations_.empty();) {
      if (done()) return violations_.empty();
      Wait(milliseconds(100));
    }
    return false;
  }

  // A member that has applied all committed entries of both stores.
  std::optional<size_t> UpToDate() {
    for (size_t i = 0; i < options_.members; ++i) {
      const auto has_all = [&](GroupId group) {
        member::GroupMember* copy = cluster_.member(i, group);
        return copy != nullptr && copy->serves() &&
               copy->store().applied().index.value ==
                   cluster_.checks(group).committed().entries().size();
      };
      if (Copy(i) != nullptr && has_all(home_) && has_all(group_)) return i;
    }
    return std::nullopt;
  }

  // Returns the counts, or nothing if no member is up to date.
  std::optional<mount::Counts> Fsck(bool repaired = false) {
    const std::optional<size_t> i = UpToDate();
    if (!i) return std::nullopt;
    current_ = *i;
    const Inspection inspection(cluster_.host(*i));
    const mount::FsckReport report = *mount::Fsck::Run(
        Copy(*i)->store(),
        [&](const mount::NewSegment& segment) {
          Result<bool> kept = mount::IsKept(store().store(), home_, segment, /*was_read=*/false);
          // Failed reads mark whole copies as damaged. RestPhase waits for their repair.
          if (!kept.ok() || *kept || repaired || !nemesis().HasInjected(Fault::kReadErrors))
            return kept;
          cluster_.excuses().Excuse("segments that waited for their repair after failed reads");
          return mount::IsKept(store().store(), home_, segment, /*was_read=*/true);
        },
        {}, /*parts=*/2);
    if (report.problems > 0) violations_.Report("fsck", report.lines.front());
    if (const auto parts = parts_[*i].lock(); parts != nullptr) {
      const uint64_t copied =
          parts->mounts->FiguresOf(Copy(*i)->env().executor.lane()).copied_bytes;
      counts_["copied bytes"] = std::max(counts_["copied bytes"], copied);
    }
    return report.counts;
  }

  void Evict(size_t i, SessionId session) {
    evicted_.insert(session);
    Propose(i, mount::cmd::Evict{session});
  }

  // As an operator's command, it is repeated for a while if it waits for mounts.
  void Propose(size_t i, const mount::Command& command, int repeats = 50) {
    member::GroupMember* const copy = Copy(i);
    if (copy == nullptr) return;
    const auto done = [this, i, command, repeats](const Result<std::string>& reply) {
      if (reply.status().code() == StatusCode::kOutOfRange && repeats > 0)
        Propose(i, command, repeats - 1);
    };
    copy->env().executor.Post([copy, command, done] {
      copy->replica().Propose(mount::EncodeCommand(command),
                              copy->env().executor.Now() + env::seconds(2), done);
    });
  }

  // ---- Snapshots

  // The store's own history tells which change each inode had when a snapshot was taken.
  void NoteSnapshots(size_t i) {
    for (auto& [number, snapshot] : snapshots_)
      snapshot.gone = snapshot.gone || !MachineOf(i).snapshots().all().contains(number);
    for (const auto& [number, snapshot] : MachineOf(i).snapshots().all()) {
      if (snapshots_.contains(number)) continue;
      const Inspection inspection(cluster_.host(i));
      ExpectedSnapshot& expected = snapshots_[number];
      expected.name = snapshot.name;
      const std::string key = mount::KeyOf(mount::Table::kSnapshots, number),
                        from = mount::KeyOf(mount::Table::kNodes),
                        to = mount::EndOf(mount::Table::kNodes);
      mvcc::RangeSpec nodes{.keys = {from, to}};
      const auto date = [&](const mvcc::KeyValue& kv) { nodes.revision = kv.mod_revision; };
      const auto add = [&](const mvcc::KeyValue& kv) {
        const Ino ino(mount::NumberIn(kv.key, 0));
        expected.nodes[ino] =
            tree_.After(ino, codec::Parse<mount::Node>(kv.value).value().inode.ctime);
      };
      mvcc::Store& records = Copy(i)->store();
      // A member that applies many entries at once may have compacted that history.
      expected.removed =
          !records.Range({.keys = {key, {}}}, date).ok() || !records.Range(nodes, add).ok();
      ++counts_["snapshots"];
    }
  }

  void UseSnapshots() {
    const size_t i = random_.Below(options_.members);
    if (Copy(i) == nullptr) return;
    std::vector<uint64_t> kept;
    for (const auto& [number, snapshot] : snapshots_)
      if (!snapshot.removed) kept.push_back(number);
    // Each mount may still have its name in the cache.
    const auto gone = std::find_if(snapshots_.rbegin(), snapshots_.rend(),
                                   [](const auto& each) { return each.second.gone; });
    if (gone != snapshots_.rend() && random_.Chance(0.3)) {
      for (Computer& computer : computers_) computer.Read(gone->second);
    }
    if (kept.empty() || random_.Chance(0.3)) {
      Propose(i, mount::cmd::Flush());
      return Propose(i, mount::cmd::TakeSnapshot{fmt::format("s{}", ++snapshots_named_)});
    }
    const uint64_t number = kept[random_.Below(kept.size())];
    computers_[random_.Below(computers_.size())].Read(snapshots_.at(number));
    if (kept.size() <= settings_.snapshots) return;
    snapshots_.at(number).removed = true;
    Propose(i, mount::cmd::RemoveSnapshot{number});
  }

  // Once a mount has answered a flush, the store has all that it had accepted before.
  bool FlushJournal() {
    Computer& computer = computers_.front();
    if (!Play(computer, Act::kOpen, "trial") || !Play(computer, Act::kWrite) ||
        !Play(computer, Act::kMake, "flushed"))
      return false;
    if (Copy(0) == nullptr) return true;
    const SessionId session = computer.session();
    Propose(0, mount::cmd::Flush());
    const auto answered = [&] {
      return Copy(0) != nullptr && MachineOf(0).sessions().contains(session) &&
             MachineOf(0).sessions().at(session).flushed > 0;
    };
    if (RunUntil(env::seconds(1), answered) &&
        tree_.Current(mount::kRootIno).Find("flushed") != Ino()) {
      const Inspection inspection(cluster_.host(0));
      mount::Entry entry;
      if (!*mount::ReadRecord(Copy(0)->store(), mount::EntryKey(mount::kRootIno, "flushed"),
                              &entry))
        violations_.Report("snapshots", "a mount answers a flush before its journal is applied");
    }
    return violations_.empty();
  }

  bool ReadAllSnapshots() {
    for (auto& each : snapshots_) {
      ExpectedSnapshot& snapshot = each.second;
      const auto is_read = [&, before = snapshot.reads] {
        if (snapshot.removed || snapshot.reads > before) return true;
        computers_.back().Read(snapshot);
        return false;
      };
      if (!Poll(patience(), is_read)) return Stalls("liveness", snapshot.name + " cannot be read");
      counts_["snapshot reads"] += snapshot.reads;
    }
    return true;
  }

  // ---- The pause before a hand-over

  // The fence may follow a confirmation at once. So no change of that mount may be applied later,
  // and none that it has accepted may be lost.
  void CheckPause(const mount::Machine& machine) {
    const mount::Head& head = machine.head();
    for (const auto& [id, session] : machine.sessions()) {
      if (head.paused_for == 0 || session.paused != head.pauses) continue;
      tree_.Promise(tree_.LastOf(id));
      const auto confirmed = confirmed_.try_emplace({id, head.pauses}, session.applied).first;
      if (confirmed->second != session.applied)
        violations_.Report("pause", fmt::format("session {} saves after its pause", id.value));
    }
  }

  // Waits until each mount has confirmed. With `order` 0, it lifts the pause.
  bool SetPause(uint64_t after, uint64_t order) {
    const auto is_quiet = [&] {
      const size_t i = random_.Below(options_.members);
      if (Copy(i) == nullptr) return false;
      const mount::Machine& machine = MachineOf(i);
      if (machine.head().pauses > after) return mount::DescribeUnpaused(machine, "").empty();
      InNextStorm([=, this] { Propose(i, mount::cmd::SetPause{after, order}); });
      return false;
    };
    return Poll(patience(), is_quiet) || Stalls("liveness", "a pause does not begin or end");
  }

  // Programs work on new mounts. The second attaches during the pause, and the first loses its link.
  void PausePhase() {
    Computer& early = AddComputer(settings_.programs);
    if (!AwaitIdle()) return;
    early.Work();
    Wait(settings_.habits.period);
    if (!SetPause(0, 1)) return;
    Computer& late = AddComputer(settings_.programs);
    late.Start();
    if (!Poll(patience(), [&] { return late.idle(); }) && !ReportWaiting()) return;
    late.Work();
    if (options_.AnyFault()) ResetConnections(early.host());
    Wait(settings_.habits.period + kStorm);
    if (!SetPause(1, 0)) return;
    Wait(settings_.habits.period);
    if (!SetPause(2, 2) || !SetPause(3, 0)) return;
    counts_["pauses"] += 2;
    for (Computer& computer : computers_) computer.StopPrograms();
    AwaitIdle();
  }

  // ---- The phases

  bool Create() {
    const auto serves = [this] {
      member::Host* host = cluster_.process(0);
      if (host == nullptr) return false;
      for (const auto& [group, record] : host->stores().all())
        if (record.name == kFileSystem) home_ = record.group;
      if (home_ != GroupId()) return Copy(0) != nullptr && MachineOf(0).head().merges;
      host->executor().Post([host] {
        host->admin().Create({std::string(kFileSystem),
                              std::string(mount::kStoreKind),
                              {.copies = placement::kEverywhere},
                              -1},
                             host->executor().Now() + env::seconds(2), [](const auto&) {});
      });
      return false;
    };
    return Poll(patience(), serves) || Stalls("liveness", "the file system does not open");
  }

  Computer& AddComputer(size_t programs) {
    const std::string name = fmt::format("c{}", computers_.size());
    mount::ClientOptions options = settings_.client;
    options.name = kFileSystem;
    options.host = name;
    for (size_t i = 0; i < options_.members; ++i)
      options.gateways.push_back(MountPortOf((computers_.size() + i) % options_.members));
    return computers_.emplace_back(
        world_.AddHost(name),
        Computer::Setting{tree_, violations_, counts_, options, settings_.habits, programs});
  }

  // Random faults hardly ever line up as these trials need. The usual checkers apply to them.
  bool TrialsPhase() {
    for (size_t n = 0; n < options_.clients; ++n) AddComputer(settings_.programs);
    if (!AwaitIdle() || !CrossMoves()) return false;
    if (options_.AnyFault() && random_.Chance(0.5) && !WriteInOutage()) return false;
    if (!options_.AnyFault() || options_.members < 3) return true;
    for (const auto trial :
         {&MountRun::DelaySegment, &MountRun::RepeatStep, &MountRun::Replay, &MountRun::Fence}) {
      const std::optional<Stage> stage = FindStage();
      if (!stage) cluster_.excuses().Skip("trials that found no suitable mount");
      if (!stage || random_.Chance(0.3)) continue;
      if (!Play(stage->computer, Act::kOpen, "trial") || !(this->*trial)(*stage)) return false;
    }
    return true;
  }

  void SetUp() override {
    if (!AwaitStore() || !Create() || !TrialsPhase()) return;
    if (settings_.snapshots > 0 && !FlushJournal()) return;
    for (Computer& computer : computers_) computer.Work();
    Poll(options_.safety_phase / 8, [] { return false; });
    if (options_.AnyFault() && random_.Chance(0.3)) {
      Wait(settings_.habits.UntilStorm(world_.now()) + env::sim::Upto(random_, kStorm));
      Outage([] {});
    }
  }

  void UnderFaults() override {
    env::Time next_fault = world_.now() + env::sim::Upto(random_, settings_.fault_gap_max);
    Poll(options_.safety_phase, [&] {
      for (Computer& computer : computers_)
        if (random_.Chance(0.3)) computer.Start();
      if (random_.Chance(0.2)) Fsck();
      if (settings_.snapshots > 0) InNextStorm([this] { UseSnapshots(); });
      if (options_.AnyFault() && random_.Chance(0.15)) InNextStorm([this] { Shake(); });
      if (!options_.AnyFault() || world_.now() < next_fault) return false;
      next_fault = world_.now() + env::sim::Upto(random_, settings_.fault_gap_max);
      InNextStorm([this] { Strike(computers_[random_.Below(computers_.size())]); });
      return false;
    });
    Poll(settings_.habits.period + kStorm, [] { return false; });
  }

  void AfterFaults() override {
    if (BreakLink() && ProgressPhase() && SurveyPhase() && MendLink() && LoseRevocation() &&
        ReadAllSnapshots())
      RestPhase();
    if (violations_.empty() && rested_) PausePhase();
  }

  // A mount adds to the counts when it ends.
  void CheckHistory() override { EndClients(); }

  // All mounts lose the cluster, and return one after another.
  bool Outage(absl::FunctionRef<void()> beforehand) {
    const env::Duration lease = settings_.gateway.lease;
    const auto is_whole = [this](Computer& any) { return IsWhole(any.session()); };
    const auto skip = [this] {
      cluster_.excuses().Skip("checks that sessions outlast an outage");
      return violations_.empty();
    };
    if (!std::ranges::all_of(computers_, is_whole)) return skip();
    const size_t ended = ended_.size();
    bool pauses = random_.Chance(0.3);
    for (size_t i = 0; i < options_.members; ++i) pauses = pauses && Copy(i) != nullptr;
    // With a short limit, a busy mount may be evicted just before the outage.
    bool checkable = settings_.gateway.revoke_limit >= 3 * lease ||
                     std::ranges::all_of(computers_, &Computer::idle);
    beforehand();
    for (Computer& computer : computers_) Isolate(computer);
    for (size_t i = 0; pauses && i < options_.members; ++i) cluster_.host(i).process()->Pause();
    // A session that lapses this early was out of touch before.
    Wait(lease * 5 / 8);
    checkable = checkable && std::ranges::all_of(computers_, is_whole);
    Wait(lease * 3 / 8 + env::sim::Upto(random_, lease));
    for (size_t i = 0; pauses && i < options_.members; ++i) {
      if (env::sim::Process* process = cluster_.host(i).process()) process->Resume();
    }

    const env::Time end_of_grace = world_.now() + lease;
    for (Computer& computer : computers_) {
      const uint64_t before = computer.greetings();
      for (size_t i = 0; i < options_.members; ++i) {
        world_.network().Unblock(computer.host(), cluster_.host(i));
        world_.network().Unblock(cluster_.host(i), computer.host());
      }
      RunUntil(lease, [&] { return computer.greetings() > before; });
      checkable = checkable && world_.now() < end_of_grace;
      Wait(lease / 8);
    }
    Wait(lease / 4);
    if (!checkable) return skip();
    ++counts_["outages"];
    if (ended_.size() > ended) violations_.Report("outage", "it has ended a session");
    return violations_.empty();
  }

  bool IsWhole(SessionId session) const {
    return session != SessionId() && !ended_.contains(session) && !tree_.IsAway(session);
  }

  void InNextStorm(env::Task task) {
    world_.After(settings_.habits.UntilStorm(world_.now()) + env::sim::Upto(random_, kStorm),
                 std::move(task));
  }

  // Brief faults, which leave steps and frames with an unknown outcome.
  void Shake() {
    const size_t i = random_.Below(options_.members);
    if (Copy(i) == nullptr) return;
    if (random_.Chance(0.6)) {
      for (const auto& other : world_.hosts()) {
        if (other->index() != i && random_.Chance(0.6))
          world_.network().ResetBetween(cluster_.host(i), *other);
      }
      return;
    }
    Copy(i)->env().executor.Post(
        [copy = Copy(i)] { copy->replica().TransferLeadership(kNobody, [](const Status&) {}); });
  }

  // A fault of a mount. Half of the pauses and cuts outlast its lease.
  void Strike(Computer& computer) {
    env::sim::Host& host = computer.host();
    if (host.process() == nullptr) return;
    const env::Duration lease = settings_.gateway.lease;
    const env::Duration length = env::sim::Upto(random_, lease / 2) + lease * random_.Chance(0.5);
    const size_t member = random_.Below(options_.members);
    const uint64_t kind = random_.Below(12);
    log::Info("a fault of a mount", {{"host", host.name()}, {"kind", kind}});
    if (kind < 1) {
      host.Kill(random_.Chance(0.5) ? CrashKind::kProcess : CrashKind::kPower);
    } else if (kind < 3 && !host.process()->paused()) {
      PauseFor(host, length);
    } else if (kind < 7) {
      for (size_t i = 0; i < options_.members; ++i)
        if (kind < 5 || i == member) Cut(host, cluster_.host(i), length);
    } else if (kind < 9) {
      ResetConnections(host);
    } else if (kind < 11) {
      Strand(computer, GatewayOf(computer).value_or(member));
    } else if (Copy(member) != nullptr) {
      Evict(member, computer.session());
    }
    for (Computer& any : computers_) any.Interrupt();
  }

  std::optional<size_t> GatewayOf(const Computer& computer) const {
    for (size_t i = 0; i < options_.members; ++i)
      if (computer.gateway() == MountPortOf(i)) return i;
    return std::nullopt;
  }

  // Leaves a member alone with the mount's last items, until the session may have ended.
  void Strand(Computer& computer, size_t member) {
    const env::Duration length = settings_.gateway.lease + milliseconds(random_.Between(600, 1500));
    for (size_t i = 0; i < options_.members; ++i) {
      if (i != member) Cut(cluster_.host(member), cluster_.host(i), length);
      world_.After(milliseconds(150), [this, &computer, i, length] {
        Cut(computer.host(), cluster_.host(i), length);
      });
    }
  }

  void Cut(env::sim::Host& a, env::sim::Host& b, env::Duration length) {
    const uint64_t ways = random_.Below(4);
    if (ways != 0) world_.network().Block(a, b);
    if (ways != 1) world_.network().Block(b, a);
    world_.After(length, [this, &a, &b] {
      world_.network().Unblock(a, b);
      world_.network().Unblock(b, a);
    });
  }

  bool AllIdle() {
    for (Computer& computer : computers_) computer.Start();
    return std::ranges::all_of(computers_, &Computer::idle);
  }
  bool ReportWaiting() {
    std::string text = "without faults, ";
    for (const Computer& computer : computers_) text += computer.Describe();
    return Stalls("liveness", text);
  }

  // A deadlock would end with a fault. So the programs go on for a while without any.
  bool ProgressPhase() {
    Poll(options_.safety_phase / 3, [this] { return AllIdle(); });
    for (Computer& computer : computers_) computer.StopPrograms();
    return Poll(patience() / 2, [this] { return AllIdle(); }) || ReportWaiting();
  }

  bool SurveyPhase() {
    if (random_.Chance(0.5)) {
      computers_.front().Unmount();
      if (!Poll(patience(), [this] { return !computers_.front().running(); }))
        return Stalls("liveness", "an unmount does not end");
    }
    AddComputer(0);
    return Poll(patience() / 2, [this] { return AllIdle(); }) || ReportWaiting();
  }

  // During the work, the next request for that lock would hide the loss.
  bool LoseRevocation() {
    env::sim::Host& holder = computers_.back().host();
    for (size_t i = 0; i < options_.members; ++i) world_.network().Block(cluster_.host(i), holder);
    computers_.front().Touch();
    Poll(milliseconds(100), [] { return false; });
    for (size_t i = 0; i < options_.members; ++i)
      world_.network().ResetBetween(cluster_.host(i), holder);
    world_.network().HealAll();
    return Poll(patience() / 2, [this] { return AllIdle(); }) || ReportWaiting();
  }

  // Space comes back, while the mounts stay. Only dead ones would keep their pins for a day.
  void RestPhase() {
    for (Computer& computer : computers_) computer.ReclaimRemoved();
    std::string unfinished = "no member has all records";
    const auto rests = [&] {
      const std::optional<mount::Counts> counts = Fsck();
      if (!counts) return false;
      unfinished = Unfinished(*counts);
      return unfinished.empty();
    };
    rested_ = Poll(patience() / 2, rests) || Stalls("rest", unfinished);
    const auto is_repaired = [](const bucket::Records& records) {
      return std::ranges::all_of(records.LiveBlocks(), [&](const auto& live) {
        return objects::GoodCopies(records.extents.at(live.first)) > 0;
      });
    };
    // This also compares the records of `files` with the disks.
    if (!UntilRecords(patience(), is_repaired)) Stalls("rest", "an extent in use has no good copy");
    if (violations_.empty()) Fsck(/*repaired=*/true);
  }

  std::string Unfinished(const mount::Counts& counts) {
    std::string why;
    for (const auto& [id, session] : MachineOf(current_).sessions()) {
      if (std::ranges::count(computers_, id, &Computer::session) > 0) continue;
      if (!session.is_operator()) Evict(current_, id);
      why = "a session outlives its mount";
    }
    for (const auto& [number, snapshot] : MachineOf(current_).snapshots().all()) {
      snapshots_.at(number).removed = true;
      Propose(current_, mount::cmd::RemoveSnapshot{number});
      why = "a snapshot is not removed";
    }
    if (!why.empty()) return why;
    if (counts.inodes != tree_.CountNamed())
      return fmt::format("{} inodes are left for {} with names", counts.inodes, tree_.CountNamed());
    if (counts.remains + counts.dead + counts.queues > 0) return "the cleaner has work left";
    const Inspection inspection(cluster_.host(current_));
    const std::string from = mount::KeyOf(mount::Table::kVersions),
                      to = mount::EndOf(mount::Table::kVersions);
    if (Copy(current_)->store().Range({.keys = {from, to}}, [](const mvcc::KeyValue&) {})->count >
        0)
      return "versions outlive their snapshots";
    const mount::Claims claims = *mount::ListClaims(store().store(), home_, 0, UINT64_MAX);
    for (const uint64_t number : claims.numbers) {
      mount::Segment segment;
      const auto key = mount::KeyOf(mount::Table::kSegments, number);
      if (!*mount::ReadRecord(Copy(current_)->store(), key, &segment))
        return fmt::format("segment {} is claimed, but not used", number);
    }
    return "";
  }

  // ---- Trials

  // A mount whose gateway leads neither store, so both go on while it is mute.
  struct Stage {
    Computer& computer;
    size_t gateway;
    Computer& rival;
  };

  std::optional<Stage> FindStage() {
    for (size_t n = 0; n < computers_.size(); ++n) {
      const std::optional<size_t> i = GatewayOf(computers_[n]);
      const auto follows = [&](GroupId group) {
        member::GroupMember* copy = cluster_.member(*i, group);
        return copy != nullptr && copy->replica().leader() != cluster_.id(*i);
      };
      if (i && follows(home_) && follows(group_))
        return Stage{computers_[n], *i, computers_[n == 0 ? 1 : 0]};
    }
    return std::nullopt;
  }

  bool AwaitIdle() {
    return Poll(patience(), [this] { return AllIdle(); }) || ReportWaiting();
  }
  bool Play(Computer& computer, Act act, const std::string& name = "") {
    computer.Play(act, name);
    return RunUntil(patience(), [&] { return computer.idle(); }) || ReportWaiting();
  }

  // Messages wait in their connections.
  void Mute(size_t member) {
    for (size_t i = 0; i < options_.members; ++i)
      if (i != member) world_.network().Block(cluster_.host(member), cluster_.host(i));
  }
  // The mount cannot begin a new link, which would end the steps of the old one.
  void Isolate(Computer& computer) {
    for (size_t i = 0; i < options_.members; ++i) {
      world_.network().Block(computer.host(), cluster_.host(i));
      world_.network().Block(cluster_.host(i), computer.host());
    }
  }
  // The members' delayed messages arrive before the mount returns.
  bool EndTrial(Computer& computer) {
    world_.network().HealAll();
    Isolate(computer);
    Wait(milliseconds(400));
    Fsck();
    world_.network().HealAll();
    return AwaitIdle();
  }

  // Two mounts move each other's directory below their own. Together that would be a cycle.
  bool CrossMoves() {
    if (!Play(computers_[0], Act::kNest, "a") || !Play(computers_[1], Act::kNest, "b"))
      return false;
    computers_[0].Play(Act::kMoveHere, "b");
    computers_[1].Play(Act::kMoveHere, "a");
    return AwaitIdle();
  }

  // The mount that returns first waits to change a file of which another has an unsent change. The
  // outage holds up the revocation.
  bool WriteInOutage() {
    Computer &first = computers_[0], &late = computers_[1];
    const auto write = [&] {
      Isolate(late);
      late.Play(Act::kPunch);
      first.Play(Act::kPunch);
      Wait(milliseconds(50));
    };
    return Play(first, Act::kOpen, "trial") && Play(late, Act::kOpen, "trial") &&
           Play(late, Act::kPunch) && Outage(write) && AwaitIdle();
  }

  // A step arrives after the cleaner has given its segment back.
  bool DelaySegment(const Stage& stage) {
    if (settings_.gateway.inline_batch_bytes >= kTrialBytes) return true;
    const auto claimed = [this] {
      for (size_t i = 0; i < options_.members; ++i) {
        member::GroupMember* copy = cluster_.member(i, group_);
        if (copy == nullptr) continue;
        const Inspection inspection(cluster_.host(i));
        if (!mount::ListClaims(copy->store(), home_, 0, UINT64_MAX)->numbers.empty()) return true;
      }
      return false;
    };
    if (!Play(stage.computer, Act::kWrite)) return false;
    RunUntil(env::seconds(1), claimed);
    Mute(stage.gateway);
    Isolate(stage.computer);
    Wait(2 * settings_.cleaner.sweep_delay + 5 * settings_.cleaner.tick);
    return EndTrial(stage.computer);
  }

  // The gateway does not hear that a step is applied, and proposes it again.
  bool RepeatStep(const Stage& stage) {
    Computer& computer = stage.computer;
    const auto applied = [&] {
      uint64_t most = 0;
      for (size_t i = 0; i < options_.members; ++i) {
        if (Copy(i) == nullptr) continue;
        const auto& sessions = MachineOf(i).sessions();
        const auto it = sessions.find(computer.session());
        if (it != sessions.end()) most = std::max(most, it->second.applied);
      }
      return most;
    };
    if (!Play(computer, Act::kMake, "first") || !Play(computer, Act::kSync)) return false;
    const uint64_t before = applied();
    for (size_t i = 0; i < options_.members; ++i)
      if (i != stage.gateway)
        world_.network().Block(cluster_.host(i), cluster_.host(stage.gateway));
    computer.Play(Act::kMake, "second");
    if (RunUntil(milliseconds(50), [&] { return computer.idle(); })) computer.Play(Act::kSync);
    RunUntil(milliseconds(50), [&] { return applied() > before; });
    Isolate(computer);
    Wait(settings_.gateway.request_timeout + milliseconds(50));
    return EndTrial(computer);
  }

  // A mount lapses with an unsent change, and another only looks at that file. Or both make a name
  // of their own in one directory.
  bool Replay(const Stage& stage) {
    Computer& computer = stage.computer;
    const bool names = random_.Chance(0.5);
    const Act change = names ? Act::kMake : Act::kPunch;
    if (!Play(stage.rival, Act::kOpen, "trial") || !Play(computer, change, "early") ||
        !Play(computer, Act::kSync))
      return false;
    const SessionId session = computer.session();
    Isolate(computer);
    computer.Play(change, "ours");
    if (!Play(stage.rival, names ? Act::kMake : Act::kStat, "theirs") || !EndTrial(computer) ||
        !Play(computer, Act::kSync))
      return false;
    if (ended_.contains(session) && settings_.gateway.revoke_limit > world_.now().since_start)
      violations_.Report("replay", "a session has ended without a conflict");
    return violations_.empty();
  }

  // A mount loses its session, with a file lock and with a change that its gateway sends late.
  // It reads before it knows, and afterwards it syncs and goes on.
  bool Fence(const Stage& stage) {
    Computer& computer = stage.computer;
    if (!Play(stage.rival, Act::kOpen, "trial")) return false;
    for (const Act act : {Act::kLockOrUnlock, Act::kPunch, Act::kSync})
      if (!Play(computer, act)) return false;
    Mute(stage.gateway);
    computer.Play(Act::kPunch);
    Wait(settings_.client.journal_delay + milliseconds(20));
    Isolate(computer);
    // The rival needs both other members, and long delays between them would depose each leader.
    const double spikes = std::exchange(world_.network().options().spike_chance, 0);
    if (!Play(stage.rival, Act::kPunch)) return false;
    world_.network().options().spike_chance = spikes;
    if (computer.idle()) computer.Play(Act::kStat);
    return EndTrial(computer) && Play(computer, Act::kSyncOther, "lock") &&
           Play(computer, Act::kSync) && Play(computer, Act::kMake, "late") &&
           Play(computer, Act::kLockOrUnlock);
  }

  const Settings settings_;
  PlainTree tree_{violations_, counts_};
  GroupId home_;
  std::map<size_t, std::weak_ptr<MemberParts>> parts_;
  LogIndex watched_;                       // the last entry that any member has applied
  std::map<SessionId, uint64_t> applied_;  // the items of sessions that are away
  std::set<SessionId> ended_;
  std::set<SessionId> evicted_;  // on purpose
  std::map<uint64_t, ExpectedSnapshot> snapshots_;
  uint64_t snapshots_named_ = 0;
  std::map<std::pair<SessionId, uint64_t>, uint64_t> confirmed_;  // the items at each pause
  bool rested_ = false;
  std::deque<Computer> computers_;
};

}  // namespace

RunResult RunMounts(const RunOptions& options, const Settings& settings, bool log) {
  return MountRun(options, settings).Go(log);
}

}  // namespace cairn::sim::fs
