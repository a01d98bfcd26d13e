#include "src/operations/sites/protocol/orders.h"

#include <gtest/gtest.h>

namespace cairn::standby::orders_test {

using apply::SiteRecord;
using apply::SiteRole;
using Kind = SiteOrder::Kind;

SiteRecord After(const SiteRecord& site, const SiteOrder& order) {
  const SiteRecord next = *Obey(site, order, /*next_identity=*/44);
  EXPECT_EQ(Obey(next, order, 46)->number, next.number) << "a repeated order changes nothing";
  return next;
}
bool Refuses(const SiteRecord& site, const SiteOrder& order) { return !Obey(site, order, 44).ok(); }

SiteRecord Following() {
  SiteRecord site = After({.owner = 2}, {Kind::kFollow});
  site.source = 8;
  site.replaces_data = true;
  return site;
}

TEST(SiteOrders, AFollowCanBeTakenBackOnlyWhileItsDataIsWhole) {
  const SiteRecord searching = After({.owner = 2}, {Kind::kFollow});
  EXPECT_EQ(After(searching, {Kind::kResume}).role, SiteRole::kActive);
  EXPECT_TRUE(Refuses(searching, {Kind::kPromote}));
  EXPECT_TRUE(Refuses(Following(), {Kind::kResume}));
  EXPECT_TRUE(Refuses(After(Following(), {Kind::kFollow, /*wanted_source=*/10}), {Kind::kResume}));
}

TEST(SiteOrders, ASiteThatMayHaveASuccessorNeverResumesByItself) {
  const SiteRecord preparing = After({.owner = 2}, {Kind::kHandOver});
  EXPECT_EQ(preparing.fence, NodeId()) << "it still takes writes";
  EXPECT_EQ(After(preparing, {Kind::kResume}).order, 0u);
  SiteRecord site = preparing.Become(SiteRole::kHandingOver);
  site.role = SiteRole::kHandedOver;
  EXPECT_EQ(After(site, {Kind::kResume}).fence, site.fence) << "the repository decides first";
  EXPECT_TRUE(Refuses(After(site, {Kind::kFollow}), {Kind::kResume}));
  EXPECT_EQ(After(site, {Kind::kFollow}).source, site.owner);
  site.successor = 8;
  EXPECT_TRUE(Refuses(site, {Kind::kResume}));
}

TEST(SiteOrders, APromotionMayChangeOrEndUntilItClaimsTheRepository) {
  SiteRecord site = After(Following(), {.kind = Kind::kPromote, .only_planned = true});
  site = After(site, {Kind::kPromote});
  EXPECT_FALSE(After(site, {.kind = Kind::kPromote, .only_planned = true}).only_planned);
  site.candidate.backup.number = 9;
  site.done = {1};
  site = *Obey(site, {.kind = Kind::kPromote, .wanted_backup = "7"}, 46);
  EXPECT_EQ(site.successor, 44u);
  EXPECT_EQ(site.candidate.backup.number, 0u);
  EXPECT_TRUE(site.done.empty());
  EXPECT_EQ(Obey(site, {Kind::kResume}, 46)->role, SiteRole::kStandby);
  site.phase = apply::SitePhase::kClaim;
  site.revocable = false;
  EXPECT_TRUE(Refuses(site, {.kind = Kind::kPromote, .wanted_backup = "6"}));
  EXPECT_TRUE(Refuses(site, {Kind::kFollow}));
  EXPECT_TRUE(Refuses(site, {Kind::kResume}));
}

TEST(SiteOrders, APromotionEndsARehearsal) {
  const SiteRecord rehearsing = After(Following(), {Kind::kRehearse});
  EXPECT_EQ(rehearsing.role, SiteRole::kStandby);
  const SiteRecord promoting = After(rehearsing, {Kind::kPromote});
  EXPECT_FALSE(promoting.rehearses);
  EXPECT_NE(promoting.order, rehearsing.order);
  EXPECT_TRUE(Refuses(promoting, {Kind::kRehearse}));
}

TEST(SiteOrders, OnlyASuccessorIsFollowedWithoutALookAtLockedObjects) {
  EXPECT_TRUE(After({.owner = 2}, {Kind::kFollow, 8}).checks_locks);
  EXPECT_TRUE(Refuses({.owner = 2}, {Kind::kFollow, 2}));
  const SiteRecord superseded = SiteRecord{.owner = 2}.Become(SiteRole::kSuperseded);
  EXPECT_FALSE(After(superseded, {Kind::kFollow}).checks_locks);
  EXPECT_TRUE(After(superseded, {Kind::kFollow, 8}).checks_locks);
  EXPECT_TRUE(Refuses(*superseded.Recovered(4), {Kind::kFollow, 4})) << "that has no successor";
}

}  // namespace cairn::standby::orders_test
