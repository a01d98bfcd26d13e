// WholeCopies: the copies that this member has just had written or read through. It saves the
// collector from reading them again after each move. A forgotten copy only costs that reading.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <tuple>

#include "src/env/time.h"
#include "src/objects/ledger/placement.h"

namespace cairn::objects {

class WholeCopies {
 public:
  void Note(uint64_t extent, uint64_t disk, uint32_t generation, env::Time now) {
    seen_[{extent, disk, generation}] = now;
  }
  bool HasGoodCopyOf(uint64_t extent, const pb::ExtentRecord& record) const {
    return std::ranges::any_of(record.copies(), [&](const pb::Copy& copy) {
      return copy.state() == pb::Copy::GOOD &&
             seen_.contains({extent, copy.disk(), copy.generation()});
    });
  }
  void Forget(uint64_t extent) {
    seen_.erase(seen_.lower_bound({extent, 0, 0}), seen_.lower_bound({extent + 1, 0, 0}));
  }
  void ForgetOld(env::Time now) {
    std::erase_if(seen_, [now](const auto& copy) { return now - copy.second > kTrustedFor; });
  }

 private:
  static constexpr env::Duration kTrustedFor = env::seconds(600);

  // By extent, disk and generation.
  std::map<std::tuple<uint64_t, uint64_t, uint32_t>, env::Time> seen_;
};

}  // namespace cairn::objects
