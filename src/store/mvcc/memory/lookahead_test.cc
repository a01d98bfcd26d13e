#include "src/store/mvcc/memory/lookahead.h"

#include <gtest/gtest.h>

#include <array>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "src/store/mvcc/files/forwarding_files.h"
#include "src/store/mvcc/memory/key_table.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::mvcc::lookahead_test {
namespace {

std::string Key(int i) { return "key" + std::to_string(i); }

// Files that are slow to answer: once `slow` is set, it runs after the answer is known and before
// it is returned. It runs only once.
class SlowFiles final : public ForwardingFiles {
 public:
  SlowFiles(std::unique_ptr<SortedFiles> files, std::function<void()>* slow)
      : ForwardingFiles(std::move(files)), slow_(slow) {}
  Result<bool> Get(Family family, std::string_view key, std::string* value) override {
    Result<bool> found = ForwardingFiles::Get(family, key, value);
    if (const auto slow = std::exchange(*slow_, nullptr)) slow();
    return found;
  }

 private:
  std::function<void()>* const slow_;
};

// Keeps the disk busy for a while.
void TakeLong(StoreHarness& h) {
  auto file = h.host().process()->env().files.Open("/data/slow", env::OpenMode::kCreate);
  ASSERT_TRUE(file.ok()) << file.status();
  for (int i = 0; i < 1000; ++i) {
    ASSERT_TRUE((*file)->WriteAt(0, std::array<std::string_view, 1>{"x"}).ok());
    ASSERT_TRUE((*file)->Sync().ok());
  }
}

// Files that would always have to wait for the disk.
class ColdFiles final : public ForwardingFiles {
 public:
  using ForwardingFiles::ForwardingFiles;
  Result<std::optional<bool>> GetNow(Family, std::string_view, std::string*) override {
    return std::optional<bool>();
  }
};

constexpr StoreOptions kFewKeys{.window_bytes = 1 << 20, .key_table_bytes = 64 * KeyTable::Cost(8)};

int LatestGets(StoreHarness& h) { return h.counts().gets[static_cast<size_t>(Family::kLatest)]; }

// Fills the table until it has dropped all other keys.
void Forget(StoreHarness& h, const std::string& prefix) {
  for (int i = 0; i < 1000; ++i) {
    h.Put(prefix + std::to_string(i), "v");
    if (i % 4 == 0) h.FlushAll();
  }
}

TEST(LookaheadTest, WhatIsExpectedNeedNotBeAskedWhenItIsChanged) {
  StoreHarness h(1, kFewKeys);
  for (int i = 0; i < 200; ++i) h.Put(Key(i), "v");
  EXPECT_FALSE(h.store().expects());  // all are in the window
  Forget(h, "a");
  ASSERT_TRUE(h.store().expects());
  for (int i = 0; i < 8; ++i) h.store().Expect(Key(i));
  h.store().Expect("never there");
  const int before = LatestGets(h);
  h.world().RunFor(env::milliseconds(100));
  EXPECT_EQ(LatestGets(h), before + 9);
  EXPECT_EQ(h.store().stats().foreseen, 8u);
  h.store().Expect(Key(0));  // the table has it by now
  const int known = LatestGets(h);
  for (int i = 0; i < 8; ++i) h.Put(Key(i), "w");
  h.world().RunFor(env::milliseconds(100));
  EXPECT_EQ(LatestGets(h), known);
  h.Put("never there", "w");
  const RangeAnswer seen = h.Range({.keys = {Key(3), {}}});
  ASSERT_EQ(seen.kvs.size(), 1u);
  EXPECT_EQ(seen.kvs[0].version, 2);
  EXPECT_EQ(seen.kvs[0].value, "w");
  EXPECT_EQ(h.Range({.keys = {"never there", {}}}).kvs[0].version, 1);
}

TEST(LookaheadTest, AMemberWhoseKeysAllFitAsksNothing) {
  StoreHarness h(1);
  for (int i = 0; i < 200; ++i) h.Put(Key(i), "v");
  h.FlushAll();
  const int before = LatestGets(h);
  for (int i = 0; i < 200; ++i) h.store().Expect(Key(i));
  h.store().Expect("another");
  h.world().RunFor(env::milliseconds(100));
  EXPECT_EQ(LatestGets(h), before);
}

// The answer was right at first. Since then the key was changed, flushed and dropped from the
// table.
TEST(LookaheadTest, AnAnswerThatAFlushHasOvertakenIsNotBelieved) {
  std::function<void()> slow;
  StoreHarness h(1, kFewKeys, [&](std::unique_ptr<SortedFiles> files) {
    return std::make_unique<SlowFiles>(std::move(files), &slow);
  });
  h.Put(Key(0), "v");
  Forget(h, "a");
  bool asked = false;
  slow = [&] {
    asked = true;
    TakeLong(h);
  };
  h.store().Expect(Key(0));
  ASSERT_TRUE(h.world().RunUntil(h.world().now() + env::seconds(1), [&] { return asked; }));
  h.Put(Key(0), "newer");
  h.FlushAll();
  Forget(h, "b");
  h.world().RunFor(env::seconds(1000));
  const RangeAnswer seen = h.Range({.keys = {Key(0), {}}});
  ASSERT_EQ(seen.kvs.size(), 1u);
  EXPECT_EQ(seen.kvs[0].version, 2);
  EXPECT_EQ(seen.kvs[0].value, "newer");
  EXPECT_EQ(h.store().stats().foreseen, 0u);
}

// Reads the key without waiting. "none": it would have to wait.
std::string ReadNow(StoreHarness& h, const std::string& key) {
  std::string value = "no such key";
  const auto read = h.store().RangeNow({.keys = {key, {}}},
                                       [&](const KeyValue& kv) { value = std::string(kv.value); });
  EXPECT_TRUE(read.ok()) << read.status();
  return read.ok() && read->has_value() ? value : "none";
}

TEST(LookaheadTest, AKeyThatWasFetchedIsReadWithoutWaiting) {
  StoreHarness h(1, kFewKeys, [](std::unique_ptr<SortedFiles> files) {
    return std::make_unique<ColdFiles>(std::move(files));
  });
  for (int i = 0; i < 8; ++i) h.Put(Key(i), "v" + std::to_string(i));
  EXPECT_EQ(ReadNow(h, Key(3)), "v3");  // in the window
  Forget(h, "a");
  int done = 0;
  for (int i = 0; i < 8; ++i) {
    EXPECT_EQ(ReadNow(h, Key(i)), "none");
    ASSERT_TRUE(h.store().Fetch(Key(i), [&] { ++done; }));
  }
  ASSERT_TRUE(h.store().Fetch("never there", [&] { ++done; }));
  EXPECT_EQ(done, 0);
  h.world().RunFor(env::milliseconds(100));
  EXPECT_EQ(done, 9);
  for (int i = 0; i < 8; ++i) EXPECT_EQ(ReadNow(h, Key(i)), "v" + std::to_string(i));
  EXPECT_TRUE(h.Range({.keys = {"never there", {}}}).kvs.empty());
  EXPECT_EQ(h.store().stats().foreseen, 0u);
}

// The version that was read is no longer the newest.
TEST(LookaheadTest, AFetchThatAPutHasOvertakenKeepsNothing) {
  std::function<void()> slow;
  StoreHarness h(1, kFewKeys, [&](std::unique_ptr<SortedFiles> files) {
    return std::make_unique<SlowFiles>(std::move(files), &slow);
  });
  h.Put(Key(0), "v");
  Forget(h, "a");
  bool asked = false, done = false;
  slow = [&] {
    asked = true;
    TakeLong(h);
  };
  ASSERT_TRUE(h.store().Fetch(Key(0), [&] { done = true; }));
  ASSERT_TRUE(h.world().RunUntil(h.world().now() + env::seconds(1), [&] { return asked; }));
  h.Put(Key(0), "newer");
  h.FlushAll();
  ASSERT_FALSE(done);
  h.world().RunFor(env::seconds(1000));
  ASSERT_TRUE(done);
  EXPECT_EQ(h.Range({.keys = {Key(0), {}}}).kvs.at(0).value, "newer");
}

TEST(LookaheadTest, WhoFetchesTooMuchIsTold) {
  StoreHarness h(1, kFewKeys);
  size_t taken = 0, done = 0;
  while (h.store().Fetch(Key(0), [&] { ++done; })) ++taken;
  EXPECT_EQ(taken, Lookahead::kMostWaiting);
  h.world().RunFor(env::seconds(100));
  EXPECT_EQ(done, taken);
  EXPECT_TRUE(h.store().Fetch(Key(0), [] {}));
}

}  // namespace
}  // namespace cairn::mvcc::lookahead_test
