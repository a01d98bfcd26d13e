#include "src/operations/settings/settings_report.h"

#include <gtest/gtest.h>

#include <array>

#include "src/config/setting_rules.h"

namespace cairn::settings::settings_report_test {

constexpr config::SettingGroup kPlace{.place = "place"};
constexpr auto kFlags = std::to_array<config::FlagSpec>({
    {"wait", config::FlagKind::kDuration, "1m", config::FlagTopic::kOwn, "",
     &config::kSingleSetting},
    {"place", config::FlagKind::kPath, "", config::FlagTopic::kOwn, "", &kPlace},
});

class SettingsReportTest : public ::testing::Test {
 protected:
  SettingsReportTest() {
    table_.Add({kFlags});
    for (const char* name : {"a", "b"}) {
      cairnpb::Member& member = *report_.add_members();
      member.set_name(name);
      member.mutable_machine();
    }
  }
  cairnpb::Machine& MachineOf(int member) {
    return *report_.mutable_members(member)->mutable_machine();
  }
  void Give(int member, const char* name, const char* value, const char* cluster_value = "") {
    cairnpb::OwnSetting& own = *MachineOf(member).add_own_settings();
    own.set_name(name);
    own.set_value(value);
    own.set_cluster_value(cluster_value);
  }
  std::string Told() {
    config::FlagValues none;
    none.table = &table_;
    monitor::Risks risks;
    AddSettingRisks({none, nullptr}, report_, &risks);
    std::string told;
    for (const monitor::Risk& risk : risks) told += risk.finding.what + risk.finding.command;
    return told;
  }

  config::FlagTable table_;
  cairnpb::Report report_;
};

TEST_F(SettingsReportTest, EqualFlagsOnAllMembersAreNoDifference) {
  Give(0, "wait", "1h");
  EXPECT_EQ(Told(), "The setting wait is not set, but flags make it 1h on a.");
  Give(1, "wait", "60m");
  EXPECT_EQ(Told(), "");
}

TEST_F(SettingsReportTest, ASettingThatNoMemberUsesIsADifference) {
  Give(0, "wait", "1h", "2h");
  Give(1, "wait", "1h", "2h");
  EXPECT_EQ(Told(), "The setting wait is 2h, but flags make it 1h on a and 1h on b.");
}

TEST_F(SettingsReportTest, WitnessesAndSilentMembersDoNotDiffer) {
  Give(0, "wait", "1h");
  report_.mutable_members(1)->set_role(cairnpb::Member::WITNESS);
  report_.add_members()->set_name("down");
  EXPECT_EQ(Told(), "");
}

TEST_F(SettingsReportTest, MembersMayHavePlacesOfTheirOwn) {
  Give(0, "place", "/a");
  EXPECT_EQ(Told(), "");
}

TEST_F(SettingsReportTest, ItNamesWhatAMemberCannotUse) {
  MachineOf(1).add_unusable_settings("why");
  EXPECT_EQ(Told(), "b ignores a setting: why.");
}

TEST_F(SettingsReportTest, TheCommandThatResumesIsSafeInAShell) {
  for (const int member : {0, 1}) MachineOf(member).add_paused_settings("place=/it's $x");
  EXPECT_TRUE(Told().ends_with(R"(.cairn settings set 'place=/it'\''s $x')")) << Told();
}

}  // namespace cairn::settings::settings_report_test
