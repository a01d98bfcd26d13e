#include "src/objects/manager/desk.h"

#include <algorithm>
#include <string>

#include "src/objects/ledger/ledger.h"

namespace cairn::objects {
namespace {

// The trash is purged at most this fraction of its time late.
constexpr int kTrashSamples = 64;
// A piece takes about a quarter of the pause.
constexpr size_t kKeysInAPiece = 256;
constexpr env::Duration kPauseBetweenPieces = env::milliseconds(1);
constexpr int kRestPerPass = 4;
constexpr env::Duration kMaxRest = env::seconds(15);

}  // namespace

void ManagerDesk::Refresh() {
  state_ = ReadLedgerState(parts.store);
  nodes_ = ReadNodes(parts.store);
}

void ManagerDesk::Observe() {
  Refresh();
  std::map<uint64_t, Seen> turns;
  for (const pb::NodeRecord& node : nodes_) {
    for (const pb::DiskRecord& disk : node.disks()) {
      turns[disk.id()] = {disk.turn(), TurnBegan(disk)};
    }
  }
  turns_ = std::move(turns);

  const bool due = trash_ends_.empty()
                       ? state_.trash_end() > ripe_trash_end_
                       : state_.trash_end() > trash_ends_.back().number &&
                             now() - trash_ends_.back().at >= options.trash_time / kTrashSamples;
  if (due) trash_ends_.push_back({state_.trash_end(), now()});
  while (!trash_ends_.empty() && now() - trash_ends_.front().at >= options.trash_time) {
    ripe_trash_end_ = trash_ends_.front().number;
    trash_ends_.pop_front();
  }
}

bool ManagerDesk::frozen() const { return IsFrozen(state_, parts.cluster); }

size_t ManagerDesk::Width() const {
  size_t disks = 0;
  for (const pb::NodeRecord& node : nodes_) disks += static_cast<size_t>(node.disks_size());
  return std::clamp<size_t>(disks / 2, 4, 64);
}

env::Time ManagerDesk::TurnBegan(const pb::DiskRecord& disk) const {
  const auto seen = turns_.find(disk.id());
  return seen != turns_.end() && seen->second.number == disk.turn() ? seen->second.at : now();
}

std::optional<pb::ExtentRecord> ManagerDesk::FindExtent(uint64_t extent) const {
  pb::ExtentRecord record;
  const Result<bool> found = ReadRecord(parts.store, LedgerKey::Extent(extent), &record);
  if (!found.ok() || !*found) return std::nullopt;
  return record;
}

void ManagerDesk::Propose(const pb::LedgerCommand& command,
                          absl::AnyInvocable<void(const Result<pb::LedgerReply>&)> done) {
  parts.propose(
      EncodeCommand(command),
      lifetime_.Guard([this, done = std::move(done)](const Result<std::string>& bytes) mutable {
        Refresh();
        done(DecodeLedgerReply(bytes));
      }));
}

void LedgerScanner::Read(std::string_view from, std::string_view to, Visit visit, End end) {
  Result<std::unique_ptr<mvcc::RangeScan>> scan = desk_.parts.store.Scan({.keys = {from, to}});
  const Status status = scan.status();
  if (scan.ok()) scan_ = *std::move(scan);
  desk_.parts.executor.Post(
      lifetime_.Guard([this, status, visit = std::move(visit), end = std::move(end)]() mutable {
        if (!status.ok()) return end(status);
        Step(std::move(visit), std::move(end));
      }));
}

void LedgerScanner::Step(Visit visit, End end) {
  bool wanted = true;
  const Result<bool> more = scan_->Step(
      kKeysInAPiece, SIZE_MAX, [&](const mvcc::KeyValue& kv) { wanted = wanted && visit(kv); });
  if (!more.ok() || !*more || !wanted) {
    scan_.reset();
    return end(more.status());
  }
  desk_.parts.executor.Schedule(
      desk_.now() + kPauseBetweenPieces,
      lifetime_.Guard([this, visit = std::move(visit), end = std::move(end)]() mutable {
        Step(std::move(visit), std::move(end));
      }));
}

void LedgerScanner::ReadKeys(const LedgerKey& from, const LedgerKey& to, size_t max,
                             Then<std::string> done) {
  const auto keys = std::make_shared<std::vector<std::string>>();
  Read(
      from.view(), to.view(),
      [keys, max](const mvcc::KeyValue& kv) {
        keys->emplace_back(kv.key);
        return keys->size() < max;
      },
      [keys, done = std::move(done)](const Status& status) mutable {
        if (!status.ok()) return done(status);
        done(std::move(*keys));
      });
}

void LedgerScanner::ReadLiveBlocks(uint64_t extent, Then<BlockRange> done) {
  struct Found {
    // For each block, the end of the longest slice that begins there.
    std::vector<uint32_t> ends = std::vector<uint32_t>(kExtentBlocks);
    bool damaged = false;
  };
  const auto found = std::make_shared<Found>();
  const auto visit = [found](const mvcc::KeyValue& kv) {
    pb::Reference slice;
    const bool parsed = ParseRecord(kv.value, &slice);
    const uint64_t last = (uint64_t{slice.offset()} + slice.length() - 1) / kBlockDataBytes;
    found->damaged = !parsed || slice.length() == 0 || last >= kExtentBlocks;
    if (found->damaged) return false;
    uint32_t& end = found->ends[slice.offset() / kBlockDataBytes];
    end = std::max(end, static_cast<uint32_t>(last + 1));
    return true;
  };
  Read(LedgerKey::Reference(extent, 0, 0).view(), LedgerKey::Reference(extent + 1, 0, 0).view(),
       visit, [found, done = std::move(done)](const Status& status) mutable {
         if (!status.ok() || found->damaged) return done(status.ok() ? DamagedLedger() : status);
         std::vector<BlockRange> live;
         for (uint32_t block = 0; block < kExtentBlocks; ++block) {
           if (found->ends[block] == 0) continue;
           if (live.empty() || live.back().end < block) live.push_back({block, block});
           live.back().end = std::max(live.back().end, found->ends[block]);
         }
         done(std::move(live));
       });
}

bool PassTimer::MaybeBegin() {
  if (desk_.now() < next_) return false;
  began_ = desk_.now();
  next_ = env::Time::Never();
  return true;
}

void PassTimer::EndEagerly() {
  penalty_ = {};
  next_ = desk_.now();
}

void PassTimer::End(bool failed) {
  penalty_ = failed ? std::min(2 * penalty_ + desk_.options.tick, kMaxRest) : env::Duration(0);
  next_ = desk_.now() + std::min(penalty_ + kRestPerPass * (desk_.now() - began_), kMaxRest);
}

}  // namespace cairn::objects
