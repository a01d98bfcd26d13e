// The access `objects`, and the own policies of keys.
#include "src/store/auth/rights.h"

#include <gtest/gtest.h>

#include "src/objects/catalog/catalog_harness.h"
#include "src/objects/catalog/keys.h"
#include "src/store/auth/closing.h"
#include "src/store/auth/object_access.h"

namespace cairn::objects::rights_test {
namespace {

using catalogpb::ACCESS_DENIED;
using catalogpb::OK;

template <class Request>
Request As(const std::string& key, Request request) {
  request.mutable_caller()->set_access_key(key);
  return request;
}

catalogpb::Policy Allowing(const std::string& action, const std::string& resource) {
  catalogpb::Policy policy;
  catalogpb::Policy::Statement& statement = *policy.add_statements();
  statement.set_everybody(true);
  statement.add_actions(action);
  statement.add_resources(resource);
  return policy;
}

// A closed cluster, whose user anna has `objects bucket:b`.
std::string CopyOfUsers() {
  mvcc::StoreHarness first{2};
  auth::Directory users(first.store());
  const std::string bucket = auth::BucketRights("b");
  mvcc::WriteTxn& txn = first.store().Begin(first.next());
  for (const Status& s :
       {users.AddUser(txn, "root", "", true), users.GrantRole(txn, "root", "root"),
        users.SetClosed(txn, true), users.AddUser(txn, "anna", "", true), users.AddRole(txn, "r"),
        users.GrantRole(txn, "anna", "r"),
        users.GrantPermission(txn, "r",
                              {auth::kObjectAccess, bucket, catalog_keys::Behind(bucket)})})
    EXPECT_EQ(s, OkStatus());
  txn.Commit();
  EXPECT_FALSE(users.MayRead({"anna"}, {bucket + "k", {}}).ok());
  return users.CopyFor(1, {}, std::string(auth::kSecretBytes, 's'));
}

TEST(ObjectAccess, CountsOnlyOnceAllMembersKnowIt) {
  const std::string copy = CopyOfUsers();
  CatalogHarness h;
  auth::Directory users(h.store(), /*named=*/true);
  DirectoryOf(h.machine()) = &users;
  mvcc::WriteTxn& txn = h.store().Begin(h.stores().next());
  ASSERT_TRUE(users.TakeCopy(txn, copy));  // as the command of format 6 does
  txn.Commit();
  catalogpb::Write add = CatalogHarness::AddKey("anna", "a");
  add.mutable_add_access_key()->set_user("anna");
  ASSERT_EQ(h.Try(add), OK);
  EXPECT_EQ(h.Try(As("anna", CatalogHarness::Put("k"))), ACCESS_DENIED);
  EXPECT_EQ(h.Try(As("anna", CatalogHarness::CreateBucket("b"))), ACCESS_DENIED);

  ASSERT_TRUE(h.Apply(static_cast<char>(auth::kClusterUsersOfFiles) + copy).ok());
  EXPECT_EQ(h.Try(As("anna", CatalogHarness::Put("k"))), OK);
  EXPECT_EQ(h.Try(As("anna", CatalogHarness::CreateBucket("b"))), OK);
  EXPECT_EQ(h.Try(As("anna", CatalogHarness::CreateBucket("c"))), ACCESS_DENIED);
  auto change = As("anna", CatalogHarness::For<catalogpb::Write>(""));
  change.set_set_versioning(catalogpb::ENABLED);
  EXPECT_EQ(h.Try(change), ACCESS_DENIED);
}

TEST(OwnPolicies, AllBindTheKeyAndItsTemporaryKeys) {
  CatalogHarness h;
  catalogpb::Write add = CatalogHarness::AddKey("app", "a");
  *add.mutable_add_access_key()->add_own_policies() = Allowing("*", "b/in/*");
  *add.mutable_add_access_key()->add_own_policies() = Allowing("getobject", "*");
  ASSERT_EQ(h.Try(add), OK);
  for (const char* key : {"in/k", "k"}) ASSERT_EQ(h.Try(CatalogHarness::Put(key)), OK);

  auto assume = As("app", CatalogHarness::For<catalogpb::Read>(""));
  assume.mutable_assume_role()->set_until(h.now + 1000);
  *assume.mutable_assume_role()->mutable_policy() = Allowing("*", "*");
  const catalogpb::ReadReply issued = h.Ask(assume);
  ASSERT_EQ(issued.outcome(), OK);
  catalogpb::Caller temporary;
  temporary.set_access_key(issued.access_keys(0).id());
  temporary.set_session_token(issued.session_token());

  for (const catalogpb::Caller& caller : {assume.caller(), temporary}) {
    const auto get = [&](const char* key, bool attributes = false) {
      catalogpb::Read read = CatalogHarness::Get(key);
      *read.mutable_caller() = caller;
      read.mutable_get()->set_part_sizes(attributes);
      return h.Ask(read).outcome();
    };
    EXPECT_EQ(get("in/k"), OK);
    EXPECT_EQ(get("in/none"), catalogpb::NO_SUCH_OBJECT);
    EXPECT_EQ(get("in/k", /*attributes=*/true), ACCESS_DENIED);
    EXPECT_EQ(get("k"), ACCESS_DENIED);
  }
  EXPECT_EQ(h.Try(As("app", CatalogHarness::Put("in/k"))), ACCESS_DENIED);
}

}  // namespace
}  // namespace cairn::objects::rights_test
