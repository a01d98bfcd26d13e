#include <gtest/gtest.h>

#include "src/base/hex.h"
#include "src/objects/chain/frames.h"

namespace cairn::objects::formats_test {

TEST(Formats, TheBytesStayTheSame) {
  const CopyId copy{{1, 2}, 3};
  EXPECT_EQ(EncodeFields(Status(StatusCode::kNotFound, "no"), true, BlockRange{1, 300}),
            FromHex("05026e6f01010000002c010000").value());
  EXPECT_EQ(EncodeFields(std::vector<Place>{{DiskId(1), 2, {"a:1"}}}),
            FromHex("0101000000000000000200000003613a31").value());
  EXPECT_EQ(EncodeFields(DiskReport{DiskId(1), 2, 3, true, {copy}, 4}),
            FromHex("010000000000000002000000000000000300000000000000010101000000000000000200000000"
                    "000000030000000400000000000000")
                .value());
}

}  // namespace cairn::objects::formats_test
