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

}  // namespace
}  // namespace cairn::declare::declaration_test
