#include "src/store/mvcc/files/hidden_versions.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "src/base/random.h"
#include "src/store/mvcc/codec.h"

namespace cairn::mvcc::hidden_versions_test {
namespace {

// The order of the files: by key, and newest first within a key. The value of the map tells whether
// a version is live.
struct NewestFirst {
  bool operator()(const std::pair<std::string, Revision>& a,
                  const std::pair<std::string, Revision>& b) const {
    return a.first != b.first ? a.first < b.first : a.second > b.second;
  }
};
using Versions = std::map<std::pair<std::string, Revision>, bool, NewestFirst>;

std::pair<std::string, std::string> Encode(const std::pair<std::string, Revision>& at, bool live) {
  std::pair<std::string, std::string> entry;
  EncodeVersionKey(at.first, at.second, &entry.first);
  EncodeVersion({.create_revision = 2, .version = live ? 1 : 0}, live ? "v" : "", &entry.second);
  return entry;
}

// Removes what is hidden, exactly as docs/reference/formats/disk.md#store defines it.
Versions NotHidden(const Versions& all, int64_t bound) {
  Versions left;
  for (const auto& [at, live] : all) {
    bool newer = false;
    for (const auto& [other, other_live] : all) {
      newer |= other.first == at.first && other.second > at.second && other.second.main <= bound;
    }
    if (at.second.main >= bound || (!newer && live)) left.emplace(at, live);
  }
  return left;
}

Versions Merge(const Versions& all, int64_t bound, bool whole, Random& random) {
  HiddenVersions hidden(bound, whole);
  Versions left;
  std::string gone;  // older versions of this key may be shown or not
  for (const auto& [at, live] : all) {
    if (at.first == gone && random.Chance(0.5)) continue;
    const auto [key, stored] = Encode(at, live);
    const bool drops = hidden.Drops(key, stored);
    EXPECT_TRUE(drops || at.first != gone) << "a newer version of this key was dropped";
    if (drops) gone = at.first;
    if (!drops) left.emplace(at, live);
  }
  return left;
}

TEST(HiddenVersionsTest, WhateverIsMergedReadersFindWhatTheyFound) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    Random random(seed);
    Versions written;
    std::vector<Versions> runs;
    int64_t bound = 0, revision = 1;
    for (int step = 0; step < 30; ++step) {
      Versions run;
      for (uint64_t n = random.Below(8); n > 0; --n) {
        ++revision;
        // A key may change more than once in a revision.
        for (int64_t sub = 0; sub == 0 || random.Chance(0.3); ++sub) {
          std::string key(1, static_cast<char>('a' + random.Below(3)));
          if (random.Chance(0.2)) key += '\0';
          run.emplace(std::pair(key, Revision{revision, sub}), random.Chance(0.6));
        }
      }
      written.insert(run.begin(), run.end());
      runs.push_back(std::move(run));
      bound = std::max(bound, revision - static_cast<int64_t>(random.Below(20)));

      // Merges any of the runs, not only neighbours.
      Versions merged;
      std::vector<Versions> rest;
      const bool whole = random.Chance(0.1);
      for (Versions& one : runs) {
        if (whole || random.Chance(0.4)) {
          merged.merge(one);
        } else {
          rest.push_back(std::move(one));
        }
      }
      const Versions left = Merge(merged, bound, whole, random);
      if (whole) {
        ASSERT_EQ(left, NotHidden(merged, bound)) << seed;
        ASSERT_EQ(left, NotHidden(written, bound)) << seed;
      }
      runs = std::move(rest);
      runs.push_back(left);

      Versions stored;
      for (const Versions& one : runs) stored.insert(one.begin(), one.end());
      ASSERT_EQ(NotHidden(stored, bound), NotHidden(written, bound)) << seed << " " << step;
    }
  }
}

TEST(HiddenVersionsTest, WhatCannotBeDecodedStays) {
  HiddenVersions hidden(10, true);
  const auto [newest, stored] = Encode({"k", {5, 0}}, true);
  EXPECT_FALSE(hidden.Drops(newest, ""));
  EXPECT_FALSE(hidden.Drops("k", stored));
  EXPECT_FALSE(hidden.Drops(newest.substr(0, newest.size() - 1), stored));
  EXPECT_TRUE(hidden.Drops(Encode({"k", {4, 0}}, true).first, ""));
}

}  // namespace
}  // namespace cairn::mvcc::hidden_versions_test
