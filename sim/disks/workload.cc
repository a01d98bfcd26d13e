// The simulator's runs with disks that come, go and rot: `./x sim --disks` (docs/internals/testing.md).
#include "sim/workload.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <set>

#include "sim/disks/keeper.h"
#include "sim/disks/layout.h"
#include "sim/disks/machines.h"
#include "sim/objects/store_run.h"
#include "src/base/wire.h"
#include "src/objects/check/checks.h"
#include "src/objects/ledger/placement.h"
#include "src/services/s3/wiring/hosted_gateway.h"

namespace cairn::sim::fleet {
namespace {

using bucket::Records;
using objects::pb::DiskRecord;

constexpr base::MutationInfo kMutations[] = {
    {"objects-backup-holds-all", "a backup also holds what was written after it"},
    {"objects-balance-ignores-zones", "the balance moves a copy into the zone of another"},
    {"objects-balance-overshoots", "the balance makes the target the fuller disk"},
    {"objects-clone-outwaits-original", "a clone takes the place of a disk that is away"},
    {"objects-failed-move-counts", "a moved copy counts although its pull has failed"},
    {"objects-move-drops-first", "a move gives up the old copy before the new one is there"},
    {"objects-one-machine-counts-thrice",
     "copies on one machine still count once there are others"},
    {"objects-one-machine-one-copy", "the disks of the only machine keep one copy"},
    {"objects-saved-backup-ignored", "a backup holds nothing once it is saved"},
    {"objects-scrub-only-reads", "the scrub reads the blocks, but does not check them"},
};

constexpr size_t kDataNodes = 3;
// Two of them may have a failing disk, and three must still take copies.
constexpr size_t kLeastMachines = 5;

struct Settings {
  bucket::StoreSettings store;
  size_t zones;  // 0: each machine is one
  bool emptied_disk;
  bool one_machine;  // has all disks, until the data nodes come
  bool backup;
  bool clone;
};

Settings SettingsOf(const RunOptions& options) {
  Random random(options.seed ^ 0x6469736b);
  Settings settings{.store = bucket::StoreSettings::Draw(random),
                    .zones = OneOf<size_t>(random, {0, 2, 3}),
                    .emptied_disk = random.Chance(0.5),
                    .one_machine = random.Chance(0.25),
                    .backup = random.Chance(0.5),
                    .clone = random.Chance(0.5)};
  settings.store.seal_after = env::milliseconds(700);  // only released extents move
  return settings;
}

class DisksRun final : public bucket::StoreRun {
 public:
  DisksRun(const RunOptions& options, const Settings& settings)
      : StoreRun(options, settings.store,
                 {"cancelled drains", "checks", "clones", "copies on one machine", "damaged copies",
                  "disks taken out", "emptied disks", "failing disks", "moved copies", "objects",
                  "saved backups", "scrubs"}),
        settings_(settings),
        machines_(world_, 2 * settings.store.repair_after) {
    Extend({}, std::bind_front(&DisksRun::Serve, this));
  }

 private:
  std::string ZoneOf(size_t host) const {
    return settings_.zones == 0 ? "" : "z" + std::to_string(host % settings_.zones);
  }

  std::shared_ptr<void> Serve(size_t i, env::sim::Process& process, member::Host& host) {
    if (!process.alive()) return nullptr;
    objects::NodeOptions node = NodeOptionsOf(i);
    node.zone = ZoneOf(i);
    if (settings_.one_machine) {
      node.disks.clear();
      for (size_t n = 0; i == 0 && n <= options_.members; ++n) {
        node.disks.push_back("/disk" + std::to_string(n));
      }
    }
    node.manager.scrub_interval = env::seconds(3);
    node.manager.failing_faults = 3;
    s3::HostedGatewayOptions options;
    options.gateway.pin_after = settings_.store.trash_time / 2;
    std::shared_ptr<s3::HostedGateway> gateway =
        NewGateway(i, process, host, std::move(node), options);
    gateway->node().Start();
    env::Executor& loop = gateway->node().host().executor();
    loop.Post([this, &loop, weak = std::weak_ptr(gateway)] { Check(loop, weak, {}); });
    return gateway;
  }

  // Each member runs one `cairn objects check --delete-orphans` after another.
  void Check(env::Executor& loop, const std::weak_ptr<s3::HostedGateway>& gateway,
             diskspb::CheckRequest request) {
    if (gateway.expired()) return;
    request.set_begins(request.id() == 0);
    if (request.begins()) {
      request.set_id(loop.random().Next() | 1);
      request.set_quick(loop.random().Chance(0.5));
      request.set_delete_orphans(true);
    }
    objects::Checks* checks = gateway.lock()->node().checks();
    const auto report =
        checks != nullptr ? checks->Poll(request) : Status(StatusCode::kAborted, "");
    if (report.ok()) CheckFindings(*report);
    const bool ended = !report.ok() || report->ended();
    loop.Schedule(loop.Now() + (ended ? env::seconds(7) : env::milliseconds(300)),
                  [this, &loop, gateway, next = ended ? diskspb::CheckRequest() : request] {
                    Check(loop, gateway, next);
                  });
  }

  void CheckFindings(const diskspb::CheckReport& report) {
    counts_["checks"] += report.ended() ? 1 : 0;
    for (const diskspb::CheckReport::Object& object : report.harmed()) {
      if (object.harm() == object.UNREACHABLE) continue;
      if (object.harm() == object.LOST && reads_have_failed_) continue;
      violations_.Report("check", "it names a sound object: " + object.ShortDebugString());
    }
  }

  void AddMachine(std::string identity = "") {
    const size_t number = world_.hosts().size();
    objects::StandaloneOptions options{.zone = ZoneOf(number),
                                       .disks = {"/a", "/b"},
                                       .mounts_folder = "/data/mounts",
                                       .open_files = 4,
                                       .port = NodeOptionsOf(0).port,
                                       .loops = NodeOptionsOf(0).loops};
    options.token = tokens_.at(machines_.size());
    machines_.Add(world_.AddHost("m" + std::to_string(number)), std::move(options),
                  std::move(identity));
  }

  void SetUp() override {
    // The machines come after the clients. The last one is a clone.
    if (!AwaitStore() || !AwaitTokens(world_.hosts().size() + options_.clients, kDataNodes + 1))
      return;
    for (size_t n = 0; n < options_.clients; ++n) {
      std::optional<Keeper>& keeper = keepers_.emplace_back();
      env::sim::Host& host = world_.AddHost("c" + std::to_string(n));
      StartClient(host, keeper, [this, &keeper](env::sim::Process& process) {
        keeper.emplace(process, options_, violations_);
      });
    }
  }

  void UnderFaults() override {
    const env::Time half = world_.now() + options_.safety_phase / 2;
    UntilRecords(options_.safety_phase, [this, half](const Records& records) {
      Look(records);
      const bool alone = settings_.one_machine && world_.now() < half;
      alone ? CheckOneMachine(records) : Operate(records);
      if (settings_.backup) BackUp(records);
      if (options_.AnyFault()) Disturb(records);
      return false;
    });
  }

  void AfterFaults() override {
    if (BreakLink() && RestPhase() && MendLink() && ClonePhase()) ReadPhase();
  }

  void Look(const Records& records) {
    if (const std::string why = EarlyDrop(records); !why.empty()) violations_.Report("moves", why);
    counts_["moved copies"] = records.state.moved_copies();
    counts_["scrubs"] = records.state.scrub().pass();
    for (size_t i = 0; i < options_.members; ++i) {
      reads_have_failed_ |= cluster_.disk_trouble(i);
    }
    for (const objects::pb::NodeRecord& node : records.figures.nodes) {
      for (const DiskRecord& disk : node.disks()) {
        if (disk.drain() == DiskRecord::FAILING) counts_["failing disks"] = 1;
        if (!objects::IsDrained(disk) || disk.drain() != DiskRecord::ORDERED) continue;
        if (leaving_.erase(disk.id()) == 0) continue;
        // An empty disk takes its place.
        world_.hosts()[records.disks.at(disk.id()).member]->disk().Lose(disk.path());
        ++counts_["disks taken out"];
      }
    }
  }

  // A chain may leave out a disk that is away, but never two.
  void CheckOneMachine(const Records& records) {
    if (counts_["emptied disks"] > 0) return;
    for (const auto& [number, extent] : records.extents) {
      if (extent.references() == 0) continue;
      counts_["copies on one machine"] = 1;
      std::set<uint64_t> disks;
      for (const objects::pb::Copy& copy : extent.copies()) disks.insert(copy.disk());
      if (disks.size() < 2) violations_.Report("copies", fmt::format("extent {} has one", number));
    }
  }

  // The inspector checks that all which the backup may name stays.
  void BackUp(const Records& records) {
    objects::pb::LedgerCommand command;
    if (!records.state.holds().empty()) {
      if (records.state.holds(0).saving().empty()) return;
      command.set_saved(1);
    } else if (random_.Chance(0.1) && !std::exchange(backup_begun_, true)) {
      command.mutable_hold()->set_id(1);
      command.mutable_hold()->set_until_ms(INT64_MAX);
      command.mutable_hold()->set_backup(1);
    } else {
      return;
    }
    Propose(objects::EncodeCommand(command));
  }

  // The hold ends only when all later objects that were deleted have been purged.
  std::string EndBackup(const Records& records) {
    if (records.state.holds().empty()) return "";
    const objects::pb::BackupHold& hold = records.state.holds(0);
    for (const bucket::Named& reference : records.references) {
      if (hold.last_list() == 0 || reference.list <= hold.last_list()) continue;
      counts_["saved backups"] = 1;
      if (!records.owned.contains(reference)) return "a backup holds " + reference.ToString();
    }
    objects::pb::LedgerCommand command;
    command.mutable_hold()->set_id(hold.id());
    Propose(objects::EncodeCommand(command));
    return "a hold does not end";
  }

  void Operate(const Records& records) {
    if (machines_.size() < kDataNodes && (machines_.size() == 0 || random_.Chance(0.15))) {
      AddMachine();
    }
    if (!random_.Chance(0.15)) return;
    const uint64_t id =
        std::next(records.disks.begin(), static_cast<int>(random_.Below(records.disks.size())))
            ->first;
    if (!regretted_.empty()) {
      ++counts_["cancelled drains"];
      return Drain(regretted_.extract(regretted_.begin()).value(), DiskRecord::NONE);
    }
    if (ordered_.contains(id)) return;
    // A command may be applied late, so a disk that was ordered out once never counts again.
    std::set<size_t> staying;
    for (const auto& [other, disk] : records.disks) {
      if (other != id && !ordered_.contains(other)) staying.insert(disk.member);
    }
    if (staying.size() < kLeastMachines) return;
    ordered_.insert(id);
    (random_.Chance(0.6) ? leaving_ : regretted_).insert(id);
    Drain(id, DiskRecord::ORDERED);
  }

  void Drain(uint64_t disk, DiskRecord::Drain drain) {
    objects::pb::LedgerCommand command;
    command.mutable_drain()->add_disks(disk);
    command.mutable_drain()->set_drain(drain);
    Propose(objects::EncodeCommand(command));
  }

  void Disturb(const Records& records) {
    if (random_.Chance(0.3)) inspector_.DamageBlock(records, random_);
    if (random_.Chance(0.1) && machines_.size() > 0) machines_.Crash(random_);
    if (settings_.emptied_disk && random_.Chance(0.05)) inspector_.EmptyDisk(records, random_);
  }

  bool AwaitKeepers() {
    const auto idle = [this](const Records&) {
      return std::ranges::all_of(keepers_, [](const auto& keeper) { return keeper->idle(); });
    };
    return UntilRecords(patience(), idle) ||
           Stalls("liveness", "without faults, a client does not end");
  }

  // No client reads now, so the scrub and the checks must find all damage.
  bool RestPhase() {
    machines_.Heal();
    for (std::optional<Keeper>& keeper : keepers_) keeper->Stop();
    if (!AwaitKeepers()) return false;
    std::string why = "no member has all records";
    uint64_t moved = 0;
    env::Time last_move = world_.now();
    const auto rests = [&](const Records& records) {
      Look(records);
      if (std::exchange(moved, records.state.moved_copies()) != moved) last_move = world_.now();
      if (settings_.one_machine && machines_.size() < kDataNodes) AddMachine();
      why = EndBackup(records);
      if (why.empty()) why = inspector_.Unfinished(records);
      if (why.empty()) why = inspector_.Unrepaired(records);
      if (why.empty()) why = Misplaced(records);
      if (why.empty() && world_.now() - last_move < env::seconds(1)) why = "copies keep moving";
      return why.empty();
    };
    return UntilRecords(patience(), rests) || Stalls("rest", why);
  }

  // Starts a machine with the clone of a data node's disk. Returns that disk, or 0.
  uint64_t AddClone(const Records& records) {
    for (const auto& [id, disk] : records.disks) {
      const objects::FoundDisk found = objects::FindDisk(records.figures.nodes, id);
      if (!found.node->standalone() || !found.surveyed()) continue;
      std::string identity(world_.hosts()[disk.member]->disk().Peek(disk.path + "/identity"));
      WireReader reader(identity);
      reader.Bytes(12);                  // the magic and the version
      if (reader.U64() != id) continue;  // it has just been emptied
      AddMachine(std::move(identity));
      return id;
    }
    return 0;
  }

  // The clone must be noticed, and is still refused when the original's machine has crashed.
  bool ClonePhase() {
    if (!settings_.clone) return true;
    uint64_t id = 0;
    size_t host = 0;
    env::Time end = env::Time::Never();
    const auto outlasts = [&](const Records& records) {
      if (id == 0) {
        id = AddClone(records);
        if (id == 0) return true;
        host = records.disks.at(id).member;
      }
      if (!records.disks.contains(id)) return true;  // it was lost for long, and had no copies
      if (records.disks.at(id).member != host) violations_.Report("clones", "it took the disk");
      const auto& twins = objects::FindDisk(records.figures.nodes, id).disk->twins();
      if (end == env::Time::Never() && !twins.empty() && twins[0].proven()) {
        world_.hosts()[host]->Kill(env::sim::CrashKind::kProcess);
        end = world_.now() + env::seconds(3);
        ++counts_["clones"];
      }
      return world_.now() > end;
    };
    return UntilRecords(patience(), outlasts) || Stalls("clones", "it is not noticed");
  }

  void ReadPhase() {
    for (size_t n = 0; n < keepers_.size(); ++n) {
      Keeper& keeper = *keepers_[n];
      counts_["objects"] += keeper.kept();
      world_.hosts()[cluster_.size() + n]->process()->Post([&keeper] { keeper.ReadAll(); });
    }
    AwaitKeepers();
  }

  const Settings settings_;
  Machines machines_;
  std::deque<std::optional<Keeper>> keepers_;
  // Disks that were ordered to drain. Each is then either taken out, or may be used again.
  std::set<uint64_t> ordered_, leaving_, regretted_;
  bool backup_begun_ = false;
  bool reads_have_failed_ = false;  // so a block may seem to be lost
};

void Adapt(RunOptions* o) {
  Random random(o->seed ^ 0x6469736b73);
  o->clients = 3;
  bucket::AdaptToStore(o, random);
  // The data nodes have faults of their own, and a move needs a few calm moments.
  o->fault_gap_max *= 2;
}

std::string Describe(const RunOptions& options) {
  const Settings s = SettingsOf(options);
  return fmt::format(
      "{} zones, repair after {} ms{}{}{}{}", s.zones, s.store.repair_after / env::milliseconds(1),
      s.emptied_disk ? ", an emptied disk" : "", s.one_machine ? ", one machine at first" : "",
      s.backup ? ", a backup" : "", s.clone ? ", a clone" : "");
}

RunResult RunSeed(const RunOptions& options, bool log) {
  return DisksRun(options, SettingsOf(options)).Go(log);
}

constexpr Workload kWorkload{.name = "disks",
                             .help = "data nodes, drains, balance, zones, scrubs and checks",
                             .adapt = Adapt,
                             .describe = Describe,
                             .run = RunSeed,
                             .runs_for_coverage = 20,
                             .mutations = kMutations};
const bool kAdded = AddWorkload(kWorkload);

}  // namespace
}  // namespace cairn::sim::fleet
