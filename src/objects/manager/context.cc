#include "src/objects/manager/context.h"

#include <algorithm>
#include <string>

#include "src/objects/ledger/absence.h"
#include "src/objects/ledger/ledger.h"

namespace cairn::objects {
namespace {

// The trash is purged at most this fraction of its time late.
constexpr int kTrashSamples = 64;
// Behind the table's name and the extent.
constexpr size_t kListInReferenceKey = 10;

}  // namespace

void ManagerContext::Refresh() {
  state_ = ReadLedgerState(parts.store);
  nodes_ = ReadNodes(parts.store);
}

void ManagerContext::Observe() {
  Refresh();
  refusals.Follow(nodes_);
  whole.ForgetOld(now());
  std::map<uint64_t, Seen> turns;
  for (const pb::NodeRecord& node : nodes_) {
    for (const pb::DiskRecord& disk : node.disks()) {
      turns[disk.id()] = {disk.turn(), TurnBegan(disk), disk.state() == pb::DiskRecord::AWAY};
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

bool ManagerContext::frozen() const { return IsFrozen(state_, parts.cluster); }

size_t ManagerContext::Width() const {
  size_t disks = 0;
  for (const pb::NodeRecord& node : nodes_) disks += static_cast<size_t>(node.disks_size());
  return std::clamp<size_t>(disks / 2, 4, 64);
}

env::Time ManagerContext::TurnBegan(const pb::DiskRecord& disk) const {
  const auto seen = turns_.find(disk.id());
  if (seen == turns_.end()) return now();
  const bool stays_away = seen->second.away && disk.state() == pb::DiskRecord::AWAY;
  return stays_away || seen->second.number == disk.turn() ? seen->second.at : now();
}

std::optional<pb::ExtentRecord> ManagerContext::FindExtent(uint64_t extent) const {
  pb::ExtentRecord record;
  const Result<bool> found = ReadRecord(parts.store, LedgerKey::Extent(extent), &record);
  if (!found.ok() || !*found) return std::nullopt;
  NoteAbsences(nodes_, &record);
  return record;
}

background::Pages ManagerContext::Keys(const LedgerKey& from, const LedgerKey& to,
                                       size_t page_size) const {
  return {
      parts.executor, parts.store, {std::string(from.view()), std::string(to.view()), page_size}};
}

env::Routine<Result<std::vector<BlockRange>>> ManagerContext::ReadLiveBlocks(
    uint64_t extent, const SkipsList* skips) const {
  // For each block, the end of the longest slice that begins there.
  std::vector<uint32_t> ends(kExtentBlocks);
  bool damaged = false;
  const auto visit = [&](const mvcc::KeyValue& kv) {
    if (skips != nullptr && (*skips)(NumberInKey(kv.key, kListInReferenceKey))) return true;
    pb::Reference slice;
    const bool parsed = ParseRecord(kv.value, &slice);
    const uint64_t last = (uint64_t{slice.offset()} + slice.length() - 1) / kBlockDataBytes;
    damaged = !parsed || slice.length() == 0 || last >= kExtentBlocks;
    if (damaged) return false;
    uint32_t& end = ends[slice.offset() / kBlockDataBytes];
    end = std::max(end, static_cast<uint32_t>(last + 1));
    return true;
  };
  const LedgerKey from = LedgerKey::Reference(extent, 0, 0);
  const LedgerKey to = LedgerKey::Reference(extent + 1, 0, 0);
  const mvcc::RangeSpec range{.keys = {from.view(), to.view()}};
  const Status read = co_await background::Scan(parts.executor, parts.store, range, visit);
  if (!read.ok()) co_return read;
  if (damaged) co_return DamagedLedger();
  std::vector<BlockRange> live;
  for (uint32_t block = 0; block < kExtentBlocks; ++block) {
    if (ends[block] == 0) continue;
    if (live.empty() || live.back().end < block) live.push_back({block, block});
    live.back().end = std::max(live.back().end, ends[block]);
  }
  co_return live;
}

env::Routine<Status> ManagerContext::Propose(const pb::LedgerCommand& command,
                                             pb::LedgerReply* reply) {
  const env::Future<Result<std::string>> applied;
  parts.propose(EncodeCommand(command), applied.Setter());
  const Result<std::string> bytes = co_await applied;
  Refresh();
  const Result<pb::LedgerReply> decoded = DecodeLedgerReply(bytes);
  if (decoded.ok() && reply != nullptr) *reply = *decoded;
  co_return decoded.status();
}

env::Future<Status> ManagerContext::CatchUp() const {
  env::Future<Status> fresh;
  parts.catch_up(fresh.Setter());
  return fresh;
}

}  // namespace cairn::objects
