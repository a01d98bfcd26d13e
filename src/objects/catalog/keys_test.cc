#include "src/objects/catalog/keys.h"

#include <gtest/gtest.h>

#include "src/base/hex.h"
#include "src/objects/ledger/records.h"

namespace cairn::objects::catalog_keys::keys_test {

TEST(Keys, TheBytesStayTheSame) {
  const std::string_view zero("a\0b", 3);
  EXPECT_EQ(AccessKey("k") + AccessKeyName("n") + Bucket("b"), FromHex("4b6b4e6e4262").value());
  EXPECT_EQ(Contents(258), FromHex("4f0000000000000102").value());
  EXPECT_EQ(Object(1, zero), FromHex("4f00000000000000016f610062").value());
  EXPECT_EQ(Uploads(1, zero), FromHex("4f0000000000000001756100ff62").value());
  EXPECT_EQ(Upload(1, "k", 2), FromHex("4f0000000000000001756b00000000000000000002").value());
  EXPECT_EQ(Parts(1, 2), FromHex("4f0000000000000001700000000000000002").value());
  EXPECT_EQ(Part(1, 2, 3), FromHex("4f000000000000000170000000000000000200000003").value());
  EXPECT_EQ(Completion(1, 2), FromHex("4f0000000000000001630000000000000002").value());
  EXPECT_EQ(PartChecksums(1, 2), FromHex("4f00000000000000016b0000000000000002").value());
  EXPECT_EQ(Versions(1, "k"), FromHex("4f0000000000000001766b").value());
  EXPECT_EQ(Version(1, zero, 2),
            FromHex("4f0000000000000001766100ff620000fffffffffffffffd").value());
  EXPECT_EQ(History(1, zero), FromHex("4f000000000000000168610062").value());
  EXPECT_EQ(Producer(1, zero, "p"), FromHex("4f0000000000000001726100ff62000070").value());
  EXPECT_EQ(Setting(1, 2), FromHex("4f00000000000000017302").value());
  EXPECT_EQ(ExpiryPass(1), FromHex("4f000000000000000165").value());
  EXPECT_EQ(DeferredWork(Queue::kLater, 258), FromHex("516c0000000000000102").value());
  EXPECT_EQ(LedgerKey::Reference(1, 2, 3).view(),
            FromHex("4c720000000000000001000000000000000200000003").value());
  EXPECT_EQ(LedgerKey::Page(1, 2).view(), FromHex("4c70000000000000000100000002").value());
  EXPECT_EQ(LedgerKey::Weak(2, 258).view(), FromHex("4c77020000000000000102").value());
  EXPECT_EQ(LedgerKey::Extent(258).view(), FromHex("4c650000000000000102").value());
}

}  // namespace cairn::objects::catalog_keys::keys_test
