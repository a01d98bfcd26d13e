// ExpiryOrder: lists leases as etcd does, the one that ends next first. Only the leader knows when
// leases end (keeper.h). Other members list them in the order in which they were granted.
//
// There may be a million leases. So they are sorted in small runs, which Next merges.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "src/store/lease/keeper.h"
#include "src/store/lease/lessor.h"

namespace cairn::lease {

class ExpiryOrder {
 public:
  // The most that Add takes without delaying the loop.
  static constexpr size_t kRunLeases = 256;

  ExpiryOrder(const Lessor& lessor, const Keeper& keeper) : lessor_(lessor), keeper_(keeper) {}

  // Adds a run, before the first Next.
  void Add(std::span<const int64_t> ids);
  // nullopt: that was all.
  std::optional<int64_t> Next();

 private:
  struct Place {
    int64_t at = 0;  // a time, or the index of an entry
    int64_t id = 0;
    friend auto operator<=>(const Place&, const Place&) = default;
  };
  using Run = std::vector<Place>;  // the next one is at the back

  Place PlaceOf(int64_t id) const;

  const Lessor& lessor_;
  const Keeper& keeper_;
  std::vector<Run> runs_;  // a heap once Next was called
  bool merging_ = false;
};

}  // namespace cairn::lease
