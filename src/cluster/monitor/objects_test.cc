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

TEST(Objects, OneCopyIsAWarningWhereverMoreCouldBeExpected) {
  cairnpb::Report report;
  report.add_members();
  cairnpb::Objects& objects = *report.mutable_objects();
  objects.set_wanted_copies(1);
  objects.add_disks()->set_state(cairnpb::Objects::Disk::OK);
  Findings found;
  CheckObjects(report, found);
  ASSERT_EQ(found.size(), 1u);
  EXPECT_EQ(found[0].severity, cairnpb::Problem::NOTE);
  cairnpb::Report of_two = report;
  of_two.add_members();
  EXPECT_EQ(WarningsOf(of_two), "objects_one_copy");
  objects.add_disks()->set_state(cairnpb::Objects::Disk::OK);
  EXPECT_EQ(WarningsOf(report), "objects_one_copy");
  objects.set_wanted_copies(2);
  EXPECT_EQ(WarningsOf(report), "");
}

TEST(Objects, CopiesOnOneMachineAreAWarningOnceThereIsAnother) {
  cairnpb::Report report;
  cairnpb::Objects& objects = *report.mutable_objects();
  objects.mutable_may_fail()->set_disks(2);
  objects.add_disks()->set_member("a");
  EXPECT_EQ(WarningsOf(report), "");
  objects.add_disks()->set_member("b");
  EXPECT_EQ(WarningsOf(report), "objects_share_machines");
  objects.mutable_may_fail()->set_machines(1);
  EXPECT_EQ(WarningsOf(report), "");
}

TEST(Objects, HoldsOfBackupsAreAProblemOnlyWithAFullDisk) {
  cairnpb::Report report;
  cairnpb::Objects& objects = *report.mutable_objects();
  objects.add_disks()->set_state(cairnpb::Objects::Disk::OK);
  objects.set_backup_bytes(1);
  EXPECT_EQ(WarningsOf(report), "");
  objects.add_disks()->set_state(cairnpb::Objects::Disk::FULL);
  EXPECT_EQ(WarningsOf(report), "objects_disk_full objects_held_by_backups");
}

TEST(Objects, ADrainIsOnlyANoteButAFailingDiskIsAWarning) {
  cairnpb::Report report;
  cairnpb::Objects& objects = *report.mutable_objects();
  objects.add_disks()->set_state(cairnpb::Objects::Disk::DRAINING);
  objects.add_disks()->set_state(cairnpb::Objects::Disk::DRAINED);
  objects.add_disks()->set_state(cairnpb::Objects::Disk::FAILING);
  objects.add_nodes()->add_unusable_disks("/disk: it is missing");
  Findings found;
  CheckObjects(report, found);
  std::erase_if(found, [](const auto& one) { return one.severity == cairnpb::Problem::NOTE; });
  ASSERT_EQ(found.size(), 2u);
  EXPECT_EQ(std::string(found[0].code) + " " + found[1].code,
            "objects_disk_unusable objects_disk_failing");
}

}  // namespace cairn::monitor::objects_test
