#include "src/services/mount/client/listing.h"

#include <gtest/gtest.h>

#include <map>

#include "src/base/random.h"

namespace cairn::mount::listing_test {

using Names = std::map<std::string, Entry>;

wire::Listed ListOf(const Names& names, const std::string& from, size_t limit) {
  wire::Listed listed;
  auto it = names.lower_bound(from);
  for (; it != names.end() && listed.entries.size() < limit; ++it) listed.entries.emplace_back(*it);
  listed.more = listed.entries.size() == limit;
  return listed;
}

// The store lags behind the journal, by any number of changes.
TEST(Listing, AllThatItKnowsIsTrue) {
  for (uint64_t seed = 0; seed < 200; ++seed) {
    Random random(seed);
    const auto any_name = [&] { return std::string(1, static_cast<char>('a' + random.Below(12))); };
    std::vector<Names> history(1);
    for (uint64_t i = 1; i < 7; ++i) history[0][any_name()] = {Ino(i)};
    Listing listing(false);
    const auto fetch = [&](const std::string& from) {
      const Names& stored = history[random.Below(history.size())];
      listing.Merge(from, ListOf(stored, from, random.Between(2, 4)));
    };

    for (uint64_t step = 0; step < 12; ++step) {
      const std::string name = any_name();
      Names now = history.back();
      std::optional<Entry> entry;
      if (!listing.Find(name, &entry)) fetch(name);
      ASSERT_TRUE(listing.Find(name, &entry));
      ASSERT_EQ(entry, now.contains(name) ? std::optional(now[name]) : std::nullopt) << seed;
      entry = now.erase(name) > 0 ? std::nullopt : std::optional(now[name] = {Ino(100 + step)});
      listing.Put(name, entry);
      history.push_back(now);
    }
    Names walked;
    const auto visit = [&](std::string_view name, Entry entry) {
      walked[std::string(name)] = entry;
      return true;
    };
    while (const std::optional<std::string> unknown = listing.Walk("", visit)) fetch(*unknown);
    ASSERT_EQ(walked, history.back()) << seed;
    EXPECT_EQ(listing.size(), walked.size()) << "absent names need no memory by now";
  }
}

}  // namespace cairn::mount::listing_test
