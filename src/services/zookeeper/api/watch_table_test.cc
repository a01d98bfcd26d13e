#include "src/services/zookeeper/api/ensemble_harness.h"

namespace cairn::zookeeper::harness::watch_table_test {
namespace {

using enum Error;
using Watches = EnsembleTest;

TEST_F(Watches, FireOnceAndBeforeTheReply) {
  RawClient& c = Begin();
  EXPECT_EQ(c.Try(Exists("/a", true)), kNoNode);
  EXPECT_EQ(c.Try(Get("/b", true)), kNoNode);
  c.Do({Children("/", true), Create("/a")});
  EXPECT_EQ(c.TakeEvents(), (Strings{"created /a", "children /"}));
  c.Do({Create("/b"), Set("/a", ""), Get("/a", true), Children("/a", true), Delete("/a")});
  EXPECT_EQ(c.TakeEvents(), Strings{"deleted /a"});
  EXPECT_EQ(FactsOf(0).watches, 0u);
}

TEST_F(Watches, PersistentOnesStayUntilRemoved) {
  RawClient& c = Begin();
  c.Do({{Op::kAddWatch, Jute("/p", 0)}, {Op::kAddWatch, Jute("/r", 1)}});
  c.Do({Create("/p"), Create("/p/x"), Set("/p/x", ""), Create("/r"), Create("/r/x"),
        Create("/r/x/y"), Set("/r/x/y", ""), Create("/rx")});
  EXPECT_EQ(c.TakeEvents(), (Strings{"created /p", "children /p", "created /r", "created /r/x",
                                     "created /r/x/y", "data /r/x/y"}));
  EXPECT_EQ(c.Try({Op::kRemoveWatches, Jute("/r", 2)}), kNoWatcher);
  c.Do({{Op::kCheckWatches, Jute("/r", 5)}, {Op::kRemoveWatches, Jute("/r", 3)}, Set("/r", "")});
  EXPECT_EQ(c.TakeEvents(), Strings());
  c.Do({{Op::kCloseSession}});
  EXPECT_EQ(FactsOf(0).watches, 0u);
}

TEST_F(Watches, RestoringTellsWhatWasMissed) {
  RawClient& old = Begin();
  old.Do({Create("/same"), Create("/set"), Create("/gone")});
  const int64_t seen = FactsOf(0).zxid;
  old.Do({Set("/set", ""), Delete("/gone"), Create("/new")});
  RawClient& c = Resume(1, old);
  c.Do({{Op::kSetWatches2, Jute(seen, Strings{"/same", "/set", "/gone"}, Strings{"/new", "/none"},
                                Strings{"/", "/set"}, Strings(), Strings{"/new"})}});
  EXPECT_EQ(c.TakeEvents(), (Strings{"data /set", "deleted /gone", "created /new", "children /"}));
  c.Do({Set("/same", ""), Create("/none"), Create("/set/x"), Create("/new/x")});
  EXPECT_EQ(c.TakeEvents(),
            (Strings{"data /same", "created /none", "children /set", "created /new/x"}));
}

TEST_F(Watches, ALongReadShowsOneStateAndComesBeforeLaterEvents) {
  RawClient &reader = Begin(), &writer = Connect(0);
  reader.Do({Create("/a"), Create("/a/x"), Children("/a", true)});
  constexpr size_t kItems = 3000;
  std::string expected;
  for (size_t i = 0; i < kItems; ++i) expected += Jute(MultiHeader{Op::kGetChildren}, Strings{"x"});
  reader.Send({Multi(std::vector(kItems, Children("/a")), Op::kMultiRead)});
  ASSERT_TRUE(Until([&] { return FactsOf(0).outstanding == 1; }));
  writer.Do({Exists("/"), Delete("/a/x")});
  ASSERT_EQ(FactsOf(0).outstanding, 1u) << "the write was to come during the read";
  EXPECT_TRUE(reader.Next().body == expected + Jute(kMultiEnd));
  EXPECT_EQ(reader.TakeEvents(), Strings());
  reader.Do({Exists("/")});
  EXPECT_EQ(reader.TakeEvents(), Strings{"children /a"});
}

}  // namespace
}  // namespace cairn::zookeeper::harness::watch_table_test
