#include "src/cluster/monitor/background.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace cairn::monitor {
namespace {

TEST(BackgroundTest, JobsThatFailComeFirstAndOldErrorsAreOnlyInTheReport) {
  cairnpb::Vitals first, second;
  AddBackground({{"repair copies", "files", "copies", env::seconds(180), 1234, 0, "", {}},
                 {"purge the trash", "files", "batches", {}, 0, 0, "old", env::seconds(900)}},
                &first);
  AddBackground({{"trim the history", "db", "", {}, 0, 4, "no\x1b room", env::seconds(2)}},
                &second);
  cairnpb::Report report;
  MergeBackground("m1", first, &report);
  MergeBackground("m2", second, &report);
  EXPECT_THAT(
      BackgroundLines(report),
      testing::ElementsAre("trim the history (db) on m2: failed 4 times, last 2 s ago: no? room",
                           "repair copies (files) on m1: 1,234 copies in 3 min"));
  EXPECT_EQ(report.background(2).error(), "old");
}

TEST(BackgroundTest, AMemberTellsOnlyOfTheWorstOfManyJobs) {
  background::JobReports jobs;
  for (uint32_t i = 1; i <= 100; ++i)
    jobs.push_back({"job", "", "", {}, 0, i, std::string(999, 'x'), {}});
  cairnpb::Vitals vitals;
  AddBackground(jobs, &vitals);
  EXPECT_EQ(vitals.background(0).failures(), 100u);
  EXPECT_LT(vitals.ByteSizeLong(), 4000u);
}

}  // namespace
}  // namespace cairn::monitor
