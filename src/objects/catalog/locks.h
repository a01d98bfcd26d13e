// Object lock: what a retention and a legal hold forbid.
//
// Versioning stays enabled in a bucket with object lock. So no put, append or delete marker ends a
// version there. Only KeyVersions::Remove does, and it asks Protects.
#pragma once

#include <cstdint>

#include "proto/cairn/objects.pb.h"

namespace cairn::objects {

inline constexpr uint32_t kMaxLockYears = 100;
inline constexpr uint32_t kMaxLockDays = 36'500;

// What a write has against a lock.
struct Unlock {
  int64_t reached = 0;    // by the clocks of a majority; 0: unknown
  bool bypasses = false;  // GOVERNANCE
};

bool Protects(const catalogpb::Lock& lock, Unlock unlock);
// Takes over the parts that `wanted` has. False: the retention forbids it, and nothing has changed.
bool ChangeLock(const catalogpb::Lock& wanted, Unlock unlock, catalogpb::Lock* lock);
// Gives a new version the bucket's retention, unless it has its own.
void ApplyLockRule(const catalogpb::LockRule& rule, catalogpb::Object* object);

// A restore or an import is filling it. Only that can write, and it must be able to undo its own
// work. So the locks bind from its end on.
inline bool IsFilling(const catalogpb::Bucket& bucket) {
  return bucket.restore().running() || bucket.imported().running();
}

// As IsWellFormed.
bool IsLock(const catalogpb::Lock& lock);
bool IsLockRule(const catalogpb::LockRule& rule);

}  // namespace cairn::objects
