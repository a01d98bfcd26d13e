#include "src/objects/chain/locator.h"

namespace cairn::objects {
namespace {

constexpr size_t kGenerationExtents = 4096;
constexpr env::Duration kGenerationTime = env::seconds(60);
constexpr env::Duration kReportAgainAfter = env::seconds(5);

}  // namespace

void Locator::Age() {
  const env::Duration age = executor_.Now() - turned_;
  if (age < kGenerationTime && newer_.size() < kGenerationExtents) return;
  older_ = std::exchange(newer_, {});
  if (age >= 2 * kGenerationTime) older_.clear();
  turned_ = executor_.Now();
}

Locator::ChainPtr Locator::Find(ExtentId extent) {
  Age();
  for (const auto* generation : {&newer_, &older_}) {
    if (const auto found = generation->find(extent); found != generation->end()) {
      return found->second;
    }
  }
  return nullptr;
}

void Locator::Remember(ChainPtr chain) {
  Age();
  const ExtentId extent = chain->extent;
  newer_[extent] = std::move(chain);
}

void Locator::Forget(ExtentId extent) {
  newer_.erase(extent);
  older_.erase(extent);
}

void Locator::Locate(ExtentId extent, Done<ChainPtr> done) {
  std::vector<Done<ChainPtr>>& waiting = asking_[extent];
  waiting.push_back(std::move(done));
  if (waiting.size() > 1) return;
  ledger_.Locate(extent, lifetime_.Guard([this, extent](Result<Chain> found) {
    Result<ChainPtr> chain = found.ok() ? Result(std::make_shared<const Chain>(*std::move(found)))
                                        : Result<ChainPtr>(found.status());
    if (chain.ok()) Remember(*chain);
    auto asked = asking_.extract(extent);
    for (Done<ChainPtr>& waiter : asked.mapped()) waiter(chain);
  }));
}

void Locator::ReportDamage(CopyId copy, DiskId disk, BlockRange wanted) {
  if (executor_.Now() >= reports_expire_) {
    reported_.clear();
    reports_expire_ = executor_.Now() + kReportAgainAfter;
  }
  if (!reported_.emplace(copy, disk).second) return;
  // The copy may have been replaced, or soon will be.
  Forget(copy.extent);
  ledger_.ReportDamage(copy, disk, wanted);
}

}  // namespace cairn::objects
