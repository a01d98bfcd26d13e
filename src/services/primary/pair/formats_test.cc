#include <gtest/gtest.h>

#include "src/base/hex.h"
#include "src/services/primary/pair/memory.h"
#include "src/services/primary/pair/messages.h"

namespace cairn::primary::formats_test {

TEST(Formats, TheBytesStayTheSame) {
  Memory memory;
  memory.Note({.time = 2, .key = "k", .input = "in", .failure = "f"}, "");
  EXPECT_EQ(codec::Encode(Passed{"n", 300, "k", "i"}), FromHex("016eac02016b0169").value());
  EXPECT_EQ(codec::Encode(Passed{"n", 300, "k", "i", "u:p"}),
            FromHex("016eac02016b016903753a70").value());
  EXPECT_EQ(codec::Encode(Reply{Outcome::kTooMany, "t"}), FromHex("ad030174").value());
  EXPECT_EQ(EncodePiece({300, true, "p"}), FromHex("02ac020170").value());
  EXPECT_EQ(memory.Save({.state = "s"}).substr(sizeof(Seed)),
            FromHex("0200000000000000010173016b0200000000000000a6f9de568a8d0648010166").value());
}

}  // namespace cairn::primary::formats_test
