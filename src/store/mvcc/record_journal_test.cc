#include "src/store/mvcc/record_journal.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/base/random.h"

namespace cairn::mvcc::record_journal_test {
namespace {

using Kind = RecordJournal::Kind;

struct Owned {
  Kind kind;
  std::string key, value;
  friend bool operator==(const Owned&, const Owned&) = default;
};

TEST(RecordJournal, GivesBackWhatWasAppendedInItsOrder) {
  BlockPool pool(2);
  RecordJournal journal(&pool);
  Random random(1);
  std::vector<Owned> appended;
  size_t bytes = 0;
  for (int i = 0; i < 20'000; ++i) {
    // Some are empty, some take about a block, and some are larger than a block.
    const size_t most = i % 5000 == 7 ? 2 * BlockPool::kBlockBytes : i % 100 == 0 ? 20'000 : 60;
    Owned r{static_cast<Kind>(random.Below(3)), std::string(random.Below(most), 'k'),
            std::string(random.Below(most), 'v')};
    if (r.kind == Kind::kErase) r.value.clear();
    bytes += journal.Append(r.kind, r.key, r.value);
    appended.push_back(std::move(r));
  }
  ASSERT_EQ(journal.size(), appended.size());
  size_t next = 0, seen = 0;
  RecordJournal::Position last = 0;
  journal.Visit([&](RecordJournal::Position position, const RecordJournal::Record& record) {
    ASSERT_LT(next, appended.size());
    EXPECT_TRUE(next == 0 || position > last);
    last = position;
    const RecordJournal::Record again = journal.At(position);
    const Owned owned{record.kind, std::string(record.key), std::string(record.value)};
    EXPECT_TRUE(owned == appended[next]) << next;
    EXPECT_EQ(again.key, record.key);
    EXPECT_EQ(again.value, record.value);
    seen += record.key.size() + record.value.size();
    ++next;
  });
  EXPECT_EQ(next, appended.size());
  EXPECT_GT(bytes, seen);
}

TEST(RecordJournal, ARecordTakesLittleMoreThanItsBytes) {
  BlockPool pool(2);
  RecordJournal journal(&pool);
  EXPECT_EQ(journal.Append(Kind::kErase, "0123456789abcd", {}), 15u);
  EXPECT_EQ(journal.Append(Kind::kAdd, "0123456789abcd", "xyz"), 19u);
}

}  // namespace
}  // namespace cairn::mvcc::record_journal_test
