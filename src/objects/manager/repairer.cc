#include "src/objects/manager/repairer.h"

#include <optional>
#include <string>
#include <utility>

#include "src/base/log.h"

namespace cairn::objects {
namespace {

constexpr size_t kPlannedAtOnce = 64;

}  // namespace

Repairer::Repairer(ManagerDesk& desk)
    : desk_(desk),
      copier_(desk, [this](uint64_t extent, const Status& status) { End(extent, status); }),
      scanner_(desk),
      timer_(desk) {}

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
  while (copier_.running() < desk_.Width() && !left_.empty()) {
    const uint64_t number = left_.front();
    left_.pop_front();
    Begin(number);
  }
  if (reading_ || !left_.empty()) return;
  if (good_ < WantedCopies(desk_.nodes())) return ReadMore();
  if (busy()) return;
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
  if (disk) copier_.Begin(number, *disk, /*replaces=*/0);
}

void Repairer::End(uint64_t number, const Status& status) {
  repaired_ |= status.ok();
  if (!status.ok() && !std::exchange(failed_, true)) {
    log::Warn("an extent could not be repaired yet", {{"extent", number}, {"error", status}});
  }
  GoOn();
}

}  // namespace cairn::objects
