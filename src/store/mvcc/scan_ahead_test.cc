#include "src/store/mvcc/scan_ahead.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "src/store/mvcc/files/failing_files_harness.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::mvcc::scan_ahead_test {
namespace {

constexpr int kKeys = 600;
constexpr KeyRange kAll{"k", "l"};

std::string Key(int i) { return "k" + std::to_string(1000 + i); }

// The files have two versions of each key. The windows replace some keys, delete some, and add some.
// The disk has no cache.
class ScanAheadTest : public ::testing::Test {
 protected:
  ScanAheadTest() {
    for (const char letter : {'a', 'b'}) {
      for (int i = 0; i < kKeys; ++i) h_.Put(Key(i), std::string(i % 2 == 0 ? 50 : 1000, letter));
      h_.FlushAll();
    }
    for (int i = 0; i < kKeys; i += 7) h_.Put(Key(i), "replaced");
    for (int i = 0; i < kKeys; i += 11) h_.Put(Key(i) + "+", "added");
    h_.Delete(Key(0), Key(100));
    h_.world().RunFor(env::seconds(1));
    h_.host().disk().Spin();
  }

  void Begin(const RangeSpec& spec) {
    scan_ = h_.store().Scan(spec).value();
    scan_->AvoidWaiting();
    got_ = {};
  }
  Result<bool> Step() {
    const uint64_t reads = h_.host().disk().arm_counts().reads;
    Result<bool> more =
        scan_->Step(64, 32 << 10, [this](const KeyValue& kv) { got_.kvs.push_back(Own(kv)); });
    EXPECT_EQ(h_.host().disk().arm_counts().reads, reads) << "the loop has waited for the disk";
    return more;
  }
  void AwaitDisk() {
    bool read = false;
    if (!scan_->ReadAhead([&read] { read = true; })) return;
    ++reads_ahead_;
    ASSERT_TRUE(h_.world().RunUntil(h_.world().now() + env::seconds(60), [&] { return read; }));
  }
  void StepUntilCold() {
    while (!scan_->cold()) ASSERT_TRUE(Step().value());
  }
  RangeAnswer Finish() {
    while (Step().value()) AwaitDisk();
    return {std::move(got_.kvs), scan_->summary().count, scan_->summary().more};
  }

  Status error_;
  StoreHarness h_{1, {}, [this](std::unique_ptr<SortedFiles> files) {
                    return std::make_unique<FailingFiles>(std::move(files), &error_);
                  }};
  std::unique_ptr<RangeScan> scan_;
  RangeAnswer got_;
  int reads_ahead_ = 0;
};

TEST_F(ScanAheadTest, AColdScanNeverReadsTheDiskOnTheLoop) {
  for (const int64_t revision : {0, kKeys + 50}) {
    for (RangeSpec spec :
         {RangeSpec{.keys = {}}, RangeSpec{.keys = {}, .limit = 1},
          RangeSpec{.keys = {}, .limit = 300}, RangeSpec{.keys = {}, .keys_only = true},
          RangeSpec{.keys = {}, .count_only = true},
          RangeSpec{.keys = {}, .limit = 5, .min_create_revision = 400},
          RangeSpec{.keys = {}, .max_mod_revision = kKeys + 200}}) {
      spec.keys = kAll;
      spec.revision = revision;
      Begin(spec);
      const RangeAnswer got = Finish();
      EXPECT_EQ(got, h_.Range(spec)) << "limit " << spec.limit << " at " << revision;
    }
  }
  EXPECT_GT(reads_ahead_, 10);
  EXPECT_LT(reads_ahead_, 100) << "a worker reads many keys at a time";
}

TEST_F(ScanAheadTest, AWarmScanNeedsNoWorker) {
  const std::string from = Key(200), to = Key(201);
  const RangeSpec one{.keys = {from, to}};
  const RangeAnswer wanted = h_.Range(one);  // this caches its blocks
  Begin(one);
  EXPECT_EQ(Finish(), wanted);
  EXPECT_EQ(reads_ahead_, 0);
}

// The block lacks the window's changes, which the flush takes out of memory.
TEST_F(ScanAheadTest, AFlushOutdatesWhatWasReadAhead) {
  Begin({.keys = kAll});
  StepUntilCold();
  AwaitDisk();
  h_.FlushAll();
  const RangeAnswer got = Finish();
  EXPECT_EQ(got, h_.Range({.keys = kAll}));
}

TEST_F(ScanAheadTest, TheWorkersErrorEndsTheScan) {
  Begin({.keys = kAll});
  StepUntilCold();
  error_ = {StatusCode::kDataLoss, "a wrong checksum"};
  AwaitDisk();
  EXPECT_EQ(Step().status(), error_);
}

TEST_F(ScanAheadTest, StepsDoNothingMeanwhileAndAnEndedScanIsNotWoken) {
  Begin({.keys = kAll});
  StepUntilCold();
  ASSERT_TRUE(scan_->ReadAhead([] { ADD_FAILURE() << "its owner is gone"; }));
  const int64_t count = scan_->summary().count;
  EXPECT_TRUE(Step().value());
  EXPECT_EQ(scan_->summary().count, count);
  scan_.reset();
  h_.world().RunFor(env::seconds(5));
}

}  // namespace
}  // namespace cairn::mvcc::scan_ahead_test
