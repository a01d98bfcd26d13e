#include "src/net/framing/framing.h"

#include <gtest/gtest.h>

#include <memory>
#include <vector>

namespace cairn::framing::framing_test {

struct NarrowStream final : env::Stream {
  void Start(env::StreamHandler*) override {}
  void SetReading(bool) override {}
  std::string PeerName() const override { return ""; }
  size_t Write(std::span<const std::string_view> pieces) override {
    const size_t before = taken.size();
    for (const std::string_view piece : pieces) taken.append(piece.substr(0, room - taken.size()));
    last.assign(pieces.begin(), pieces.end());
    return taken.size() - before;
  }

  size_t room = 0;  // for all of `taken`
  std::string taken;
  std::vector<std::string_view> last;
};

auto Text(const char* text) {
  return [text](std::string* to) { to->append(text); };
}

TEST(Framing, InputMayComeInAnyPieces) {
  const std::string_view all = "headDATAnext";
  for (size_t cut = 0; cut <= all.size(); ++cut) {
    std::string head, data(4, ' '), left;
    std::span<char> missing = data;
    for (std::string_view bytes : {all.substr(0, cut), all.substr(cut)}) {
      if (Gather(head, 4, bytes) && Fill(missing, bytes)) left += bytes;
    }
    EXPECT_EQ(head, "head");
    EXPECT_EQ(data, "DATA");
    EXPECT_EQ(left, "next");
  }
}

TEST(Framing, TextIsJoinedAndDataIsNotCopied) {
  Outbox<> outbox;
  const SharedBytes data = SharedBytes::Copy("DATA");
  outbox.AddText(Text("one"));
  outbox.AddText(Text("two"));
  outbox.AddData(data);
  outbox.AddData(data);
  NarrowStream stream;
  EXPECT_FALSE(outbox.WriteTo(stream));
  ASSERT_EQ(stream.last.size(), 3u);
  EXPECT_EQ(stream.last[0], "onetwo");
  EXPECT_TRUE(stream.last[1].data() == data.data());
  outbox.Clear();
  EXPECT_EQ(outbox.bytes(), 0u);
}

TEST(Framing, ALoanLastsUntilItsLastByteIsTaken) {
  Outbox<std::shared_ptr<int>> outbox;
  const auto loan = std::make_shared<int>();
  outbox.AddText(Text("ab"));
  outbox.AddData(SharedBytes::Copy("CD"), loan);
  outbox.AddText(Text("e"));
  NarrowStream stream;
  for (; stream.room <= 5; ++stream.room) {
    EXPECT_EQ(outbox.WriteTo(stream), stream.room == 5);
    EXPECT_EQ(outbox.bytes(), 5 - stream.room);
    EXPECT_EQ(outbox.data_bytes(), stream.room < 4 ? 2u : 0u);
    EXPECT_EQ(loan.use_count(), stream.room < 4 ? 2 : 1);
  }
  EXPECT_EQ(stream.taken, "abCDe");
}

TEST(Framing, ManyPiecesTakeSeveralWrites) {
  Outbox<> outbox;
  for (int i = 0; i < 1000; ++i) outbox.AddData(SharedBytes::Static("x"));
  NarrowStream stream;
  stream.room = 1000;
  EXPECT_TRUE(outbox.WriteTo(stream));
  EXPECT_EQ(stream.taken.size(), 1000u);
  EXPECT_LT(stream.last.size(), 1000u);
}

}  // namespace cairn::framing::framing_test
