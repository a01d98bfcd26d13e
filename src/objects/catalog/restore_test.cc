#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/objects/catalog/catalog_harness.h"

namespace cairn::objects::restore_test {
namespace {

using Piece = catalogpb::Restore::Piece;

Piece PieceOf(const std::string& key, uint64_t id, uint64_t size, uint32_t length) {
  Piece piece;
  piece.set_length(length);
  piece.mutable_record()->set_key(key);
  catalogpb::Object& object = *piece.mutable_record()->mutable_object();
  object.set_id(id);
  object.set_size(size);
  object.set_has_version(true);
  return piece;
}

// The bucket "b" has had the first step, whose id is 1.
class RestoreTest : public ::testing::Test {
 protected:
  RestoreTest() {
    catalogpb::Write first = Step(1);
    first.mutable_restore()->mutable_create()->set_account("a");
    first.mutable_restore()->mutable_create()->set_versioning(catalogpb::ENABLED);
    EXPECT_EQ(h_.Try(first), catalogpb::ALREADY_EXISTS);
    EXPECT_EQ(h_.Try(Step(1)), catalogpb::CHANGED);
    catalogpb::Write remove = h_.CreateBucket("b");
    remove.set_delete_bucket(true);
    EXPECT_EQ(h_.Try(remove), catalogpb::OK);
    EXPECT_EQ(h_.Try(first), catalogpb::OK);
  }

  // The slices have 10 bytes each.
  catalogpb::Write Step(uint64_t id, const std::vector<Piece>& pieces = {}, int slices = 0) {
    catalogpb::Write write;
    write.mutable_caller()->set_is_operator(true);
    write.set_bucket("b");
    catalogpb::Restore& step = *write.mutable_restore();
    step.set_id(id);
    step.set_after(id - 1);
    step.mutable_pieces()->Add(pieces.begin(), pieces.end());
    *step.mutable_body() = h_.Slices(slices, 10);
    return write;
  }
  void End(uint64_t id) {
    catalogpb::Write last = Step(id);
    last.mutable_restore()->set_ends(true);
    for (int i = 0; i < 2; ++i) EXPECT_EQ(h_.Try(last), catalogpb::OK);
  }

  CatalogHarness h_;
};

TEST_F(RestoreTest, RepeatedAndLateStepsAddNothing) {
  const catalogpb::Write second = Step(2, {PieceOf("k", 70, 8, 8), PieceOf("k", 80, 5, 2)}, 1);
  const catalogpb::Write third = Step(3, {PieceOf("k", 80, 5, 3), PieceOf("l", 9, 17, 17)}, 2);
  for (const auto& step : {second, second, third, third}) EXPECT_EQ(h_.Try(step), catalogpb::OK);
  EXPECT_EQ(h_.Try(second), catalogpb::CHANGED);
  EXPECT_EQ(h_.Ask(h_.Get("k")).outcome(), catalogpb::RESTORING);
  EXPECT_EQ(h_.Try(h_.Delete("k")), catalogpb::RESTORING);
  End(4);
  EXPECT_EQ(h_.Try(Step(5)), catalogpb::CHANGED);
  EXPECT_EQ(h_.BytesOf(h_.Get("k")), (CatalogHarness::Bytes{8, 9, 11, 12, 13}));
  EXPECT_EQ(h_.Bucket().versions(), 1u);
  EXPECT_EQ(h_.Bucket().bytes(), 30u);
  EXPECT_EQ(h_.Purge(), 30u);
  EXPECT_GT(h_.Do(h_.Put("k")).object().id(), 80u);
}

TEST_F(RestoreTest, HalfAnObjectGoesAndItsOlderVersionStaysHidden) {
  Piece lost = PieceOf("k", 8, 99, 0);
  lost.set_lost(true);
  EXPECT_EQ(h_.Try(Step(2, {PieceOf("k", 7, 4, 4), PieceOf("k", 8, 99, 6)}, 1)), catalogpb::OK);
  EXPECT_EQ(h_.Try(Step(3, {lost, PieceOf("l", 9, 99, 10)}, 1)), catalogpb::OK);
  End(4);
  EXPECT_EQ(h_.Ask(h_.Get("k")).marker().id(), 8u);
  EXPECT_EQ(h_.Ask(h_.Get("l")).outcome(), catalogpb::NO_SUCH_OBJECT);
  EXPECT_EQ(h_.Bucket().objects(), 0u);
  EXPECT_EQ(h_.Bucket().bytes(), 4u);
  EXPECT_EQ(h_.Purge(), 4u);
}

TEST_F(RestoreTest, AWrongStepChangesNothing) {
  const Piece good = PieceOf("k", 7, 5, 5);
  Piece with_list = PieceOf("l", 8, 5, 5);
  with_list.mutable_record()->mutable_list()->set_count(1);
  for (const Piece& wrong :
       {good, with_list, PieceOf("a", 8, 5, 5), PieceOf("l", 8, 4, 5), PieceOf("l", 8, 6, 6)}) {
    EXPECT_EQ(h_.Try(Step(2, {good, wrong}, 1)), catalogpb::MALFORMED);
  }
  catalogpb::Write of_client = Step(2);
  *of_client.mutable_caller() = h_.Put("k").caller();
  EXPECT_EQ(h_.Try(of_client), catalogpb::ACCESS_DENIED);
  End(2);
  EXPECT_EQ(h_.Bucket().objects(), 0u);
  EXPECT_EQ(h_.Purge(), 0u);
}

}  // namespace
}  // namespace cairn::objects::restore_test
