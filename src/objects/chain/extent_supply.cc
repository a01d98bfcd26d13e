#include "src/objects/chain/extent_supply.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/objects/chain/frames.h"
#include "src/objects/chain/ticker.h"

namespace cairn::objects {
namespace {

constexpr size_t kSpareExtents = 2;
// By then the manager has noticed a node that is away.
constexpr env::Duration kAvoidFor = env::seconds(10);
// Of an extent that lacks a copy. Its repair begins only after the seal.
constexpr env::Duration kShortLifetime = env::seconds(15);
constexpr env::Duration kFullFor = env::seconds(1);
constexpr env::Duration kSlownessLasts = env::seconds(60);

}  // namespace

ExtentSupply::ExtentSupply(Port& port, LedgerClient& ledger, ServedDisks* local,
                           absl::AnyInvocable<void(const Chain*)> on_created)
    : port_(port),
      ledger_(ledger),
      local_(local),
      on_created_(std::move(on_created)),
      session_(std::make_shared<LedgerClient*>(&ledger)),
      patience_(LeastPatience()),
      sweep_(port.executor, [this] { Sweep(); }) {}

// The end of the session releases the extents.
ExtentSupply::~ExtentSupply() { *session_ = nullptr; }

uint32_t ExtentSupply::LeastPatience() const {
  return static_cast<uint32_t>(std::max<int64_t>(1, port_.options.stall / kTick));
}

std::shared_ptr<OpenExtent> ExtentSupply::Take(uint32_t blocks) {
  while (!ready_.empty()) {
    std::shared_ptr<OpenExtent> extent = std::move(ready_.front());
    ready_.pop_front();
    if (extent->room() >= blocks) return extent;
    extent->Retire();
  }
  return nullptr;
}

void ExtentSupply::GiveBack(std::shared_ptr<OpenExtent> extent) {
  if (extent->room() > 0) ready_.push_front(std::move(extent));
}

bool ExtentSupply::exhausted() const {
  return creating_ == 0 && port_.executor.Now() < full_until_;
}

void ExtentSupply::Replenish(size_t wanted) {
  const env::Time now = port_.executor.Now();
  if (now < std::max(paused_until_, full_until_)) return;
  while (ready_.size() + creating_ < wanted + kSpareExtents) {
    std::erase_if(failed_at_, [&](const auto& disk) { return now - disk.second >= kAvoidFor; });
    std::vector<DiskId> avoid;
    avoid.reserve(failed_at_.size());
    for (const auto& [disk, time] : failed_at_) avoid.push_back(disk);
    ++creating_;
    ledger_.Create({.avoid = std::move(avoid)},
                   lifetime_.Guard([this, session = session_, now](Result<Chain> chain) {
                     OnCreated(session, now, std::move(chain));
                   }));
  }
}

void ExtentSupply::OnCreated(const SessionLedger& session, env::Time asked, Result<Chain> chain) {
  if (session != session_) {
    // Either session may hold it.
    if (chain.ok()) ExtentHold(session_, chain->extent).Seal(0);
    return;
  }
  --creating_;
  if (chain.ok()) {
    on_created_(&*chain);
    return Adopt(*std::move(chain), asked);
  }
  last_failure_ = chain.status();
  const env::Time now = port_.executor.Now();
  paused_until_ = now + kTick;
  if (last_failure_.code() == StatusCode::kResourceExhausted) full_until_ = now + kFullFor;
  on_created_(nullptr);
}

void ExtentSupply::Adopt(Chain chain, env::Time asked) {
  const size_t length = chain.places.size();
  CHECK(length > 0 && length <= kMaxChainLength);
  longest_chain_ = std::max(longest_chain_, length);
  env::Duration lifetime = port_.options.seal_after;
  if (length < longest_chain_) lifetime = std::min(lifetime, kShortLifetime);
  OpenExtent::Owner& owner = *this;
  const auto extent =
      std::make_shared<OpenExtent>(port_, local_, owner, session_, std::move(chain), lifetime);
  extents_.push_back(extent);
  const auto has_failed_since = [&](const auto& disk) {
    return disk.second > asked && extent->Uses(disk.first);
  };
  if (std::ranges::any_of(failed_at_, has_failed_since)) return extent->Retire();
  ready_.push_back(extent);
}

void ExtentSupply::OnFailed(const OpenExtent& extent, DiskId disk, const Status& why) {
  const env::Time now = port_.executor.Now();
  ++port_.counters.failed_chains;
  last_failure_ = why;
  if (const auto left_out = log_limit_.Allow(now)) {
    log::Warn("a chain of disks failed; its writes go to another",
              {{"disk", log::Hex(disk.value)}, {"error", why}, {"left_out", *left_out}});
  }
  const bool stalled = why.code() == StatusCode::kDeadlineExceeded;
  if (stalled) {
    ++port_.counters.stalled_chains;
    // The chain that replaced a stalled one has stalled too, so all disks may be slow.
    if (now - last_stall_ < kSlownessLasts && extent.first_append() >= last_stall_) {
      patience_ = std::min(2 * patience_, kHungTicks);
    }
    last_stall_ = now;
  }
  // The ledger may have no other disk. Do not ask it again at once.
  const auto before = failed_at_.find(disk);
  if (before != failed_at_.end() && extent.first_append() >= before->second) {
    paused_until_ = now + kTick;
  }
  failed_at_[disk] = now;
  for (const auto& other : extents_) {
    if (!other->Uses(disk)) continue;
    stalled ? other->Close() : other->Retire();
  }
}

bool ExtentSupply::Tick() {
  const env::Time now = port_.executor.Now();
  if (now - last_slowness_ >= kSlownessLasts) patience_ = LeastPatience();
  bool busy = false;
  for (const auto& extent : extents_) {
    if (2 * extent->Tick(patience_) > LeastPatience()) last_slowness_ = now;
    busy = busy || extent->busy();
  }
  return busy;
}

void ExtentSupply::Retire(ExtentId extent) {
  for (const auto& open : extents_) {
    if (open->chain().extent == extent) open->Retire();
  }
}

void ExtentSupply::OnSessionEnded() {
  *session_ = nullptr;
  session_ = std::make_shared<LedgerClient*>(&ledger_);
  creating_ = 0;
  for (const auto& extent : extents_) extent->Close();
}

void ExtentSupply::Sweep() {
  std::erase_if(ready_, [](const auto& extent) { return extent->room() == 0; });
  std::erase_if(extents_, [](const auto& extent) { return extent->sealed(); });
}

}  // namespace cairn::objects
