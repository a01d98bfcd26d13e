#include "src/services/frontend/traffic/watches.h"

#include <gtest/gtest.h>

#include <string>

namespace cairn::traffic::watches_test {

class WatchesTest : public ::testing::Test {
 protected:
  Findings Next(Poll& poll) {
    now_ = now_ + env::seconds(1);
    Findings found = watches_.Take(poll, now_);
    ++poll.round;
    return found;
  }
  void Put(const std::string& user, const std::string& bucket, uint64_t bytes = 0) {
    watches_.Record({.service = Service::kS3, .user = user, .target = bucket, .received = bytes},
                    0);
  }
  bool Passes(const Filter& filter, const Event& event) {
    Poll poll{.view = View::kTrace, .filter = filter};
    Next(poll);
    watches_.Record(event, 0);
    return Next(poll).lines.size() == 1;
  }

  Watches watches_;
  env::Time now_;
};

TEST_F(WatchesTest, TenThousandUsersAndBucketsStayBoundedAndTheHeaviestAreNamed) {
  Poll by_user{.watch = 1}, by_target{.watch = 2, .view = View::kTarget};
  Next(by_user);
  Next(by_target);
  uint64_t requests = 0;
  for (int round = 0; round < 5; ++round) {
    for (int i = 0; i < 10'000; ++i, ++requests) {
      Put("user" + std::to_string(i), "bucket" + std::to_string(i));
      // One spreads over many buckets, and the other comes late. Neither has 1% of the requests.
      if (i % 200 == 0) Put("spreads", "bucket" + std::to_string(i)), ++requests;
      if (i % 100 == 0 && round == 4) Put("late" + std::to_string(i), "hot"), ++requests;
      ASSERT_LE(watches_.rows(), 2 * Watches::kMostRows);
    }
  }
  const Findings users = Next(by_user), targets = Next(by_target);
  EXPECT_EQ(users.SortedRows().front().first, "spreads");
  EXPECT_EQ(users.SortedRows().front().second.requests, 250U);
  EXPECT_EQ(targets.SortedRows().front().first, "bucket:hot");
  EXPECT_EQ(users.rows.size(), Watches::kRowsOfAnswer);
  Figures sum = users.others;
  for (const auto& [name, figures] : users.rows) sum.Add(figures);
  EXPECT_EQ(sum.requests, requests);
}

TEST_F(WatchesTest, AUserSeesOnlyItsOwnRequestsAndCannotTakeAnothersWatch) {
  Poll of_root{.watch = 7}, of_anna{.watch = 7, .view = View::kTarget, .reader = "anna"};
  Next(of_root);
  Next(of_anna);
  Put("anna", "hers");
  Put("bob", "his");
  Put("", "public");
  watches_.NoteClaim("volume:db", "bob", true);
  const Findings own = Next(of_anna), all = Next(of_root);
  EXPECT_EQ(own.rows.size() + own.locks.size(), 1U);
  EXPECT_TRUE(own.rows.contains("bucket:hers"));
  EXPECT_EQ(all.rows.size(), 3U);
  EXPECT_EQ(all.locks.at("volume:db").holder, "bob");
}

TEST_F(WatchesTest, ALongTransferShowsItsBytesMeanwhileAndIsOneLine) {
  Poll table{.watch = 1}, trace{.watch = 2, .view = View::kTrace};
  Next(table);
  Next(trace);
  watches_.Record({.received = 500, .ended = false}, 0);
  const Figures meanwhile = Next(table).rows.at("");
  EXPECT_EQ(meanwhile.received + meanwhile.requests, 500U);
  watches_.Record({.received = 20, .earlier_bytes = 500}, 0);
  EXPECT_EQ(Next(table).rows.at("").received, 20U);
  EXPECT_EQ(Next(trace).lines.size(), 1U);
}

TEST_F(WatchesTest, AReaderThatFallsBehindIsTold) {
  Poll poll{.view = View::kTrace};
  Next(poll);
  for (size_t i = 0; i < Watches::kMostLines + 5; ++i) Put("anna", std::string(100'000, 'b'));
  const Findings found = Next(poll);
  EXPECT_EQ(found.lost_lines, 5U);
  EXPECT_EQ(found.lines.back().request().target.size(), Watches::kMostTextBytes);
  EXPECT_TRUE(found.gaps.empty());
  --poll.round;  // the answer was lost, so it asks again
  EXPECT_EQ(Next(poll).gaps.size(), 1U);
  now_ = now_ + 2 * Watches::kLifetime;
  watches_.DropExpired(now_);
  EXPECT_TRUE(watches_.empty());
  EXPECT_EQ(Next(poll).gaps.size(), 1U);
}

TEST_F(WatchesTest, UsersCannotKeepRootFromWatching) {
  for (uint64_t i = 0; i < 100; ++i)
    watches_.Take({.watch = i, .reader = "user" + std::to_string(i / 10)}, now_);
  EXPECT_EQ(watches_.Take({.reader = "anna"}, now_).gaps.size(), 1U);
  EXPECT_TRUE(watches_.Take({}, now_).gaps.empty());
}

TEST_F(WatchesTest, FiltersAreSpelledAsPermissions) {
  const Event get{
      .service = Service::kS3, .user = "anna", .target = "photos", .key = "2027/a", .took = 50};
  for (const char* target : {"photos", "bucket:photos", "bucket:photos/2027/", "photos/2027"})
    EXPECT_TRUE(Passes({.target = target}, get)) << target;
  for (const char* target : {"photo", "store:photos", "bucket:photos/2026/"})
    EXPECT_FALSE(Passes({.target = target}, get)) << target;
  EXPECT_TRUE(Passes({.target = "zookeeper:/app/locks"},
                     {.service = Service::kZooKeeper, .target = "/app", .key = "/app/locks/a"}));
  EXPECT_TRUE(Passes({.user = "anna", .service = "s3", .slower = 50}, get));
  for (const Filter& other : {Filter{.user = "ann"}, Filter{.service = "etcd"},
                              Filter{.failed = true}, Filter{.slower = 51}})
    EXPECT_FALSE(Passes(other, get));
}

}  // namespace cairn::traffic::watches_test
