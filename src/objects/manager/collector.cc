#include "src/objects/manager/collector.h"

#include <absl/algorithm/container.h>

#include <optional>
#include <string>
#include <utility>

#include "src/base/mutation.h"
#include "src/objects/block_ranges.h"
#include "src/objects/chain/node_client.h"

namespace cairn::objects {
namespace {

constexpr size_t kCollectedAtOnce = 16;

// This includes what a failed chain wrote beyond the seal.
std::vector<BlockRange> DeadBlocks(const std::vector<BlockRange>& live) {
  std::vector<BlockRange> dead;
  uint32_t from = 0;
  for (const BlockRange range : live) {
    if (from < range.begin) dead.push_back({from, range.begin});
    from = range.end;
  }
  if (from < kExtentBlocks) dead.push_back({from, kExtentBlocks});
  return dead;
}

bool IsDropped(const pb::Copy& copy) { return copy.state() == pb::Copy::DROPPED; }

}  // namespace

void Collector::Tick() {
  if (desk_.state().queued_extents() == 0 || desk_.frozen() || !timer_.MaybeBegin()) return;
  failed_ = false;
  BeginBatch(0);
}

void Collector::BeginBatch(uint64_t from) {
  scanner_.ReadKeys(LedgerKey::Queued(from), LedgerKey::Queued(UINT64_MAX), kCollectedAtOnce,
                    [this](const Result<std::vector<std::string>>& keys) {
                      if (!keys.ok() || keys->empty() || desk_.frozen()) {
                        return timer_.End(failed_ || !keys.ok());
                      }
                      for (const std::string& key : *keys) {
                        left_.push_back(LedgerKey::LastNumber(key));
                      }
                      last_ = left_.back();
                      open_parts_ = 1;
                      OrderNext();
                    });
}

// The record is read before the references. From its release on, no block of it becomes live.
void Collector::OrderNext() {
  while (!left_.empty()) {
    const uint64_t number = left_.front();
    left_.pop_front();
    std::optional<pb::ExtentRecord> extent = desk_.FindExtent(number);
    if (!extent || (extent->session() != 0 && !MUTATION("objects-free-while-held"))) continue;
    if (IsDead(*extent)) {
      Order(number, *extent, {});
      continue;
    }
    return scanner_.ReadLiveBlocks(number, [this, number, extent = *std::move(extent)](
                                               const Result<std::vector<BlockRange>>& live) {
      failed_ |= !live.ok();
      if (live.ok()) Order(number, extent, *live);
      OrderNext();
    });
  }
  OnPartDone();
}

void Collector::Order(uint64_t number, const pb::ExtentRecord& extent,
                      const std::vector<BlockRange>& live) {
  const ExtentId id{number, extent.random()};
  const std::vector<BlockRange> dead = DeadBlocks(live);
  const size_t job = jobs_.size();
  jobs_.emplace_back().item.set_extent(number);
  jobs_[job].item.set_queued(extent.queued());
  jobs_[job].item.set_live_blocks(CountBlocks(live));
  for (const pb::Copy& copy : extent.copies()) {
    if (copy.state() == pb::Copy::PENDING || !FindDisk(desk_.nodes(), copy.disk()).up()) continue;
    ++open_parts_;
    const bool sound = FindDisk(desk_.nodes(), copy.disk()).disk->drain() == pb::DiskRecord::NONE;
    auto confirm = lifetime_.Guard([this, job, copy, sound](const Status& status) {
      if (status.ok()) *jobs_[job].item.add_confirmed() = copy;
      failed_ |= !status.ok();
      jobs_[job].failed |= !status.ok() && sound;
      OnPartDone();
    });
    if (IsDropped(copy)) {
      desk_.parts.nodes.Delete(id, PlaceOf(copy, desk_.nodes()), std::move(confirm));
    } else {
      desk_.parts.nodes.Punch(id, PlaceOf(copy, desk_.nodes()), dead, std::move(confirm));
    }
  }
}

void Collector::OnPartDone() {
  if (--open_parts_ > 0) return;
  pb::LedgerCommand command;
  for (Job& job : std::exchange(jobs_, {})) {
    if (job.failed && absl::c_none_of(job.item.confirmed(), IsDropped)) continue;
    *command.mutable_collected()->add_items() = std::move(job.item);
  }
  if (!command.has_collected()) return BeginBatch(last_ + 1);
  desk_.Propose(command, lifetime_.Guard([this](const Result<pb::LedgerReply>& reply) {
    reply.ok() ? BeginBatch(last_ + 1) : timer_.End(/*failed=*/true);
  }));
}

}  // namespace cairn::objects
