#include "src/objects/catalog/locks.h"

#include "src/objects/catalog/limits.h"

namespace cairn::objects {
namespace {

bool Retains(const catalogpb::Lock& lock, Unlock unlock) {
  return lock.until() > unlock.reached &&
         !(lock.mode() == catalogpb::Lock::GOVERNANCE && unlock.bypasses);
}

}  // namespace

bool Protects(const catalogpb::Lock& lock, Unlock unlock) {
  return lock.legal_hold() || Retains(lock, unlock);
}

bool ChangeLock(const catalogpb::Lock& wanted, Unlock unlock, catalogpb::Lock* lock) {
  if (wanted.has_mode()) {
    const bool prolongs = wanted.mode() == lock->mode() && wanted.until() >= lock->until();
    if (!prolongs && Retains(*lock, unlock)) return false;
    lock->set_mode(wanted.mode());
    lock->set_until(wanted.until());
  }
  if (wanted.has_legal_hold()) lock->set_legal_hold(wanted.legal_hold());
  return true;
}

void ApplyLockRule(const catalogpb::LockRule& rule, catalogpb::Object* object) {
  if (rule.mode() == catalogpb::Lock::NONE || object->lock().until() != 0) return;
  // With every leap day that the years can have.
  const int64_t days = rule.days() + rule.years() * 365 + (rule.years() + 3) / 4;
  object->mutable_lock()->set_mode(rule.mode());
  object->mutable_lock()->set_until(object->modified() + days * kDayMillis);
}

bool IsLock(const catalogpb::Lock& lock) {
  if (lock.mode() == catalogpb::Lock::NONE) return lock.until() == 0;
  return catalogpb::Lock::Mode_IsValid(lock.mode()) && lock.until() > 0;
}

bool IsLockRule(const catalogpb::LockRule& rule) {
  const int periods = int{rule.days() != 0} + int{rule.years() != 0};
  return catalogpb::Lock::Mode_IsValid(rule.mode()) && rule.days() <= kMaxLockDays &&
         rule.years() <= kMaxLockYears && periods == int{rule.mode() != catalogpb::Lock::NONE};
}

}  // namespace cairn::objects
