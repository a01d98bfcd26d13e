#include "src/cluster/background/pages.h"

#include <gtest/gtest.h>

#include "src/store/mvcc/store_harness.h"

namespace cairn::background {
namespace {

class PagesTest : public testing::Test {
 protected:
  PagesTest() {
    for (const char* key : {"a", "b", "c", "d", "e", "x"}) files_.Put(key, "1");
  }
  std::string Next(Pages& pages) {
    env::Routine<> read = pages.Next();
    read.Start();
    files_.world().RunFor(env::seconds(1));
    EXPECT_TRUE(read.done() && pages.status().ok());
    std::string text;
    for (const Pages::Record& record : pages) text += record.key + record.value;
    return text;
  }

  mvcc::StoreHarness files_{1};
  env::Executor& executor_ = *files_.host().process();
};

TEST_F(PagesTest, EachPageSeesTheWritesBeforeIt) {
  Pages pages(executor_, files_.store(), {"a", "x", 2, /*values=*/true});
  EXPECT_EQ(Next(pages), "a1b1");
  files_.Put("bb", "2");
  files_.Delete("c");
  EXPECT_EQ(Next(pages), "bb2d1");
  EXPECT_EQ(Next(pages), "e1");
  EXPECT_EQ(Next(pages), "");
  pages.MoveTo("d");
  EXPECT_EQ(Next(pages), "d1e1");
}

TEST_F(PagesTest, AScanTakesSeveralTurnsAndKeepsItsRevision) {
  for (int i = 0; i < 1000; ++i) files_.Put("k" + std::to_string(i), "");
  int seen = 0;
  const auto count = [&](const mvcc::KeyValue&) { return ++seen > 0; };
  env::Routine<Status> scan = Scan(executor_, files_.store(), {.keys = {"k", "l"}}, count);
  scan.Start();
  ASSERT_TRUE(files_.world().RunUntil(executor_.Now() + env::seconds(1), [&] { return seen > 0; }));
  EXPECT_LT(seen, 1000);
  files_.Delete("k", "l");
  files_.world().RunFor(env::seconds(1));
  EXPECT_TRUE(scan.result().ok());
  EXPECT_EQ(seen, 1000);
}

}  // namespace
}  // namespace cairn::background
