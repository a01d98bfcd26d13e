#include <gtest/gtest.h>

#include "src/base/hex.h"
#include "src/services/volumes/state/commands.h"
#include "src/services/volumes/state/records.h"

namespace cairn::volumes::formats_test {

TEST(Formats, TheBytesStayTheSame) {
  const auth::Caller caller{"u", 3};
  std::string request, block;
  EncodeRequestCommand(kRequestCommand, 300, &caller, "m", &request);
  EncodeBlockValue(258, "b", &block);
  EXPECT_EQ(request, FromHex("78ac020175036d").value());
  EXPECT_EQ(block, FromHex("020100000000000062").value());
  EXPECT_EQ(CommandOf(kPinCommand, {1, 300, 3}), FromHex("7a01ac0203").value());
  EXPECT_EQ(codec::Encode(Snapshot{{9, 1}, 300, 3}), FromHex("01ac0203").value());
  EXPECT_EQ(codec::Encode(Upload{1, 2, {3, 4}, 5, 6, true, 300, {8, 9}}),
            FromHex("01020304050601ac020809").value());
  EXPECT_EQ(BlockKey(0x01020304, BlockKey::kPatch).view(), FromHex("620102030401").value());
}

}  // namespace cairn::volumes::formats_test
