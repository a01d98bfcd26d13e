// PageCounts: how many keys follow a page of a list.
//
// Clients like Kubernetes read a list in pages, all at the revision of the first page. Each page
// asks for a few keys of the remaining range, and for the number of all keys in it. Counting them
// again for each page would take the square of the list's length. A count at a fixed revision never
// changes, so it can be kept.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::mvcc {

class PageCounts {
 public:
  // Lists that can be read at the same time.
  static constexpr size_t kMost = 128;
  static constexpr size_t kMostBytes = 4 << 10;  // the keys of one entry

  // There are `keys` live keys in [from, to) at `revision`. An empty `to` means no end.
  void Add(int64_t revision, std::string_view from, std::string_view to, int64_t keys) {
    if (from.size() + to.size() > kMostBytes || Find(revision, from, to)) return;
    if (rests_.size() == kMost) rests_.pop_front();
    rests_.push_back({revision, std::string(from), std::string(to), keys});
  }
  std::optional<int64_t> Find(int64_t revision, std::string_view from, std::string_view to) const {
    for (auto rest = rests_.rbegin(); rest != rests_.rend(); ++rest) {
      if (rest->revision == revision && rest->from == from && rest->to == to) return rest->keys;
    }
    return std::nullopt;
  }

 private:
  struct Rest {
    int64_t revision;
    std::string from, to;
    int64_t keys;
  };
  std::deque<Rest> rests_;  // oldest first
};

}  // namespace cairn::mvcc
