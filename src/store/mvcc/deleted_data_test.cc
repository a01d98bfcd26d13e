// What deleted data costs: reads of the disk, steps of scans, and space.
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "src/store/mvcc/memory/empty_ranges.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::mvcc::deleted_data_test {
namespace {

constexpr int kStepKeys = 64;

std::string Name(const std::string& prefix, uint64_t n) {
  return prefix + std::to_string(1'000'000 + n);
}

struct Listed {
  std::vector<std::string> keys;
  int steps = 0;
};

Listed Finish(RangeScan& scan, size_t most_keys = SIZE_MAX) {
  Listed listed;
  const auto note = [&](const KeyValue& kv) { listed.keys.emplace_back(kv.key); };
  for (bool more = true; more && listed.keys.size() < most_keys; ++listed.steps) {
    more = scan.Step(kStepKeys, SIZE_MAX, note).value();
  }
  return listed;
}

class DeletedDataTest : public ::testing::Test {
 protected:
  void Fill(const std::string& prefix, uint64_t keys, size_t value_bytes) {
    for (uint64_t i = 0; i < keys; ++i) h_.Put(Name(prefix, i), std::string(value_bytes, 'v'));
    h_.FlushAll();
  }
  // Too few are deleted for a merge that goes by numbers.
  void DeleteAmongOthers() {
    Fill("b", 4000, 8);
    Fill("c", 20'000, 8);
    h_.Delete("b", "c");
    h_.FlushAll();
  }
  void CompactAndRest() {
    h_.Put("z", "");
    h_.Compact(h_.store().revision());
    h_.world().RunFor(env::seconds(30));
  }
  Listed List(const RangeSpec& spec) {
    return Finish(*h_.store().Scan(spec).value(),
                  spec.limit > 0 ? static_cast<size_t>(spec.limit) : SIZE_MAX);
  }
  // Each read of the simulated disk moves a task's clock by a fixed amount.
  int64_t DiskReads(const RangeSpec& spec) {
    env::sim::Process& process = *h_.host().process();
    int64_t reads = -1;
    process.Post([&] {
      const env::Time before = process.Moment();
      h_.Range(spec);
      List(spec);
      reads = (process.Moment() - before) / env::sim::DiskOptions().write_time;
    });
    EXPECT_TRUE(
        h_.world().RunUntil(h_.world().now() + env::seconds(10), [&] { return reads >= 0; }));
    return reads;
  }

  StoreHarness h_{1};
};

TEST_F(DeletedDataTest, AWalkEndsWithItsRange) {
  DeleteAmongOthers();
  const RangeSpec before_deleted{.keys = {"a", "b"}, .count_only = true};
  h_.Range(before_deleted);  // fills the cache
  EXPECT_EQ(DiskReads(before_deleted), 0);
  const RangeSpec before_too_new{.keys = {"a", "b"}, .revision = 1};
  h_.Range(before_too_new);
  EXPECT_EQ(DiskReads(before_too_new), 0);
}

TEST_F(DeletedDataTest, DeletedKeysArePassedInStepsAndOnlyOnce) {
  DeleteAmongOthers();
  EXPECT_GE(List({.keys = {"b", "c"}, .count_only = true}).steps, 4000 / kStepKeys);
  EXPECT_EQ(List({.keys = {"b", "c"}, .count_only = true}).steps, 1);
  EXPECT_EQ(List({.keys = {"b", "c"}}).steps, 1);
}

// In the second round, so many are deleted that `latest` loses them.
TEST_F(DeletedDataTest, TheFirstWalkAfterAStartJumpsToo) {
  DeleteAmongOthers();
  for (const uint64_t head : {0, 19'000}) {
    h_.Delete("c", Name("c", head));
    h_.FlushAll();
    h_.world().RunFor(env::seconds(5));
    h_.Restart();
    h_.world().RunFor(env::seconds(5));
    const Listed listed = List({.keys = {"b", "d"}, .limit = 1});
    EXPECT_EQ(listed.keys, std::vector{Name("c", head)});
    EXPECT_EQ(listed.steps, 1);
  }
}

// A queue leaves many empty ranges with gaps between them: a delete learns one, and the next range
// starts later, because `latest` has lost the keys between. Here, reads make the ranges.
TEST_F(DeletedDataTest, AWalkDoesNotJumpOverManyRangesOneByOne) {
  constexpr uint64_t kRanges = 100, kKeys = EmptyRanges::kLeastKeys, kHead = kRanges * (kKeys + 1);
  Fill("q", kHead + 1, 8);
  h_.Delete("q", Name("q", kHead));
  h_.FlushAll();
  h_.world().RunFor(env::seconds(5));  // `latest` loses the deleted keys
  h_.Restart();
  h_.world().RunFor(env::seconds(5));
  for (uint64_t first = 0; first < kHead; first += kKeys + 1) {
    ASSERT_EQ(h_.Range({.keys = {Name("q", first), Name("q", first + kKeys)}}).count, 0);
  }
  const Listed listed = List({.keys = {"q", "r"}, .limit = 1});
  EXPECT_EQ(listed.keys, std::vector{Name("q", kHead)});
  EXPECT_EQ(listed.steps, 1);
}

TEST_F(DeletedDataTest, AWalkDoesNotAskLatestBeyondItsRange) {
  constexpr uint64_t kKeys = EmptyRanges::kLeastKeys;
  Fill("q", 1000, 8);
  h_.Delete("q", Name("q", 999));
  h_.FlushAll();
  h_.world().RunFor(env::seconds(5));
  const auto first_reads = [&](uint64_t keys) {
    h_.Restart();
    return DiskReads({.keys = {"q", Name("q", keys)}});
  };
  EXPECT_EQ(first_reads(kKeys), first_reads(kKeys - 1));
}

TEST_F(DeletedDataTest, AFewKeysAmongManyDeletedOnesAreCountedOnce) {
  Fill("b", 4000, 8);
  for (uint64_t i = 0; i < 4000; i += 20) h_.Delete(Name("b", i + 1), Name("b", i + 20));
  const RangeSpec spec{.keys = {"b", "c"}, .count_only = true};
  EXPECT_GT(List(spec).steps, 50);
  h_.world().RunFor(env::seconds(1));
  const auto scan = h_.store().Scan(spec).value();
  EXPECT_EQ(Finish(*scan).steps, 1);
  EXPECT_EQ(scan->summary().count, 200);
}

TEST_F(DeletedDataTest, AHashReadsNoValueAfterItsRevision) {
  Fill("k", 50, 8);
  const int64_t revision = h_.store().revision();
  Fill("k", 50, 20'000);
  const uint64_t before = h_.host().disk().read_bytes();
  const auto scan = h_.store().ScanHash(revision).value();
  while (scan->Step(kStepKeys, SIZE_MAX).value()) {
  }
  EXPECT_LT(h_.host().disk().read_bytes() - before, 20'000u);
}

TEST_F(DeletedDataTest, EmptyingAQueueIsLinear) {
  constexpr uint64_t kMessages = 3000;
  Fill("q", kMessages, 8);
  for (uint64_t i = 0; i < kMessages; ++i) {
    const auto scan = h_.store().Scan({.keys = {"q", "r"}, .limit = 1}).value();
    h_.Put(Name("q", kMessages + i), "comes while the scan is open");
    const Listed head = Finish(*scan, 1);
    ASSERT_EQ(head.keys, std::vector{Name("q", i)});
    ASSERT_EQ(head.steps, 1) << i;
    if (i > 2) {
      ASSERT_EQ(List({.keys = {"q", "r"}, .revision = scan->revision() - 4, .limit = 1}).steps, 1);
    }
    h_.Delete(head.keys[0]);
    if (i % 1000 == 999) h_.FlushAll();
  }
}

TEST_F(DeletedDataTest, ManySmallRangesDoNotDisplaceALargeOne) {
  DeleteAmongOthers();
  for (uint64_t i = 0; i < 20'000; i += 50) h_.Delete(Name("c", i + 1), Name("c", i + 50));
  EXPECT_EQ(h_.Range({.keys = {"b", "d"}}).count, 400);
  EXPECT_EQ(List({.keys = {"b", "c"}}).steps, 1);
}

// The deleted keys are only in memory, so the jump leads beyond the blocks of LatestAhead.
TEST_F(DeletedDataTest, ALongDeleteJumpsOverWhatIsReadAhead) {
  Fill("k", 12'000, 8);
  h_.Delete(Name("k", 1000), Name("k", 11'000));
  EXPECT_EQ(h_.Range({.keys = {"k", "l"}}).count, 2000);
  h_.Put(Name("k", 10'000), "again");
  WriteTxn& txn = h_.store().Begin(h_.next());
  int64_t deleted = 0, pieces = 0;
  for (std::optional<std::string> from = "k"; from; ++pieces) {
    const WriteTxn::Deleted piece = txn.DeleteSome({*from, "l"}, kStepKeys).value();
    deleted += piece.count;
    from = piece.rest;
    h_.world().RunFor(env::milliseconds(5));
  }
  txn.Commit();
  EXPECT_EQ(deleted, 2001);
  EXPECT_LT(pieces, 50);
}

TEST_F(DeletedDataTest, OnlyWantedValuesAreRead) {
  Fill("q", 1000, 1000);
  const int64_t full = h_.store().revision();
  h_.Put(Name("q", 999), "newer", /*lease=*/7);
  h_.FlushAll();
  RangeSpec past{.keys = {"q", "r"}, .revision = full};
  EXPECT_GE(DiskReads(past), 2000);
  RangeAnswer wanted = h_.Range(past);
  for (OwnedKeyValue& kv : wanted.kvs) kv.value.clear();
  past.keys_only = true;
  EXPECT_EQ(h_.Range(past), wanted);
  EXPECT_LT(DiskReads(past), 200);
  EXPECT_LT(DiskReads({.keys = {"q", "r"}, .revision = full, .count_only = true}), 100);
  EXPECT_LT(DiskReads({.keys = {"q", "r"}, .min_mod_revision = full}), 100);
  h_.Delete("q", Name("q", 999));
  h_.FlushAll();
  EXPECT_LT(DiskReads({.keys = {"q", "r"}, .limit = 1}), 100);
}

TEST_F(DeletedDataTest, AValueThatCannotBeReadIsAnError) {
  Fill("q", 10, 1000);
  const int64_t full = h_.store().revision();
  Fill("q", 10, 1);
  for (const std::string& path : h_.host().disk().Paths()) {
    const size_t at = h_.host().disk().Peek(path).rfind(std::string(1000, 'v'));
    if (at != std::string_view::npos) h_.host().disk().FlipBit(path, at, 0);
  }
  for (RangeSpec spec : {RangeSpec{.keys = {}}, RangeSpec{.keys = {}, .keys_only = true},
                         RangeSpec{.keys = {}, .limit = 1, .max_create_revision = 2}}) {
    spec.keys = {"q", "r"};
    spec.revision = full;
    EXPECT_EQ(Ask(h_.store(), spec).status().code(), StatusCode::kDataLoss);
    const auto scan = h_.store().Scan(spec).value();
    Result<bool> more = true;
    while (more.ok() && *more) {
      more = scan->Step(kStepKeys, SIZE_MAX,
                        [](const KeyValue& kv) { EXPECT_NE(kv.key, Name("q", 9)); });
    }
    EXPECT_EQ(more.status().code(), StatusCode::kDataLoss);
  }
}

TEST_F(DeletedDataTest, AFewLargeValuesGiveTheirSpaceBack) {
  Fill("large", 30, 200'000);
  Fill("small", 20'000, 8);
  h_.Delete("large", Name("large", 5));
  CompactAndRest();
  EXPECT_GT(h_.store().stats().files_bytes, 7'000'000u) << "not worth it yet";
  h_.Delete("large", Name("large", 29));
  CompactAndRest();
  EXPECT_LT(h_.store().stats().files_bytes, 2'000'000u);
  EXPECT_EQ(h_.Range({.keys = {"l", "m"}}).kvs.at(0).value, std::string(200'000, 'v'));
}

// Live keys between them leave no range to jump over.
TEST_F(DeletedDataTest, KeysThatReadsKeepSkippingAreMergedAway) {
  Fill("b", 2000, 8);
  Fill("c", 10'000, 8);
  for (uint64_t i = 0; i < 2000; i += 20) h_.Delete(Name("b", i + 1), Name("b", i + 20));
  CompactAndRest();
  for (const bool keys_only : {false, true}) {
    const RangeSpec spec{.keys = {"b", "c"}, .keys_only = keys_only};
    EXPECT_GT(List(spec).steps, 30);
    for (int i = 0; i < 150; ++i) List(spec);
    h_.world().RunFor(env::seconds(5));
    EXPECT_EQ(List(spec).steps, 2);
    EXPECT_EQ(List(spec).keys.size(), 100u);
  }
}

// Keys come and go in long stretches, while scans at many revisions learn and use empty ranges.
TEST_F(DeletedDataTest, JumpsNeverMissAKey) {
  constexpr uint64_t kKeys = 500;
  Random random(1);
  std::set<std::string> live;
  std::map<int64_t, std::set<std::string>> history;
  for (int round = 0; round < 1500; ++round) {
    WriteTxn& txn = h_.store().Begin(h_.next());
    do {
      const uint64_t first = random.Below(kKeys);
      if (random.Chance(0.4)) {
        const std::string from = Name("k", first), to = Name("k", first + random.Below(300));
        const size_t deleted =
            std::erase_if(live, [&](const auto& key) { return key >= from && key < to; });
        ASSERT_EQ(txn.DeleteRange({from, to}).value(), static_cast<int64_t>(deleted));
        continue;
      }
      for (uint64_t n = random.Chance(0.1) ? 100 : 1; n > 0; --n) {
        const std::string& key = *live.insert(Name("k", first + n)).first;
        ASSERT_TRUE(txn.Put(key, std::string(random.Below(100), 'v'), 0).ok());
      }
    } while (random.Chance(0.3));
    if (random.Chance(0.2)) {
      ASSERT_EQ(Ask(txn, {.keys = {"k", "l"}}).value().kvs.size(), live.size());
    }
    txn.Commit();
    history[h_.store().revision()] = live;
    if (history.size() > 8) history.erase(history.begin());
    for (const auto& [revision, keys] : history) {
      if (random.Chance(0.7)) continue;
      const std::string from = Name("k", random.Below(kKeys));
      ASSERT_EQ(
          List({.keys = {from, "l"}, .revision = revision, .keys_only = random.Chance(0.5)}).keys,
          std::vector(keys.lower_bound(from), keys.end()))
          << round;
    }
    if (random.Chance(0.05)) h_.store().Flush();
    if (round % 50 == 49) {
      h_.FlushAll();
      h_.Restart();
    }
    if (round % 300 == 299) h_.Compact(history.begin()->first);
    h_.world().RunFor(env::microseconds(random.Below(3000)));
  }
}

}  // namespace
}  // namespace cairn::mvcc::deleted_data_test
