// Loading memory into the processor's cache ahead of its use.
#pragma once

namespace cairn {

// Starts to load the cache line of `address`, which need not be valid.
inline void PrefetchLine(const void* address) {
  __builtin_prefetch(address);
  // GCC takes a function that only prefetches for one without effects, and removes the calls to it.
  __asm__ volatile("");
}

}  // namespace cairn
