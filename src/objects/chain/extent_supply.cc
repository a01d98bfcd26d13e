#include "src/objects/chain/extent_supply.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/objects/chain/frames.h"
#include "src/objects/chain/stripe_link.h"
#include "src/objects/chain/ticker.h"

namespace cairn::objects {
namespace {

constexpr size_t kSpareExtents = 2;
// By then the manager has noticed a node that is away.
constexpr env::Duration kAvoidFor = env::seconds(10);
// Of an extent that lacks a copy. Its repair begins only after the seal.
constexpr env::Duration kShortLifetime = env::seconds(15);
constexpr env::Duration kFullFor = env::seconds(1);
constexpr env::Duration kNoStripesFor = env::seconds(2);
constexpr env::Duration kSlownessLasts = env::seconds(60);

}  // namespace

ExtentSupply::ExtentSupply(Port& port, LedgerClient& ledger, ServedDisks* local,
                           absl::AnyInvocable<void(const Chain*)> on_created)
    : port_(port),
      ledger_(ledger),
      local_(local),
      on_created_(std::move(on_created)),
      session_(std::make_shared<LedgerClient*>(&ledger)),
      timeout_(LeastTimeout()),
      sweep_(port.executor, [this] { Sweep(); }) {}

// The end of the session releases the extents.
ExtentSupply::~ExtentSupply() { *session_ = nullptr; }

uint32_t ExtentSupply::LeastTimeout() const {
  return static_cast<uint32_t>(std::max<int64_t>(1, port_.options.stall / kTick));
}

std::shared_ptr<OpenExtent> ExtentSupply::Take(Pool& pool, uint32_t blocks) {
  while (!pool.ready.empty()) {
    std::shared_ptr<OpenExtent> extent = std::move(pool.ready.front());
    pool.ready.pop_front();
    if (extent->room() >= blocks) return extent;
    extent->Retire();
  }
  return nullptr;
}

std::shared_ptr<OpenExtent> ExtentSupply::TakeChainBeside(std::vector<DiskId> busy) {
  std::shared_ptr<OpenExtent> extent = Take(beside_, 1);
  if (extent == nullptr && beside_.creating == 0 && MayCreate()) Create(beside_, std::move(busy));
  return extent;
}

void ExtentSupply::GiveBack(std::shared_ptr<OpenExtent> extent) {
  if (extent->room() == 0) return;
  if (extent->row_blocks() == 0) return chains_.ready.push_front(std::move(extent));
  if (extent->row_blocks() != row_blocks_) return extent->Retire();
  stripes_.ready.push_front(std::move(extent));
}

bool ExtentSupply::exhausted() const {
  return chains_.creating == 0 && port_.executor.Now() < full_until_;
}

bool ExtentSupply::MayCreate() const {
  return port_.executor.Now() >= std::max(paused_until_, full_until_);
}

void ExtentSupply::ReplenishChains(size_t wanted) {
  while (MayCreate() && chains_.ready.size() + chains_.creating < wanted + kSpareExtents)
    Create(chains_);
}

void ExtentSupply::ReplenishStripes(size_t wanted) {
  if (row_blocks_.value_or(0) == 0 || port_.executor.Now() < paused_until_) return;
  while (stripes_.ready.size() + stripes_.creating < wanted + kSpareExtents) Create(stripes_);
}

void ExtentSupply::PollForStripes() {
  if (row_blocks_.value_or(0) > 0 || stripes_.creating > 0) return;
  if (!row_blocks_ || port_.executor.Now() >= no_stripes_until_) Create(stripes_);
}

void ExtentSupply::Create(Pool& pool, std::vector<DiskId> beside) {
  const env::Time now = port_.executor.Now();
  std::erase_if(failed_at_, [&](const auto& disk) { return now - disk.second >= kAvoidFor; });
  ExtentWish wish{.beside = std::move(beside), .stripe = &pool == &stripes_};
  wish.avoid.reserve(failed_at_.size());
  for (const auto& [disk, time] : failed_at_) wish.avoid.push_back(disk);
  ++pool.creating;
  ledger_.Create(std::move(wish),
                 lifetime_.Guard([this, &pool, session = session_, now](Result<Chain> chain) {
                   OnCreated(pool, session, now, std::move(chain));
                 }));
}

void ExtentSupply::NoteRowBlocks(uint32_t blocks) {
  if (blocks == 0) no_stripes_until_ = port_.executor.Now() + kNoStripesFor;
  if (std::exchange(row_blocks_, blocks) == blocks) return;
  for (const auto& stripe : std::exchange(stripes_.ready, {})) stripe->Retire();
}

void ExtentSupply::OnCreated(Pool& pool, const SessionLedger& session, env::Time asked,
                             Result<Chain> chain) {
  if (session != session_) {
    // Either session may hold it.
    if (chain.ok()) ExtentHold(session_, chain->extent).Seal(0);
    return;
  }
  --pool.creating;
  on_created_(chain.ok() ? &*chain : nullptr);
  const bool for_stripe = &pool == &stripes_;
  if (chain.ok()) {
    const Scheme scheme = SchemeOf(*chain);
    if (for_stripe) NoteRowBlocks(RowBlocksOf(scheme));
    if (!for_stripe || scheme.coded()) return Adopt(pool, *std::move(chain), asked);
    // A Session may answer with a chain instead.
    if (chains_.ready.size() >= kSpareExtents) return ExtentHold(session_, chain->extent).Seal(0);
    return Adopt(chains_, *std::move(chain), asked);
  }
  // If the store is merely silent, it would make no chain either.
  const StatusCode code = chain.status().code();
  if (for_stripe && (code != StatusCode::kUnavailable || row_blocks_.value_or(0) == 0))
    return NoteRowBlocks(0);
  last_failure_ = chain.status();
  const env::Time now = port_.executor.Now();
  paused_until_ = now + kTick;
  if (code == StatusCode::kResourceExhausted) full_until_ = now + kFullFor;
}

void ExtentSupply::Adopt(Pool& pool, Chain chain, env::Time asked) {
  env::Duration lifetime = port_.options.seal_after;
  if (&pool != &stripes_) {
    const size_t length = chain.places.size();
    CHECK_LE(length, kMaxChainLength);
    longest_chain_ = std::max(longest_chain_, length);
    if (length < longest_chain_) lifetime = std::min(lifetime, kShortLifetime);
  }
  OpenExtent::Owner& owner = *this;
  const auto extent =
      std::make_shared<OpenExtent>(port_, local_, owner, session_, std::move(chain), lifetime);
  extents_.push_back(extent);
  const auto has_failed_since = [&](const auto& disk) {
    return disk.second > asked && extent->Uses(disk.first);
  };
  if (std::ranges::any_of(failed_at_, has_failed_since)) return extent->Retire();
  pool.ready.push_back(extent);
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
      timeout_ = std::min(2 * timeout_, kHungTicks);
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
  if (now - last_slowness_ >= kSlownessLasts) timeout_ = LeastTimeout();
  bool busy = false;
  for (const auto& extent : extents_) {
    if (2 * extent->Tick(timeout_) > LeastTimeout()) last_slowness_ = now;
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
  chains_.creating = stripes_.creating = beside_.creating = 0;
  for (const auto& extent : extents_) extent->Close();
}

void ExtentSupply::Sweep() {
  for (Pool* pool : {&chains_, &stripes_, &beside_})
    std::erase_if(pool->ready, [](const auto& extent) { return extent->room() == 0; });
  std::erase_if(extents_, [](const auto& extent) { return extent->sealed(); });
}

}  // namespace cairn::objects
