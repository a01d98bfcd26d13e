#include "src/cluster/monitor/objects.h"

#include <gtest/gtest.h>

#include <string>

namespace cairn::monitor::objects_test {

std::string WarningsOf(const cairnpb::Report& report) {
  Findings found;
  CheckObjects(report, found);
  std::string codes;
  for (const Finding& finding : found) {
    EXPECT_EQ(finding.severity, cairnpb::Problem::WARNING);
    codes += (codes.empty() ? "" : " ") + std::string(finding.code);
  }
  return codes;
}

TEST(Objects, TheyAreWellOnlyIfNoCopyIsKnownOrFearedToBeMissing) {
  cairnpb::Report report;
  EXPECT_EQ(WarningsOf(report), "");
  cairnpb::Objects& objects = *report.mutable_objects();
  EXPECT_EQ(WarningsOf(report), "objects_no_disk");
  objects.add_disks()->set_state(cairnpb::Objects::Disk::OK);
  objects.set_counting(true);
  EXPECT_EQ(WarningsOf(report), "");
  objects.set_extents(1);
  EXPECT_EQ(WarningsOf(report), "objects_counting");
  objects.set_missing_copies(1);
  EXPECT_EQ(WarningsOf(report), "objects_lack_copies");
  objects.mutable_disks(0)->set_state(cairnpb::Objects::Disk::AWAY);
  objects.set_extents_without_good_copy(1);
  EXPECT_EQ(WarningsOf(report), "objects_disk_away objects_unreadable objects_lack_copies");
}

}  // namespace cairn::monitor::objects_test
