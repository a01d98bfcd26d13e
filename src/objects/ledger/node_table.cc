#include "src/objects/ledger/node_table.h"

#include <absl/algorithm/container.h>

#include <algorithm>

#include "src/base/mutation.h"
#include "src/objects/ledger/absence.h"
#include "src/objects/ledger/old_formats.h"

namespace cairn::objects {
namespace {

using Twin = pb::DiskRecord::Twin;

constexpr int kMaxTwins = 8;  // of a disk

// A data node may start at another port. A clone may also have the name of its original.
bool IsOfNode(const Twin& twin, const pb::NodeRecord& holder, const pb::NodeRecord& started) {
  return twin.node() == started.name() &&
         (holder.name() != started.name() || twin.address() == started.address());
}

template <class Predicate>
void EraseTwins(pb::DiskRecord* disk, Predicate erased) {
  auto& twins = *disk->mutable_twins();
  twins.erase(std::remove_if(twins.begin(), twins.end(), erased), twins.end());
}

void SetSpace(const pb::DiskRecord& from, pb::DiskRecord* disk) {
  disk->set_full(from.full());
  disk->set_total_bytes(from.total_bytes());
  disk->set_free_bytes(from.free_bytes());
}

// Whether `started` is another machine than the one that works under its name. Members' names are
// unique already.
bool IsNamesake(const pb::NodeRecord& known, const pb::NodeRecord& started) {
  if (!known.standalone() && !started.standalone()) return false;
  bool works = false;
  for (const pb::DiskRecord& disk : known.disks()) {
    const auto same = [&](const pb::DiskRecord& other) { return other.id() == disk.id(); };
    if (absl::c_any_of(started.disks(), same)) return false;
    works |= disk.state() == pb::DiskRecord::UP;
  }
  // A member must be able to start, and keeps its name while it is away.
  return started.standalone() &&
         (!known.standalone() || (works && known.address() != started.address()));
}

}  // namespace

std::string TwinAdvice(FoundDisk holder) {
  const std::string &node = holder.node->name(), &path = holder.disk->path();
  return "it has the identity of " + path + " of " + node +
         ", so one is a clone of the other; give the clone's machine a new folder, or stop it and "
         "run `cairn disk "
         "drain " +
         node + " " + path + " --cancel`";
}

NodeTable::NodeTable(LedgerTxn& txn, NodeRecords nodes)
    : txn_(txn),
      shared_(std::make_shared<NodeRecords>(std::move(nodes))),
      one_machine_left_(HasOneMachineLeft(nodes_)) {}

pb::DiskRecord* NodeTable::Change(uint64_t disk) {
  pb::DiskRecord* record = nodes_.Change(disk);
  if (record != nullptr) changed_.insert(FindDisk(nodes_, disk).node->name());
  return record;
}

void NodeTable::SurveyAgain(pb::DiskRecord* disk) {
  if (!disk->tallies().empty()) disk->set_turn(txn_.NextId());
}

void NodeTable::SetState(pb::DiskRecord::State state, pb::DiskRecord* disk) {
  if (IsAwaited(*disk) && state == pb::DiskRecord::LOST) SurveyAgain(disk);
  // Otherwise the records have the copies on a lost disk as away already.
  const auto coarse = [](pb::DiskRecord::State of) {
    return of == pb::DiskRecord::LOST ? pb::DiskRecord::AWAY : of;
  };
  if (coarse(state) != coarse(disk->state())) disk->set_turn(txn_.NextId());
  disk->set_state(state);
  if (state != pb::DiskRecord::UP) EraseTwins(disk, [](const Twin& t) { return !t.proven(); });
}

// A disk that has moved is silent at its old place. A clone's original goes on answering there.
Status NodeTable::RefuseTwins(const pb::NodeRecord& started) {
  Status refusal;
  for (const pb::DiskRecord& claimed : started.disks()) {
    const FoundDisk holder = FindDisk(nodes_, claimed.id());
    if (holder.disk == nullptr || holder.disk->state() == pb::DiskRecord::REMOVED) continue;
    // Members' names are unique.
    const bool same_member = holder.node->name() == started.name() && !started.standalone();
    if (same_member || holder.node->address() == started.address()) continue;
    const bool known = absl::c_any_of(holder.disk->twins(), [&](const Twin& twin) {
      return IsOfNode(twin, *holder.node, started);
    });
    if (!holder.up() && (!known || MUTATION("objects-clone-outwaits-original"))) continue;
    if (!known) NoteTwin(started, claimed);
    refusal = {StatusCode::kFailedPrecondition, Reason::kOther,
               claimed.path() + ": " + TwinAdvice(holder)};
  }
  return refusal;
}

// The survey of the new turn shows whether the disk is still at its old place.
void NodeTable::NoteTwin(const pb::NodeRecord& started, const pb::DiskRecord& claimed) {
  pb::DiskRecord& disk = *Change(claimed.id());
  if (disk.twins_size() == kMaxTwins) disk.mutable_twins()->erase(disk.twins().begin());
  Twin& twin = *disk.add_twins();
  twin.set_node(started.name());
  twin.set_address(started.address());
  twin.set_path(claimed.path());
  twin.set_standalone(started.standalone());
  disk.set_turn(txn_.NextId());
}

void NodeTable::EndSurvey(uint64_t id) {
  pb::DiskRecord& disk = *Change(id);
  disk.set_surveyed(disk.turn());
  for (Twin& twin : *disk.mutable_twins()) twin.set_proven(true);
}

pb::DiskRecord NodeTable::Take(uint64_t disk, std::vector<pb::NodeRecord>* nodes) {
  pb::DiskRecord taken;
  taken.set_id(disk);
  for (pb::NodeRecord& node : *nodes) {
    auto& disks = *node.mutable_disks();
    const auto found = absl::c_find_if(disks, [&](const auto& d) { return d.id() == disk; });
    if (found == disks.end()) continue;
    taken = *found;
    disks.erase(found);
    changed_.insert(node.name());
  }
  return taken;
}

Status NodeTable::Register(const pb::NodeRecord& started) {
  if (started.name().empty() || started.address().empty() ||
      absl::c_any_of(started.disks(), [](const auto& disk) { return disk.id() == 0; })) {
    return {StatusCode::kInvalidArgument, Reason::kOther,
            "a node needs a name and an address, and each of its disks an id"};
  }
  if (!PredatesFormat5(txn_.state())) {
    if (Status s = RefuseTwins(started); !s.ok()) return s;
  }
  std::vector<pb::NodeRecord> nodes = Unshare();
  auto node = absl::c_find_if(nodes, [&](const auto& n) { return n.name() >= started.name(); });
  if (node == nodes.end() || node->name() != started.name()) {
    node = nodes.emplace(node);
  } else if (IsNamesake(*node, started)) {
    return {StatusCode::kAlreadyExists, Reason::kOther,
            "the machine at " + node->address() + " has the name " + node->name()};
  }
  node->set_name(started.name());
  node->set_zone(started.zone().empty() ? started.name() : started.zone());
  node->set_address(started.address());
  node->set_standalone(started.standalone());
  *node->mutable_unusable() = started.unusable();
  node->set_disk_copies(started.disk_copies());
  node->set_shares_machines(txn_.state().shares_machines());
  changed_.insert(started.name());

  // It claims no disk of another any more.
  for (pb::NodeRecord& holder : nodes) {
    for (pb::DiskRecord& disk : *holder.mutable_disks()) {
      if (disk.twins().empty()) continue;
      EraseTwins(&disk, [&](const Twin& twin) { return IsOfNode(twin, holder, started); });
      changed_.insert(holder.name());
    }
  }
  for (pb::DiskRecord& old : *node->mutable_disks()) {
    const bool replaced = absl::c_any_of(
        started.disks(), [&](const pb::DiskRecord& disk) { return disk.path() == old.path(); });
    if (replaced) {
      SetState(pb::DiskRecord::REMOVED, &old);
    } else if (old.state() == pb::DiskRecord::UP) {
      SetState(pb::DiskRecord::AWAY, &old);
    }
  }
  // This brings back those that are still there, in a new turn: files may have gone meanwhile.
  for (const pb::DiskRecord& now : started.disks()) {
    pb::DiskRecord disk = Take(now.id(), &nodes);
    disk.set_path(now.path());
    disk.set_state(pb::DiskRecord::UP);
    disk.set_turn(txn_.NextId());
    SetSpace(now, &disk);
    *node->add_disks() = std::move(disk);
  }
  nodes_ = NodeRecords(std::move(nodes));
  return OkStatus();
}

void NodeTable::Update(const pb::LedgerCommand::UpdateDisks& update) {
  for (const pb::DiskRecord& now : update.disks()) {
    const pb::DiskRecord* known = FindDisk(nodes_, now.id()).disk;
    if (known == nullptr || known->turn() != now.turn()) continue;
    pb::DiskRecord* disk = Change(now.id());
    SetState(now.state(), disk);
    SetSpace(now, disk);
  }
  for (const uint64_t disk : update.faulty()) AddFault(disk);
}

void NodeTable::Drain(const pb::LedgerCommand::Drain& drain) {
  if (!pb::DiskRecord::Drain_IsValid(drain.drain())) return;
  for (const uint64_t id : drain.disks()) {
    pb::DiskRecord* disk = Change(id);
    if (disk == nullptr) continue;
    if (drain.drain() == pb::DiskRecord::NONE) {
      disk->set_faults(0);
      disk->clear_twins();
    }
    if (IsAwaited(*disk) && drain.drain() != pb::DiskRecord::NONE) SurveyAgain(disk);
    if (drain.drain() != pb::DiskRecord::FAILING || disk->drain() == pb::DiskRecord::NONE) {
      disk->set_drain(drain.drain());
    }
  }
}

void NodeTable::AddFault(uint64_t disk) {
  if (pb::DiskRecord* record = Change(disk)) record->set_faults(record->faults() + 1);
}

// The surveys of the new turns record the spread of the extents that exist.
void NodeTable::ShareMachines() {
  if (txn_.state().shares_machines()) return;
  txn_.ChangeState().set_shares_machines(true);
  std::vector<pb::NodeRecord> nodes = Unshare();
  for (pb::NodeRecord& node : nodes) {
    node.set_shares_machines(true);
    changed_.insert(node.name());
    const bool shares_zone =
        node.disks_size() > 1 || std::ranges::count(nodes, node.zone(), &pb::NodeRecord::zone) > 1;
    for (pb::DiskRecord& disk : *node.mutable_disks()) {
      if (shares_zone && disk.state() == pb::DiskRecord::UP && disk.copies() > 0)
        disk.set_turn(txn_.NextId());
    }
  }
  nodes_ = NodeRecords(std::move(nodes));
}

void NodeTable::HalveFaults() {
  const NodeRecords before = nodes_;
  for (const pb::NodeRecord& node : before) {
    for (const pb::DiskRecord& disk : node.disks()) {
      if (disk.faults() > 0 && disk.drain() == pb::DiskRecord::NONE)
        Change(disk.id())->set_faults(disk.faults() / 2);
    }
  }
}

void NodeTable::MarkOldDisks(uint64_t cluster) {
  if (txn_.state().old_disks_marked_by() == cluster) return;
  pb::LedgerState& state = txn_.ChangeState();
  state.set_old_disks_marked_by(cluster);
  state.set_old_extents_end(state.last_id() + 1);
  const NodeRecords before = nodes_;
  for (const pb::NodeRecord& node : before) {
    for (const pb::DiskRecord& disk : node.disks()) {
      if (disk.copies() > 0) Change(disk.id())->set_unread_from(kWhollyUnread);
    }
  }
}

void NodeTable::NoteOldDiskRead(const pb::LedgerCommand::OldDiskRead& read) {
  const pb::DiskRecord* disk = FindDisk(nodes_, read.disk()).disk;
  if (disk == nullptr || disk->turn() != read.turn() || disk->unread_from() != read.from()) return;
  Change(read.disk())->set_unread_from(read.next());
}

void NodeTable::Save() {
  if (changed_.empty()) return;
  // The last copies that had to wait can be doubled now.
  if (std::exchange(one_machine_left_, HasOneMachineLeft(nodes_)) && !one_machine_left_) {
    const NodeRecords before = nodes_;
    for (const pb::NodeRecord& node : before) {
      for (const pb::DiskRecord& disk : node.disks()) {
        if (IsAwaited(disk)) SurveyAgain(Change(disk.id()));
      }
    }
  }
  const auto gone = [](const pb::DiskRecord& disk) {
    return disk.state() == pb::DiskRecord::REMOVED && disk.copies() == 0;
  };
  const auto shrinks = [&](const pb::NodeRecord& node) {
    return changed_.contains(node.name()) &&
           (node.disks().empty() || absl::c_any_of(node.disks(), gone));
  };
  if (absl::c_any_of(nodes_, shrinks)) {
    std::vector<pb::NodeRecord> nodes = Unshare();
    for (pb::NodeRecord& node : nodes) {
      auto& disks = *node.mutable_disks();
      disks.erase(std::remove_if(disks.begin(), disks.end(), gone), disks.end());
      if (disks.empty()) txn_.raw().EraseSystem(std::string(kLedgerNodePrefix) + node.name());
    }
    std::erase_if(nodes, [](const pb::NodeRecord& node) { return node.disks().empty(); });
    nodes_ = NodeRecords(std::move(nodes));
  }
  for (const pb::NodeRecord& node : nodes_) {
    if (changed_.contains(node.name()))
      txn_.raw().SetSystem(std::string(kLedgerNodePrefix) + node.name(), node.SerializeAsString());
  }
  changed_.clear();
}

}  // namespace cairn::objects
