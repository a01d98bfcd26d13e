// Which records beside the keys a flush writes, and which it need not write.
#include "src/store/mvcc/files/flush.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "src/base/random.h"
#include "src/store/mvcc/files/no_files.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::mvcc::flush_test {
namespace {

using Kind = RecordJournal::Kind;

// Keeps the names of the records that batches touch, and their values.
class Noted final : public SortedFiles {
 public:
  Result<bool> Get(Family, std::string_view, std::string*) override { return false; }
  using SortedFiles::NewCursor;
  std::unique_ptr<Cursor> NewCursor(Family family, Reach reach) override {
    return none_.NewCursor(family, reach);
  }
  std::unique_ptr<Batch> NewBatch() override { return std::make_unique<NotedBatch>(this); }
  uint64_t SizeBytes() const override { return 0; }
  Status Checkpoint(const std::string&) override { return OkStatus(); }
  void DropHiddenBelow(int64_t) override {}
  Result<uint64_t> CountVersions() override { return uint64_t{0}; }
  Status RemoveHidden(bool /*thorough*/) override { return OkStatus(); }
  Status Verify() override { return OkStatus(); }

  std::map<std::string, std::string> records;
  std::vector<std::string> touched;  // by the last batch

 private:
  class NotedBatch final : public Batch {
   public:
    explicit NotedBatch(Noted* to) : to_(to) { to_->touched.clear(); }
    void Put(Family family, std::string_view key, std::string_view value) override {
      if (Touch(family, key)) to_->records.insert_or_assign(std::string(key.substr(1)), value);
    }
    void Delete(Family family, std::string_view key) override {
      if (Touch(family, key)) to_->records.erase(std::string(key.substr(1)));
    }
    Status Commit() override { return OkStatus(); }

   private:
    bool Touch(Family family, std::string_view key) {
      if (family != Family::kSystem || !key.starts_with(kOwnedRecordPrefix)) return false;
      EXPECT_TRUE(to_->touched.empty() || to_->touched.back() < key.substr(1)) << "rising";
      to_->touched.emplace_back(key.substr(1));
      return true;
    }
    Noted* const to_;
  };
  NoFiles none_;
};

struct Step {
  Kind kind;
  std::string_view key;
  std::string_view value = {};
};

void Write(const std::vector<Step>& steps, BlockPool* pool, Noted* files) {
  SealedWindow sealed;
  sealed.window = std::make_unique<Window>(1, pool);
  for (const Step& step : steps) sealed.window->AppendRecord(step.kind, step.key, step.value);
  EXPECT_TRUE(WriteSealed(sealed, 0, *files).ok());
}

TEST(FlushTest, ARecordThatCameAndWentCostsTheFilesNothing) {
  BlockPool pool(4);
  Noted files;
  using Names = std::vector<std::string>;
  Write({{Kind::kAdd, "came", "1"}, {Kind::kAdd, "went", "2"}, {Kind::kErase, "went"}}, &pool,
        &files);
  EXPECT_EQ(files.touched, Names{"came"});
  // The record is in the files already. So they must be told that it ends, however often it comes
  // back.
  Write({{Kind::kErase, "came"},
         {Kind::kAdd, "came", "3"},
         {Kind::kSet, "came", "4"},
         {Kind::kErase, "came"}},
        &pool, &files);
  EXPECT_EQ(files.touched, Names{"came"});
  EXPECT_TRUE(files.records.empty());
  // Added, erased and added again.
  Write({{Kind::kAdd, "a", "1"}, {Kind::kErase, "a"}, {Kind::kAdd, "a", "2"}}, &pool, &files);
  EXPECT_EQ(files.records.at("a"), "2");
  // Set does not say whether the record existed before.
  Write({{Kind::kSet, "b", "1"}, {Kind::kErase, "b"}}, &pool, &files);
  EXPECT_EQ(files.touched, Names{"b"});
}

// Names with equal digests of eight bytes at every depth, names that are the beginning of others or
// are followed by zeros, and repeated names.
TEST(FlushTest, NamesThatBeginAlikeAreInOrder) {
  Random random(5);
  BlockPool pool(4);
  Noted files;
  std::map<std::string, std::string> twin;
  SealedWindow sealed;
  sealed.window = std::make_unique<Window>(1, &pool);
  for (int i = 0; i < 20'000; ++i) {
    std::string name;
    for (uint64_t part = random.Below(6); part > 0; --part) {
      name += random.Chance(0.6)   ? "/registry/of/"
              : random.Chance(0.5) ? std::string(3, '\0')
                                   : "z";
    }
    if (random.Chance(0.3)) name += std::to_string(random.Below(100));
    const std::string value = std::to_string(i);
    sealed.window->AppendRecord(Kind::kSet, name, value);
    twin[name] = value;
  }
  ASSERT_TRUE(WriteSealed(sealed, 0, files).ok());
  EXPECT_EQ(files.records, twin);  // NotedBatch checks that names rise, so each comes once
}

TEST(FlushTest, RecordsAreAsTheirLastChangesLeftThem) {
  Random random(11);
  BlockPool pool(4);
  Noted files;
  std::map<std::string, std::string> twin;
  for (int window = 0; window < 200; ++window) {
    SealedWindow sealed;
    sealed.window = std::make_unique<Window>(1, &pool);
    for (int i = 0; i < 60; ++i) {
      // Some names share their first bytes, and some are the beginning of others.
      const std::string key =
          std::string(random.Below(3) * 9, 'p') + std::to_string(random.Below(30));
      const std::string value = std::to_string(random.Below(1000));
      if (random.Chance(0.5)) {
        sealed.window->AppendRecord(Kind::kErase, key, {});
        twin.erase(key);
      } else {
        const bool added = !twin.contains(key) && random.Chance(0.8);
        sealed.window->AppendRecord(added ? Kind::kAdd : Kind::kSet, key, value);
        twin[key] = value;
      }
    }
    ASSERT_TRUE(WriteSealed(sealed, 0, files).ok());
    ASSERT_EQ(files.records, twin) << window;
  }
}

TEST(FlushTest, OnlyAnOverloadMakesWritesWaitForIt) {
  StoreHarness h(1, {.window_bytes = 4096, .max_sealed_windows = 2});
  h.Put("a", "1");
  h.FlushAll();
  const StoreStats idle = h.store().stats();
  EXPECT_GT(idle.last_flush, env::Duration(0));
  EXPECT_LT(idle.last_flush_wait, idle.last_flush);
  for (int i = 0; !h.store().overloaded(); ++i) {
    h.Put("k" + std::to_string(i), std::string(100, 'v'));
  }
  const uint64_t flushes = h.store().stats().flushes;
  ASSERT_TRUE(h.world().RunUntil(h.world().now() + env::seconds(10),
                                 [&] { return h.store().stats().flushes > flushes; }));
  const StoreStats busy = h.store().stats();
  EXPECT_GT(busy.last_flush_wait, busy.last_flush / 2);
}

TEST(Sealing, TellsBeforeItIsOverloaded) {
  StoreHarness h(1, {.window_bytes = 4096, .max_sealed_windows = 2});
  std::vector<int> seen;  // 0: not overloaded, 1: nearly, 2: overloaded
  bool behind_early = false;
  for (int i = 0; i < 1000 && !h.store().overloaded(); ++i) {  // no time for a flush to end
    h.Put("k" + std::to_string(i), std::string(100, 'v'));
    const int now = h.store().overloaded() ? 2 : h.store().nearly_overloaded() ? 1 : 0;
    if (seen.empty() || seen.back() != now) seen.push_back(now);
    behind_early |= now == 0 && h.store().flushes_behind();
  }
  EXPECT_EQ(seen, (std::vector<int>{0, 1, 2}));
  EXPECT_TRUE(behind_early);
  h.FlushAll();
  EXPECT_FALSE(h.store().flushes_behind());
  EXPECT_FALSE(h.store().nearly_overloaded());
}

TEST(Sealing, RecordsFillTheWindow) {
  StoreHarness h(1, {.window_bytes = 4096});
  WriteTxn& txn = h.store().Begin(h.next());
  for (int i = 0; i < 100; ++i) txn.SetRecord("lease/" + std::to_string(i), std::string(64, 'x'));
  txn.Commit();
  EXPECT_TRUE(h.world().RunUntil(h.world().now() + env::seconds(10),
                                 [&] { return h.store().durable() == h.store().applied(); }));
}

}  // namespace
}  // namespace cairn::mvcc::flush_test
