#include "src/services/etcd/state/appliers/auth_applier.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/services/etcd/state/apply_harness.h"
#include "src/services/etcd/state/guard.h"

namespace cairn::etcd::auth_applier_test {
namespace {

using ::testing::ElementsAre;

const std::string kSecret(auth::kSecretBytes, 's');

// Calls `act` with each command about users and a body that it accepts at this moment.
template <class Act>
void ForEachChange(Act act) {
  etcdserverpb::AuthUserAddRequest add;
  add.set_name("root");
  add.set_hashedpassword("$2a$hash");
  act(command::Kind::kUserAdd, add.SerializeAsString());
  etcdserverpb::AuthUserChangePasswordRequest change;
  change.set_name("root");
  change.set_hashedpassword("$2a$other");
  act(command::Kind::kUserChangePassword, change.SerializeAsString());
  etcdserverpb::AuthRoleAddRequest role;
  role.set_name("r");
  act(command::Kind::kRoleAdd, role.SerializeAsString());
  etcdserverpb::AuthRoleGrantPermissionRequest permission;
  permission.set_name("r");
  permission.mutable_perm()->set_permtype(authpb::Permission::READWRITE);
  permission.mutable_perm()->set_key("k");
  permission.mutable_perm()->set_range_end("l");
  act(command::Kind::kRoleGrantPermission, permission.SerializeAsString());
  etcdserverpb::AuthUserGrantRoleRequest grant;
  grant.set_user("root");
  grant.set_role("r");
  act(command::Kind::kUserGrantRole, grant.SerializeAsString());
  grant.set_role("root");
  act(command::Kind::kUserGrantRole, grant.SerializeAsString());
  act(command::Kind::kAuthEnable, kSecret);
  act(command::Kind::kAuthDisable, "");
  etcdserverpb::AuthUserRevokeRoleRequest revoke;
  revoke.set_name("root");
  revoke.set_role("r");
  act(command::Kind::kUserRevokeRole, revoke.SerializeAsString());
  etcdserverpb::AuthRoleRevokePermissionRequest forbid;
  forbid.set_role("r");
  forbid.set_key("k");
  forbid.set_range_end("l");
  act(command::Kind::kRoleRevokePermission, forbid.SerializeAsString());
  etcdserverpb::AuthRoleDeleteRequest role_delete;
  role_delete.set_role("r");
  act(command::Kind::kRoleDelete, role_delete.SerializeAsString());
  etcdserverpb::AuthUserDeleteRequest user_delete;
  user_delete.set_name("root");
  act(command::Kind::kUserDelete, user_delete.SerializeAsString());
}

class AuthApplierTest : public ::testing::Test {
 protected:
  // In the way of a client that root has sent.
  Result<std::string> Do(command::Kind kind, std::string_view body, bool reply_wanted = true) {
    std::string command;
    EncodeCommand(Guard{"root", 0, {}, 0}, kind, body, &command);
    return h_.ApplyBytes(command, reply_wanted);
  }
  // All records of the directory.
  std::string Records() {
    std::string all;
    h_.store().VisitSystem("auth/", [&](std::string_view key, std::string_view value) {
      all.append(key).append("=").append(value).append("\n");
    });
    return all;
  }
  ApplyHarness h_;
};

TEST_F(AuthApplierTest, EachChangeIsDoneAndAnswersWithAHeader) {
  ForEachChange([&](command::Kind kind, const std::string& body) {
    const std::string before = Records();
    const auto reply = Do(kind, body);
    ASSERT_TRUE(reply.ok()) << static_cast<int>(kind) << reply.status();
    const auto response = ApplyHarness::Parsed<etcdserverpb::AuthUserAddResponse>(*reply);
    EXPECT_EQ(response.header().member_id(), kMember.value);
    EXPECT_EQ(response.header().revision(), 1);
    EXPECT_NE(Records(), before) << static_cast<int>(kind);
    if (kind == command::Kind::kUserChangePassword) {
      EXPECT_EQ(h_.directory().FindUser("root")->password_hash, "$2a$other");
    }
    if (kind == command::Kind::kAuthEnable) {
      EXPECT_TRUE(h_.directory().enabled());
      EXPECT_THAT(h_.directory().FindRole("r")->permissions,
                  ElementsAre(auth::Permission{auth::Access::kReadWrite, "k", "l"}));
      EXPECT_THAT(h_.directory().FindUser("root")->roles, ElementsAre("r", "root"));
    }
  });
  EXPECT_TRUE(h_.directory().users().empty());
  EXPECT_TRUE(h_.directory().roles().empty());
}

TEST_F(AuthApplierTest, AMalformedBodyChangesNothing) {
  ForEachChange([&](command::Kind kind, const std::string& body) {
    const std::string before = Records();
    // A length beyond the end, which no message has.
    EXPECT_EQ(Do(kind, "\x0a\x7f").status().code(), StatusCode::kInvalidArgument);
    EXPECT_EQ(Do(kind, body + "\x0a\x7f").status().code(), StatusCode::kInvalidArgument);
    EXPECT_EQ(Records(), before) << static_cast<int>(kind);
    ASSERT_TRUE(Do(kind, body).ok());
  });
}

TEST_F(AuthApplierTest, ALateSecretNeitherSwitchesOnNorReplacesTheFirst) {
  const std::string late = std::string(auth::kSecretBytes, 'l') + kOnlyIfEnabled;
  ForEachChange([&](command::Kind kind, const std::string& body) {
    ASSERT_TRUE(Do(kind, body).ok());
    const std::string before = Records();
    EXPECT_TRUE(Do(command::Kind::kAuthEnable, late).ok());
    EXPECT_EQ(Records(), before) << static_cast<int>(kind);
  });
}

TEST_F(AuthApplierTest, APlainPasswordIsMalformed) {
  etcdserverpb::AuthUserAddRequest add;
  add.set_name("u");
  add.set_password("secret");
  EXPECT_EQ(Do(command::Kind::kUserAdd, add.SerializeAsString()).status().reason(), Reason::kOther);
  add.clear_password();
  EXPECT_TRUE(Do(command::Kind::kUserAdd, add.SerializeAsString()).ok());
  etcdserverpb::AuthUserChangePasswordRequest change;
  change.set_name("u");
  change.set_password("secret");
  EXPECT_EQ(Do(command::Kind::kUserChangePassword, change.SerializeAsString()).status().reason(),
            Reason::kOther);
  EXPECT_EQ(Records().find("secret"), std::string::npos);
}

TEST_F(AuthApplierTest, AUserAddedWithoutPasswordHasNoHash) {
  etcdserverpb::AuthUserAddRequest add;
  add.set_name("u");
  add.set_hashedpassword("$2a$hash");
  add.mutable_options()->set_no_password(true);
  ASSERT_TRUE(Do(command::Kind::kUserAdd, add.SerializeAsString()).ok());
  EXPECT_TRUE(h_.directory().FindUser("u")->no_password);
  EXPECT_EQ(h_.directory().FindUser("u")->password_hash, "");
}

TEST_F(AuthApplierTest, APermissionMustBeGiven) {
  etcdserverpb::AuthRoleGrantPermissionRequest request;
  request.set_name("r");
  EXPECT_EQ(Do(command::Kind::kRoleGrantPermission, request.SerializeAsString()).status().reason(),
            Reason::kPermissionNotGiven);
}

// One answers the client, the other does not, and restarts in between.
TEST_F(AuthApplierTest, MembersWithTheSameLogHaveTheSameRecords) {
  ApplyHarness other(2);
  ForEachChange([&](command::Kind kind, const std::string& body) {
    ASSERT_TRUE(Do(kind, body).ok());
    other.harness().FlushAll();
    other.Restart();
    std::string command;
    EncodeCommand(Guard{"root", 0, {}, 0}, kind, body, &command);
    ASSERT_TRUE(other.ApplyBytes(command, false).ok());
    ASSERT_EQ(*h_.store().Hash(), *other.store().Hash());
  });
}

}  // namespace
}  // namespace cairn::etcd::auth_applier_test
