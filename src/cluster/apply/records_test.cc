#include "src/cluster/apply/records.h"

#include <gtest/gtest.h>

#include "src/base/fields.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::apply::records_test {

struct Numbers {
  static void Encode(uint64_t number, std::string* to) { *to = codec::Encode(number); }
  static bool Decode(std::string_view bytes, uint64_t* to) { return codec::Decode(bytes, *to); }
  static Status Damaged() { return {StatusCode::kDataLoss, "damaged"}; }
};

TEST(Records, AnEntrySeesItsOwnChanges) {
  mvcc::StoreHarness stores(1);
  Records<Numbers> records;
  records.Begin(stores.store().Begin(stores.next()));
  uint64_t number = 0;
  EXPECT_FALSE(records.Get("a", &number));
  records.Put("a", 300u, /*fresh=*/true);
  records.PutEmpty("b");
  EXPECT_TRUE(records.Get("a", &number));
  EXPECT_TRUE(records.Delete("b"));
  EXPECT_FALSE(records.Delete("c"));
  records.raw().Commit();
  EXPECT_FALSE(records.failed());

  const int64_t revision = stores.store().revision();
  stores.Delete("a");
  EXPECT_FALSE(*ReadRecord<Numbers>(stores.store(), "a", &number));
  number = 0;
  EXPECT_TRUE(*ReadRecord<Numbers>(stores.store(), "a", &number, revision));
  EXPECT_EQ(number, 300u);
}

TEST(Records, AfterAFailureNothingIsFoundOrWritten) {
  mvcc::StoreHarness stores(1);
  stores.Put("bad", "\x80");
  stores.Put("good", "\1");
  const int64_t revision = stores.store().revision();
  Records<Numbers> records;
  records.Begin(stores.store().Begin(stores.next()));
  uint64_t number = 0;
  EXPECT_FALSE(records.Get("bad", &number));
  EXPECT_FALSE(records.Get("good", &number));
  EXPECT_FALSE(records.Delete("good"));
  records.Put("new", 1u);
  records.PutEmpty("mark");
  records.Note({StatusCode::kInternal, "later"});
  records.raw().Commit();
  EXPECT_EQ(records.failure(), Numbers::Damaged());
  EXPECT_EQ(stores.store().revision(), revision);
}

}  // namespace cairn::apply::records_test
