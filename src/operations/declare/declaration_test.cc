#include "src/operations/declare/declaration.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace cairn::declare::declaration_test {
namespace {

using testing::HasSubstr;

std::string Numbered(size_t count, const std::string& before, const std::string& behind) {
  std::string text;
  for (size_t i = 0; i < count; ++i) text += before + std::to_string(i) + behind;
  return text;
}

class DeclarationTest : public testing::Test {
 protected:
  // Returns the error. Each other file has `other_`.
  std::string Read(const std::string& text) {
    const auto file = [&](const std::string& path) -> Result<std::string> {
      ++files_read_;
      return path == "a.yml" ? text : other_;
    };
    const auto variable = [](const std::string&) { return std::string("a long secret"); };
    return ReadDeclaration("a.yml", {file, variable}, &all_).message();
  }

  Declaration all_;
  std::string other_;
  size_t files_read_ = 0;
};

TEST_F(DeclarationTest, AliasesCannotMultiplyAFileWithoutEnd) {
  const std::string first = "users:\n  a: &x {roles: [" + Numbered(1000, "r", ",") + "]}\n";
  EXPECT_EQ(Read(first + Numbered(10, "  u", ": *x\n")), "");
  all_ = {};
  EXPECT_THAT(Read(first + Numbered(1000, "  u", ": *x\n")), HasSubstr("exceeds 16 MiB"));
  EXPECT_TRUE(all_.users.back().roles.empty());
}

TEST_F(DeclarationTest, EachUseOfALongValueCounts) {
  EXPECT_THAT(Read("settings:\n  a: &x " + std::string(100'000, 'v') + "\n" +
                   Numbered(200, "  s", ": *x\n")),
              HasSubstr("exceeds 16 MiB"));
}

TEST_F(DeclarationTest, EachReadingOfAnotherFileCounts) {
  other_ = "password\n" + std::string(1'000'000, 'v');
  EXPECT_THAT(Read("users:\n" + Numbered(100, "  u", ": {password-file: p}\n")),
              HasSubstr("exceeds 16 MiB"));
  EXPECT_LT(files_read_, 20u);
}

TEST_F(DeclarationTest, MoreThanAClusterCanHoldIsRefusedWithoutOne) {
  EXPECT_EQ(Read("buckets:\n" + Numbered(10'002, "- bucket", "\n")),
            "a.yml, line 10002: a cluster has at most 10000 buckets");
  EXPECT_THAT(Read("volumes:\n" + Numbered(4097, "- v", "\n")), HasSubstr("at most 4096 stores"));
  EXPECT_THAT(Read("webhooks:\n" + Numbered(33, "  w", ": {url: 'http://127.0.0.1:1/'}\n")),
              HasSubstr("at most 32 webhooks"));
}

TEST_F(DeclarationTest, NamesAndIdsAreComparedWithThoseOfEarlierFiles) {
  ASSERT_EQ(Read("stores: [shop]\nkeys: {web: {id: web-id, secret-env: S}}"), "");
  const Declaration earlier = all_;
  EXPECT_THAT(Read("volumes: [shop]"), HasSubstr("is declared already, at a.yml, line 1"));
  for (const std::string key : {"new: {id: web-id", "new: {id: web", "web-id: {id: new"}) {
    all_ = earlier;
    EXPECT_THAT(Read("keys: {" + key + ", secret-env: S}}"), HasSubstr("line 2 has this id"));
  }
}

TEST_F(DeclarationTest, AScheduleMayBeWrittenInSeveralWays) {
  for (const std::string text : {"daily=7, hourly=2", "[hourly=2, daily=7]",
                                 "{hourly: 2, daily: 7}", "{keep: 'hourly=2,daily=7'}"}) {
    all_ = {};
    ASSERT_EQ(Read("file-systems:\n  home:\n    schedule: " + text), "") << text;
    EXPECT_EQ(all_.stores.at(0).schedule.value().value.keep, "hourly=2,daily=7");
  }
  all_ = {};
  ASSERT_EQ(Read("file-systems: {a: {schedule: none}, b: {schedule: default}, c: {}}"), "");
  EXPECT_EQ(all_.stores.at(0).schedule.value().value, mount::Schedule());
  EXPECT_TRUE(all_.stores.at(1).schedule.value().value.is_default());
  EXPECT_FALSE(all_.stores.at(2).schedule);
}

TEST_F(DeclarationTest, AWrongSettingOfAStoreOrOfEventsNamesItsLine) {
  const struct {
    std::string section, line, words;
  } cases[] = {{"file-systems", "schedule: often", "hourly=24"},
               {"file-systems", "schedule:", "needs one plain value"},
               {"file-systems", "schedule: daily=901", "at most 900"},
               {"file-systems", "schedule: {every: 1h}", "which snapshots to keep"},
               {"file-systems", "schedule: {daily: 1, every: 5}", "such as 15m"},
               {"file-systems", "subtrees: [/]", "cannot be a subtree"},
               {"file-systems", "subtrees: [/a/../b]", "cannot be a subtree"},
               {"file-systems", "subtrees: {/a: {owner: anna}}", "1000:1000"},
               {"file-systems", "keep: 7d", "it takes quota, schedule, subtrees"},
               {"volumes", "keep: 1m", "at least 5m"},
               {"volumes", "keep: 7", "such as 500ms, 12h or 7d"},
               {"buckets", "events: [{event: put}]", "needs a webhook"},
               {"buckets", "events: [{webhook: w, event: putt}]", "there is no event"},
               {"buckets", "events: [{webhook: w, event: get}]", "ever happens"},
               {"buckets", "events: [{webhook: w, prefix: 'a*b'}]", "has a wildcard"}};
  for (const auto& each : cases) {
    all_ = {};
    const std::string error = Read(each.section + ":\n  name:\n    " + each.line);
    EXPECT_THAT(error, testing::StartsWith("a.yml, line 3: ")) << each.line;
    EXPECT_THAT(error, HasSubstr(each.words));
  }
}

}  // namespace
}  // namespace cairn::declare::declaration_test
