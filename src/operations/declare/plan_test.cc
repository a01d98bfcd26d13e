#include "src/operations/declare/plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <utility>

#include "src/cluster/placement/limits.h"
#include "src/cluster/placement/store_map.h"
#include "src/objects/catalog/default_key.h"

namespace cairn::declare {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::StartsWith;

constexpr char kShop[] = R"(
settings: {backup-every: 10m}
closed: {root-password-env: SECRET}
roles: [readers]
users:
  anna: {password-env: SECRET, roles: [readers], permissions: ["readwrite store:shop"]}
stores:
  shop: {quota: 1GiB}
buckets:
  photos: {versioning: true, anonymous: download}
keys:
  gallery: {secret-env: SECRET, user: anna}
)";
constexpr char kSecret[] = "a long secret";

class ApplyPlanTest : public testing::Test {
 protected:
  void Declare(const std::string& text) {
    const Sources sources{[&](const std::string&) -> Result<std::string> { return text; },
                          [](const std::string&) { return std::string(kSecret); }};
    all_ = {};
    const Status read = ReadDeclaration("a.yml", sources, &all_);
    EXPECT_TRUE(read.ok()) << read.message();
  }

  // Also declares it.
  void HaveShop() {
    Declare(kShop);
    facts_.users = {
        .closed = true,
        .checks_passwords = true,
        .roles_of_user = {{"anna", {"readers", "user:anna"}}},
        .permissions_of_role = {{"readers", {}}, {"user:anna", all_.users.at(0).permissions}},
        .same_password = {"anna"},
        .passwordless = {}};
    HaveStore("shop").set_quota_bytes(uint64_t{1} << 30);
    BucketFacts& photos = HaveBucket("photos");
    photos.bucket.set_versioning(catalogpb::ENABLED);
    photos.policy = all_.buckets.at(0).policy.value_or(catalogpb::Policy()).text();
    facts_.objects.keys = {all_.keys.at(0).key};
    facts_.objects.keys[0].clear_secret();
    facts_.objects.working_keys = {"gallery"};
  }

  cairnpb::Store& HaveStore(const std::string& name) {
    cairnpb::Store& store = *facts_.stores.add_stores();
    store.set_name(name);
    store.set_kind(std::string(placement::kEtcdKind));
    store.set_leader("m1");
    return store;
  }

  mount::FileSystemSetup& HaveFileSystem(const std::string& name) {
    HaveStore(name).set_kind("file_system");
    return facts_.contents.file_systems[name];
  }

  BucketFacts& HaveBucket(const std::string& name) {
    facts_.objects.bucket_names.insert(name);
    BucketFacts& made = facts_.objects.buckets[name];
    made.bucket.set_id(1);
    made.bucket.set_account("default");
    return made;
  }

  Plan Planned() const {
    const Result<Plan> plan = MakePlan(all_, facts_, login_);
    EXPECT_TRUE(plan.ok()) << plan.status().message();
    return plan.ok() ? *plan : Plan();
  }

  std::vector<std::string> Texts() const {
    std::vector<std::string> texts;
    for (const Step& step : Planned().steps) texts.push_back(step.text);
    return texts;
  }

  std::vector<std::string> AuthMethods() const {
    std::vector<std::string> methods;
    for (const Step& step : Planned().steps) {
      for (const Action& action : step.actions) {
        if (const auto* call = std::get_if<AuthCall>(&action)) methods.push_back(call->method);
      }
    }
    return methods;
  }

  std::string Refusal() const { return MakePlan(all_, facts_, login_).status().message(); }

  Declaration all_;
  Facts facts_;
  Login login_{"root", kSecret};
};

TEST_F(ApplyPlanTest, ANewClusterIsClosedFirstAndGetsItsKeysLast) {
  Declare(kShop);
  facts_.settings.differing = {"backup-every"};
  EXPECT_THAT(
      Texts(),
      ElementsAre("close the cluster", "create the role readers", "create the user anna",
                  "give the role readers to anna", "", StartsWith("grant readwrite"),
                  "change the settings backup-every", StartsWith("create the store shop with"), "",
                  "create the bucket photos", "enable versioning in the bucket photos",
                  "set a public policy for the bucket photos", "create the key gallery"));
}

TEST_F(ApplyPlanTest, OnlyStepsThatDoNotNeedEachOtherRunSideBySide) {
  Declare(R"(
closed: {root-password-env: SECRET}
roles: {r1: {permissions: [read bucket:aaa, read bucket:bbb]}, r2: {}}
users: {u1: {roles: [r1, r1], permissions: [read bucket:aaa]}, u2: {}}
stores: [s1, s2]
buckets: {aaa: {versioning: true}, bbb: {}}
keys: {key1: {secret-env: SECRET}, key2: {secret-env: SECRET}}
)");
  std::string shape;  // the first letter of each step; a bar parts stages, and a blank chains
  for (const Step& step : Planned().steps) {
    if (step.after != After::kPrevious) shape += step.after == After::kAll ? '|' : ' ';
    shape += step.text.empty() ? '-' : step.text[0];
  }
  EXPECT_EQ(shape, "|c|c c|g g|cg- c|g|cc|-|ce c|c c");
}

TEST_F(ApplyPlanTest, ADeclaredKeyCannotTakeTheIdOfAnother) {
  HaveShop();
  Declare("keys: {other: {id: gallery, secret-env: SECRET}}");
  EXPECT_THAT(Refusal(), HasSubstr("has this id or name already"));
}

TEST_F(ApplyPlanTest, ASecondApplyPlansNothing) {
  HaveShop();
  EXPECT_THAT(Texts(), IsEmpty());
}

TEST_F(ApplyPlanTest, AnInterruptedApplyGoesOn) {
  HaveShop();
  facts_.users.roles_of_user["anna"] = {"readers"};
  facts_.users.permissions_of_role["user:anna"].clear();
  facts_.objects.keys.clear();
  EXPECT_THAT(Texts(), ElementsAre("", StartsWith("grant readwrite"), "create the key gallery"));
}

TEST_F(ApplyPlanTest, NewSecretsReplaceTheOldOnes) {
  HaveShop();
  facts_.users.same_password.clear();
  facts_.objects.working_keys.clear();
  EXPECT_THAT(Texts(), ElementsAre("change the password of anna", "update the key gallery"));
  facts_.users.passwordless = {"anna"};
  EXPECT_THAT(Refusal(), HasSubstr("added without a password"));
}

TEST_F(ApplyPlanTest, ClosingReplacesOnlyARootThatAnybodyMayHaveAdded) {
  Declare("closed: {root-password-env: SECRET}");
  EXPECT_THAT(AuthMethods(), ElementsAre("UserDelete", "UserAdd", "UserGrantRole"));
  facts_.users.checks_passwords = true;
  EXPECT_THAT(AuthMethods(), IsEmpty());
  EXPECT_THAT(Texts(), ElementsAre("close the cluster"));
}

TEST_F(ApplyPlanTest, NoStepLocksTheCommandOut) {
  login_ = {"anna", "her old password"};
  Declare(kShop);
  EXPECT_THAT(Refusal(), HasSubstr("closing would lock this command out"));
  HaveShop();
  facts_.users.same_password.clear();
  EXPECT_THAT(Refusal(), HasSubstr("a new password would lock this command out"));
}

TEST_F(ApplyPlanTest, AUserInheritsNothingFromAnEarlierOneOfItsName) {
  HaveShop();
  facts_.users.roles_of_user.clear();
  EXPECT_THAT(Refusal(), HasSubstr("has left permissions behind"));
}

TEST_F(ApplyPlanTest, ARefusalNamesItsLine) {
  HaveShop();
  facts_.stores.mutable_stores(0)->set_kind(std::string(placement::kVolumeKind));
  EXPECT_THAT(Refusal(), StartsWith("a.yml, line 8: shop exists, but is no store"));
  facts_.settings.refusal = "too often";
  EXPECT_EQ(Refusal(), "a.yml, line 2: too often");
}

TEST_F(ApplyPlanTest, AStoreWithoutALeaderIsNotAwaited) {
  Declare("stores: {shop: {quota: 1GiB}}");
  cairnpb::Store& shop = HaveStore("shop");
  EXPECT_THAT(Texts(), ElementsAre(StartsWith("set the quota"), ""));
  shop.clear_leader();
  EXPECT_THAT(Texts(), ElementsAre(StartsWith("set the quota")));
}

TEST_F(ApplyPlanTest, TheContentsOfStoresComeLastAndOnlyOnce) {
  Declare(R"(
volumes: {orders: {keep: 168h}}
file-systems:
  home:
    schedule: {daily: 30, hourly: 48, every: 15m}
    subtrees: {/anna: {quota: 1GiB, owner: 1000:100}, teams/x/: {}}
buckets: [photos]
)");
  EXPECT_THAT(
      Texts(),
      ElementsAre(
          "create the volume orders", "create the file system home", "", "create the bucket photos",
          "set the schedule of the file system home to hourly=48,daily=30, every 15m",
          "create the subtree home:/anna with the quota 1 GiB", "create the subtree home:/teams/x",
          "keep the history of the volume orders for 7d"));
  HaveStore("orders").set_kind(std::string(placement::kVolumeKind));
  HaveBucket("photos");
  facts_.contents.keep_ms["orders"] = uint64_t{7} * 86'400'000;
  mount::FileSystemSetup& home = HaveFileSystem("home");
  home = {{"hourly=48,daily=30", 900},
          {{"/anna", "/anna", 1 << 30, {1000, 100}}, {"/teams/x", "/teams/x", 5}}};
  EXPECT_THAT(Texts(), IsEmpty());
  EXPECT_THAT(Planned().warnings, IsEmpty());

  home.subtrees[0] = {"/anna", "/anna", 5, {7, 7}};
  home.subtrees[1].incomplete = true;
  EXPECT_THAT(Texts(), ElementsAre("set the quota of the subtree home:/anna to 1 GiB",
                                   "complete the subtree home:/teams/x"));
  EXPECT_THAT(Planned().warnings, ElementsAre(HasSubstr("home:/anna keeps the owner 7:7")));
}

TEST_F(ApplyPlanTest, AMovedSubtreeIsNotReplaced) {
  HaveFileSystem("home").subtrees = {{"/archive/x", "/teams/x"}};
  Declare("file-systems: {home: {subtrees: [/teams/x]}}");
  EXPECT_THAT(Texts(), IsEmpty());
  EXPECT_THAT(Planned().warnings, ElementsAre(HasSubstr("was moved to \"/archive/x\"")));
  Declare("file-systems: {home: {subtrees: [/archive/x]}}");
  EXPECT_THAT(Texts(), ElementsAre("confirm the path of the subtree home:/archive/x"));
}

TEST_F(ApplyPlanTest, SubtreesCannotBeNested) {
  HaveFileSystem("home").subtrees = {{"/a/b", "/a/b"}, {"/a-z", "/a-z"}};
  const auto refusal = [this](const std::string& paths) {
    Declare("file-systems:\n  home:\n    subtrees: [" + paths + "]");
    return Refusal();
  };
  EXPECT_EQ(refusal("/a/bc, /a/b, /a-"), "");
  for (const char* paths : {"/a", "/a/b/c/d", "/n, /n/m", "/n/m, /n"})
    EXPECT_THAT(refusal(paths), HasSubstr("cannot be nested")) << paths;
  EXPECT_EQ(refusal("/n, n/"), "a.yml, line 3: \"/n\" comes twice");
}

TEST_F(ApplyPlanTest, RulesForEventsWaitForTheirWebhook) {
  const std::string bucket = "buckets: {photos: {events: [{webhook: thumbs, suffix: '*.jpg'}]}}\n";
  Declare(bucket);
  BucketFacts& photos = HaveBucket("photos");
  EXPECT_THAT(Refusal(), StartsWith("a.yml, line 1: there is no webhook \"thumbs\""));
  Declare(bucket + "webhooks: {thumbs: {url: 'http://127.0.0.1:1/'}}");
  ASSERT_THAT(Texts(),
              ElementsAre("create the webhook thumbs", "set the event rules of the bucket photos"));
  const Step step = Planned().steps.back();
  EXPECT_EQ(step.after, After::kAll);

  photos.events = std::get<catalogpb::Write>(step.actions.at(0)).events().set_rules();
  EXPECT_EQ(photos.events.rules(0).filter().suffix(), ".jpg");
  EXPECT_THAT(photos.events.rules(0).names(),
              ElementsAre("s3:ObjectCreated:*", "s3:ObjectRemoved:*"));
  facts_.objects.webhook_names = {"thumbs"};
  for (const std::string& text : {bucket, std::string("buckets: [photos]")}) {
    Declare(text);
    EXPECT_THAT(Texts(), IsEmpty());
  }
  Declare("buckets: {photos: {events: []}}");
  EXPECT_THAT(Texts(), ElementsAre("remove the event rules of the bucket photos"));
}

TEST_F(ApplyPlanTest, AStoresPortChangesOnlyIfItIsDeclaredAndDiffers) {
  for (const char* name : {"same", "silent", "closed"}) HaveStore(name).set_port(2401);
  Declare("stores: {same: {port: 2401}, silent: {}, closed: {port: none}, fresh: {port: 2402}}");
  EXPECT_THAT(Texts(),
              ElementsAre("create the store fresh", "set the port of the store closed to none",
                          "set the port of the store fresh to 2402", ""));
}

TEST_F(ApplyPlanTest, AShardedStoreNeedsRoomForItsShard) {
  for (size_t i = 1; i < placement::kMaxStores; ++i) HaveStore("s" + std::to_string(i));
  Declare("stores: [last]");
  EXPECT_EQ(Refusal(), "");
  Declare("stores: {last: {sharded: true}}");
  EXPECT_THAT(Refusal(), HasSubstr("a cluster has at most"));
  EXPECT_EQ(MakePlan(all_, facts_, login_).status().code(), StatusCode::kOutOfRange);
}

TEST_F(ApplyPlanTest, WithoutMergingANamesakeMustBeJustAsDeclared) {
  HaveShop();
  const Facts same = facts_;
  const auto refusal = [&] { return CheckNamesakes(all_, std::exchange(facts_, same)).message(); };
  facts_.users.roles_of_user["anna"] = {"root"};
  EXPECT_EQ(refusal(), "");

  Declare(std::string(kShop) + "merge-users: false");
  EXPECT_EQ(refusal(), "");
  facts_ = {};
  EXPECT_EQ(refusal(), "");
  facts_.users.roles_of_user["anna"].emplace_back("root");
  EXPECT_THAT(refusal(), HasSubstr(R"(a different user "anna".)"));
  facts_.users.roles_of_user["anna"].clear();
  EXPECT_THAT(refusal(), HasSubstr(R"(a different user "anna".)"));
  facts_.users.permissions_of_role["user:anna"].swap(facts_.users.permissions_of_role["readers"]);
  facts_.objects.keys[0].clear_user();
  EXPECT_THAT(refusal(), HasSubstr(R"(role "readers", user "anna" and key "gallery".)"));
  all_.roles.at(0).name = "renamed";
  EXPECT_THAT(refusal(), HasSubstr(R"(must declare the role "readers")"));
  all_.users.clear();
  EXPECT_THAT(refusal(), HasSubstr(R"(must declare the user "anna")"));
}

TEST_F(ApplyPlanTest, APublicAccessBlockWinsOverAPublicPolicy) {
  Declare("buckets: {photos: {anonymous: download}}");
  HaveBucket("photos").bucket.mutable_access_block()->set_block_policy(true);
  EXPECT_THAT(Refusal(), HasSubstr("blocks public policies"));
  all_.buckets.at(0).keeps_own_policy = true;
  EXPECT_THAT(Texts(), IsEmpty());
  EXPECT_THAT(Planned().warnings, ElementsAre(HasSubstr("photos keeps the policy")));
}

TEST_F(ApplyPlanTest, TheDefaultKeyIsOnlyForAnUnusedStore) {
  all_.default_key = DefaultKey::kAllowed;
  ASSERT_THAT(Texts(), ElementsAre("create the key minio-default"));
  facts_.objects.has_objects = true;
  EXPECT_THAT(Texts(), IsEmpty());

  catalogpb::AccessKey& known = facts_.objects.keys.emplace_back();
  known.set_name(objects::kDefaultKeyName);
  known.set_id(objects::kDefaultKeyIdAndSecret);
  facts_.objects.default_key_works = true;
  EXPECT_THAT(Texts(), IsEmpty());
  Declare("keys: {gallery: {secret-env: SECRET}}");
  EXPECT_THAT(Texts(), ElementsAre(StartsWith("remove the default key"), "create the key gallery"));
}

}  // namespace
}  // namespace cairn::declare
