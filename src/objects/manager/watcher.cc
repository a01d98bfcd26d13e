#include "src/objects/manager/watcher.h"

#include <absl/algorithm/container.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "src/base/log.h"
#include "src/objects/ledger/ledger.h"

namespace cairn::objects {
namespace {

constexpr size_t kDamageChecked = 256, kDamageProposed = 16;  // for each disk and report

constexpr size_t kDisksForEachFailing = 10;

// Returns whether the change is worth an entry in the log.
bool TakeSpace(const DiskReport& report, pb::DiskRecord* disk) {
  // A disk takes no new extents shortly before it refuses appends, and only well after that again.
  const uint64_t least = std::clamp<uint64_t>(report.total_bytes / 32, 8 << 20, 64 << 20);
  const bool full = report.free_bytes < (disk->full() ? least + least / 2 : least);
  const auto differs = [&](uint64_t a, uint64_t b) {
    return std::max(a, b) - std::min(a, b) > report.total_bytes / 64;
  };
  const bool matters = full != disk->full() || differs(report.free_bytes, disk->free_bytes()) ||
                       differs(report.total_bytes, disk->total_bytes());
  disk->set_full(full);
  disk->set_total_bytes(report.total_bytes);
  disk->set_free_bytes(report.free_bytes);
  return matters;
}

void LogDisk(const pb::NodeRecord& node, const pb::DiskRecord& disk) {
  const bool well = disk.state() == pb::DiskRecord::UP && !disk.full();
  log::Write(well ? log::Level::kInfo : log::Level::kWarn, "a disk for objects has a new state",
             {{"node", node.name()},
              {"path", disk.path()},
              {"state", pb::DiskRecord::State_Name(disk.state())},
              {"full", disk.full()}});
}

}  // namespace

DiskWatcher::DiskWatcher(ManagerContext& context, background::Runner& runner)
    : context_(context),
      runner_(runner),
      began_(context.now()),
      review_(runner, "review disks", "", [this](background::Job&) { return Review(); }) {}

void DiskWatcher::FollowNodes() {
  const NodeRecords& nodes = context_.nodes();
  const auto is_away = [&](const auto& disk) { return !FindDisk(nodes, disk.first).up(); };
  std::erase_if(heard_, is_away);
  std::erase_if(errors_, is_away);
  std::map<std::string, background::Job> wanted;
  for (const pb::NodeRecord& node : nodes) {
    if (auto known = watches_.extract(node.name())) {
      wanted.insert(std::move(known));
    } else {
      wanted.try_emplace(node.name(), runner_, "watch the disks of " + node.name(), "",
                         std::bind_front(&DiskWatcher::Watch, this, node.name()));
    }
  }
  watches_ = std::move(wanted);
}

env::Routine<Status> DiskWatcher::Watch(const std::string& name, background::Job& job) {
  job.PauseFor({});  // a backoff would count as the node's silence
  const auto node = std::ranges::find(context_.nodes(), name, &pb::NodeRecord::name);
  if (node == context_.nodes().end()) co_return OkStatus();
  const env::Future<Result<NodeReport>> answer;
  context_.parts.nodes.Report(env::Address{node->address()}, answer.Setter());
  const Result<NodeReport> report = co_await answer;
  const std::vector<pb::LedgerCommand> commands =
      CommandsFor(name, report.ok() ? *report : NodeReport());
  for (const pb::LedgerCommand& command : commands) {
    const Status recorded = co_await context_.Propose(command);
    if (!recorded.ok()) co_return recorded;  // the next report brings the rest again
  }
  co_return OkStatus();
}

env::Routine<Status> DiskWatcher::Review() {
  pb::LedgerCommand command;
  // Members without disks never say so.
  if (context_.state().awaits_machines() &&
      context_.now() - began_ >= context_.options.away_after) {
    command.set_end_awaiting(true);
  } else if (const uint64_t disk = FindFailing(); disk != 0) {
    const FoundDisk found = FindDisk(context_.nodes(), disk);
    log::Warn("a disk for objects keeps failing, so it is drained",
              {{"node", found.node->name()}, {"path", found.disk->path()}});
    command.mutable_drain()->add_disks(disk);
    command.mutable_drain()->set_drain(pb::DiskRecord::FAILING);
  } else {
    co_return OkStatus();
  }
  co_return co_await context_.Propose(command);
}

// If many disks fail at once, the cause is elsewhere, and the others could not take their copies.
uint64_t DiskWatcher::FindFailing() const {
  const pb::DiskRecord* worst = nullptr;
  size_t disks = 0, failing = 0;
  for (const pb::NodeRecord& node : context_.nodes()) {
    for (const pb::DiskRecord& disk : node.disks()) {
      if (disk.state() != pb::DiskRecord::UP && disk.state() != pb::DiskRecord::AWAY) continue;
      ++disks;
      failing += disk.drain() == pb::DiskRecord::FAILING ? 1 : 0;
      if (disk.drain() != pb::DiskRecord::NONE) continue;
      if (worst == nullptr || disk.faults() > worst->faults()) worst = &disk;
    }
  }
  const bool fails = worst != nullptr && worst->faults() >= context_.options.failing_faults;
  return fails && failing * kDisksForEachFailing < disks ? worst->id() : 0;
}

bool DiskWatcher::HasNewErrors(const DiskReport& report) {
  uint64_t& known = errors_.try_emplace(report.disk.value, report.errors).first->second;
  return std::exchange(known, report.errors) < report.errors;
}

// A disk is judged only when a question has ended, so a pause of this member is nobody's silence.
std::vector<pb::LedgerCommand> DiskWatcher::CommandsFor(const std::string& name,
                                                        const NodeReport& report) {
  std::vector<pb::LedgerCommand> commands;
  pb::LedgerCommand update;
  for (const pb::NodeRecord& node : context_.nodes()) {
    if (node.name() != name) continue;
    for (const pb::DiskRecord& known : node.disks()) {
      const auto found = absl::c_find_if(
          report.disks, [&](const DiskReport& disk) { return disk.disk.value == known.id(); });
      const bool served = found != report.disks.end();
      const DiskReport* working = served && !found->stalled ? &*found : nullptr;
      pb::DiskRecord disk = known;
      disk.set_state(Judge(node, known, working));
      const bool hangs =
          known.state() == pb::DiskRecord::UP && disk.state() == pb::DiskRecord::AWAY;
      if (served && (HasNewErrors(*found) || hangs)) {
        update.mutable_update_disks()->add_faulty(known.id());
      }
      const bool moved = working != nullptr && TakeSpace(*working, &disk);
      if (working != nullptr) NoteDamage(*working, &commands);
      if (disk.state() != known.state() || disk.full() != known.full()) LogDisk(node, disk);
      if (disk.state() != known.state() || moved)
        *update.mutable_update_disks()->add_disks() = disk;
    }
  }
  if (update.has_update_disks()) commands.insert(commands.begin(), std::move(update));
  return commands;
}

pb::DiskRecord::State DiskWatcher::Judge(const pb::NodeRecord& node, const pb::DiskRecord& disk,
                                         const DiskReport* report) {
  const pb::DiskRecord::State state = disk.state();
  if (state == pb::DiskRecord::REMOVED) return state;
  if (report != nullptr) {
    heard_[disk.id()] = context_.now();
    return pb::DiskRecord::UP;
  }
  const env::Time since = context_.TurnBegan(disk);
  if (state == pb::DiskRecord::UP) {
    const env::Duration silence = context_.now() - std::max({began_, since, heard_[disk.id()]});
    // Another process waits for the disk, which has probably moved there.
    const bool claimed =
        !absl::c_all_of(disk.twins(), [](const auto& twin) { return twin.proven(); });
    return claimed || silence >= context_.options.away_after ? pb::DiskRecord::AWAY : state;
  }
  if (state == pb::DiskRecord::AWAY) {
    return context_.now() - since >= context_.options.repair_after ? pb::DiskRecord::LOST : state;
  }
  // A machine's last disk stays, or the store would be content with fewer copies.
  const bool has_another = absl::c_any_of(node.disks(), [](const pb::DiskRecord& other) {
    return other.state() == pb::DiskRecord::UP && other.drain() != pb::DiskRecord::ORDERED;
  });
  const bool replaced = has_another && disk.surveyed() == disk.turn() &&
                        MissingCopies(context_.state(), context_.nodes()) == 0;
  const bool departed = !node.standalone() && !context_.parts.is_member(node.name());
  return replaced || departed ? pb::DiskRecord::REMOVED : state;
}

void DiskWatcher::NoteDamage(const DiskReport& report,
                             std::vector<pb::LedgerCommand>* commands) const {
  if (report.damaged.empty()) return;
  const size_t enough = commands->size() + kDamageProposed;
  const size_t first = context_.parts.executor.random().Below(report.damaged.size());
  const size_t count = std::min(report.damaged.size(), kDamageChecked);
  for (size_t i = 0; i < count && commands->size() < enough; ++i) {
    const CopyId& id = report.damaged[(first + i) % report.damaged.size()];
    const auto counts = [&](const pb::Copy& copy) {
      return copy.disk() == report.disk.value && copy.generation() == id.generation &&
             copy.state() == pb::Copy::GOOD;
    };
    const std::optional<pb::ExtentRecord> extent = context_.FindExtent(id.extent.number);
    if (!extent || extent->random() != id.extent.random) continue;
    if (absl::c_none_of(extent->copies(), counts)) continue;
    commands->push_back(DamageCommand(id, report.disk));
  }
}

}  // namespace cairn::objects
