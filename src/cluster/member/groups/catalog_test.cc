#include "src/cluster/member/groups/catalog.h"

#include <gtest/gtest.h>

#include "src/cluster/placement/map_commands.h"

namespace cairn::member::catalog_test {

using placement::StoreMap;
using placement::StoreRecord;

constexpr NodeId kSelf{1}, kOther{2};
constexpr GroupId kGroup{2};

StoreMap MapWith(uint64_t version, NodeId first, NodeId now) {
  StoreMap map(version, kGroup);
  map.Add({.group = kGroup,
           .name = "a",
           .kind = "etcd",
           .first = {{first}},
           .quota_bytes = -1,
           .wanted = {{now}},
           .holders = {now}});
  return map;
}

TEST(Catalog, OnlyTheFirstCopyOfAFirstMemberNeedsNoRejoin) {
  Catalog founder;
  founder.Advance(MapWith(1, kSelf, kSelf), kSelf);
  EXPECT_TRUE(founder.rejoining.empty());
  founder.Advance(MapWith(2, kSelf, kOther), kSelf);
  founder.Advance(MapWith(3, kSelf, kSelf), kSelf);
  EXPECT_TRUE(founder.rejoining.contains(kGroup));
  founder.Advance(MapWith(4, kSelf, kSelf), kSelf);
  EXPECT_TRUE(founder.rejoining.contains(kGroup)) << "only a leader ends a rejoin request";

  Catalog later;
  later.Advance(MapWith(1, kOther, kSelf), kSelf);
  EXPECT_TRUE(later.rejoining.contains(kGroup));
}

TEST(Catalog, AfterALossEvenUnknownGroupsRejoin) {
  Catalog catalog;
  catalog.Doubt(kSelf);
  catalog.Advance(MapWith(1, kSelf, kSelf), kSelf);
  EXPECT_TRUE(catalog.rejoining.contains(kGroup));
  EXPECT_FALSE(catalog.doubtful);
}

TEST(MapFormat, AMapIsReadBackAndNoPartOfItIs) {
  const StoreMap map = MapWith(7, kSelf, kOther);
  const std::string bytes = EncodeMap(map);
  EXPECT_TRUE(placement::DecodeMap(bytes).value().all() == map.all());
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(placement::DecodeMap(bytes.substr(0, size)).has_value()) << size;
  }
}

// These bytes are in logs, so they never change.
TEST(MapFormat, CommandsKeepTheirBytes) {
  using std::string_literals::operator""s;
  const std::string place = "\1\1\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0"s;
  const std::pair<placement::MapCommand, std::string> commands[] = {
      {placement::Create{"n", "k", {{kSelf}, kOther}, 3, 4, 5},
       "\1\1n\1k" + place + "\3\0\0\0\4\0\0\0\0\0\0\0\5"s},
      {placement::Remove{kGroup}, "\2\2"},
      {placement::SetQuota{kGroup, 4}, "\3\2\4\0\0\0\0\0\0\0"s},
      {placement::Move{kGroup, 7, {{kSelf}, kOther}, 3}, "\4\2\7" + place + "\3\0\0\0"s},
      {placement::Announce{kGroup, 7, kSelf}, "\5\2\7\1\0\0\0\0\0\0\0"s},
      {placement::Settle{kGroup, 7}, "\6\2\7"}};
  for (const auto& [command, bytes] : commands) {
    EXPECT_EQ(EncodeMapCommand(command), bytes);
    EXPECT_EQ(EncodeMapCommand(placement::DecodeMapCommand(bytes).value()), bytes);
    EXPECT_FALSE(placement::DecodeMapCommand(bytes + "x").has_value());
    EXPECT_FALSE(placement::DecodeMapCommand(bytes.substr(0, bytes.size() - 1)).has_value());
  }
}

}  // namespace cairn::member::catalog_test
