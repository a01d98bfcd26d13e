#include "src/objects/manager/refusals.h"

#include <algorithm>

namespace cairn::objects {
namespace {

constexpr int kMostDoublings = 9;  // of a second

}  // namespace

void Refusals::Note(FoundDisk at, uint32_t blocks, const Status& pulled, env::Time now) {
  if (at.disk == nullptr) return;
  const auto known = by_disk_.find(at.disk->id());
  if (pulled.ok() && known != by_disk_.end() && blocks >= known->second.blocks)
    by_disk_.erase(known);
  // The other errors may come from the sources.
  const StatusCode code = pulled.code();
  if (code != StatusCode::kResourceExhausted && code != StatusCode::kInternal &&
      code != StatusCode::kPermissionDenied)
    return;
  Refusal& refusal = by_disk_[at.disk->id()];
  if (refusal.times > 0 && now < refusal.until) {
    refusal.blocks = std::min(refusal.blocks, blocks);
    return;
  }
  const int times = std::min(refusal.times + 1, kMostDoublings);
  refusal = {blocks, times, now + env::seconds(int64_t{1} << times), at.disk->turn(),
             at.disk->free_bytes()};
}

void Refusals::Follow(const NodeRecords& nodes) {
  std::erase_if(by_disk_, [&](const auto& known) {
    const pb::DiskRecord* disk = FindDisk(nodes, known.first).disk;
    return disk == nullptr || disk->turn() != known.second.turn ||
           disk->free_bytes() >
               known.second.free_bytes + uint64_t{known.second.blocks} * kBlockBytes;
  });
}

std::vector<uint64_t> Refusals::Avoided(uint32_t blocks, env::Time now, int times) const {
  std::vector<uint64_t> disks;
  for (const auto& [disk, refusal] : by_disk_) {
    if (now < refusal.until && blocks >= refusal.blocks && refusal.times >= times)
      disks.push_back(disk);
  }
  return disks;
}

}  // namespace cairn::objects
