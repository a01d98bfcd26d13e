#include "src/store/lease/lessor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "src/base/random.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::lease::lessor_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class LessorTest : public ::testing::Test {
 protected:
  LessorTest() { Open(); }
  void Open() {
    lessor = std::make_unique<Lessor>(store());
    const Status loaded = lessor->Load();
    ASSERT_TRUE(loaded.ok()) << loaded;
  }
  mvcc::Store& store() { return harness.store(); }
  void Restart(env::sim::CrashKind kind = env::sim::CrashKind::kProcess) {
    lessor.reset();
    harness.Restart(kind);
    Open();
  }
  template <class Body>
  auto Apply(Body body) {
    mvcc::WriteTxn& txn = store().Begin(harness.next());
    auto result = body(txn);
    txn.Commit();
    return result;
  }
  Status Grant(int64_t id, int64_t ttl) {
    return Apply([&](mvcc::WriteTxn& txn) { return lessor->Grant(txn, id, ttl); });
  }
  bool Remove(int64_t id) {
    return *Apply([&](mvcc::WriteTxn& txn) { return lessor->Remove(txn, id); });
  }
  void Checkpoint(int64_t id, int64_t remaining) {
    Apply([&](mvcc::WriteTxn& txn) {
      lessor->Checkpoint(txn, id, remaining);
      return 0;
    });
  }
  std::vector<std::string> AllKeys() {
    std::vector<std::string> keys;
    for (const mvcc::OwnedKeyValue& kv :
         harness.Range({.keys = {"", std::string_view("\0", 1)}}).kvs) {
      keys.push_back(kv.key + "@" + std::to_string(kv.lease));
    }
    return keys;
  }

  mvcc::StoreHarness harness{1, {.window_bytes = 4096}};
  std::unique_ptr<Lessor> lessor;
};

TEST_F(LessorTest, GrantRefusesAsEtcdDoes) {
  EXPECT_TRUE(Grant(7, 60).ok());
  EXPECT_EQ(Grant(7, 60).ToString(), "FailedPrecondition: lease already exists");
  EXPECT_EQ(Grant(8, 9'000'000'001).ToString(), "OutOfRange: too large lease TTL");
  EXPECT_EQ(Grant(0, 60).ToString(), "NotFound: requested lease not found");
  EXPECT_TRUE(Grant(-8, 9'000'000'000).ok());
  EXPECT_EQ(lessor->count(), 2u);
  EXPECT_THAT(lessor->Ids(), ElementsAre(-8, 7));
  EXPECT_EQ(lessor->Find(-8)->ttl, 9'000'000'000);
  EXPECT_FALSE(lessor->Find(8).has_value());
  EXPECT_TRUE(lessor->CheckLease(0).ok());
  EXPECT_TRUE(lessor->CheckLease(7).ok());
  EXPECT_EQ(lessor->CheckLease(9).ToString(), "NotFound: requested lease not found");
  EXPECT_EQ(store().revision(), 1) << "a lease is no change of a key";
}

TEST_F(LessorTest, ALeaseGoesWithItsKeysInOneRevisionInKeyOrder) {
  ASSERT_TRUE(Grant(1, 60).ok());
  ASSERT_TRUE(Grant(2, 60).ok());
  harness.Put("c", "", 1);
  harness.Put("a", "", 1);
  harness.Put("b", "", 2);
  harness.Put("d", "", 1);
  harness.Put("d", "");  // removes it from the lease
  harness.Put("e", "", 2);
  harness.Put("e", "", 1);  // moves it to another lease
  harness.Put("f", "", 1);
  harness.Delete("f");
  EXPECT_THAT(lessor->Keys(1), ElementsAre("a", "c", "e"));
  EXPECT_THAT(lessor->Keys(2), ElementsAre("b"));
  EXPECT_EQ(lessor->KeyCount(1), 3u);
  EXPECT_EQ(lessor->key_count(), 4u);

  const int64_t before = store().revision();
  EXPECT_TRUE(Remove(1));
  EXPECT_FALSE(Remove(1));
  EXPECT_EQ(store().revision(), before + 1);
  std::vector<std::string> deleted;
  ASSERT_TRUE(store()
                  .Changes({before + 1, 0}, INT64_MAX, 1 << 20,
                           [&](const mvcc::Change& c) {
                             EXPECT_TRUE(c.deleted);
                             deleted.emplace_back(c.kv.key);
                           })
                  .ok());
  EXPECT_THAT(deleted, ElementsAre("a", "c", "e"));
  EXPECT_THAT(AllKeys(), ElementsAre("b@2", "d@0"));
  EXPECT_EQ(lessor->key_count(), 1u);
  EXPECT_THAT(lessor->Ids(), ElementsAre(2));
}

// Leases with no, few and many keys, some of them long, are ended in slices of different sizes. The
// changes and their order must be the same, and nothing may be left.
TEST_F(LessorTest, LeasesEndInOrderInSlicesOfAnySize) {
  const std::string letter(50, 'x');
  for (const size_t slice : {1, 2, 7, 100, 10'000}) {
    std::vector<std::string> expected;
    Lessor::Ending ending{.ids = {}, .keys = {}};
    for (int64_t id = 100; id > 0; --id) {  // leases end in the order of the entry
      ASSERT_TRUE(Grant(id, 60).ok());
      ending.ids.push_back(id);
      if (id % 9 == 0) ending.ids.push_back(id);  // duplicates do no harm
      const int64_t keys = id % 10 == 0 ? 40 : id % 3;
      std::set<std::string> of_lease;
      for (int64_t k = 0; k < keys; ++k) {
        of_lease.insert((k % 2 == 0 ? "" : letter) + std::to_string(id) + "/" + std::to_string(k));
      }
      for (const std::string& key : of_lease) harness.Put(key, "", id);
      expected.insert(expected.end(), of_lease.begin(), of_lease.end());
    }
    ending.ids.push_back(1000);  // does not exist
    ending.last = store().applied().index;
    ASSERT_TRUE(Grant(1001, 60).ok());
    ending.ids.push_back(1001);  // granted later
    EXPECT_EQ(lessor->key_count(), expected.size());
    const int64_t before = store().revision();
    size_t slices = 0;
    Apply([&](mvcc::WriteTxn& txn) {
      while (true) {
        const size_t keys = lessor->key_count();
        const Result<bool> more = lessor->EndSome(txn, slice, &ending);
        EXPECT_TRUE(more.ok());
        ++slices;
        EXPECT_LE(keys - lessor->key_count(), slice + 42) << "a lease's keys are its no more";
        if (!more.ok() || !*more) return 0;
      }
    });
    EXPECT_GE(slices, expected.size() / (slice + 1));
    std::vector<std::string> deleted;
    const auto seen =
        store().Changes({before + 1, 0}, INT64_MAX, 1 << 20, [&](const mvcc::Change& c) {
          EXPECT_TRUE(c.deleted);
          deleted.emplace_back(c.kv.key);
        });
    ASSERT_TRUE(seen.ok());
    EXPECT_EQ(deleted, expected);
    EXPECT_EQ(store().revision(), before + 1);
    EXPECT_THAT(lessor->Ids(), ElementsAre(1001));
    EXPECT_EQ(lessor->key_count(), 0u);
    harness.FlushAll();
    Restart();
    EXPECT_THAT(lessor->Ids(), ElementsAre(1001));
    EXPECT_EQ(lessor->key_count(), 0u);
    EXPECT_TRUE(Remove(1001));
  }
}

// Some keys are deleted together with the lease's record. They must leave nothing in the files.
TEST_F(LessorTest, NoRecordIsLeftOfALeaseThatHasEnded) {
  for (int64_t id = 1; id <= 20; ++id) {
    ASSERT_TRUE(Grant(id, 60).ok());
    for (int64_t k = 0; k < id; ++k) {
      harness.Put("of/a/lease/" + std::to_string(id) + "/" + std::to_string(k), "", id);
    }
  }
  for (const bool ended : {false, true}) {
    if (ended) {
      for (int64_t id = 1; id <= 20; ++id) EXPECT_TRUE(Remove(id));
    }
    harness.FlushAll();
    lessor.reset();
    harness.Restart();
    size_t records = 0;
    const Status read = store().VisitRecords("lease", [&](auto, auto) { ++records; });
    ASSERT_TRUE(read.ok()) << read;
    if (ended) {
      EXPECT_EQ(records, 0u);
    } else {
      EXPECT_GT(records, 20u + 50u) << "some keys have records of their own";
      EXPECT_LT(records, 20u + 150u) << "some have not";
    }
    Open();
    EXPECT_EQ(lessor->key_count(), ended ? 0u : 210u);
  }
}

TEST_F(LessorTest, WhatAnEntryChangesAtOnceIsSeenInOrder) {
  ASSERT_TRUE(Grant(1, 60).ok());
  Apply([&](mvcc::WriteTxn& txn) {  // one entry adds a key to the lease and removes it again
    EXPECT_TRUE(txn.Put("k", "", 1).ok());
    EXPECT_TRUE(txn.DeleteRange({"k", {}}).ok());
    return 0;
  });
  EXPECT_THAT(lessor->Keys(1), IsEmpty());
  EXPECT_TRUE(Remove(1));
}

TEST_F(LessorTest, CheckpointsAreKeptAndClamped) {
  ASSERT_TRUE(Grant(1, 60).ok());
  EXPECT_EQ(lessor->Find(1)->remaining, 0);
  Checkpoint(1, 25);
  EXPECT_EQ(lessor->Find(1)->remaining, 25);
  Checkpoint(1, 60);
  EXPECT_EQ(lessor->Find(1)->remaining, 0) << "the whole TTL";
  Checkpoint(1, 25);
  Checkpoint(1, 0);
  EXPECT_EQ(lessor->Find(1)->remaining, 0);
  Checkpoint(2, 25);
  EXPECT_EQ(lessor->count(), 1u);
}

TEST_F(LessorTest, EverythingIsThereAfterARestartAndNothingElse) {
  for (int64_t id = 1; id <= 300; ++id) ASSERT_TRUE(Grant(id, id).ok());
  for (int64_t id = 1; id <= 300; id += 3) harness.Put("k" + std::to_string(id), "", id);
  Checkpoint(200, 5);
  for (int64_t id = 1; id <= 300; id += 2) EXPECT_TRUE(Remove(id));
  const std::string zero("k\0z", 3);
  harness.Put(zero, "", 298);
  const uint64_t hash = lessor->Hash();
  harness.FlushAll();
  Restart(env::sim::CrashKind::kPower);
  EXPECT_EQ(lessor->Hash(), hash);
  EXPECT_EQ(lessor->count(), 150u);
  EXPECT_EQ(lessor->key_count(), 51u);
  EXPECT_EQ(lessor->Find(200)->remaining, 5);
  EXPECT_EQ(lessor->Find(100)->ttl, 100);
  EXPECT_THAT(lessor->Keys(298), ElementsAre(zero, "k298"));
  EXPECT_TRUE(Remove(298));
  harness.FlushAll();
  Restart();
  EXPECT_FALSE(lessor->Find(298).has_value());
  EXPECT_EQ(lessor->key_count(), 49u);
}

// A listing shows the leases that existed when it started, whatever is added or removed meanwhile.
TEST_F(LessorTest, AListingIsOfOneMoment) {
  Random random(3);
  std::set<int64_t> there;
  for (int round = 0; round < 30; ++round) {
    for (int i = 0; i < 100; ++i) {
      const auto id = static_cast<int64_t>(random.Between(1, 1000));
      if (Grant(id, 60).ok()) there.insert(id);
    }
    LeaseListing listing(*lessor);
    const std::set<int64_t> expected = there;
    std::vector<int64_t> listed;
    while (listing.Next(&listed)) {
      const auto id = static_cast<int64_t>(random.Between(1, 1000));
      if (Remove(id)) {
        there.erase(id);
      } else if (Grant(id, 60).ok()) {
        there.insert(id);
      }
    }
    EXPECT_EQ(listed.size(), expected.size());
    EXPECT_EQ(std::set<int64_t>(listed.begin(), listed.end()), expected);
    EXPECT_NE(there, expected);
  }
}

TEST_F(LessorTest, CountsWhatMetricsShow) {
  for (const int64_t ttl : {1, 2, 3, 4, 5, 1 << 23, (1 << 23) + 1}) {
    ASSERT_TRUE(Grant(100 + ttl, ttl).ok());
  }
  EXPECT_TRUE(Remove(101));
  const LessorStats& stats = lessor->stats();
  EXPECT_EQ(stats.granted, 7u);
  EXPECT_EQ(stats.removed, 1u);
  EXPECT_EQ(stats.ttls[0], 1u);  // up to 1
  EXPECT_EQ(stats.ttls[1], 1u);  // 2
  EXPECT_EQ(stats.ttls[2], 2u);  // 3, 4
  EXPECT_EQ(stats.ttls[3], 1u);
  EXPECT_EQ(stats.ttls[23], 1u);
  EXPECT_EQ(stats.ttls[24], 1u);
  EXPECT_EQ(stats.ttl_sum, 15.0 + (1 << 24) + 1);
}

// A model of the leases, as simple as possible.
struct Twin {
  struct Lease {
    int64_t ttl = 0, remaining = 0;
  };
  std::map<int64_t, Lease> leases;
  std::map<std::string, int64_t> keys;  // every key, with its lease or 0

  std::vector<std::string> KeysOf(int64_t id) const {
    std::vector<std::string> held;
    for (const auto& [key, lease] : keys) {
      if (lease == id) held.push_back(key);
    }
    return held;
  }
};

TEST_F(LessorTest, DoesAsItsTwinOverRestarts) {
  Random random(7);
  Twin twin;
  for (int step = 0; step < 6000; ++step) {
    const auto id = static_cast<int64_t>(1 + random.Below(20));
    const uint64_t number = random.Below(40);  // some keys are long
    const std::string key = std::string(number % 3 * 45, 'x') + std::to_string(number);
    switch (random.Below(8)) {
      case 0:
      case 1: {
        const auto ttl = static_cast<int64_t>(1 + random.Below(100));
        EXPECT_EQ(Grant(id, ttl).ok(), twin.leases.try_emplace(id, Twin::Lease{ttl, 0}).second);
        break;
      }
      case 2:
        EXPECT_EQ(Remove(id), twin.leases.erase(id) == 1);
        for (const std::string& held : twin.KeysOf(id)) twin.keys.erase(held);
        break;
      case 3: {
        const auto remaining = static_cast<int64_t>(random.Below(100));
        Checkpoint(id, remaining);
        if (const auto at = twin.leases.find(id); at != twin.leases.end()) {
          at->second.remaining = remaining >= at->second.ttl ? 0 : remaining;
        }
        break;
      }
      case 4:
        harness.Delete(key);
        twin.keys.erase(key);
        break;
      default: {
        const int64_t lease = random.Chance(0.2) ? 0 : id;
        EXPECT_EQ(lessor->CheckLease(lease).ok(), lease == 0 || twin.leases.contains(lease));
        if (!lessor->CheckLease(lease).ok()) break;
        harness.Put(key, "v", lease);
        twin.keys[key] = lease;
      }
    }
    if (random.Chance(0.02)) harness.FlushAll();
    if (random.Chance(0.01)) {
      // Only flushed data survives a restart, because this test has no log to replay.
      harness.FlushAll();
      Restart(random.Chance(0.5) ? env::sim::CrashKind::kPower : env::sim::CrashKind::kProcess);
    }
    ASSERT_EQ(lessor->count(), twin.leases.size());
    if (step % 50 != 0) continue;
    size_t held = 0;
    for (const auto& [lease, what] : twin.leases) {
      const auto found = lessor->Find(lease);
      ASSERT_TRUE(found.has_value());
      EXPECT_EQ(found->ttl, what.ttl);
      EXPECT_EQ(found->remaining, what.remaining);
      EXPECT_EQ(lessor->Keys(lease), twin.KeysOf(lease));
      held += twin.KeysOf(lease).size();
    }
    EXPECT_EQ(lessor->key_count(), held);
    std::vector<std::string> keys;
    keys.reserve(twin.keys.size());
    for (const auto& [name, lease] : twin.keys) keys.push_back(name + "@" + std::to_string(lease));
    EXPECT_EQ(AllKeys(), keys);
  }
}

}  // namespace
}  // namespace cairn::lease::lessor_test
