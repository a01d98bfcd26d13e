// tests/integration/s3_import_users_test.py makes calls with the result. These are the rarer cases.
#include "src/operations/imports/s3/minio_users.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/json/parse.hpp>

#include "src/base/text.h"
#include "src/objects/catalog/policy.h"
#include "src/operations/declare/declaration.h"
#include "src/operations/imports/s3/user_policy.h"
#include "src/services/s3/gateway/policy_document.h"
#include "src/services/s3/gateway/policy_fit.h"

namespace cairn::s3_import::minio_users_test {
namespace {

using catalogpb::Action;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

// Single quotes stand for double ones, and @ for the beginning of an ARN.
std::string Json(const std::string& text) {
  std::string json;
  for (const char c : text)
    json += c == '@' ? "arn:aws:s3:::" : std::string(1, c == '\'' ? '"' : c);
  return json;
}

UserPolicy Translated(const std::string& statements) {
  return TranslateUserPolicy(boost::json::parse(Json("{'Statement':[" + statements + "]}")),
                             "anna");
}

bool Allows(const UserPolicy& translated, Action::Name action, std::string_view bucket,
            std::string_view key = "") {
  catalogpb::Policy policy;
  const s3::MaybeError error = s3::ParseKeyPolicy(translated.Text(), &policy);
  EXPECT_EQ(error ? error->message : "", "");
  const objects::TagList none;
  const auto no_tags = [&none]() -> const objects::TagList& { return none; };
  return objects::AskPolicy(policy, {catalogpb::Caller::default_instance(),
                                     catalogpb::AccessKey::default_instance(), action, bucket, key,
                                     false, &none, no_tags}) == objects::PolicyAnswer::kAllows;
}

constexpr const char* kAll = "{'Effect':'Allow','Action':'s3:*','Resource':'@*'}";

// A new action of Cairn needs a rule, or it would slip past a Deny.
TEST(UserPolicy, KnowsEveryAction) {
  const UserPolicy all = Translated(kAll);
  const UserPolicy nothing = Translated(
      std::string(kAll) + ",{'Effect':'Deny','NotAction':'s3:PutObject','Resource':'@b/*'}," +
      "{'Effect':'Deny','NotAction':['s3:ListBucket','s3:GetObject'],'Resource':'@b/*'}," +
      "{'Effect':'Deny','Action':'s3:PutObject','Resource':'@b/*'}");
  const UserPolicy singly = Translated(
      "{'Effect':'Allow','NotAction':['s3:PutObject','s3:DeleteBucket'],'Resource':'@*'}");
  const UserPolicy below = Translated("{'Effect':'Allow','Action':'s3:*','Resource':'@b/k*'}");
  for (const Action::Name action : s3::ActionsMatching("*")) {
    const std::string& name = Action::Name_Name(action);
    EXPECT_TRUE(Allows(all, action, "b", "k")) << name;
    EXPECT_FALSE(Allows(nothing, action, "b", "k")) << name;
    EXPECT_EQ(Allows(singly, action, "b", "k"),
              action != Action::PutObject && action != Action::DeleteBucket)
        << name;
    EXPECT_EQ(Allows(below, action, "b", "k"),
              !objects::IsOnBucket(action) && !name.ends_with("Acl"))
        << name;
  }
}

TEST(UserPolicy, NeedsNoStatementsOnlyForWholeBuckets) {
  const auto all_in = [](const std::string& resources) {
    return Translated("{'Effect':'Allow','Action':['s3:*'],'Resource':[" + resources + "]}");
  };
  for (const char* whole : {"'@*'", "'*'", "'@one/*'", "'@one','@one/*','@two/*'"})
    EXPECT_FALSE(all_in(whole).needs_statements) << whole;
  for (const char* part : {"'@one'", "'@one*'", "'@one/a/*'", "'@one/*.jpg'", "'@*/*'", "'@one/'"})
    EXPECT_TRUE(all_in(part).needs_statements) << part;
  EXPECT_THAT(all_in("'@one/*','@two/a/*','@No/*'").permissions.Spelled({}),
              ElementsAre("readwrite bucket:one", "objects bucket:two/a/"));
}

TEST(UserPolicy, NotResourceExceptsTheBucketToo) {
  const UserPolicy policy = Translated("{'Effect':'Allow','Action':'s3:*','NotResource':'@one/*'}");
  EXPECT_TRUE(policy.needs_statements);
  EXPECT_TRUE(Allows(policy, Action::ListBucket, "two"));
  EXPECT_FALSE(Allows(policy, Action::ListBucket, "one"));
  EXPECT_FALSE(Allows(policy, Action::GetObject, "one", "k"));
}

TEST(UserPolicy, NeverWidensByWhatItDoesNotKnow) {
  for (const std::string rest :
       {"'Resource':'@one/${jwt:sub}/*'", "'Resource':'arn:other:one/*'",
        "'NotResource':'@${ldap:user}/*'",
        "'Resource':'@*','Condition':{'StringLike':{'aws:UserAgent':['x']}}",
        "'Resource':'@*','Condition':{'Null':{'s3:prefix':[false]}}",
        "'Resource':'@*','Condition':{'StringLike':{'s3:prefix':['${jwt:sub}']}}",
        "'Resource':'@*','Condition':{'IpAddress':{'aws:SourceIp':['nowhere']}}"}) {
    const std::string statement = "'Action':'s3:GetObject'," + rest + "}";
    const UserPolicy allowed = Translated("{'Effect':'Allow'," + statement);
    const UserPolicy denied = Translated(std::string(kAll) + ",{'Effect':'Deny'," + statement);
    for (const UserPolicy* policy : {&allowed, &denied}) {
      EXPECT_FALSE(Allows(*policy, Action::GetObject, "one", "a/k")) << rest;
      EXPECT_THAT(policy->losses, testing::Contains(HasSubstr("does not translate"))) << rest;
    }
    EXPECT_TRUE(Allows(denied, Action::PutObject, "one", "a/k")) << rest;
  }
}

class MinioUsers : public testing::Test {
 protected:
  // Returns the notes.
  std::string Move() {
    FileTexts exported;
    for (const auto& [name, text] : parts_) exported[name + ".json"] = Json("{" + text + "}");
    const Result<MovedUsers> moved = TranslateMinioUsers(exported, "");
    if (!moved.ok()) return moved.status().message();
    const auto file = [&](const std::string& path) -> Result<std::string> {
      return moved->files.at(path);
    };
    declared_ = {};
    EXPECT_EQ(declare::ReadDeclaration(kUsersFile, {file, nullptr}, &declared_), OkStatus());
    return Join({moved->notes.begin(), moved->notes.end()}, "\n");
  }

  FileTexts parts_ = {{"users", "'anna':{'secretKey':'12345678','status':'enabled'}"},
                      {"policies", std::string("'readwrite':{'Statement':[") + kAll + "]}"},
                      {"groups", ""},
                      {"svcaccts", ""},
                      {"user_mappings", ""},
                      {"group_mappings", ""}};
  declare::Declaration declared_;
};

TEST_F(MinioUsers, NoGroupBecomesTheRoleRoot) {
  for (const std::string name : {"root", "user:bert", "a~b"}) {
    parts_["groups"] = "'" + name + "':{'status':'enabled','members':['anna']}";
    parts_["group_mappings"] = "'" + name + "':{'policy':'readwrite'}";
    EXPECT_THAT(Move(), HasSubstr("no role can have this name"));
    EXPECT_THAT(declared_.roles, IsEmpty());
    EXPECT_THAT(declared_.users.at(0).roles, IsEmpty());
    EXPECT_EQ(declared_.users.at(0).permissions.size(), 1u);
  }
}

TEST_F(MinioUsers, ANameNeverLeavesTheFolder) {
  parts_["users"] = "'../anna':{'secretKey':'12345678','status':'enabled'}";
  EXPECT_THAT(Move(), HasSubstr("is left out: the id of a key"));
  EXPECT_THAT(declared_.keys, IsEmpty());
}

TEST_F(MinioUsers, AServiceAccountInDoubtIsLeftOut) {
  const auto keys_with = [this](const std::string& rest) {
    parts_["svcaccts"] = "'tool':{'secretKey':'12345678','status':'on'," + rest + "}";
    const std::string notes = Move();
    EXPECT_EQ(notes.empty(), declared_.keys.size() == 2) << notes;
    return declared_.keys.size() - 1;
  };
  const std::string inherits = "'claims':{'sa-policy':'inherited-policy'}";
  EXPECT_EQ(keys_with("'parent':'anna'," + inherits), 1u);
  EXPECT_EQ(keys_with("'parent':'anna','sessionPolicy':{'Version':'','Statement':null}"), 1u);
  EXPECT_EQ(keys_with("'parent':'anna','sessionPolicy':{'Version':'2012-10-17'}"), 0u);
  EXPECT_EQ(keys_with("'parent':'anna','claims':{'sa-policy':'embedded-policy'}"), 0u);
  EXPECT_EQ(keys_with("'parent':'anna','groups':['other']," + inherits), 0u);
  EXPECT_EQ(keys_with("'parent':'uid=anna,dc=example'," + inherits), 0u);
  EXPECT_EQ(keys_with(inherits), 0u);
}

TEST_F(MinioUsers, APartOfAnExportIsRefused) {
  parts_["groups"] = "'staff':[]";
  EXPECT_EQ(Move(), "its groups.json is not like MinIO's");
  parts_.erase("groups");
  EXPECT_EQ(Move(), "it has no groups.json");
}

}  // namespace
}  // namespace cairn::s3_import::minio_users_test
