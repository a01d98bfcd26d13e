#include <gtest/gtest.h>

#include <string>

#include "src/cluster/monitor/diagnosis.h"

namespace cairn::monitor::causes_test {

std::string OwnWarnings(cairnpb::Report report) {
  Diagnose({}, &report);
  std::string codes;
  for (const cairnpb::Problem& problem : report.problems()) {
    if (problem.cause().empty()) codes += (codes.empty() ? "" : " ") + problem.code();
  }
  return codes;
}

TEST(Causes, ADeadMemberIsOneWarningButHidesNoOtherFault) {
  cairnpb::Report report;
  report.set_has_majority(true);
  report.set_leader("m1");
  cairnpb::Store& store = *report.add_stores();
  store.set_state(cairnpb::Store::DEGRADED);
  cairnpb::Objects& objects = *report.mutable_objects();
  objects.set_missing_copies(3);
  for (const bool dead : {false, true}) {
    cairnpb::Member& member = *report.add_members();
    member.set_name(dead ? "m2" : "m1");
    member.set_state(dead ? cairnpb::Member::DOWN : cairnpb::Member::OK);
    cairnpb::Store::Copy& copy = *store.add_copies();
    copy.set_member(member.name());
    copy.set_state(dead ? cairnpb::Store::Copy::DOWN : cairnpb::Store::Copy::LEADER);
    cairnpb::Objects::Disk& disk = *objects.add_disks();
    disk.set_member(member.name());
    disk.set_state(dead ? cairnpb::Objects::Disk::AWAY : cairnpb::Objects::Disk::OK);
  }
  EXPECT_EQ(OwnWarnings(report), "member_down");
  objects.mutable_disks(0)->set_state(cairnpb::Objects::Disk::AWAY);
  EXPECT_EQ(OwnWarnings(report), "member_down objects_disk_away");
  store.mutable_copies(0)->set_state(cairnpb::Store::Copy::FAILED);
  objects.set_extents_without_good_copy(1);
  EXPECT_EQ(OwnWarnings(report), "member_down store_degraded objects_disk_away objects_unreadable");
}

}  // namespace cairn::monitor::causes_test
