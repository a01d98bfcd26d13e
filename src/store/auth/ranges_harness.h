// For tests: ranges of keys in the simplest way. Permissions are a list, and a range is looked at
// key by key.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "src/base/random.h"
#include "src/store/mvcc/store.h"

namespace cairn::auth {

// Of few bytes, so that ranges meet. One of the bytes is 0, as in the key that follows another.
inline std::string PlainKey(Random& random) {
  std::string key;
  for (uint64_t left = random.Between(1, 2); left > 0; --left) key += "\0ab"[random.Below(3)];
  return key;
}

struct PlainRange {
  std::string key, end;
  operator mvcc::KeyRange() const { return {key, end}; }  // NOLINT: meant to be implicit

  // One key, up to the end, or bounded; sometimes empty.
  static PlainRange Any(Random& random) {
    PlainRange range{PlainKey(random), ""};
    const uint64_t kind = random.Below(5);
    if (kind == 0) range.end = std::string(1, '\0');
    if (kind > 1) range.end = PlainKey(random);
    return range;
  }
  bool Has(const std::string& k) const {
    if (end.empty()) return k == key;
    return k >= key && (end == std::string(1, '\0') || k < end);
  }
};

// All keys of up to three such bytes. Ranges begin and end at shorter ones, so whatever is true for
// all of these is true for every key.
inline const std::vector<std::string>& AllPlainKeys() {
  static const std::vector<std::string> keys = [] {
    std::vector<std::string> all = {""};
    for (size_t i = 0; i < all.size(); ++i) {
      if (all[i].size() == 3) break;
      for (const char c : {'\0', 'a', 'b'}) all.push_back(all[i] + c);
    }
    all.erase(all.begin());
    return all;
  }();
  return keys;
}

inline bool ListContains(const std::vector<PlainRange>& list, const PlainRange& asked) {
  return std::ranges::all_of(AllPlainKeys(), [&](const std::string& key) {
    if (!asked.Has(key) && key != asked.key) return true;
    return std::ranges::any_of(list, [&](const PlainRange& range) { return range.Has(key); });
  });
}

}  // namespace cairn::auth
