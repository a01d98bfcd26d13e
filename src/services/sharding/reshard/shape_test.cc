#include "src/services/sharding/reshard/shape.h"

#include <gmock/gmock.h>

#include <functional>

namespace cairn::sharding::reshard::shape_test {

using testing::ElementsAre;
using testing::HasSubstr;

AskSample::Answer Divided(const std::function<int(int)>& key_of_write) {
  std::vector<std::string> keys(200);
  for (int i = 0; i < 200; ++i) keys[i] = std::to_string(1000 + key_of_write(i));
  AskSample::Answer sample;
  Divide(keys, &sample);
  return sample;
}

TEST(Shape, OnlyAKeyThatAlsoDividesLaterWritesCounts) {
  EXPECT_EQ(Divided([](int i) { return i % 10; }).divide, "1005");
  EXPECT_EQ(Divided([](int i) { return i % 3 == 0 ? 1 : 0; }).divide, std::string("1000\0", 5));
  EXPECT_THAT(Divided([](int i) { return i % 10 == 0 ? i : 7; }).why, HasSubstr("one key"));
  EXPECT_THAT(Divided([](int i) { return i; }).why, HasSubstr("grow at one end"));
}

Shape::Seen ShardWith(uint64_t group, uint64_t permille, uint64_t mebibytes = 1) {
  return {GroupId(group), {mebibytes << 20, 10, permille, "k" + std::to_string(group), {}}};
}

TEST(Shape, TheHottestShardIsSplitWhileThatCanHelp) {
  const ReshardOptions options;
  Shape shape(options);
  const std::vector shards = {ShardWith(1, 300), ShardWith(2, 400), ShardWith(3, 240)};
  EXPECT_THAT(shape.Poll(shards, {4, 3})->keys, ElementsAre("k2"));
  EXPECT_EQ(shape.notes().size(), 1u);
  EXPECT_FALSE(shape.Poll(shards, {4, 3, "off"}));
  EXPECT_EQ(shape.notes().at(GroupId(2)), "off");
  for (const size_t copies : {1, 3}) {
    EXPECT_FALSE(shape.Poll(shards, {3, copies}));
    EXPECT_THAT(shape.notes().at(GroupId(2)), HasSubstr("add members"));
  }
  EXPECT_EQ(shape.Poll(std::vector{ShardWith(1, 0, 2048)}, {3, 3})->shard, 1u);
}

TEST(Shape, ShardsAreMergedAfterALongQuietTime) {
  const ReshardOptions options{.merge_after = 20};
  Shape shape(options);
  const std::vector quiet = {ShardWith(1, 0, 127), ShardWith(2, 9), ShardWith(3, 9)};
  const std::vector busy = {ShardWith(1, 0, 127), ShardWith(2, 9), ShardWith(3, 12)};
  for (const auto& shards : {quiet, quiet, busy, quiet, quiet})
    EXPECT_FALSE(shape.Poll(shards, {3, 3}));
  const std::optional<ReshardRequest> ask = shape.Poll(quiet, {3, 3});
  EXPECT_TRUE(ask && ask->merge && ask->shard == 2);
}

}  // namespace cairn::sharding::reshard::shape_test
