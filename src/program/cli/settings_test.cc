// The rules for settings, with the flags and checks of all services.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "src/config/setting_rules.h"
#include "src/operations/settings/calls.h"
#include "src/program/cli/services.h"

namespace cairn::config::settings_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using Values = SettingRules::Values;

std::shared_ptr<const SettingRules> RulesWith(const std::vector<std::string>& flags = {}) {
  const auto values = ReadFlags(cli::AllFlags(), flags, {});
  Result<Config> member = MakeConfig(*values);
  const auto read = [](const std::string&) { return Result<std::string>("key"); };
  CHECK(cli::ConfigureServices(*values, read, &*member).ok());
  return member->settings;
}

std::string RefusalOf(const Values& changes, const Values& now = {}) {
  return RulesWith()->Change(now, changes).status().message();
}

TEST(Settings, EachDefaultMayBeSetAndSoMayThoseOfInit) {
  const auto rules = RulesWith();
  for (const FlagSpec* flag : rules->All())
    EXPECT_EQ(RefusalOf({{std::string(flag->name), std::string(flag->fallback)}}), "");
  const auto quota_on = [](uint64_t disk_gib) {
    const Values values = frontend::LastingSettings(disk_gib << 30).values;
    EXPECT_EQ(RefusalOf(values), "");
    return std::stoll(values.at("quota-backend-bytes")) >> 30;
  };
  EXPECT_THAT((std::vector{quota_on(1), quota_on(50), quota_on(9000)}), ElementsAre(2, 12, 32));
}

TEST(Settings, AWrongValueGetsTheMessageOfItsFlag) {
  const std::vector<std::pair<Values, std::string>> cases = {
      {{{"quota-backend-bytes", "8GiB"}}, "is not a whole number"},
      {{{"quota-backend-bytes", "0100"}}, "leave out the zero"},
      {{{"auto-compaction-mode", "weekly"}}, "give periodic or revision"},
      {{{"repair-after", "-1s"}}, "is below zero"},
      {{{"certificate-hosts", "a b"}}, "no host name"},
      {{{"certificate-lifetime", "1s"}}, "10s"},
      {{{"backup-repository", "/r"}, {"backup-keep", "7"}}, "such as hourly=24"},
      {{{"backup-repository", "https://host"}}, "HOST/BUCKET/PREFIX"},
      {{{"backup-repository", "https://id:secret@host/b"}}, "the key belongs into"},
      {{{"backup-repository", "backups"}}, "is relative"},
      {{{"backup-repository", "/a\nb"}}, "one line"},
      {{{"backup-repository", "/" + std::string(5000, 'a')}}, "4,096 bytes"},
      {{{"backup-evry", "1m"}}, "did you mean backup-every"},
      {{{"backup-evry", ""}}, "did you mean backup-every"},
      {{{"data-dir", "/d"}}, "give it to each member as a flag"}};
  for (const auto& [changes, refusal] : cases) EXPECT_THAT(RefusalOf(changes), HasSubstr(refusal));
}

TEST(Settings, AChangeMustFitTheOtherSettings) {
  EXPECT_THAT(RefusalOf({{"backup-every", "1m"}}), HasSubstr("needs --backup-repository"));
  const Values backups = {{"backup-repository", "/r"}, {"backup-every", "1m"}};
  EXPECT_TRUE(RulesWith()->Change(backups, {{"backup-repository", ""}})->empty());
  EXPECT_THAT(RefusalOf({{"backup-repository", ""}, {"backup-every", "2m"}}, backups),
              HasSubstr("needs --backup-repository"));
  EXPECT_EQ(RefusalOf({{"backup-repository", ""}, {"backup-every", ""}}, backups), "");
  EXPECT_THAT(
      RefusalOf({{"auto-compaction-mode", "revision"}}, {{"auto-compaction-retention", "8h"}}),
      HasSubstr("give a number"));
}

TEST(Settings, FilesAreNotReadBecauseEachMemberHasItsOwn) {
  EXPECT_EQ(RefusalOf({{"backup-repository", "s3://bucket/prefix"},
                       {"backup-credentials-file", "/none"},
                       {"backup-encryption-key-file", "/none"}}),
            "");
}

TEST(Settings, AFlagWinsAndTakesItsWholeGroupAlong) {
  const auto rules = RulesWith({"--auto-compaction-retention=1", "--backup-repository=own"});
  const FlagValues flags = rules
                               ->Resolve({{"auto-compaction-mode", "revision"},
                                          {"auto-compaction-retention", "1000"},
                                          {"backup-repository", "/r"},
                                          {"backup-keep", "last=1"},
                                          {"repair-after", "1h"}},
                                         true)
                               .flags;
  EXPECT_EQ(flags.Get("auto-compaction-mode"), "periodic") << "or else it would keep one revision";
  EXPECT_EQ(flags.Get("backup-repository"), "own");
  EXPECT_FALSE(flags.Given("backup-keep"));
  EXPECT_EQ(flags.Get("repair-after"), "1h");
  EXPECT_EQ(rules->Own().at("auto-compaction-mode"), "periodic");
  EXPECT_FALSE(rules->Own().contains("repair-after"));
}

TEST(Settings, SingleOnesDoNotFormAGroup) {
  EXPECT_EQ(RulesWith({"--repair-after=1h"})->Own(), (Values{{"repair-after", "1h"}}));
}

TEST(Settings, ACopyOfAClusterTakesAllButThePlaces) {
  const auto resolved = RulesWith()->Resolve(
      {{"backup-repository", "/r"}, {"backup-every", "1m"}, {"repair-after", "1h"}}, false);
  EXPECT_EQ(resolved.taken.given.size(), 1);
  EXPECT_THAT(resolved.paused, ElementsAre("backup-repository=/r"));
  EXPECT_THAT(resolved.unusable, IsEmpty());
}

TEST(Settings, ThoseOfANewerReleaseStayAndBlockNoOthers) {
  const auto rules = RulesWith();
  const Values newer = {{"future", "1"}, {"scrub-interval", "weekly"}};
  const Result<Values> changed = rules->Change(newer, {{"repair-after", "1h"}});
  ASSERT_TRUE(changed.ok()) << changed.status();
  EXPECT_EQ(changed->size(), 3);
  const auto resolved = rules->Resolve(*changed, true);
  EXPECT_EQ(resolved.flags.Get("repair-after"), "1h");
  EXPECT_THAT(resolved.unusable, ElementsAre(HasSubstr("weekly"), HasSubstr("future")));
  EXPECT_THAT(*rules->Change(newer, {{"future", ""}, {"scrub-interval", ""}}), IsEmpty());
  EXPECT_FALSE(rules->Change(newer, {{"future", "2"}}).ok());
}

}  // namespace
}  // namespace cairn::config::settings_test
