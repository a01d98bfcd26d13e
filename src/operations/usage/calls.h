// The call behind `cairn usage` (docs/operating/capacity.md#usage).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/fields.h"
#include "src/services/frontend/call.h"
#include "src/services/frontend/permissions.h"

namespace cairn::usage {

inline constexpr std::string_view kBucket = "bucket", kFileSystem = "fs", kSubtree = "subtree",
                                  kVolume = "volume", kStore = "store", kTrash = "trash";
inline constexpr std::string_view kKinds[] = {kBucket, kFileSystem, kSubtree,
                                              kVolume, kStore,      kTrash};

// The space of one thing, or a sum. Figures are bytes, and a missing one is not known.
struct UsageRow {
  std::string kind{};  // empty in the sum of an owner
  std::string name{};  // of a subtree: "home:/anna"; empty in a sum
  std::vector<std::string> owners{};
  uint64_t count = 1;  // of the things in a sum
  uint64_t used = 0;   // counts towards the quota
  uint64_t quota = 0;  // 0: none
  // These two are parts of `used`.
  std::optional<uint64_t> versions = 0;
  uint64_t uploads = 0;
  // These two come on top of it.
  std::optional<uint64_t> snapshots = 0;
  std::optional<uint64_t> trash = 0;

  uint64_t live() const { return used - versions.value_or(0) - uploads; }
  uint64_t total() const { return used + snapshots.value_or(0) + trash.value_or(0); }
  double fullness() const {
    return quota == 0 ? 0 : static_cast<double>(used) / static_cast<double>(quota);
  }
};
void Fields(auto& io, Is<UsageRow> auto& v) {
  io(v.kind, v.name, v.owners, v.count, v.used, v.quota, v.versions, v.uploads, v.snapshots,
     v.trash);
}

struct UsageQuery {
  std::string by{};      // owner or kind, for sums; empty for single things
  std::string kind{};    // empty: any
  std::string owner{};   // likewise
  bool fullest = false;  // only those with a quota, and the fullest first
  uint64_t most = 0;     // rows; 0: all
};
void Fields(auto& io, Is<UsageQuery> auto& v) {
  io(v.by, v.kind, v.owner, v.fullest, v.most);
  io.SkipRest();
}

struct UsageList {
  std::vector<UsageRow> rows{};
  uint64_t left_out = 0;    // by UsageQuery::most
  bool incomplete = false;  // the member lacks the figures of some store
};
void Fields(auto& io, Is<UsageList> auto& v) {
  io(v.rows, v.left_out, v.incomplete);
  io.SkipRest();
}

inline constexpr frontend::Call<UsageQuery, UsageList> kListUsageCall{
    "/cairnpb.Usage/List", frontend::kOwnerOrRoot, frontend::OnlyReads};

}  // namespace cairn::usage
