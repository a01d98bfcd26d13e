#include "src/services/jobs/spec/glob.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "src/base/text.h"

namespace cairn::jobs::glob_test {

using testing::ElementsAre;
using testing::HasSubstr;

TEST(GlobTest, MatchesNames) {
  for (const auto& [pattern, name] :
       std::vector<std::pair<std::string, std::string>>{{"*", ""},
                                                        {"a*b*c", "abxbxc"},
                                                        {"?.txt", "ä.txt"},
                                                        {"[a-c]x", "bx"},
                                                        {"[^a-c]", "d"},
                                                        {"[ä-ü]", "ö"},
                                                        {"[]a]", "]"},
                                                        {"a[", "a["},
                                                        {"\\*", "*"},
                                                        {"*\xff", "a\xff"}})
    EXPECT_TRUE(MatchesGlob(pattern, name)) << pattern;
  for (const auto& [pattern, name] : std::vector<std::pair<std::string, std::string>>{
           {"", "a"}, {"a*b", "abc"}, {"??", "ä"}, {"[!a]", "a"}, {"\\*", "a"}, {"a?", "a"}})
    EXPECT_FALSE(MatchesGlob(pattern, name)) << pattern;
}

TEST(GlobTest, ExpandsBraces) {
  EXPECT_THAT(*ExpandBraces("{a,b{1,2}}/{x,}"),
              ElementsAre("a/x", "a/", "b1/x", "b1/", "b2/x", "b2/"));
  EXPECT_THAT(*ExpandBraces("\\{a,b}{"), ElementsAre("\\{a,b}{"));
  std::string many;
  for (int i = 0; i < 14; ++i) many += "{a,b}";
  EXPECT_FALSE(ExpandBraces(many).ok());
  EXPECT_THAT(SplitPaths("a,{b,c},,d\\,e,{f,g"), ElementsAre("a", "{b,c}", "d\\,e", "{f", "g"));
}

class Tree final : public InputTree {
 public:
  Result<std::optional<Entry>> Find(const std::string& path) override {
    if (files_.contains(path)) return std::optional(Entry{"", false, 1});
    if (List(path)->empty()) return std::optional<Entry>();
    return std::optional(Entry{"", true, 0});
  }
  Result<std::vector<Entry>> List(const std::string& folder) override {
    const std::string prefix = folder == "." ? "" : folder + "/";
    std::vector<Entry> entries;
    for (const std::string& file : files_) {
      if (!file.starts_with(prefix)) continue;
      const std::string rest = file.substr(prefix.size());
      const Entry entry{rest.substr(0, rest.find('/')), rest.find('/') != std::string::npos, 1};
      if (entries.empty() || entries[0].name != entry.name) entries.insert(entries.begin(), entry);
    }
    return entries;
  }

 private:
  const std::set<std::string> files_ = {"in/a",       "in/b",       "in/_SUCCESS",
                                        "in/.hidden", "deep/x",     "deep/sub/y",
                                        "x [1].txt",  "s3://b/k/1", "s3://b/l/2"};
};

std::string Found(std::vector<std::string> inputs, bool recursive = false) {
  Spec spec;
  spec.inputs = std::move(inputs);
  spec.recursive = recursive;
  Tree tree;
  const auto files = FindInputs(spec, tree);
  if (!files.ok()) return files.status().ToString();
  std::vector<std::string> paths;
  for (const FoundInput& file : *files) paths.push_back(file.path);
  return Join(paths, "|");
}

TEST(GlobTest, FindsInputs) {
  EXPECT_EQ(Found({"in"}), "in/a|in/b");
  EXPECT_EQ(Found({"in/b", "./in//a"}), "in/b|in/a");
  EXPECT_EQ(Found({"in/*"}), "in/a|in/b");
  EXPECT_EQ(Found({"in/_*", "in/.hidden"}), "in/_SUCCESS|in/.hidden");
  EXPECT_EQ(Found({"*/{x,a,none}"}), "deep/x|in/a");
  EXPECT_EQ(Found({"x [1].txt"}), "x [1].txt");
  EXPECT_EQ(Found({"s3://b/?"}), "s3://b/k/1|s3://b/l/2");
  EXPECT_EQ(Found({"deep"}, /*recursive=*/true), "deep/sub/y|deep/x");
  EXPECT_THAT(Found({"deep"}), HasSubstr("input.dir.recursive=true"));
  EXPECT_EQ(Found({"in", "out"}), "NotFound: the input \"out\" does not exist");
  EXPECT_EQ(Found({"in/z*"}), "NotFound: the input \"in/z*\" matches no file");
}

}  // namespace cairn::jobs::glob_test
