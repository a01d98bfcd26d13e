#include "src/services/etcd/state/appliers/guard_applier.h"

#include <gtest/gtest.h>

#include "src/cluster/version/versions.h"
#include "src/services/etcd/state/apply_harness.h"
#include "src/store/lease/entries.h"

namespace cairn::etcd::guard_applier_test {
namespace {

using auth::Access;

constexpr Guard kNobody;
constexpr Guard kRoot{"root", 0, {}, 0};
constexpr Guard kUser{"u", 0, {}, 0};

etcdserverpb::PutRequest PutOf(std::string key, int64_t lease = 0) {
  etcdserverpb::PutRequest put;
  put.set_key(std::move(key));
  put.set_value("v");
  put.set_lease(lease);
  return put;
}

// The user "u" has the role "r", which may read a to c and write b to d.
class GuardApplierTest : public ::testing::Test {
 protected:
  GuardApplierTest() {
    Change([&](mvcc::WriteTxn& txn) {
      for (const char* const user : {"root", "u"}) {
        ASSERT_TRUE(h_.directory().AddUser(txn, user, "hash", false).ok());
      }
      ASSERT_TRUE(h_.directory().GrantRole(txn, "root", "root").ok());
      ASSERT_TRUE(h_.directory().AddRole(txn, "r").ok());
      ASSERT_TRUE(h_.directory().GrantRole(txn, "u", "r").ok());
      ASSERT_TRUE(h_.directory().GrantPermission(txn, "r", {Access::kRead, "a", "c"}).ok());
      ASSERT_TRUE(h_.directory().GrantPermission(txn, "r", {Access::kWrite, "b", "d"}).ok());
    });
  }
  void Enable() {
    Change([&](mvcc::WriteTxn& txn) {
      ASSERT_TRUE(h_.directory().Enable(txn, std::string(auth::kSecretBytes, 's')).ok());
    });
  }
  template <class Fn>
  void Change(Fn change) {
    mvcc::WriteTxn& txn = h_.store().Begin(h_.harness().next());
    change(txn);
    txn.Commit();
  }
  Status DoBytes(const Guard& guard, command::Kind kind, std::string_view body) {
    std::string command;
    EncodeCommand(guard, kind, body, &command);
    return h_.ApplyBytes(command).status();
  }
  template <class Request>
  Reason Do(const Guard& guard, command::Kind kind, const Request& request) {
    return DoBytes(guard, kind, request.SerializeAsString()).reason();
  }
  Reason Put(const Guard& guard, const std::string& key, int64_t lease = 0) {
    return Do(guard, command::Kind::kPut, PutOf(key, lease));
  }
  Reason Grant(const Guard& guard, int64_t lease) {
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_id(lease);
    grant.set_ttl(10);
    return Do(guard, command::Kind::kLeaseGrant, grant);
  }
  Reason Revoke(const Guard& guard, int64_t lease) {
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(lease);
    return Do(guard, command::Kind::kLeaseRevoke, revoke);
  }
  ApplyHarness h_;
};

TEST_F(GuardApplierTest, WithoutAuthenticationEverybodyMayDoEverything) {
  EXPECT_EQ(Put(kNobody, "z"), Reason::kNone);
  EXPECT_EQ(Put(kUser, "z"), Reason::kNone);
  EXPECT_EQ(Put({"stranger", 99, {}, 0}, "z"), Reason::kNone);
}

TEST_F(GuardApplierTest, AClientsCommandWithoutAUserIsRefused) {
  Enable();
  const int64_t revision = h_.store().revision();
  EXPECT_EQ(Put(kNobody, "b"), Reason::kUserEmpty);
  EXPECT_EQ(Do(kNobody, command::Kind::kDeleteRange, etcdserverpb::DeleteRangeRequest()),
            Reason::kUserEmpty);
  EXPECT_EQ(Do(kNobody, command::Kind::kTxn, etcdserverpb::TxnRequest()), Reason::kUserEmpty);
  EXPECT_EQ(Grant(kNobody, 1), Reason::kUserEmpty);
  EXPECT_EQ(Revoke(kNobody, 1), Reason::kUserEmpty);
  for (auto kind = static_cast<uint8_t>(command::Kind::kAuthEnable);
       kind <= static_cast<uint8_t>(command::Kind::kRoleRevokePermission); ++kind) {
    EXPECT_EQ(DoBytes(kNobody, command::Kind{kind}, "").reason(), Reason::kUserEmpty);
  }
  EXPECT_EQ(h_.store().revision(), revision);
}

TEST_F(GuardApplierTest, WhatMembersProposePasses) {
  ASSERT_EQ(Grant(kNobody, 5), Reason::kNone);
  Enable();
  EXPECT_TRUE(DoBytes(kNobody, command::Kind::kMemberVersion,
                      version::EncodePublished({kMember, {version::kFirst, version::kFirst}}))
                  .ok());
  EXPECT_TRUE(
      DoBytes(kNobody, command::Kind::kClusterVersion, version::EncodeAgreed(version::kFirst))
          .ok());
  EXPECT_EQ(Do(kNobody, command::Kind::kAlarm, etcdserverpb::AlarmRequest()), Reason::kNone);
  etcdserverpb::Member attributes;
  attributes.set_id(kMember.value);
  EXPECT_EQ(Do(kNobody, command::Kind::kMemberAttributes, attributes), Reason::kNone);
  etcdserverpb::CompactionRequest compact;
  compact.set_revision(h_.store().revision());
  EXPECT_EQ(Do(kNobody, command::Kind::kCompact, compact), Reason::kNone);
  EXPECT_TRUE(DoBytes(kNobody, command::Kind::kLeaseExpire,
                      lease::Encode(lease::Expire{Term(1), h_.store().applied().index, {5}}))
                  .ok());
  EXPECT_FALSE(h_.lessor().Find(5).has_value());
}

TEST_F(GuardApplierTest, AUserWritesWhatItsRolesPermit) {
  Enable();
  EXPECT_EQ(Put(kUser, "a"), Reason::kPermissionDenied);
  EXPECT_EQ(Put(kUser, "b"), Reason::kNone);
  EXPECT_EQ(Put(kRoot, "z"), Reason::kNone);
  EXPECT_EQ(Put({"stranger", 0, {}, 0}, "b"), Reason::kPermissionDenied);
  etcdserverpb::PutRequest put = PutOf("c");
  EXPECT_EQ(Do(kUser, command::Kind::kPut, put), Reason::kNone);
  put.set_prev_kv(true);
  EXPECT_EQ(Do(kUser, command::Kind::kPut, put), Reason::kPermissionDenied) << "it may not read c";
  etcdserverpb::DeleteRangeRequest erase;
  erase.set_key("b");
  erase.set_range_end("d");
  erase.set_prev_kv(true);
  EXPECT_EQ(Do(kUser, command::Kind::kDeleteRange, erase), Reason::kPermissionDenied);
  erase.set_prev_kv(false);
  EXPECT_EQ(Do(kUser, command::Kind::kDeleteRange, erase), Reason::kNone);
  erase.set_range_end("e");
  EXPECT_EQ(Do(kUser, command::Kind::kDeleteRange, erase), Reason::kPermissionDenied);
}

// The entry that changes the role comes between the proposal and the write.
TEST_F(GuardApplierTest, ThePermissionsOfTheMomentOfTheWriteCount) {
  Enable();
  const Guard guard{"u", h_.directory().FindUser("u")->since, {}, 0};
  std::string proposed;
  EncodeCommand(guard, command::Kind::kPut, PutOf("b").SerializeAsString(), &proposed);
  EXPECT_TRUE(h_.ApplyBytes(proposed).ok());
  etcdserverpb::AuthRoleRevokePermissionRequest forbid;
  forbid.set_role("r");
  forbid.set_key("b");
  forbid.set_range_end("d");
  EXPECT_EQ(Do(kUser, command::Kind::kRoleRevokePermission, forbid), Reason::kPermissionDenied);
  EXPECT_EQ(Do(kRoot, command::Kind::kRoleRevokePermission, forbid), Reason::kNone);
  EXPECT_EQ(h_.ApplyBytes(proposed).status().reason(), Reason::kPermissionDenied);
  Change([&](mvcc::WriteTxn& txn) {
    ASSERT_TRUE(h_.directory().ChangePassword(txn, "u", "new").ok());
  });
  EXPECT_EQ(h_.ApplyBytes(proposed).status().reason(), Reason::kInvalidAuthToken);
}

TEST_F(GuardApplierTest, ATransactionNeedsWhatBothListsNeed) {
  Enable();
  const auto judged = [&](auto fill) {
    etcdserverpb::TxnRequest txn;
    fill(txn);
    return Do(kUser, command::Kind::kTxn, txn);
  };
  const auto put = [](std::string key) { return PutOf(std::move(key)); };
  EXPECT_EQ(judged([&](auto& txn) {
              txn.add_compare()->set_key("a");
              *txn.add_success()->mutable_request_put() = put("b");
              txn.add_failure()->mutable_request_range()->set_key("a");
              *txn.add_failure()->mutable_request_txn()->add_success()->mutable_request_put() =
                  put("c");
              txn.add_success();  // an empty operation
            }),
            Reason::kNone);
  EXPECT_EQ(judged([&](auto& txn) { txn.add_compare()->set_key("c"); }), Reason::kPermissionDenied);
  EXPECT_EQ(judged([&](auto& txn) {
              txn.add_compare()->set_key("a");
              txn.mutable_compare(0)->set_range_end("d");
            }),
            Reason::kPermissionDenied);
  EXPECT_EQ(judged([&](auto& txn) { *txn.add_success()->mutable_request_put() = put("a"); }),
            Reason::kPermissionDenied);
  EXPECT_EQ(judged([&](auto& txn) { *txn.add_failure()->mutable_request_put() = put("a"); }),
            Reason::kPermissionDenied);
  EXPECT_EQ(judged([&](auto& txn) { txn.add_failure()->mutable_request_range()->set_key("c"); }),
            Reason::kPermissionDenied);
  EXPECT_EQ(
      judged([&](auto& txn) { txn.add_success()->mutable_request_delete_range()->set_key("a"); }),
      Reason::kPermissionDenied);
  EXPECT_EQ(judged([&](auto& txn) {
              *txn.add_success()->mutable_request_txn()->add_failure()->mutable_request_put() =
                  put("a");
            }),
            Reason::kPermissionDenied);
}

TEST_F(GuardApplierTest, ALeaseBelongsToWhoMayWriteAllItsKeys) {
  Enable();
  EXPECT_EQ(Grant({"stranger", 7, {}, 0}, 1), Reason::kInvalidAuthToken);
  EXPECT_EQ(Grant(kUser, 1), Reason::kNone);
  EXPECT_EQ(Put(kUser, "b", 1), Reason::kNone);
  EXPECT_EQ(Put(kUser, "bb", 1), Reason::kNone);
  EXPECT_EQ(Put(kRoot, "z", 1), Reason::kNone);
  EXPECT_EQ(Put(kUser, "b", 1), Reason::kPermissionDenied);
  EXPECT_EQ(Revoke(kUser, 1), Reason::kPermissionDenied);
  EXPECT_EQ(Put(kRoot, "z"), Reason::kNone);  // without the lease
  EXPECT_EQ(Revoke(kUser, 1), Reason::kNone);
  EXPECT_EQ(Revoke(kUser, 1), Reason::kLeaseNotFound);
  EXPECT_EQ(Put(kUser, "b", 1), Reason::kLeaseNotFound);
}

TEST_F(GuardApplierTest, TheRestNeedsTheRoleRoot) {
  Enable();
  for (const command::Kind kind :
       {command::Kind::kCompact, command::Kind::kAlarm, command::Kind::kMemberUpdate,
        command::Kind::kAuthEnable, command::Kind::kUserAdd}) {
    EXPECT_EQ(DoBytes(kUser, kind, "").reason(), Reason::kPermissionDenied);
    EXPECT_NE(DoBytes(kRoot, kind, "").reason(), Reason::kPermissionDenied);
  }
}

TEST_F(GuardApplierTest, AFenceHoldsForOneHolderOfALock) {
  ASSERT_EQ(Put(kNobody, "lock"), Reason::kNone);
  const int64_t mine = h_.store().revision();
  const Guard fence{{}, 0, "lock", mine};
  EXPECT_EQ(Put(fence, "x"), Reason::kNone);
  ASSERT_EQ(Put(kNobody, "lock"), Reason::kNone);
  EXPECT_EQ(Put(fence, "x"), Reason::kNone) << "the key was created at the same revision";
  etcdserverpb::DeleteRangeRequest unlock;
  unlock.set_key("lock");
  ASSERT_EQ(Do(fence, command::Kind::kDeleteRange, unlock), Reason::kNone);
  const int64_t revision = h_.store().revision();
  EXPECT_EQ(Put(fence, "x"), Reason::kFenced);
  EXPECT_EQ(h_.store().revision(), revision);
  ASSERT_EQ(Put(kNobody, "lock"), Reason::kNone);  // somebody else
  EXPECT_EQ(Put(fence, "x"), Reason::kFenced);
  EXPECT_EQ(Put({{}, 0, "lock", revision + 1}, "x"), Reason::kNone);
}

TEST_F(GuardApplierTest, AFencedWriteAlsoNeedsAUserWhoMayReadTheFence) {
  ASSERT_EQ(Put(kNobody, "a"), Reason::kNone);
  const int64_t a = h_.store().revision();
  ASSERT_EQ(Put(kNobody, "c"), Reason::kNone);
  const int64_t c = h_.store().revision();
  Enable();
  EXPECT_EQ(Put({"u", 0, "a", a}, "b"), Reason::kNone);
  EXPECT_EQ(Put({"u", 0, "c", c}, "b"), Reason::kPermissionDenied);
  EXPECT_EQ(Put({{}, 0, "a", a}, "b"), Reason::kUserEmpty);
}

TEST_F(GuardApplierTest, LongWorkIsJudgedBeforeItBegins) {
  for (int i = 0; i < 20; ++i) ASSERT_EQ(Put(kNobody, "b" + std::to_string(i)), Reason::kNone);
  const int64_t revision = h_.store().revision();
  Enable();
  etcdserverpb::DeleteRangeRequest erase;
  erase.set_key("b");
  erase.set_range_end("z");
  EXPECT_EQ(Do(kUser, command::Kind::kDeleteRange, erase), Reason::kPermissionDenied);
  EXPECT_EQ(h_.store().revision(), revision);
  erase.set_range_end("c");
  EXPECT_EQ(Do(kUser, command::Kind::kDeleteRange, erase), Reason::kNone);
  EXPECT_EQ(h_.store().revision(), revision + 1);
}

TEST_F(GuardApplierTest, AMalformedGuardChangesNothing) {
  const int64_t revision = h_.store().revision();
  for (const std::string_view body : {"", "\x01", "\x02\x0a\x01", "\x03\x0a\x01u"}) {
    EXPECT_EQ(DoBytes(kNobody, command::Kind::kGuarded, body).code(), StatusCode::kInvalidArgument);
  }
  EXPECT_EQ(DoBytes(kUser, command::Kind::kPut, "\xff").code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(h_.store().revision(), revision);
}

}  // namespace
}  // namespace cairn::etcd::guard_applier_test
