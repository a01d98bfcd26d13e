// The checker of users' answers, with good and bad histories.
#include "sim/checkers/access.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>

#include "src/services/etcd/state/guard.h"
#include "src/store/auth/login/bcrypt.h"

namespace cairn::sim::access_test {
namespace {

using Kind = UserCall::Kind;
using Outcome = UserCall::Outcome;
using ::testing::HasSubstr;

// Entry i of the log is committed at the time 10 * i. Ann may read and write the keys of "a".
class AccessTest : public ::testing::Test {
 protected:
  AccessTest() {
    AddUser("root");  // auth revision 2
    GrantRole("root", "root");
    AddUser("ann");  // 4
    etcdserverpb::AuthRoleAddRequest role;
    role.set_name("a-keys");
    Commit(command::Kind::kRoleAdd, role);
    Grant(authpb::Permission::READWRITE);
    GrantRole("ann", "a-keys");
    log_.push_back({{}, std::string(1, static_cast<char>(command::Kind::kAuthEnable)), Next()});
    calls_.push_back({.kind = Kind::kLogin,
                      .user = "ann",
                      .password = "ann1",
                      .asked_at = Next(),
                      .answered_at = Next(),
                      .outcome = Outcome::kOk});
  }

  int64_t Next() const { return static_cast<int64_t>(log_.size()) * 10; }

  template <class Request>
  void Commit(command::Kind kind, const Request& request, const std::string& user = "root",
              uint64_t since = 2) {
    Committed entry{{}, {}, Next()};
    etcd::EncodeCommand(etcd::Guard{.user = user, .user_since = since}, kind,
                        request.SerializeAsString(), &entry.command);
    log_.push_back(std::move(entry));
  }
  static std::string Hash(const std::string& password) {
    const std::array<char, auth::kSaltBytes> salt{};
    return auth::Bcrypt(password, auth::NewBcryptSetting(auth::kLeastBcryptCost, salt));
  }
  void AddUser(const std::string& name) {
    etcdserverpb::AuthUserAddRequest request;
    request.set_name(name);
    request.set_hashedpassword(Hash(name + "1"));
    Commit(command::Kind::kUserAdd, request);
  }
  void DeleteUser(const std::string& name) {
    etcdserverpb::AuthUserDeleteRequest request;
    request.set_name(name);
    Commit(command::Kind::kUserDelete, request);
  }
  void GrantRole(const std::string& user, const std::string& role) {
    etcdserverpb::AuthUserGrantRoleRequest request;
    request.set_user(user);
    request.set_role(role);
    Commit(command::Kind::kUserGrantRole, request);
  }
  void Grant(authpb::Permission::Type type) {
    etcdserverpb::AuthRoleGrantPermissionRequest request;
    request.set_name("a-keys");
    request.mutable_perm()->set_permtype(type);
    request.mutable_perm()->set_key("a");
    request.mutable_perm()->set_range_end("b");
    Commit(command::Kind::kRoleGrantPermission, request);
  }
  void Revoke() {
    etcdserverpb::AuthRoleRevokePermissionRequest request;
    request.set_role("a-keys");
    request.set_key("a");
    request.set_range_end("b");
    Commit(command::Kind::kRoleRevokePermission, request);
  }
  void Put(const std::string& value, const std::string& user, uint64_t since) {
    etcdserverpb::PutRequest request;
    request.set_key("a1");
    request.set_value(value);
    Commit(command::Kind::kPut, request, user, since);
  }

  // A call of ann that was made and answered after the last entry.
  UserCall& Call(Kind kind, Outcome outcome, int64_t revision = 0) {
    calls_.push_back({.kind = kind,
                      .user = "ann",
                      .key = "a1",
                      .asked_at = Next(),
                      .answered_at = Next(),
                      .outcome = outcome,
                      .revision = revision});
    return calls_.back();
  }
  // The checker's complaint; empty if it has none.
  std::string Check(const TokenLife& life = {.least = 1000, .most = 1000}) {
    Violations violations;
    counts_ = CheckAccess(calls_, UsersLog(log_), life, violations);
    return violations.empty() ? "" : violations.found()[0].what;
  }

  std::vector<Committed> log_;
  std::vector<UserCall> calls_;
  AccessCounts counts_;
};

TEST_F(AccessTest, AllowedRequestsAreAnswered) {
  Put("v1", "ann", 4);
  Call(Kind::kPut, Outcome::kOk, 2).value = "v1";
  Call(Kind::kRead, Outcome::kOk, 2).found.emplace_back().set_value("v1");
  calls_.back().found[0].set_mod_revision(2);
  EXPECT_EQ(Check(), "");
  EXPECT_EQ(counts_.answered, 2u);
}

TEST_F(AccessTest, AnAnswerAfterARevocation) {
  Revoke();
  Call(Kind::kRead, Outcome::kOk, 1);
  EXPECT_THAT(Check(), HasSubstr("may not read"));
}

TEST_F(AccessTest, AnAnswerWhileThePermissionIsRevoked) {
  Call(Kind::kRead, Outcome::kOk, 1).answered_at += 10;
  Revoke();
  EXPECT_EQ(Check(), "");
}

TEST_F(AccessTest, PermissionAndDataOfDifferentStates) {
  Call(Kind::kRead, Outcome::kOk, 2).answered_at += 30;
  Revoke();
  Put("v1", "root", 2);
  EXPECT_THAT(Check(), HasSubstr("may not read"));
}

// A member that lags behind may answer with what was there, and allowed, before.
TEST_F(AccessTest, AnOldStateForASerializableRead) {
  Revoke();
  Put("v1", "root", 2);
  Call(Kind::kRead, Outcome::kOk, 1).serializable = true;
  EXPECT_EQ(Check(), "");
  calls_.back().revision = 2;
  EXPECT_THAT(Check(), HasSubstr("may not read"));
}

TEST_F(AccessTest, ARefusalWithoutAReason) {
  Call(Kind::kRead, Outcome::kDenied);
  EXPECT_THAT(Check(), HasSubstr("refused, although"));
  calls_.back().outcome = Outcome::kInvalid;
  EXPECT_THAT(Check(), HasSubstr("a valid token was refused"));
}

TEST_F(AccessTest, AWriteAfterARevocation) {
  Revoke();
  Put("v1", "ann", 4);
  Call(Kind::kPut, Outcome::kDenied).value = "v1";
  EXPECT_EQ(Check(), "");
  calls_.back().outcome = Outcome::kOk;
  EXPECT_THAT(Check(), HasSubstr("without a permission"));
}

TEST_F(AccessTest, ATokenActsForTheNextUserOfItsName) {
  DeleteUser("ann");
  AddUser("ann");  // auth revision 9
  GrantRole("ann", "a-keys");
  Call(Kind::kRead, Outcome::kInvalid);
  EXPECT_EQ(Check(), "");
  calls_.back().outcome = Outcome::kOk;
  EXPECT_THAT(Check(), HasSubstr("may not read"));
  calls_.pop_back();
  Put("v1", "ann", 9);
  Call(Kind::kPut, Outcome::kUnknown).value = "v1";
  EXPECT_THAT(Check(), HasSubstr("another user than its token"));
}

TEST_F(AccessTest, AWatchAfterARevocation) {
  UserCall& watch = Call(Kind::kWatch, Outcome::kOk);
  watch.range_end = "b";
  Put("v1", "root", 2);
  watch.events.push_back({Next(), "v1", 2});
  Revoke();
  EXPECT_EQ(Check(), "");
  Put("v2", "root", 2);
  watch.events.push_back({Next(), "v2", 3});
  EXPECT_THAT(Check(), HasSubstr("a watch shows v2"));
}

TEST_F(AccessTest, ATokenThatWasUnusedForTooLong) {
  UserCall& call = Call(Kind::kRead, Outcome::kOk, 1);
  call.asked_at += 1001;
  call.answered_at += 1001;
  EXPECT_THAT(Check(), HasSubstr("still valid"));
  call.outcome = Outcome::kInvalid;
  EXPECT_EQ(Check(), "");
  EXPECT_EQ(counts_.expired_tokens, 1u);
}

TEST_F(AccessTest, AnOldPassword) {
  calls_.front().password = "ann0";
  EXPECT_THAT(Check(), HasSubstr("did not have"));
  calls_.front().outcome = Outcome::kDenied;
  EXPECT_EQ(Check(), "");
  calls_.front().password = "ann1";
  EXPECT_THAT(Check(), HasSubstr("right password was refused"));
}

}  // namespace
}  // namespace cairn::sim::access_test
