#include "src/services/sharding/gateway/merged_watch.h"

#include <gtest/gtest.h>

#include "src/services/sharding/gateway/protocol.h"
#include "src/services/sharding/order/cluster_harness.h"

namespace cairn::sharding::merged_watch_test {

// A watch, and as much of a gateway as it needs.
struct Watching {
  Watching(env::sim::Process& process, ShardedStore& store, Calls& calls)
      : http(http::Server::Create(process.env(), {})),
        identities(process, *http),
        context{process, store, calls, limits, budgets, {}, *http, *http, identities, nullptr} {}

  etcd::Limits limits;
  etcd::Budgets budgets{limits};
  etcd::BudgetShare share{budgets.answers};
  std::unique_ptr<http::Server> http;
  Identities identities;
  Context context;
  std::shared_ptr<MergedWatch> watch =
      std::make_shared<MergedWatch>(context, MergedWatch::Spec{"a", "z"}, share, [] {});
};

class MergedWatchTest : public ::testing::Test, public ClusterHarness {};

TEST_F(MergedWatchTest, IsStuckWithoutALeaderButNotUnderASeal) {
  StartAll();
  const GroupId root = CreateStore("s", {});
  Status refusal = Refuse(Refusal::kMoved);
  int tries = 0;
  for (size_t i = 0; i < kMembers; ++i) {
    OrderOf(i).ExtendShards([&](ShardCopy& shard) {
      shard.calls().HandleStream(shard.group().id(), kWatchStream,
                                 [&](const Request&, Stream& stream) {
                                   ++tries;
                                   stream.Finish(refusal);
                                   return nullptr;
                                 });
    });
  }
  std::unique_ptr<Watching> watching;
  On(0, [&] {
    watching = std::make_unique<Watching>(*hosts_[0]->process(), *OrderOf(0).FindStore(root),
                                          OrderOf(0).calls());
    watching->watch->Open(nullptr);
  });
  const auto stuck = [&] { return watching->watch->stuck_since() != env::Time::Never(); };
  EXPECT_TRUE(Until([&] { return tries > 10; }));
  EXPECT_FALSE(stuck());
  refusal = {StatusCode::kUnavailable, "no leader"};
  EXPECT_TRUE(Until(stuck));
  On(0, [&] { watching.reset(); });
  End();
}

}  // namespace cairn::sharding::merged_watch_test
