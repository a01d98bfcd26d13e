// StoreDefaults: the cluster's settings for all stores (docs/operating/settings.md). They change
// while stores are open. Where one is not set, the member's options hold.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "src/cluster/leader/auto_compaction.h"

namespace cairn::member {

struct StoreDefaults {
  struct Quota {
    int64_t bytes = -1;  // negative: no limit
    // Whether this member may have missed a change of it. Null: never. Any loop may call it.
    std::function<bool()> may_be_old = {};
  };

  // `own` is as in placement::StoreRecord, and `fallback` is from the member's options.
  Quota QuotaFor(int64_t own, int64_t fallback) const {
    return own != 0 ? Quota{own} : Quota{quota_bytes.value_or(fallback), quota_may_be_old};
  }

  std::optional<int64_t> quota_bytes;
  std::function<bool()> quota_may_be_old;
  std::optional<leader::AutoCompaction> compaction;
};

}  // namespace cairn::member
