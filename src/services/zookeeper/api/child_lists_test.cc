#include "src/services/zookeeper/api/child_lists.h"

#include <map>
#include <set>

#include "src/services/zookeeper/api/ensemble_harness.h"

namespace cairn::zookeeper::harness::child_lists_test {
namespace {

// Scans overlap, end late or never, and outlive their lists.
TEST(ChildListsTest, AreRightWheneverTheyAnswer) {
  constexpr ChildLists::Limits kLimits{.bytes = 1600, .list_bytes = 800};
  ChildLists lists(kLimits);
  std::map<std::string, std::set<std::string>> tree;
  std::array<std::pair<ChildLists::Ticket, std::string>, 4> scans;
  Random random(1);
  int hits = 0, misses = 0;
  for (int i = 0; i < 10'000; ++i) {
    const std::string parent = "/" + std::to_string(random.Below(3));
    std::set<std::string>& names = tree[parent];
    const std::string name = std::to_string(random.Below(10)), path = parent + "/" + name;
    const bool created = names.insert(name).second;
    if (!created) names.erase(name);
    lists.Follow({created ? EventType::kCreated : EventType::kDeleted, i, path, "", 0});

    auto& scan = scans[random.Below(scans.size())];
    if (random.Chance(0.5)) lists.Fill(scan.first, scan.second);
    const std::string truth = Jute(Strings(names.begin(), names.end()));
    if (std::string known; lists.MaybeWrite(parent, JuteWriter(&known))) {
      ASSERT_EQ(known, truth) << "step " << i;
      ++hits;
    } else {
      scan = {lists.Expect(parent, names.size()), truth};
      ++misses;
    }
    ASSERT_LE(lists.bytes(), kLimits.bytes);
  }
  EXPECT_GT(hits, 500);
  EXPECT_GT(misses, 500);
}

using Listings = EnsembleTest;

TEST_F(Listings, FollowEachKindOfChange) {
  RawClient &c = Begin(), &other = Connect(1);
  c.Do({Create("/a"), Create("/a/x"), Children("/a")});
  other.Do({Create("/a/e", "", CreateMode::kEphemeral), Create("/a/x/deep"),
            Multi({Create("/a/refused"), Delete("/none")})});
  EXPECT_EQ(c.Ask(Children("/a")).body, Jute(Strings{"e", "x"}));
  other.Do({{Op::kCloseSession}});
  EXPECT_EQ(c.Ask({Op::kGetChildren2, Jute("/a", false)}).body, Jute(Strings{"x"}, c.StatOf("/a")));
  c.Do({Multi({Delete("/a/x/deep"), Delete("/a/x"), Delete("/a"), Create("/a"), Create("/a/y")})});
  EXPECT_EQ(c.Ask(Children("/a")).body, Jute(Strings{"y"}));
}

TEST_F(Listings, ManyReadersOfALongListTakeTurns) {
  settings_.options.memory_bytes = 1 << 20;
  const Call child = Create("/a/" + std::string(300, 'x'), "", CreateMode::kPersistentSequential);
  Begin().Do({Create("/a"), Multi(std::vector(300, child))});
  std::vector<RawClient*> readers(30);
  for (RawClient*& reader : readers) reader = &Connect(0);
  for (RawClient* reader : readers) reader->Send({Children("/a")});
  for (RawClient* reader : readers) EXPECT_EQ(JuteReader(reader->Next().body).Int(), 300);
}

}  // namespace
}  // namespace cairn::zookeeper::harness::child_lists_test
