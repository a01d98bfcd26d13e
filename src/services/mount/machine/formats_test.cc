#include <gtest/gtest.h>

#include "src/base/hex.h"
#include "src/services/mount/machine/commands.h"
#include "src/services/mount/machine/stored.h"

namespace cairn::mount::formats_test {

TEST(Formats, TheBytesStayTheSame) {
  const Inode inode{1, 2, 3, 4, 5, 6, 7, 300, 9, -1, 11, Ino(12), "t"};
  const Item change{5, item::SetAttributes{.ino = Ino(2), .size = 300, .atime = 3, .mtime = 4}};
  const op::Batch batch{1, {change}, {{2, {{3, 300}, 5, 6}}}, "d"};
  EXPECT_EQ(codec::Encode(Node{inode, {{{SessionId(1), LockMode::kShared, 2}}, {}, 3}}),
            FromHex("01020304050607ac020900000000000000ffffffffffffffff0b000000000000000c0174010102"
                    "020000000300")
                .value());
  EXPECT_EQ(codec::Encode(Xattrs{{"a", "1"}, {"b", ""}}), FromHex("0201610131016200").value());
  EXPECT_EQ(codec::Encode(Chunk{{1, 300, true, 4, 5}}), FromHex("0101ac02010405").value());
  EXPECT_EQ(EncodeCommand(cmd::Open{1, 2, 3}), FromHex("800001020300000000000000").value());
  EXPECT_EQ(EncodeCommand(cmd::Step{SessionId(1), 2, 3, {batch, op::Renew()}}),
            FromHex("8004010203020001010500000000000000060200000001ac020103000000000000000104000000"
                    "00000000010203ac020506016404")
                .value());
  EXPECT_EQ(EncodeCommand(cmd::SetSchedule{"k", 2}), FromHex("800e016b02").value());
  EXPECT_EQ(codec::Encode(Snapshot{"s", 1, true, 2, 3}), FromHex("017301010203").value());
  EXPECT_EQ(codec::Encode(SnapshotState{1, {"k", 2}, "", true}), FromHex("01016b020001").value());
  EXPECT_EQ(EntryKey(Ino(258), "n"), FromHex("6400000000000001026e").value());
  EXPECT_EQ(TakenKey(SessionId(1), {Ino(2), LockPart::kFileLocks}),
            FromHex("74000000000000000100000000000000020000000000000001").value());
}

}  // namespace cairn::mount::formats_test
