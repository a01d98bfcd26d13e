// Prefetch: reads into memory what the files know of keys, before anything has to wait for it.
// After a start it does so for as many keys as fit (WarmUp). Later it does so for keys that entries
// are about to change, and for keys that clients read (Lookahead).
//
// On the store's thread.
#pragma once

#include <cstdint>
#include <string_view>
#include <utility>

#include "src/env/executor.h"
#include "src/store/mvcc/applied_point.h"
#include "src/store/mvcc/memory/lookahead.h"
#include "src/store/mvcc/memory/memory.h"
#include "src/store/mvcc/memory/warm_up.h"

namespace cairn::mvcc {

class Prefetch {
 public:
  // All references outlive it. `value_bytes` is the size of the ValueCache.
  Prefetch(env::Executor& executor, SortedFiles& files, const AppliedPoint& applied, Memory& memory,
           size_t value_bytes);

  // Called once, when the family `latest` is right.
  void WarmUpKeys() {
    if (applied_.keys() > 0) warm_up_.Start();
  }

  // See Store.
  bool expects() const { return applied_.keys() > static_cast<int64_t>(memory_.keys().size()); }
  void Expect(std::string_view key);
  bool Fetch(std::string_view key, env::Task done) {
    return lookahead_.Fetch(key, memory_.view().files_revision, std::move(done));
  }
  uint64_t foreseen() const { return foreseen_; }

 private:
  void OnAnswer(std::string_view key, const Lookahead::Answer& answer, int64_t files_revision);
  // `stored`: what the files have under the key's version `mod`.
  void KeepValue(KeyState* state, Revision mod, std::string_view stored);

  const AppliedPoint& applied_;
  Memory& memory_;
  uint64_t foreseen_ = 0;
  WarmUp warm_up_;
  Lookahead lookahead_;
};

}  // namespace cairn::mvcc
