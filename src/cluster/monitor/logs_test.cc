#include "src/cluster/monitor/logs.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <numeric>
#include <vector>

namespace cairn::monitor {
namespace {

// `terms` are those of the entries after the snapshot.
cairnpb::Log LogOfTerms(const std::string& name, uint64_t snapshot, uint64_t commit,
                        const std::vector<uint64_t>& terms) {
  cairnpb::Log log;
  log.set_id(name);
  log.set_name(name);
  log.set_snapshot_index(snapshot);
  log.set_commit_index(commit);
  log.set_last_index(snapshot + terms.size());
  for (size_t i = 0; i < terms.size(); ++i) {
    if (i > 0 && terms[i] == terms[i - 1]) continue;
    cairnpb::Log::Run* const run = log.add_runs();
    run->set_first(snapshot + i + 1);
    run->set_term(terms[i]);
  }
  return log;
}

TEST(Logs, ColumnsEndWhereverAnyLogChanges) {
  cairnpb::Logs logs;
  *logs.add_members() = LogOfTerms("b", 0, 3, {1, 1, 1, 2, 2, 2, 2});
  *logs.add_members() = LogOfTerms("a", 2, 4, {1, 3, 3});
  AlignLogs(&logs);
  EXPECT_THAT(LogsScreen(logs), ::testing::HasSubstr("FROM INDEX  1  3  4    5    6\n"
                                                     "TO INDEX    2  3  4    5    7\n"
                                                     "a           S  1  3    (3)  -\n"
                                                     "b           1  1  (2)  (2)  (2)\n"));
}

TEST(Logs, OnlyTheNewestColumnsAreKept) {
  std::vector<uint64_t> terms(100);
  std::iota(terms.begin(), terms.end(), 1);
  cairnpb::Logs logs;
  *logs.add_members() = LogOfTerms("a", 0, 100, terms);
  AlignLogs(&logs);
  AlignLogs(&logs);
  EXPECT_EQ(logs.columns(0).first(), 101 - kLogColumns);
  EXPECT_EQ(logs.members(0).cells(0).term(), 101 - kLogColumns);
  EXPECT_THAT(logs.members(0).cells(), ::testing::SizeIs(kLogColumns));
}

TEST(Logs, OnlyTheSameClusterFillsAGap) {
  cairnpb::Logs logs, more;
  *logs.add_members() = LogOfTerms("a\x1b", 0, 0, {});
  logs.mutable_members(0)->set_error("no answer");
  *more.add_members() = LogOfTerms("a\x1b", 0, 1, {1});
  more.set_cluster_id("other");
  MergeLogs(more, &logs);
  EXPECT_THAT(LogsScreen(logs), ::testing::HasSubstr("a?: no answer\n"));
  more.clear_cluster_id();
  MergeLogs(more, &logs);
  ASSERT_EQ(logs.members_size(), 1);
  EXPECT_EQ(logs.members(0).last_index(), 1u);
}

}  // namespace
}  // namespace cairn::monitor
