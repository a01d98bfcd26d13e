// Offsets in a directory. Each stands for a *place* between two names, so changes neither hide nor
// repeat others. It depends only on those names, so it holds for every handle and on every mount.
//
// The place is the shortest beginning of the next name that the name before lacks: "report-21" between
// "report-20.pdf" and "report-21.pdf". Its offset has its last three bytes, and a hash of the *stem*
// before them, "report". A mount remembers recent stems, and finds any other in the directory's names.
//
// NFS clients keep offsets while their servers are upgraded, so the encoding must not change.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "src/services/mount/tree/records.h"

namespace cairn::mount {

// Offsets 1 and 2 follow "." and "..".
inline constexpr uint64_t kOffsetAfterDots = 2;
// It follows the last name.
inline constexpr uint64_t kEndOffset = INT32_MAX;

// Requires `name` < `next`. The result is a part of `next`.
std::string_view PlaceBetween(std::string_view name, std::string_view next);
uint64_t OffsetOf(std::string_view place);
// For Listing::Walk: exactly the names from the place on lie behind this string.
std::string JustBefore(std::string place);

// The stems of some offsets.
class Stems {
 public:
  void Add(Ino directory, std::string_view place);
  void Add(const Stems& newer);
  // The place of an offset whose stem is here, or is empty.
  std::optional<std::string> Find(Ino directory, uint64_t offset) const;
  size_t size() const { return stems_.size(); }

 private:
  absl::flat_hash_map<std::pair<Ino, uint64_t>, std::string> stems_;
};

// It keeps at least the last `most` stems, and about twice as many at most.
class RecentStems {
 public:
  explicit RecentStems(size_t most) : most_(most) {}

  void Add(const Stems& stems);
  std::optional<std::string> Find(Ino directory, uint64_t offset) const;

 private:
  const size_t most_;
  Stems newer_, older_;
};

// Finds the place of an offset in a directory's names, which it must get in their order.
class PlaceSearch {
 public:
  explicit PlaceSearch(uint64_t offset) : offset_(offset) {}

  // False: the place is certain, so further names are of no use.
  bool Visit(std::string_view name);
  const std::string& last_name() const { return last_name_; }
  // If no name has the stem any more, the listing begins again, so that it skips nothing.
  // No value: the number is not an offset of a place.
  std::optional<std::string> Result() const;

 private:
  uint64_t offset_;
  std::string last_name_;
  std::optional<std::string> place_;
};

}  // namespace cairn::mount
