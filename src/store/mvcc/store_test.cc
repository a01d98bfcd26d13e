#include "src/store/mvcc/store.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <utility>

#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/memory/value_cache.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::mvcc::store_test {
namespace {

using namespace std::string_literals;

constexpr std::string_view kAll("\0", 1);

RangeSpec One(std::string_view key, int64_t revision = 0) {
  return {.keys = {key, {}}, .revision = revision};
}
RangeSpec Between(std::string_view key, std::string_view end, int64_t revision = 0) {
  return {.keys = {key, end}, .revision = revision};
}
std::vector<std::string> Keys(const RangeAnswer& answer) {
  std::vector<std::string> keys;
  keys.reserve(answer.kvs.size());
  for (const auto& kv : answer.kvs) keys.push_back(kv.key);
  return keys;
}
using Strings = std::vector<std::string>;

// Each test runs four times. Its state is read from the window, from a sealed window, from the
// files, and from the files after a restart.
enum class Where { kWindow, kSealed, kFiles, kRestarted };
class StoreSemantics : public ::testing::TestWithParam<Where> {
 protected:
  // Moves the data to the place that is tested.
  void Place(StoreHarness& h) {
    if (GetParam() == Where::kSealed) h.store().Flush();
    if (GetParam() == Where::kFiles || GetParam() == Where::kRestarted) h.FlushAll();
    if (GetParam() == Where::kRestarted) h.Restart();
  }
};
INSTANTIATE_TEST_SUITE_P(Places, StoreSemantics,
                         ::testing::Values(Where::kWindow, Where::kSealed, Where::kFiles,
                                           Where::kRestarted));

TEST_P(StoreSemantics, RevisionsAndVersions) {
  StoreHarness h(1);
  EXPECT_EQ(h.store().revision(), 1);
  h.Put("k", "1");
  EXPECT_EQ(h.store().revision(), 2);
  h.Put("k", "2", 77);
  h.Put("other", "x");
  Place(h);
  EXPECT_EQ(h.store().revision(), 4);
  EXPECT_EQ(h.Range(One("k")).kvs, (std::vector<OwnedKeyValue>{{"k", "2", 2, 3, 2, 77}}));
  EXPECT_EQ(h.Range(One("k", 2)).kvs, (std::vector<OwnedKeyValue>{{"k", "1", 2, 2, 1, 0}}));
  EXPECT_EQ(h.Range(One("k", 1)).count, 0);
  EXPECT_EQ(h.Range(One("none")).count, 0);
  h.Put("k", "3");
  Place(h);
  EXPECT_EQ(h.Range(One("k")).kvs, (std::vector<OwnedKeyValue>{{"k", "3", 2, 5, 3, 0}}));
  EXPECT_EQ(h.store().stats().keys, 2);
}

TEST_P(StoreSemantics, DeletedKeysStartAnew) {
  StoreHarness h(1);
  h.Put("k", "1");
  h.Put("k", "2");
  Place(h);
  EXPECT_EQ(h.Delete("k"), 1);
  EXPECT_EQ(h.store().revision(), 4);
  Place(h);
  EXPECT_EQ(h.Range(One("k")).count, 0);
  EXPECT_EQ(h.Range(Between("a", "z")).count, 0);
  EXPECT_EQ(h.store().stats().keys, 0);
  EXPECT_EQ(h.Range(One("k", 3)).kvs, (std::vector<OwnedKeyValue>{{"k", "2", 2, 3, 2, 0}}));
  EXPECT_EQ(Keys(h.Range(Between("a", "z", 3))), Strings{"k"});
  // Deleting a key that does not exist changes nothing and takes no revision.
  EXPECT_EQ(h.Delete("k"), 0);
  EXPECT_EQ(h.Delete("a", "z"), 0);
  EXPECT_EQ(h.store().revision(), 4);
  h.Put("k", "3");
  Place(h);
  EXPECT_EQ(h.Range(One("k")).kvs, (std::vector<OwnedKeyValue>{{"k", "3", 5, 5, 1, 0}}));
  EXPECT_EQ(h.Range(One("k", 4)).count, 0);
}

TEST_P(StoreSemantics, OneTransactionOneRevision) {
  StoreHarness h(1);
  h.Put("a", "1");
  h.Put("b", "1");
  Place(h);
  WriteTxn& txn = h.store().Begin(h.next());
  EXPECT_EQ(txn.revision(), 3);
  EXPECT_EQ(Ask(txn, Between("a", "z"))->count, 2);
  ASSERT_TRUE(txn.Put("c", "1", 0).ok());
  EXPECT_EQ(txn.revision(), 4);
  EXPECT_EQ(*txn.DeleteRange({"a", "c"}), 2);
  ASSERT_TRUE(txn.Put("a", "2", 0).ok());  // deleted and put again: a new key
  ASSERT_TRUE(txn.Put("c", "2", 0).ok());  // put twice
  EXPECT_EQ(Keys(*Ask(txn, Between("a", "z"))), (Strings{"a", "c"}));
  EXPECT_EQ(Ask(txn, Between("a", "z", 4))->count, 2);
  EXPECT_EQ(Keys(*Ask(txn, Between("a", "z", 3))), (Strings{"a", "b"}));
  EXPECT_EQ(Ask(txn, One("a", 5)).status().code(), StatusCode::kOutOfRange);
  txn.Commit();
  Place(h);
  EXPECT_EQ(h.store().revision(), 4);
  EXPECT_EQ(h.store().stats().keys, 2);
  EXPECT_EQ(h.Range(Between("", kAll)).kvs,
            (std::vector<OwnedKeyValue>{{"a", "2", 4, 4, 1, 0}, {"c", "2", 4, 4, 2, 0}}));
  EXPECT_EQ(Keys(h.Range(Between("", kAll, 3))), (Strings{"a", "b"}));
  // Put and deleted in one transaction: the key does not exist afterwards.
  WriteTxn& second = h.store().Begin(h.next());
  ASSERT_TRUE(second.Put("d", "1", 0).ok());
  EXPECT_EQ(*second.DeleteRange({"d", {}}), 1);
  second.Commit();
  Place(h);
  EXPECT_EQ(h.store().revision(), 5);
  EXPECT_EQ(h.Range(One("d")).count, 0);
  EXPECT_EQ(h.store().stats().keys, 2);
}

TEST_P(StoreSemantics, RangeShapes) {
  StoreHarness h(1);
  for (const char* key : {"a", "ab", "b", "c", "d"}) h.Put(key, std::string("v") + key);
  h.Put("a\0"s, "zero");
  Place(h);
  EXPECT_EQ(Keys(h.Range(Between("a", "c"))), (Strings{"a", "a\0"s, "ab", "b"}));
  EXPECT_EQ(Keys(h.Range(Between("b", kAll))), (Strings{"b", "c", "d"}));
  EXPECT_EQ(Keys(h.Range(Between("\0"s, kAll))).size(), 6u);
  EXPECT_EQ(h.Range(Between("c", "b")).count, 0);
  EXPECT_EQ(h.Range(Between("c", "c")).count, 0);

  RangeSpec spec = Between("a", kAll);
  spec.limit = 2;
  RangeAnswer answer = h.Range(spec);
  EXPECT_EQ(Keys(answer), (Strings{"a", "a\0"s}));
  EXPECT_EQ(answer.count, 6);
  EXPECT_TRUE(answer.more);
  spec.limit = 6;
  EXPECT_FALSE(h.Range(spec).more);
  spec.count_only = true;
  spec.limit = 2;
  answer = h.Range(spec);
  EXPECT_TRUE(answer.kvs.empty());
  EXPECT_EQ(answer.count, 6);
  EXPECT_FALSE(answer.more);

  spec = Between("a", "c");
  spec.keys_only = true;
  for (const auto& kv : h.Range(spec).kvs) EXPECT_EQ(kv.value, "");
  EXPECT_EQ(h.Range(spec).kvs[3], (OwnedKeyValue{"b", "", 4, 4, 1, 0}));
}

TEST_P(StoreSemantics, BoundsHideButDoNotUncount) {
  StoreHarness h(1);
  for (const char* key : {"a", "b", "c", "d"}) h.Put(key, "1");  // 2 to 5
  h.Put("b", "2");                                               // 6
  Place(h);
  RangeSpec spec = Between("a", "z");
  spec.min_mod_revision = 4;
  EXPECT_EQ(Keys(h.Range(spec)), (Strings{"b", "c", "d"}));
  EXPECT_EQ(h.Range(spec).count, 4);
  spec.max_mod_revision = 5;
  EXPECT_EQ(Keys(h.Range(spec)), (Strings{"c", "d"}));
  spec.limit = 1;
  EXPECT_EQ(Keys(h.Range(spec)), Strings{"c"});
  EXPECT_TRUE(h.Range(spec).more);
  spec.limit = 2;
  EXPECT_FALSE(h.Range(spec).more);
  spec = Between("a", "z");
  spec.max_create_revision = 3;
  EXPECT_EQ(Keys(h.Range(spec)), (Strings{"a", "b"}));
  spec.min_create_revision = 3;
  EXPECT_EQ(Keys(h.Range(spec)), Strings{"b"});
  spec.limit = 1;
  EXPECT_FALSE(h.Range(spec).more);
  spec = One("a");
  spec.min_mod_revision = 3;
  EXPECT_EQ(h.Range(spec).count, 1);
  EXPECT_TRUE(h.Range(spec).kvs.empty());
}

TEST_P(StoreSemantics, SystemRecords) {
  StoreHarness h(1);
  WriteTxn& txn = h.store().Begin(h.next());
  txn.SetSystem("lease/1", "one");
  txn.SetSystem("lease/2", "two");
  txn.SetSystem("m", "x");
  txn.Commit();
  Place(h);
  WriteTxn& second = h.store().Begin(h.next());
  second.EraseSystem("lease/1");
  second.EraseSystem("never");
  second.SetSystem("m", "y");
  second.Commit();
  Place(h);
  EXPECT_EQ(h.store().revision(), 1);
  EXPECT_EQ(h.store().System("m"), "y");
  EXPECT_FALSE(h.store().System("lease/1").has_value());
  Strings seen;
  h.store().VisitSystem("lease/", [&](std::string_view k, std::string_view v) {
    seen.push_back(std::string(k) + "=" + std::string(v));
  });
  EXPECT_EQ(seen, Strings{"lease/2=two"});
}

// The changes of one call as "2:a=1 3:a- ...", and where to go on.
std::pair<std::string, Revision> ChangesFrom(StoreHarness& h, Revision from,
                                             int64_t last = INT64_MAX,
                                             size_t about_bytes = 1 << 20) {
  std::string seen;
  const auto next = h.store().Changes(from, last, about_bytes, [&](const Change& c) {
    if (!seen.empty()) seen += ' ';
    seen += std::to_string(c.revision.main) + ":" + std::string(c.kv.key);
    seen += c.deleted ? "-" : "=" + std::string(c.kv.value);
    EXPECT_EQ(c.kv.mod_revision, c.revision.main);
    EXPECT_EQ(c.kv.version == 0, c.deleted);
  });
  EXPECT_TRUE(next.ok()) << next.status();
  return {seen, next.ok() ? *next : Revision{-1, 0}};
}

TEST_P(StoreSemantics, ChangesInOrder) {
  StoreHarness h(1);
  EXPECT_EQ(ChangesFrom(h, {0, 0}), std::pair(""s, Revision{2, 0}));
  h.Put("b", "1", 7);
  h.Put("a", "1");
  Place(h);
  WriteTxn& txn = h.store().Begin(h.next());
  ASSERT_TRUE(txn.Put("c", "1", 0).ok());
  EXPECT_EQ(*txn.DeleteRange({"a", "c"}), 2);
  // The changes are not visible before the commit.
  EXPECT_EQ(ChangesFrom(h, {3, 0}), std::pair("3:a=1"s, Revision{4, 0}));
  txn.Commit();
  Place(h);
  h.Put("b", "2");
  EXPECT_EQ(ChangesFrom(h, {0, 0}).first, "2:b=1 3:a=1 4:c=1 4:a- 4:b- 5:b=2");
  EXPECT_EQ(ChangesFrom(h, {4, 0}), std::pair("4:c=1 4:a- 4:b- 5:b=2"s, Revision{6, 0}));
  EXPECT_EQ(ChangesFrom(h, {4, 2}).first, "4:b- 5:b=2");
  EXPECT_EQ(ChangesFrom(h, {5, 0}).first, "5:b=2");
  EXPECT_EQ(ChangesFrom(h, {6, 0}), std::pair(""s, Revision{6, 0}));
  EXPECT_EQ(ChangesFrom(h, {9, 0}), std::pair(""s, Revision{9, 0}));
  EXPECT_EQ(ChangesFrom(h, {3, 0}, 4), std::pair("3:a=1 4:c=1 4:a- 4:b-"s, Revision{5, 0}));
  // A call returns at least one change, perhaps not all of its revision.
  EXPECT_EQ(ChangesFrom(h, {2, 0}, INT64_MAX, 0), std::pair("2:b=1"s, Revision{3, 0}));
  EXPECT_EQ(ChangesFrom(h, {4, 0}, INT64_MAX, 1), std::pair("4:c=1"s, Revision{4, 1}));
  EXPECT_EQ(ChangesFrom(h, {4, 2}, INT64_MAX, 1), std::pair("4:b-"s, Revision{5, 0}));
  const auto next = h.store().Changes({2, 0}, 2, 1, [](const Change& c) {
    EXPECT_EQ(c.kv.create_revision, 2);
    EXPECT_EQ(c.kv.version, 1);
    EXPECT_EQ(c.kv.lease, 7);
  });
  EXPECT_EQ(*next, (Revision{3, 0}));
}

TEST_P(StoreSemantics, TheVersionBefore) {
  StoreHarness h(1);
  h.Put("a", "1");
  h.Put("a", "2", 3);
  Place(h);
  h.Delete("a");
  h.Put("a", "3");
  Place(h);
  const auto before = [&](int64_t revision) {
    std::string value = "none";
    const Result<bool> found =
        h.store().Before("a", revision, [&](const KeyValue& kv) { value = kv.value; });
    EXPECT_EQ(found.value(), value != "none");
    return value;
  };
  EXPECT_EQ(before(2), "none");
  EXPECT_EQ(before(3), "1");
  EXPECT_EQ(before(4), "2");
  EXPECT_EQ(before(5), "none");
}

const Status kCompacted(StatusCode::kOutOfRange, Reason::kCompacted,
                        "required revision has been compacted");
const Status kFuture(StatusCode::kOutOfRange, Reason::kFutureRevision,
                     "required revision is a future revision");

TEST_P(StoreSemantics, CompactionHidesThePast) {
  StoreHarness h(1);
  h.Put("a", "1");  // 2
  h.Put("b", "1");  // 3
  h.Put("a", "2");  // 4
  h.Delete("b");    // 5
  h.Put("c", "1");  // 6
  Place(h);
  h.Compact(4);
  Place(h);
  EXPECT_EQ(h.store().revision(), 6);
  EXPECT_EQ(h.store().compacted_revision(), 4);
  EXPECT_EQ(h.store().stats().compacted_revision, 4);
  for (const bool removed : {false, true}) {
    if (removed) h.AwaitRemoval();
    EXPECT_EQ(Ask(h.store(), One("a", 3)).status(), kCompacted);
    EXPECT_EQ(Ask(h.store(), Between("a", "z", 2)).status(), kCompacted);
    EXPECT_EQ(h.Range(One("a", 4)).kvs, (std::vector<OwnedKeyValue>{{"a", "2", 2, 4, 2, 0}}));
    EXPECT_EQ(h.Range(One("b", 4)).kvs, (std::vector<OwnedKeyValue>{{"b", "1", 3, 3, 1, 0}}));
    EXPECT_EQ(Keys(h.Range(Between("a", "z", 5))), Strings{"a"});
    EXPECT_EQ(h.store().Changes({3, 0}, 6, 1 << 20, [](const Change&) { FAIL(); }).status(),
              kCompacted);
    EXPECT_EQ(ChangesFrom(h, {4, 0}).first, "4:a=2 5:b- 6:c=1");
    // Revision 4 replaced a version that is compacted. Revision 5 replaced one that still existed
    // at 4.
    EXPECT_FALSE(*h.store().Before("a", 4, [](const KeyValue&) { FAIL(); }));
    EXPECT_TRUE(*h.store().Before("b", 5, [](const KeyValue& kv) { EXPECT_EQ(kv.value, "1"); }));
  }
  WriteTxn& txn = h.store().Begin(h.next());
  EXPECT_EQ(txn.Compact(4), kCompacted);
  EXPECT_EQ(txn.Compact(7), kFuture);
  EXPECT_EQ(Ask(txn, One("a", 3)).status(), kCompacted);
  EXPECT_TRUE(txn.Compact(6).ok());
  txn.Commit();
  EXPECT_EQ(Ask(h.store(), One("a", 5)).status(), kCompacted);
  EXPECT_EQ(h.Range(Between("a", "z", 6)).count, 2);
}

// The versions in the files as "a2 b5-". A minus marks a tombstone.
std::string VersionsIn(StoreHarness& h) {
  std::string all, unescaped;
  for (const auto& [encoded, value] : h.Entries(Family::kVersions)) {
    const auto at = DecodeVersionKey(encoded, &unescaped);
    std::string_view rest;
    const auto meta = DecodeVersion(value, &rest);
    if (!all.empty()) all += ' ';
    all += std::string(at->key) + std::to_string(at->revision.main) + (meta->live() ? "" : "-");
  }
  return all;
}

TEST(StoreTest, RemovalTakesWhatIsHiddenAndNothingElse) {
  StoreHarness h(1);
  h.Put("a", "1");  // 2
  h.Put("b", "1");  // 3
  h.Put("a", "2");  // 4
  h.Delete("b");    // 5
  h.FlushAll();
  h.Put("a", "3");  // 6
  h.Put("b", "2");  // 7
  h.Delete("b");    // 8
  h.Put("c", "1");  // 9
  h.FlushAll();
  EXPECT_EQ(VersionsIn(h), "a6 a4 a2 b8- b7 b5- b3 c9");
  int told = 0;
  h.store().observers().removal.Add(&h, [&] { ++told; });
  h.Compact(5);
  EXPECT_EQ(h.store().removed_revision(), 0);
  h.AwaitRemoval();
  EXPECT_EQ(told, 1);
  EXPECT_EQ(VersionsIn(h), "a6 a4 b8- b7 b5- c9");  // the tombstone at 5 stays
  h.Compact(6);
  h.AwaitRemoval();
  EXPECT_EQ(VersionsIn(h), "a6 b8- b7 c9");
  h.Compact(8);
  h.AwaitRemoval();
  EXPECT_EQ(VersionsIn(h), "a6 b8- c9");
  h.Compact(9);
  h.AwaitRemoval();
  EXPECT_EQ(VersionsIn(h), "a6 c9");
  EXPECT_EQ(h.Entries(Family::kRevisions).size(), 1u);  // the chunk that contains 9
  EXPECT_EQ(told, 4);
  // After a restart the store does not know the removed revision, though the files are the same.
  h.Restart();
  EXPECT_EQ(h.store().removed_revision(), 0);
  h.AwaitRemoval();
  EXPECT_EQ(VersionsIn(h), "a6 c9");
}

TEST(StoreTest, WhatIsHiddenAtTheSealIsNotWritten) {
  StoreHarness h(1);
  h.Put("b", "0");  // 2
  h.FlushAll();
  for (int i = 3; i < 10; ++i) h.Put("a", "1");
  h.Delete("b");    // 10
  h.Put("b", "1");  // 11
  h.Compact(11);
  h.FlushAll();
  EXPECT_EQ(VersionsIn(h), "a9 b11 b2");
  h.AwaitRemoval();
  EXPECT_EQ(VersionsIn(h), "a9 b11");
  EXPECT_EQ(Keys(h.Range(Between("", kAll, 11))), (Strings{"a", "b"}));
}

TEST(StoreTest, AScanHoldsBackRemovalNotCompaction) {
  StoreHarness h(1);
  for (int i = 0; i < 500; ++i) h.Put("k" + std::to_string(1000 + i), "1");  // to 501
  auto scan = h.store().Scan(Between("k", "l"));
  ASSERT_TRUE(scan.ok());
  EXPECT_EQ((*scan)->revision(), 501);
  Strings seen;
  const auto step = [&] {
    return (*scan)->Step(1, 1, [&](const KeyValue& kv) {
      EXPECT_EQ(kv.value, "1");
      seen.emplace_back(kv.key);
    });
  };
  while (seen.empty()) EXPECT_TRUE(*step());
  for (int i = 0; i < 500; ++i) h.Put("k" + std::to_string(1000 + i), "2");
  h.Delete("k", "l");  // 1002
  h.Put("kk", "x");    // 1003
  h.Compact(1003);
  EXPECT_EQ(Ask(h.store(), Between("k", "l", 501)).status(), kCompacted);
  EXPECT_EQ(h.store().Scan(Between("k", "l", 501)).status(), kCompacted);
  h.world().RunFor(env::seconds(20));
  EXPECT_EQ(h.store().removed_revision(), 501);  // removed up to the scan's revision
  while (*step()) continue;
  EXPECT_EQ(seen.size(), 500u);
  EXPECT_TRUE(std::is_sorted(seen.begin(), seen.end()));
  EXPECT_EQ((*scan)->summary().count, 500);
  RangeSpec count = Between("k", "l");
  count.count_only = true;
  (*scan)->Restart(count);
  while (*step()) continue;
  EXPECT_EQ((*scan)->summary().count, 500);
  EXPECT_EQ(seen.size(), 500u);
  scan->reset();
  h.AwaitRemoval();
  EXPECT_EQ(VersionsIn(h), "kk1003");
}

uint64_t HashAt(StoreHarness& h, int64_t revision) {
  auto scan = h.store().ScanHash(revision);
  EXPECT_TRUE(scan.ok()) << scan.status();
  while (*(*scan)->Step(1, 1)) continue;
  return (*scan)->hash();
}

TEST_P(StoreSemantics, HashesSeeEveryChangeAndNothingElse) {
  const auto run = [&](bool place, std::string_view value, int64_t lease, int64_t compact) {
    StoreHarness h(1);
    h.Put("a", "1");
    h.Put("b", value, lease);
    if (place) Place(h);
    h.Put("a", "2");
    h.Delete("b");
    for (int i = 0; i < 200; ++i) h.Put("c" + std::to_string(i % 3), "1");
    if (place) Place(h);
    if (compact > 0) h.Compact(compact);
    if (compact > 0 && place) h.AwaitRemoval();
    return std::pair(HashAt(h, 0), *h.store().Hash());
  };
  const auto first = run(false, "1", 0, 0);
  EXPECT_EQ(run(true, "1", 0, 0), first);
  const auto compacted = run(false, "1", 0, 4);
  EXPECT_EQ(run(true, "1", 0, 4), compacted);
  EXPECT_NE(compacted.first, first.first);
  EXPECT_NE(compacted.second, first.second);
  EXPECT_NE(run(true, "2", 0, 0).first, first.first);
  EXPECT_NE(run(true, "1", 1, 0).first, first.first);
  EXPECT_NE(run(true, "2", 0, 0).second, first.second);
}

TEST_P(StoreSemantics, HashesOfThePast) {
  StoreHarness h(1);
  h.Put("a", "1");  // 2
  h.Put("b", "1");  // 3
  const uint64_t at_3 = HashAt(h, 0);
  EXPECT_EQ(HashAt(h, 3), at_3);
  Place(h);
  h.Put("a", "2");  // 4
  h.Delete("b");    // 5
  Place(h);
  EXPECT_EQ(HashAt(h, 3), at_3);
  EXPECT_NE(HashAt(h, 2), at_3);
  EXPECT_NE(HashAt(h, 5), at_3);
  EXPECT_EQ(h.store().ScanHash(6).status(), kFuture);
  h.Compact(5);
  EXPECT_EQ(h.store().ScanHash(4).status(), kCompacted);
}

TEST(StoreTest, HashesSeeRecords) {
  const auto run = [](std::string_view owned, std::string_view system, bool flush) {
    StoreHarness h(1);
    WriteTxn& txn = h.store().Begin(h.next());
    txn.SetRecord("r", "old");
    txn.SetRecord("gone", "x");
    txn.Commit();
    if (flush) h.FlushAll();
    WriteTxn& second = h.store().Begin(h.next());
    second.SetRecord("r", owned);
    second.EraseRecord("gone");
    second.SetSystem("s", system);
    second.Commit();
    return *h.store().Hash();
  };
  const uint64_t hash = run("1", "1", false);
  EXPECT_EQ(run("1", "1", true), hash);
  EXPECT_NE(run("2", "1", false), hash);
  EXPECT_NE(run("1", "2", true), hash);
}

// Most keys that this scan looks at do not exist at its revision. Its pieces must still be short.
TEST(StoreTest, AScanOverWhatDoesNotExistStopsInBetween) {
  StoreHarness h(1);
  h.Put("a", "1");  // 2
  for (int i = 0; i < 2000; ++i) h.Put("k" + std::to_string(1000 + i), "1");
  h.Delete("k1", "k2");
  h.Put("z", "1");
  const int64_t now = h.store().revision();
  for (const bool in_files : {false, true}) {
    if (in_files) h.FlushAll();
    for (const auto& [revision, want] : {std::pair(int64_t{2}, Strings{"a"}), {now, {"a", "z"}}}) {
      RangeSpec spec = Between("a", kAll, revision);
      spec.max_mod_revision = now;
      spec.min_mod_revision = 1;
      auto scan = h.store().Scan(spec);
      Strings seen;
      int pieces = 0;
      for (bool more = true; more; ++pieces) {
        more = (*scan)
                   ->Step(64, 1000,
                          [&](const KeyValue& kv) {
                            if (kv.key < "k2" || kv.key == "z") seen.emplace_back(kv.key);
                          })
                   .value();
      }
      EXPECT_EQ(seen, want);
      EXPECT_GT(pieces, in_files || revision == now ? 10 : 0);
    }
  }
}

// All pages are read at the revision of the first one, while writes go on. Only the first page
// counts all keys that follow.
TEST(StoreTest, PagesOfAListAreCountedOnce) {
  StoreHarness h(1);
  for (int i = 0; i < 3000; ++i) h.Put("k" + std::to_string(1000 + i), "1");
  const int64_t revision = h.store().revision();
  h.Delete("k2");
  for (const bool in_files : {false, true}) {
    if (in_files) h.FlushAll();
    std::string from = "k";
    int64_t left = 3000;
    for (int page = 0; left > 0; ++page) {
      h.Put("k" + std::to_string(page), "between");
      h.Delete("k" + std::to_string(1000 + page));
      RangeSpec spec = Between(from, "l", revision);
      spec.limit = 70;
      auto scan = h.store().Scan(spec);
      Strings seen;
      int pieces = 1;
      while ((*scan)
                 ->Step(100, 1 << 20, [&](const KeyValue& kv) { seen.emplace_back(kv.key); })
                 .value()) {
        ++pieces;
      }
      ASSERT_EQ((*scan)->summary().count, left);
      ASSERT_EQ((*scan)->summary().more, left > 70);
      ASSERT_EQ(seen.size(), std::min<int64_t>(left, 70));
      if (page > 0) {
        EXPECT_LE(pieces, 4) << page;
      }
      left -= 70;
      from = seen.back() + '\0';
    }
  }
}

TEST(StoreTest, RemovalDoesNotRunAheadOfTheDurablePoint) {
  StoreHarness h(1);
  h.Put("a", "1");  // 2
  h.Put("a", "2");  // 3
  h.Put("a", "3");  // 4
  h.FlushAll();
  h.Compact(4);
  h.world().RunFor(env::milliseconds(500));
  EXPECT_EQ(VersionsIn(h), "a4 a3 a2");
  h.Restart();
  // The compaction would be replayed from the log. Until then the past can be read.
  EXPECT_EQ(h.store().compacted_revision(), 0);
  EXPECT_EQ(h.Range(One("a", 2)).kvs[0].value, "1");
  h.Compact(4);
  h.world().RunFor(env::seconds(20));  // nobody asks for a flush
  EXPECT_EQ(h.store().removed_revision(), 4);
  EXPECT_EQ(VersionsIn(h), "a4");
}

TEST_P(StoreSemantics, OwnedRecords) {
  StoreHarness h(1);
  const auto records = [&](std::string_view prefix) {
    Strings seen;
    h.FlushAll();
    h.Restart();
    EXPECT_TRUE(h.store()
                    .VisitRecords(prefix,
                                  [&](std::string_view k, std::string_view v) {
                                    seen.push_back(std::string(k) + "=" + std::string(v));
                                  })
                    .ok());
    return seen;
  };
  EXPECT_EQ(records(""), Strings{});
  WriteTxn& txn = h.store().Begin(h.next());
  txn.SetRecord("lease/2", "two");
  txn.SetRecord("lease/1", "one");
  txn.SetRecord("lease/2", "more");
  txn.SetRecord("l", "");
  txn.SetSystem("m", "system");
  txn.Commit();
  const uint64_t bytes = h.store().stats().window_bytes;
  EXPECT_GT(bytes, 0u);
  Place(h);
  WriteTxn& second = h.store().Begin(h.next());
  second.EraseRecord("lease/1");
  second.EraseRecord("never");
  second.SetRecord("gone", "x");
  second.EraseRecord("gone");
  second.SetRecord("z", "last");
  second.Commit();
  Place(h);
  EXPECT_EQ(h.store().revision(), 1);
  EXPECT_EQ(records("lease/"), Strings{"lease/2=more"});
  EXPECT_EQ(records(""), (Strings{"l=", "lease/2=more", "z=last"}));
  EXPECT_EQ(h.store().System("m"), "system");
  Strings system;
  h.store().VisitSystem("", [&](std::string_view k, std::string_view) { system.emplace_back(k); });
  EXPECT_EQ(system, Strings{"m"});
}

TEST_P(StoreSemantics, LeaseChangesAreTold) {
  StoreHarness h(1);
  class Leases final : public LeaseObserver {
   public:
    void OnLeaseChange(WriteTxn& txn, std::string_view key, int64_t from, int64_t to) override {
      seen.push_back(std::string(key) + " " + std::to_string(from) + " " + std::to_string(to));
      txn.SetRecord("of/" + std::string(key), std::to_string(to));
    }
    Strings seen;
  } leases;
  h.store().observers().lease = &leases;
  h.Put("a", "1");
  h.Put("a", "2", 5);
  h.Put("b", "2", 5);
  h.Put("c", "2", 7);
  Place(h);
  h.store().observers().lease = &leases;
  EXPECT_EQ(std::exchange(leases.seen, {}), (Strings{"a 0 5", "b 0 5", "c 0 7"}));
  h.Put("a", "3", 5);
  EXPECT_EQ(leases.seen, Strings{});
  h.Put("b", "3", 7);
  h.Put("c", "3");
  Place(h);
  h.store().observers().lease = &leases;
  EXPECT_EQ(std::exchange(leases.seen, {}), (Strings{"b 5 7", "c 7 0"}));
  EXPECT_EQ(h.Delete("a", "d"), 3);
  EXPECT_EQ(h.Delete("a", "d"), 0);
  EXPECT_EQ(std::exchange(leases.seen, {}), (Strings{"a 5 0", "b 7 0"}));
  h.Put("a", "4", 5);
  EXPECT_EQ(leases.seen, (Strings{"a 0 5"}));
}

TEST(StoreTest, CommitsThatChangeKeysAreTold) {
  StoreHarness h(1);
  std::vector<int64_t> seen;
  h.store().observers().commit.Add(&h, [&] { seen.push_back(h.store().revision()); });
  h.Put("a", "1");
  EXPECT_EQ(h.Delete("b"), 0);
  h.store().Skip(h.next());
  WriteTxn& txn = h.store().Begin(h.next());
  txn.SetSystem("m", "x");
  txn.Commit();
  h.Delete("a");
  EXPECT_EQ(seen, (std::vector<int64_t>{2, 3}));
}

TEST(StoreTest, EachObserverIsToldUntilItIsRemoved) {
  StoreHarness h(1);
  int first = 0, second = 0;
  h.store().observers().commit.Add(&first, [&] { ++first; });
  h.store().observers().commit.Add(&second, [&] { ++second; });
  h.Put("a", "1");
  h.store().observers().commit.Remove(&first);
  h.Put("a", "2");
  EXPECT_EQ(first, 1);
  EXPECT_EQ(second, 2);
}

TEST(StoreTest, RevisionsOutOfReachAreTold) {
  StoreHarness h(1);
  h.Put("k", "1");
  const auto answer = Ask(h.store(), One("k", 3));
  EXPECT_EQ(answer.status(), kFuture);
}

TEST(StoreTest, SkippedEntriesMoveTheDurablePoint) {
  StoreHarness h(1);
  h.store().Skip(h.next());
  h.store().Skip(h.next());
  EXPECT_EQ(h.store().durable().index, LogIndex(0));
  h.FlushAll();
  EXPECT_EQ(h.store().durable().index, LogIndex(2));
  const uint64_t flushes = h.store().stats().flushes;
  h.store().Flush();  // nothing to do
  h.world().RunFor(env::seconds(1));
  EXPECT_EQ(h.store().stats().flushes, flushes);
  h.Restart();
  EXPECT_EQ(h.store().applied().index, LogIndex(2));
}

TEST(StoreTest, WhatWasNotFlushedIsGoneAfterARestart) {
  StoreHarness h(1);
  h.Put("a", "1");
  h.FlushAll();
  h.Put("b", "1");
  h.Restart();
  EXPECT_EQ(h.store().applied().index, LogIndex(1));
  EXPECT_EQ(h.store().revision(), 2);
  EXPECT_EQ(h.store().stats().keys, 1);
  EXPECT_EQ(Keys(h.Range(Between("", kAll))), Strings{"a"});
}

TEST(StoreTest, FullWindowsAreFlushedByThemselvesAndReportOverload) {
  StoreHarness h(1, {.window_bytes = 4096, .max_sealed_windows = 2, .key_table_bytes = 1500});
  for (int i = 0; i < 200; ++i) h.Put("key" + std::to_string(i), std::string(100, 'v'));
  EXPECT_TRUE(h.store().overloaded());
  EXPECT_GT(h.store().stats().sealed_bytes, 0u);
  EXPECT_TRUE(h.world().RunUntil(h.world().now() + env::seconds(10),
                                 [&] { return h.store().stats().sealed_bytes == 0; }));
  EXPECT_FALSE(h.store().overloaded());
  EXPECT_GT(h.store().durable().index, LogIndex(100));
  EXPECT_GT(h.store().stats().files_bytes, 0u);
  EXPECT_EQ(h.Range(Between("", kAll)).kvs.size(), 200u);
}

// Members apply the same entries. With windows of equal size, all of them would flush at the same
// moment.
TEST(StoreTest, MembersFlushAtDifferentMoments) {
  constexpr size_t kWindow = 64 << 10;
  std::vector<std::vector<uint64_t>> moments;
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    StoreHarness h(seed, {.window_bytes = kWindow});
    std::vector<uint64_t> flushed{0};  // after how many puts
    uint64_t most = 0;
    for (uint64_t puts = 1; flushed.size() < 6; ++puts) {
      const uint64_t sealed = h.store().stats().sealed_bytes;
      most = std::max(most, h.store().stats().window_bytes);
      h.Put("k" + std::to_string(puts % 100), std::string(100, 'v'));
      if (h.store().stats().sealed_bytes == sealed) continue;
      EXPECT_GE(h.store().stats().sealed_bytes, kWindow / 2);
      flushed.push_back(puts);
      h.FlushAll();
    }
    EXPECT_LT(most, kWindow);
    EXPECT_GT(most, kWindow / 2);
    moments.push_back(flushed);
  }
  EXPECT_NE(moments[0], moments[1]);
  EXPECT_NE(moments[0], moments[2]);
  EXPECT_NE(moments[1], moments[2]);
}

TEST(StoreTest, ACheckpointHoldsWhatWasAppliedAndTheStoreGoesOn) {
  StoreHarness h(1, {.window_bytes = 4096});
  for (int i = 0; i < 200; ++i) h.Put("k" + std::to_string(i % 50), std::string(100, 'v'));
  {
    WriteTxn& txn = h.store().Begin(h.next());
    txn.SetSystem("conf", "three voters");
    txn.Commit();
  }
  const raft::EntryId asked_at = h.store().applied();
  const RangeAnswer before = h.Range({.keys = {"", std::string_view("\0", 1)}});
  std::optional<Result<Store::CheckpointInfo>> made;
  h.store().Checkpoint("/data/copy", "conf", [&](auto result) { made = std::move(result); });
  // Writes go on and seal windows, while the checkpoint waits for its flush.
  for (int i = 0; i < 100; ++i) h.Put("k" + std::to_string(i % 50), std::string(100, 'w'));
  ASSERT_TRUE(
      h.world().RunUntil(h.world().now() + env::seconds(10), [&] { return made.has_value(); }));
  ASSERT_TRUE(made->ok()) << made->status();
  EXPECT_GE((*made)->applied, asked_at);
  EXPECT_EQ((*made)->system, "three voters");

  auto files = tables::Open(h.host().process()->env().files, "/data/copy");
  ASSERT_TRUE(files.ok()) << files.status();
  auto copy = Store::Open(*h.host().process(), std::move(*files), {});
  ASSERT_TRUE(copy.ok()) << copy.status();
  EXPECT_EQ((*copy)->applied(), (*made)->applied);
  const auto there = Ask(**copy, {.keys = {"", std::string_view("\0", 1)}, .revision = 201});
  ASSERT_TRUE(there.ok()) << there.status();
  EXPECT_EQ(*there, before);
  h.FlushAll();
  EXPECT_EQ(h.Range({.keys = {"k7", ""}}).kvs[0].value, std::string(100, 'w'));
}

TEST(StoreTest, ACheckpointThatCannotBeMadeSaysWhy) {
  StoreHarness h(1);
  h.Put("a", "1");
  h.host().disk().faults().write_error = 1;
  Status why;
  h.store().Checkpoint("/data/copy", "conf", [&](const auto& result) { why = result.status(); });
  ASSERT_TRUE(h.world().RunUntil(h.world().now() + env::seconds(10), [&] { return !why.ok(); }));
  EXPECT_EQ(h.flush_status().code(), why.code());
  Status again;
  h.store().Checkpoint("/data/copy", "conf", [&](const auto& result) { again = result.status(); });
  EXPECT_TRUE(again.ok()) << "`done` never runs within the call";
  ASSERT_TRUE(h.world().RunUntil(h.world().now() + env::seconds(10), [&] { return !again.ok(); }));
}

TEST(StoreTest, AFlushErrorIsReportedAndSticks) {
  StoreHarness h(1);
  h.Put("a", "1");
  h.host().disk().faults().sync_error = 1;
  h.store().Flush();
  ASSERT_TRUE(h.world().RunUntil(h.world().now() + env::seconds(1),
                                 [&] { return !h.flush_status().ok(); }));
  h.host().disk().faults().sync_error = 0;
  h.Put("b", "1");
  h.store().Flush();
  h.world().RunFor(env::seconds(1));
  EXPECT_EQ(h.store().durable().index, LogIndex(0));
  EXPECT_EQ(h.store().stats().flushes, 0u);
}

TEST(StoreTest, ThePastOfAHotKey) {
  StoreHarness h(1, {.window_bytes = 64 << 10});
  for (int i = 2; i < 3000; ++i) {
    h.Put("hot", std::to_string(i));
    if (i % 900 == 0) h.FlushAll();
  }
  for (int64_t revision = 2; revision < 3000; ++revision) {
    const RangeAnswer answer = h.Range(One("hot", revision));
    ASSERT_EQ(answer.count, 1);
    ASSERT_EQ(answer.kvs[0].value, std::to_string(revision));
    ASSERT_EQ(answer.kvs[0].version, revision - 1);
  }
}

TEST(StoreTest, LargeValuesAndDeletesOfManyKeys) {
  StoreHarness h(1);
  const std::string large(3 << 20, 'x');
  h.Put("large", large);
  for (int i = 0; i < 3000; ++i) h.Put("key" + std::to_string(i), "v");
  h.FlushAll();
  EXPECT_EQ(h.Range(One("large")).kvs[0].value, large);
  EXPECT_EQ(h.Delete("key", "kez"), 3000);
  EXPECT_EQ(Keys(h.Range(Between("", kAll))), Strings{"large"});
}

TEST(StoreTest, ADeleteAsksTheFilesOnce) {
  StoreHarness h(1);
  for (int i = 0; i < 3000; ++i) h.Put("key" + std::to_string(i), "v");
  h.FlushAll();
  h.Restart();  // nothing is known of any key
  h.counts() = {};
  EXPECT_EQ(h.Delete("key7"), 1);
  EXPECT_EQ(h.Delete("none"), 0);
  EXPECT_EQ(h.counts().gets[static_cast<size_t>(Family::kLatest)], 2);
  h.counts() = {};
  // The walk finds the metadata together with the keys.
  EXPECT_EQ(h.Delete("key", "kez"), 2999);
  EXPECT_EQ(h.counts().gets[static_cast<size_t>(Family::kLatest)], 0);
  EXPECT_EQ(h.counts().gets[static_cast<size_t>(Family::kVersions)], 0);
  EXPECT_LT(h.counts().cursors, 10);
}

int TimesAsked(const FilesCounts& counts) {
  return std::accumulate(counts.gets.begin(), counts.gets.end(), counts.cursors);
}

// The owner of the leases knows their keys, so the files need not be asked. Everybody else sees a
// normal deletion.
TEST(StoreTest, HeldKeysAreDeletedWithoutAQuestion) {
  StoreHarness h(1);
  for (int i = 0; i < 300; ++i) h.Put("key" + std::to_string(i), "v", 7);
  h.FlushAll();
  h.Restart();  // nothing is known of any key
  const int64_t before = h.store().revision();
  h.Put("key8", "newer", 7);
  h.counts() = {};
  Strings names;
  for (int i = 0; i < 200; ++i) names.push_back("key" + std::to_string(i));
  std::vector<WriteTxn::HeldKey> held;
  for (const std::string& name : names) held.push_back({name, 7});
  WriteTxn& txn = h.store().Begin(h.next());
  ASSERT_TRUE(txn.DeleteHeld(held).ok());
  txn.Commit();
  // Only the expensive check asks the files, once for each unknown key.
  EXPECT_EQ(TimesAsked(h.counts()), 199);
  EXPECT_EQ(h.store().stats().keys, 100);
  for (const bool flushed : {false, true}) {
    if (flushed) h.FlushAll();
    EXPECT_EQ(h.Range(Between("", kAll)).count, 100);
    EXPECT_EQ(h.Range(One("key7")).count, 0);
    RangeSpec past = One("key7");
    past.revision = before;
    EXPECT_EQ(h.Range(past).kvs[0].lease, 7) << "the past has not changed";
    Strings deleted;
    ASSERT_TRUE(h.store()
                    .Changes({before + 2, 0}, INT64_MAX, 1 << 20,
                             [&](const Change& c) { deleted.emplace_back(c.kv.key); })
                    .ok());
    EXPECT_EQ(deleted, names) << "in the order in which they were named";
  }
  h.Put("key7", "again");
  EXPECT_EQ(h.Range(One("key7")).kvs[0].version, 1);
}
std::string Read(StoreHarness& h, std::string_view key) {
  const RangeAnswer answer = h.Range(One(key));
  return answer.kvs.empty() ? "" : answer.kvs.front().value;
}

TEST(StoreTest, AKeysSecondReadAsksNoFile) {
  StoreHarness h(1);
  h.Put("a", "1");
  h.Put("b", "2");
  h.FlushAll();
  EXPECT_EQ(Read(h, "a"), "1");
  h.counts() = {};
  EXPECT_EQ(Read(h, "a"), "1");
  EXPECT_EQ(TimesAsked(h.counts()), 0);
  // Newer versions replace the copy, both in memory and after a flush.
  h.Put("a", "3");
  EXPECT_EQ(Read(h, "a"), "3");
  EXPECT_EQ(TimesAsked(h.counts()), 0);
  h.FlushAll();
  EXPECT_EQ(Read(h, "a"), "3");
  EXPECT_EQ(Read(h, "a"), "3");
  h.Delete("a");
  h.FlushAll();
  EXPECT_EQ(Read(h, "a"), "");
}

TEST(StoreTest, AfterAStartKeysAndValuesAreReadIntoMemory) {
  StoreHarness h(1);
  for (int i = 0; i < 3000; ++i) h.Put("key" + std::to_string(i), std::to_string(i));
  h.Delete("key7");
  h.FlushAll();
  h.Put("key8", "newer");
  h.FlushAll();
  h.Restart();
  h.world().RunFor(env::seconds(2));
  h.counts() = {};
  for (int i = 0; i < 3000; ++i) {
    const std::string want = i == 8 ? "newer" : std::to_string(i);
    if (i == 7) continue;
    EXPECT_EQ(Read(h, "key" + std::to_string(i)), want);
  }
  EXPECT_EQ(TimesAsked(h.counts()), 0);
  EXPECT_EQ(Read(h, "key7"), "");
}

TEST(StoreTest, AReadRemembersAKeyThatTheTableDoesNotHold) {
  StoreHarness h(1);
  h.Put("a", std::string(ValueCache::kMaxValueBytes + 1, 'v'));
  h.FlushAll();
  h.Restart();
  h.counts() = {};
  (void)Read(h, "a");
  EXPECT_EQ(h.counts().gets[static_cast<size_t>(Family::kLatest)], 1);
  (void)Read(h, "a");
  EXPECT_EQ(h.counts().gets[static_cast<size_t>(Family::kLatest)], 1);
}

TEST(StoreTest, KeysHeldForTheWindowCountAsItsMemory) {
  StoreHarness h(1, {.window_bytes = 64 << 20, .key_table_bytes = 64 << 10});
  const std::string prefix(1000, 'k');
  for (int i = 0; i < 1000; ++i) h.Put(prefix + std::to_string(i), "");
  EXPECT_GT(h.store().stats().window_bytes, 1000u * 1000u);
}

using StoreDeathTest = ::testing::Test;
TEST(StoreDeathTest, AnEntryIsAppliedOnce) {
  StoreHarness h(1);
  h.Put("a", "1");
  EXPECT_DEATH(h.store().Skip(h.store().applied()), "CHECK|entry");
  EXPECT_DEATH(h.store().Begin({Term(1), LogIndex(3)}), "CHECK|entry");
}

}  // namespace
}  // namespace cairn::mvcc::store_test
