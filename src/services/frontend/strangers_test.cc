#include "src/services/frontend/strangers.h"

#include <gtest/gtest.h>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"

namespace cairn::frontend::strangers_test {

TEST(Strangers, TheClientsOfOneStorePushOutOnlyEachOther) {
  env::sim::World world(1);
  StrangerList list;
  world.AddHost("m1").Start([&list](env::sim::Process& process) {
    Strangers strangers(process);
    for (int i = 0; i < 1000; ++i) {
      Strangers::Note("quiet", "[::1]:" + std::to_string(i), "app");
      Strangers::Note("busy", "host" + std::to_string(i) + ":1", "");
    }
    list = strangers.List();
  });
  world.RunFor(env::seconds(1));
  ASSERT_EQ(list.strangers.size(), Strangers::kMostOfAStore + 1);
  EXPECT_EQ(list.strangers.back().host, "[::1]");
  EXPECT_TRUE(list.more);
}

TEST(Strangers, TheLatestUseAtAnyMemberCounts) {
  StrangerList all{.strangers = {{"s", "a", "", 9}, {"s", "b", "", 5}}, .seconds = 100};
  Merge({.strangers = {{"s", "a", "", 2}}, .seconds = 60}, &all);
  EXPECT_EQ(codec::Encode(all),
            codec::Encode(StrangerList{{{"s", "a", "", 2}, {"s", "b", "", 5}}, 60}));
}

}  // namespace cairn::frontend::strangers_test
