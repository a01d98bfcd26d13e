#include "src/objects/ledger/node_table.h"

#include <absl/algorithm/container.h>

#include <algorithm>

namespace cairn::objects {
namespace {

void SetSpace(const pb::DiskRecord& from, pb::DiskRecord* disk) {
  disk->set_full(from.full());
  disk->set_total_bytes(from.total_bytes());
  disk->set_free_bytes(from.free_bytes());
}

}  // namespace

pb::DiskRecord* NodeTable::Change(uint64_t disk) {
  for (pb::NodeRecord& node : nodes_) {
    for (pb::DiskRecord& record : *node.mutable_disks()) {
      if (record.id() != disk) continue;
      changed_.insert(node.name());
      return &record;
    }
  }
  return nullptr;
}

void NodeTable::SetState(pb::DiskRecord::State state, pb::DiskRecord* disk) {
  // The copies on a lost disk are away too, so that step needs no survey.
  const auto coarse = [](pb::DiskRecord::State of) {
    return of == pb::DiskRecord::LOST ? pb::DiskRecord::AWAY : of;
  };
  if (coarse(state) != coarse(disk->state())) disk->set_turn(txn_.NextId());
  disk->set_state(state);
}

pb::DiskRecord NodeTable::Take(uint64_t disk) {
  pb::DiskRecord taken;
  taken.set_id(disk);
  for (pb::NodeRecord& node : nodes_) {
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
  auto node = absl::c_find_if(nodes_, [&](const auto& n) { return n.name() >= started.name(); });
  if (node == nodes_.end() || node->name() != started.name()) node = nodes_.emplace(node);
  node->set_name(started.name());
  node->set_zone(started.zone().empty() ? started.name() : started.zone());
  node->set_address(started.address());
  changed_.insert(started.name());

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
    pb::DiskRecord disk = Take(now.id());
    disk.set_path(now.path());
    disk.set_state(pb::DiskRecord::UP);
    disk.set_turn(txn_.NextId());
    SetSpace(now, &disk);
    *node->add_disks() = std::move(disk);
  }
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
}

void NodeTable::Save() {
  if (changed_.empty()) return;
  for (pb::NodeRecord& node : nodes_) {
    if (!changed_.contains(node.name())) continue;
    auto& disks = *node.mutable_disks();
    const auto gone = [](const pb::DiskRecord& disk) {
      return disk.state() == pb::DiskRecord::REMOVED && disk.copies() == 0;
    };
    disks.erase(std::remove_if(disks.begin(), disks.end(), gone), disks.end());
    const std::string key = std::string(kLedgerNodePrefix) + node.name();
    if (disks.empty()) {
      txn_.raw().EraseSystem(key);
    } else {
      txn_.raw().SetSystem(key, node.SerializeAsString());
    }
  }
  std::erase_if(nodes_, [](const pb::NodeRecord& node) { return node.disks().empty(); });
  changed_.clear();
}

}  // namespace cairn::objects
