#include "src/objects/manager/repairer.h"

#include <absl/algorithm/container.h>

#include <optional>
#include <string>
#include <utility>

#include "src/base/log.h"
#include "src/objects/chain/node_client.h"

namespace cairn::objects {
namespace {

constexpr size_t kPlannedAtOnce = 64;
constexpr size_t kRepairsAtOnce = 4;

}  // namespace

void Repairer::Tick() {
  if (MissingCopies(desk_.state(), desk_.nodes()) == 0 || !timer_.MaybeBegin()) return;
  repaired_ = failed_ = false;
  MoveTo(0);
  GoOn();
}

uint64_t Repairer::CountWeaker() const {
  uint64_t count = 0;
  for (uint32_t good = 0; good < good_; ++good) {
    count += desk_.state().extents(static_cast<int>(good));
  }
  return count;
}

void Repairer::MoveTo(uint32_t good) {
  good_ = good;
  from_ = 0;
  weaker_ = CountWeaker();
}

void Repairer::GoOn() {
  while (running_.size() < kRepairsAtOnce && !left_.empty()) {
    const uint64_t number = left_.front();
    left_.pop_front();
    Begin(number);
  }
  if (reading_ || !left_.empty()) return;
  if (good_ < WantedCopies(desk_.nodes())) return ReadMore();
  if (!running_.empty()) return;
  repaired_ ? timer_.EndEagerly() : timer_.End(failed_);
}

void Repairer::ReadMore() {
  if (CountWeaker() > weaker_) MoveTo(0);
  reading_ = true;
  scanner_.ReadKeys(LedgerKey::Weak(good_, from_), LedgerKey::Weak(good_ + 1, 0), kPlannedAtOnce,
                    [this](const Result<std::vector<std::string>>& keys) {
                      reading_ = false;
                      failed_ |= !keys.ok();
                      if (!keys.ok() || keys->empty()) {
                        MoveTo(good_ + 1);
                        return GoOn();
                      }
                      for (const std::string& key : *keys) {
                        left_.push_back(LedgerKey::LastNumber(key));
                      }
                      from_ = left_.back() + 1;
                      GoOn();
                    });
}

void Repairer::Begin(uint64_t number) {
  const std::optional<pb::ExtentRecord> extent = desk_.FindExtent(number);
  const std::optional<uint64_t> disk = extent ? PlanRepair(*extent, desk_.nodes()) : std::nullopt;
  if (!disk || !running_.try_emplace(number, desk_).second) return;
  pb::LedgerCommand command;
  command.mutable_begin_copy()->set_extent(number);
  command.mutable_begin_copy()->set_disk(*disk);
  desk_.Propose(command,
                lifetime_.Guard([this, number, disk](const Result<pb::LedgerReply>& reply) {
                  if (!reply.ok()) return End(number, reply.status());
                  pb::Copy copy;
                  copy.set_disk(*disk);
                  copy.set_generation(reply->generation());
                  FindLive(number, copy);
                }));
}

void Repairer::FindLive(uint64_t number, const pb::Copy& copy) {
  const std::optional<pb::ExtentRecord> extent = desk_.FindExtent(number);
  if (!extent) return End(number, OkStatus());
  // An upload may still name any block of an extent that is held.
  if (extent->session() != 0) return Pull(number, copy, {{0, extent->blocks()}});
  running_.at(number).ReadLiveBlocks(number,
                                     [this, number, copy](Result<std::vector<BlockRange>> live) {
                                       if (!live.ok()) return End(number, live.status());
                                       Pull(number, copy, *std::move(live));
                                     });
}

void Repairer::Pull(uint64_t number, const pb::Copy& copy, std::vector<BlockRange> live) {
  const std::optional<pb::ExtentRecord> extent = desk_.FindExtent(number);
  if (!extent || IsDead(*extent)) return End(number, OkStatus());
  std::vector<Place> sources;
  for (const pb::Copy& source : ReadableCopies(*extent)) {
    if (!FindDisk(desk_.nodes(), source.disk()).up()) continue;
    sources.push_back(PlaceOf(source, desk_.nodes()));
  }
  if (sources.empty()) return End(number, {StatusCode::kUnavailable, "no copy is up"});
  pb::LedgerCommand command;
  command.mutable_end_copy()->set_extent(number);
  command.mutable_end_copy()->set_disk(copy.disk());
  command.mutable_end_copy()->set_generation(copy.generation());
  // The record says so before the pull begins. So a copy with holes never counts as good.
  const bool partial = absl::c_any_of(extent->copies(), [&](const pb::Copy& recorded) {
    return recorded.disk() == copy.disk() && recorded.generation() == copy.generation() &&
           recorded.partial();
  });
  const bool wants_rest = !partial && WantsPartialCopy(*extent, desk_.nodes(), copy.disk());
  auto pulled = lifetime_.Guard([this, number, command, wants_rest](const Status& status) mutable {
    const bool lacks_blocks = wants_rest && status.code() == StatusCode::kDataLoss;
    if (!status.ok() && !lacks_blocks) return End(number, status);
    command.mutable_end_copy()->set_lacks_blocks(lacks_blocks);
    desk_.Propose(command, lifetime_.Guard([this, number](const Result<pb::LedgerReply>& reply) {
      End(number, reply.status());
    }));
  });
  desk_.parts.nodes.Pull({number, extent->random()}, PlaceOf(copy, desk_.nodes()),
                         std::move(sources), std::move(live), partial, std::move(pulled));
}

void Repairer::End(uint64_t number, const Status& status) {
  repaired_ |= status.ok();
  if (!status.ok() && !std::exchange(failed_, true)) {
    log::Warn("an extent could not be repaired yet", {{"extent", number}, {"error", status}});
  }
  running_.erase(number);
  GoOn();
}

}  // namespace cairn::objects
