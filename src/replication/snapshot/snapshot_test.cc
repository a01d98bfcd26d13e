// Messages about snapshots survive encoding, and invalid ones are refused.
#include "src/replication/snapshot/snapshot.h"

#include <gtest/gtest.h>

#include <vector>

#include "src/replication/snapshot/piece_window.h"

namespace cairn::snapshot::snapshot_test {
namespace {

const raft::EntryId kId{Term(3), LogIndex(70)};

TEST(SnapshotTest, ManifestsComeBack) {
  for (const Manifest& manifest :
       {Manifest{kId, {}},
        Manifest{kId, {{"CURRENT", 16}, {"000012.sst", 1ull << 40}, {"x", 0}}}}) {
    const auto decoded = DecodeManifest(EncodeManifest(manifest));
    ASSERT_TRUE(decoded.ok()) << decoded.status();
    EXPECT_EQ(*decoded, manifest);
  }
  EXPECT_EQ((Manifest{kId, {{"a", 3}, {"b", 4}}}).TotalBytes(), 7u);
}

TEST(SnapshotTest, NamesThatLeadOutOfTheFolderAreRefused) {
  for (const std::string name :
       {"", ".", "..", "../x", "/etc/passwd", "a/b", "manifest", "manifest.new"}) {
    EXPECT_FALSE(DecodeManifest(EncodeManifest({kId, {{name, 1}}})).ok()) << name;
  }
  EXPECT_FALSE(DecodeManifest(EncodeManifest({kId, {{std::string("a\0b", 3), 1}}})).ok());
  EXPECT_FALSE(DecodeManifest(EncodeManifest({kId, {{"a", 1}, {"a", 2}}})).ok()) << "twice";
}

TEST(SnapshotTest, AManifestCutShortOrLongerIsRefused) {
  const std::string whole = EncodeManifest({kId, {{"CURRENT", 16}, {"000012.sst", 300}}});
  for (size_t n = 0; n < whole.size(); ++n) EXPECT_FALSE(DecodeManifest(whole.substr(0, n)).ok());
  EXPECT_FALSE(DecodeManifest(whole + "x").ok());
  EXPECT_FALSE(DecodeManifest("\x02" + whole.substr(1)).ok()) << "a later format";
  // A count of files that the bytes cannot hold must not allocate memory.
  EXPECT_FALSE(DecodeManifest("\x01\x03\x46\xff\xff\x3f").ok());
}

TEST(SnapshotTest, RequestsComeBackAndNonsenseIsRefused) {
  const Request request{GroupId(1), kId, 99, 5, 1 << 20, 4096, 1234};
  const std::string payload = EncodeRequest(request);
  const auto decoded = DecodeRequest(payload);
  ASSERT_TRUE(decoded.ok()) << decoded.status();
  EXPECT_EQ(decoded->group, request.group);
  EXPECT_EQ(decoded->id, request.id);
  EXPECT_EQ(decoded->identity, 99u);
  EXPECT_EQ(decoded->file, request.file);
  EXPECT_EQ(decoded->offset, request.offset);
  EXPECT_EQ(decoded->length, request.length);
  EXPECT_EQ(decoded->have, 1234u);
  for (size_t n = 0; n < payload.size(); ++n)
    EXPECT_FALSE(DecodeRequest(payload.substr(0, n)).ok());
  EXPECT_FALSE(DecodeRequest(EncodeRequest({GroupId(1), kId, 99, 5, 0, 0})).ok())
      << "nothing asked for";
  EXPECT_FALSE(DecodeRequest(EncodeRequest({GroupId(1), kId, 99, 5, 0, kMaxPieceBytes + 1})).ok());
  EXPECT_FALSE(DecodeRequest(EncodeRequest({GroupId(1), kId, 99, 5, UINT64_MAX, 1})).ok());
}

TEST(SnapshotTest, PiecesComeBackAndAlteredOnesAreRefused) {
  const Piece piece{
      GroupId(1), kId, 98, 5, 77, PieceState::kHere, SharedBytes::Copy("some bytes of a file")};
  const std::string payload = EncodePieceHead(piece) + std::string(piece.bytes.view());
  const auto decoded = DecodePiece(SharedBytes::Copy(payload));
  ASSERT_TRUE(decoded.ok()) << decoded.status();
  EXPECT_EQ(decoded->id, piece.id);
  EXPECT_EQ(decoded->identity, 98u);
  EXPECT_EQ(decoded->file, 5u);
  EXPECT_EQ(decoded->offset, 77u);
  EXPECT_EQ(decoded->state, PieceState::kHere);
  EXPECT_EQ(decoded->bytes, piece.bytes);
  for (size_t n = 0; n < payload.size(); ++n) {
    EXPECT_FALSE(DecodePiece(SharedBytes::Copy(payload.substr(0, n))).ok());
  }
  std::string altered = payload;
  altered.back() ^= 1;
  EXPECT_EQ(DecodePiece(SharedBytes::Copy(altered)).status().code(), StatusCode::kDataLoss);

  for (const PieceState state : {PieceState::kGone, PieceState::kLater}) {
    const auto none =
        DecodePiece(SharedBytes::Copy(EncodePieceHead({GroupId(1), kId, 0, 0, 0, state, {}})));
    ASSERT_TRUE(none.ok()) << none.status();
    EXPECT_EQ(none->state, state);
  }
}

Piece PieceOf(uint32_t file, uint64_t offset, size_t bytes) {
  return {GroupId(1),
          kId,
          0,
          file,
          offset,
          PieceState::kHere,
          SharedBytes::Copy(std::string(bytes, 'x'))};
}

TEST(PieceWindowTest, PiecesArriveInOrderAndLostOnesAreRequestedAgain) {
  PieceWindow window({kId, {{"empty", 0}, {"a", 250}, {"b", 50}}}, 100, {0, 0, 0});
  EXPECT_FALSE(window.AwaitsPieces());
  EXPECT_FALSE(window.MaybeTake(PieceOf(2, 0, 100))) << "not asked for";
  EXPECT_EQ(window.Ask(), (PieceWindow::Range{2, 0, 100}));
  EXPECT_EQ(window.Ask(), (PieceWindow::Range{2, 100, 100}));
  EXPECT_EQ(window.Ask(), (PieceWindow::Range{2, 200, 50}));
  EXPECT_EQ(window.PendingBytes(), 250u);
  EXPECT_FALSE(window.MaybeTake(PieceOf(2, 100, 100))) << "the one before is lost";
  EXPECT_TRUE(window.MaybeTake(PieceOf(2, 0, 100)));
  EXPECT_FALSE(window.MaybeTake(PieceOf(2, 0, 100))) << "twice";
  window.SetWritten(100);
  EXPECT_EQ(window.PendingBytes(), 150u);
  window.AskAgain();
  EXPECT_EQ(window.PendingBytes(), 0u);
  EXPECT_EQ(window.Ask().offset, 100u);
}

TEST(PieceWindowTest, AShortPieceMovesWhatFollows) {
  PieceWindow window({kId, {{"a", 250}}}, 100, {0});
  window.Ask();
  window.Ask();
  EXPECT_TRUE(window.MaybeTake(PieceOf(1, 0, 30)));
  EXPECT_FALSE(window.MaybeTake(PieceOf(1, 100, 100)));
  EXPECT_EQ(window.Ask().offset, 30u);
}

TEST(PieceWindowTest, ItContinuesWithTheFirstIncompleteFile) {
  PieceWindow window({kId, {{"a", 100}, {"b", 100}, {"c", 100}}}, 100, {100, 40, 100});
  EXPECT_EQ(window.written_bytes(), 140u);
  EXPECT_EQ(window.Ask(), (PieceWindow::Range{2, 40, 60}));
  EXPECT_TRUE(window.MaybeTake(PieceOf(2, 40, 60)));
  window.SetWritten(60);
  EXPECT_FALSE(window.AllWritten());
  EXPECT_EQ(window.synced(), (std::vector<bool>{false, true, false}));

  const PieceWindow complete({kId, {{"a", 100}, {"empty", 0}}}, 100, {100, 0});
  EXPECT_TRUE(complete.AllWritten());
}

}  // namespace
}  // namespace cairn::snapshot::snapshot_test
