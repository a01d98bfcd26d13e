#include "src/objects/ledger/losses.h"

#include <absl/algorithm/container.h>

#include <algorithm>
#include <string>

#include "src/base/proto.h"
#include "src/objects/ledger/absence.h"
#include "src/objects/ledger/records.h"
#include "src/objects/ledger/stripes.h"

namespace cairn::objects {
namespace {

// Restored records may be older than a stripe. They learn of a fragment only when its disk is up.
bool MayHaveUnseenFragments(const mvcc::Store& store, const pb::ExtentRecord& extent,
                            const NodeRecords& nodes) {
  const auto has_silent_disk = [](const pb::NodeRecord& node) {
    return absl::c_any_of(node.disks(), [](const pb::DiskRecord& disk) {
      return disk.state() == pb::DiskRecord::AWAY || disk.state() == pb::DiskRecord::LOST;
    });
  };
  const auto is_fragment = [](const pb::Copy& copy) { return IsFragment(copy.generation()); };
  return absl::c_any_of(nodes, has_silent_disk) &&
         (absl::c_any_of(extent.copies(), is_fragment) ||
          ChooseScheme(ReadLedgerState(store).coding(), nodes).coded());
}

}  // namespace

bool MayHaveLosses(const mvcc::Store& store) {
  const std::string state = store.System(kLedgerStateRecord).value_or("");
  for (ProtoReader reader(state); reader.Next();) {
    if (reader.key() == ProtoKey(pb::LedgerState::kExtentsFieldNumber, ProtoType::kBytes))
      return !reader.bytes().starts_with('\0');
  }
  return false;
}

bool MayStillAppear(const pb::ExtentRecord& extent, const NodeRecords& nodes) {
  for (const pb::NodeRecord& node : nodes) {
    for (const pb::DiskRecord& disk : node.disks()) {
      if (disk.state() == pb::DiskRecord::UP && disk.surveyed() != disk.turn()) return true;
      const auto is_there = [&](const pb::Copy& copy) { return copy.disk() == disk.id(); };
      if (disk.state() == pb::DiskRecord::AWAY && absl::c_any_of(ReadableCopies(extent), is_there))
        return true;
    }
  }
  return false;
}

uint64_t BytesIn(const Slice& slice, std::span<const BlockRange> blocks) {
  uint64_t bytes = 0;
  for (const BlockRange range : blocks) {
    const uint32_t begin = std::max(slice.offset, range.begin * kBlockDataBytes);
    const uint32_t end = std::min(slice.offset + slice.length, range.end * kBlockDataBytes);
    if (begin < end) bytes += end - begin;
  }
  return bytes;
}

Status Losses::Load(ExtentId id) {
  pb::ExtentRecord extent;
  const Result<bool> found = ReadRecord(store_, LedgerKey::Extent(id.number), &extent);
  if (!found.ok()) return found.status();
  loaded_ = id;
  absent_.clear();
  NoteAbsences(nodes_, &extent);
  if (!*found || extent.random() != id.random || IsDead(extent) || GoodCopies(extent) > 0)
    return OkStatus();
  may_appear_ = MayStillAppear(extent, nodes_);
  on_lost_disk_ = MayHaveUnseenFragments(store_, extent, nodes_);
  for (const pb::Copy& copy : ReadableCopies(extent)) {
    const FoundDisk at = FindDisk(nodes_, copy.disk());
    on_lost_disk_ |= at.disk != nullptr && at.disk->state() == pb::DiskRecord::LOST;
  }
  for (int i = 0; i + 1 < extent.lost_size(); i += 2)
    absent_.push_back({extent.lost(i), extent.lost(i + 1)});
  for (const BlockRange range : BlocksWithout(BlocksOutOfReach(extent, nodes_), absent_))
    absent_.push_back(range);
  return OkStatus();
}

Status Losses::Add(const Slice& slice, Loss* to) {
  if (Status s = slice.extent == loaded_ ? OkStatus() : Load(slice.extent); !s.ok()) return s;
  const uint64_t bytes = BytesIn(slice, absent_);
  (may_appear_ ? to->away_bytes : to->lost_bytes) += bytes;
  if (!may_appear_ && !on_lost_disk_) to->gone_bytes += bytes;
  return OkStatus();
}

Result<Loss> Losses::Of(const pb::SliceList& list, ListRange range) {
  const Result<std::vector<Slice>> slices = ReadSlices(store_, list, range, kJudgedSlices);
  if (!slices.ok()) return slices.status();
  Loss loss;
  for (const Slice& slice : *slices) {
    if (Status s = Add(slice, &loss); !s.ok()) return s;
  }
  return loss;
}

}  // namespace cairn::objects
