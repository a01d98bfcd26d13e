// Users, roles and permissions as clients see them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "proto/etcd/lock.pb.h"
#include "proto/etcd/rpc.pb.h"
#include "src/services/etcd/api/api_harness.h"

namespace cairn::etcd::auth_service_test {
namespace {

using namespace etcdserverpb;  // NOLINT: this is about its messages
// These have namesakes in cairn::etcd.
using etcdserverpb::PutRequest;
using etcdserverpb::RangeRequest;
using etcdserverpb::TxnRequest;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

using Metadata = std::vector<std::pair<std::string, std::string>>;

constexpr StatusCode kDenied = StatusCode::kPermissionDenied;
constexpr const char* kWatch = "/etcdserverpb.Watch/Watch";
constexpr const char* kKeepAlive = "/etcdserverpb.Lease/LeaseKeepAlive";

std::string CreateWatch(const std::string& key) {
  WatchRequest request;
  request.mutable_create_request()->set_key(key);
  return request.SerializeAsString();
}
std::string KeepAliveOf(int64_t lease) {
  LeaseKeepAliveRequest request;
  request.set_id(lease);
  return request.SerializeAsString();
}
std::vector<WatchResponse> ResponsesOf(const ApiHarness::Stream& stream) {
  std::vector<WatchResponse> responses(stream.messages.size());
  for (size_t i = 0; i < responses.size(); ++i) {
    EXPECT_TRUE(responses[i].ParseFromString(stream.messages[i]));
  }
  return responses;
}

class AuthServiceTest : public ::testing::Test {
 protected:
  explicit AuthServiceTest(const Limits& limits = {}) : h_(limits) {}

  template <class Response, class Request>
  Result<Response> Call(const std::string& method, const Request& request,
                        const Metadata& caller = {}) {
    return h_.Call<Response>("/etcdserverpb." + method, request, caller);
  }
  Status AddUser(const std::string& name, const std::string& password, const Metadata& by = {}) {
    AuthUserAddRequest request;
    request.set_name(name);
    request.set_password(password);
    return Call<AuthUserAddResponse>("Auth/UserAdd", request, by).status();
  }
  Status GrantRole(const std::string& user, const std::string& role, const Metadata& by = {}) {
    AuthUserGrantRoleRequest request;
    request.set_user(user);
    request.set_role(role);
    return Call<AuthUserGrantRoleResponse>("Auth/UserGrantRole", request, by).status();
  }
  Status RevokeRole(const std::string& user, const std::string& role, const Metadata& by) {
    AuthUserRevokeRoleRequest request;
    request.set_name(user);
    request.set_role(role);
    return Call<AuthUserRevokeRoleResponse>("Auth/UserRevokeRole", request, by).status();
  }
  void AddRole(const std::string& name, const std::string& key, const std::string& end,
               const Metadata& by = {}) {
    AuthRoleAddRequest add;
    add.set_name(name);
    ASSERT_TRUE(Call<AuthRoleAddResponse>("Auth/RoleAdd", add, by).ok());
    AuthRoleGrantPermissionRequest grant;
    grant.set_name(name);
    grant.mutable_perm()->set_permtype(authpb::Permission::READWRITE);
    grant.mutable_perm()->set_key(key);
    grant.mutable_perm()->set_range_end(end);
    ASSERT_TRUE(Call<AuthRoleGrantPermissionResponse>("Auth/RoleGrantPermission", grant, by).ok());
  }
  // The users root and ann, who may read and write the keys that begin with "a".
  void Enable() {
    ASSERT_TRUE(AddUser("root", "r").ok());
    ASSERT_TRUE(GrantRole("root", "root").ok());
    ASSERT_TRUE(AddUser("ann", "a").ok());
    AddRole("a-keys", "a", "b");
    ASSERT_TRUE(GrantRole("ann", "a-keys").ok());
    ASSERT_TRUE(Call<AuthEnableResponse>("Auth/AuthEnable", AuthEnableRequest()).ok());
    root_ = LogIn("root", "r");
    ann_ = LogIn("ann", "a");
  }
  Result<AuthenticateResponse> Authenticate(const std::string& user, const std::string& password) {
    AuthenticateRequest request;
    request.set_name(user);
    request.set_password(password);
    return Call<AuthenticateResponse>("Auth/Authenticate", request);
  }
  Metadata LogIn(const std::string& user, const std::string& password) {
    const auto answer = Authenticate(user, password);
    EXPECT_TRUE(answer.ok()) << answer.status();
    return {{"token", answer.ok() ? answer->token() : ""}};
  }
  Status Put(const std::string& key, const Metadata& by) {
    PutRequest put;
    put.set_key(key);
    return Call<PutResponse>("KV/Put", put, by).status();
  }
  Status Get(const std::string& key, const Metadata& by, const std::string& end = {},
             bool serializable = false) {
    RangeRequest range;
    range.set_key(key);
    range.set_range_end(end);
    range.set_serializable(serializable);
    return Call<RangeResponse>("KV/Range", range, by).status();
  }

  ApiHarness h_;
  Metadata root_, ann_;
  const Metadata nobody_;
};

TEST_F(AuthServiceTest, AUserCompactsOnlyWithAllKeys) {
  Enable();
  for (const char* key : {"a1", "a2"}) ASSERT_TRUE(Put(key, ann_).ok());
  CompactionRequest compaction;
  compaction.set_revision(3);
  const auto compact = [&] {
    return Call<etcdserverpb::CompactionResponse>("KV/Compact", compaction, ann_).status().code();
  };
  EXPECT_EQ(compact(), kDenied);
  const std::string zero(1, '\0');
  AddRole("all-keys", zero, zero, root_);
  ASSERT_TRUE(GrantRole("ann", "all-keys", root_).ok());
  compaction.set_physical(true);
  EXPECT_EQ(compact(), kDenied);
  compaction.set_physical(false);
  EXPECT_EQ(compact(), StatusCode::kOk);
  EXPECT_EQ(compact(), StatusCode::kOutOfRange) << "it is compacted already";
  ASSERT_TRUE(RevokeRole("ann", "all-keys", root_).ok());
  EXPECT_EQ(compact(), kDenied);
}

// Clients with a password continue without it only if they get exactly this error.
TEST_F(AuthServiceTest, IsOffAtFirst) {
  EXPECT_EQ(Authenticate("root", "r").status(),
            Status(StatusCode::kFailedPrecondition, "etcdserver: authentication is not enabled"));
  const auto status = Call<AuthStatusResponse>("Auth/AuthStatus", AuthStatusRequest());
  ASSERT_TRUE(status.ok()) << status.status();
  EXPECT_FALSE(status->enabled());
  EXPECT_EQ(status->authrevision(), 1u);
  EXPECT_EQ(status->header().member_id(), kSelf.value);
}

TEST_F(AuthServiceTest, TellsAnybodyThatItIsOn) {
  Enable();
  const auto ask = [this](const Metadata& by) {
    return Call<AuthStatusResponse>("Auth/AuthStatus", AuthStatusRequest(), by);
  };
  EXPECT_TRUE(ask(root_)->enabled());
  EXPECT_TRUE(ask(ann_)->enabled());
  EXPECT_TRUE(ask(nobody_)->enabled());
}

TEST_F(AuthServiceTest, NeedsRootToBeSwitchedOn) {
  EXPECT_THAT(Call<AuthEnableResponse>("Auth/AuthEnable", AuthEnableRequest()).status().message(),
              HasSubstr("root user does not exist"));
}

TEST_F(AuthServiceTest, UsersDoWhatTheirRolesAllow) {
  Enable();
  EXPECT_TRUE(Put("a1", ann_).ok());
  EXPECT_EQ(Put("b1", ann_).code(), kDenied);
  EXPECT_TRUE(Put("b1", root_).ok());
  EXPECT_THAT(Put("a1", nobody_).message(), HasSubstr("user name is empty"));
  for (const bool serializable : {false, true}) {
    EXPECT_TRUE(Get("a1", ann_, "", serializable).ok());
    EXPECT_TRUE(Get("a", ann_, "b", serializable).ok());
    EXPECT_EQ(Get("b1", ann_, "", serializable).code(), kDenied);
    EXPECT_EQ(Get("a", ann_, "c", serializable).code(), kDenied);
    EXPECT_EQ(Get("a", nobody_, "b", serializable).code(), StatusCode::kInvalidArgument);
  }
  EXPECT_EQ(Get("a1", {{"token", "made up"}}).code(), StatusCode::kUnauthenticated);
}

TEST_F(AuthServiceTest, ReadOnlyTransactionsAreJudgedToo) {
  Enable();
  TxnRequest txn;
  txn.add_success()->mutable_request_range()->set_key("a1");
  EXPECT_TRUE(Call<TxnResponse>("KV/Txn", txn, ann_).ok());
  txn.add_failure()->mutable_request_range()->set_key("b1");  // not taken
  EXPECT_EQ(Call<TxnResponse>("KV/Txn", txn, ann_).status().code(), kDenied);
}

TEST_F(AuthServiceTest, OnlyRootManages) {
  Enable();
  EXPECT_EQ(AddUser("bob", "b", ann_).code(), kDenied);
  EXPECT_EQ(GrantRole("ann", "root", ann_).code(), kDenied);
  EXPECT_EQ(
      Call<AuthUserListResponse>("Auth/UserList", AuthUserListRequest(), ann_).status().code(),
      kDenied);
  EXPECT_EQ(
      Call<DefragmentResponse>("Maintenance/Defragment", DefragmentRequest(), ann_).status().code(),
      kDenied);
  MemberRemoveRequest removal;
  removal.set_id(kOther.value);
  EXPECT_EQ(Call<MemberRemoveResponse>("Cluster/MemberRemove", removal, ann_).status().code(),
            kDenied);
  AlarmRequest alarm;
  alarm.set_action(AlarmRequest::ACTIVATE);
  alarm.set_alarm(NOSPACE);
  EXPECT_EQ(Call<AlarmResponse>("Maintenance/Alarm", alarm, ann_).status().code(), kDenied);
  EXPECT_FALSE(Call<AlarmResponse>("Maintenance/Alarm", alarm).ok());

  EXPECT_TRUE(AddUser("bob", "b", root_).ok());
  const auto users = Call<AuthUserListResponse>("Auth/UserList", AuthUserListRequest(), root_);
  ASSERT_TRUE(users.ok());
  EXPECT_THAT(users->users(), ElementsAre("ann", "bob", "root"));
}

TEST_F(AuthServiceTest, OnlyRootChangesTheAddressesOfMembers) {
  Enable();
  MemberUpdateRequest update;
  update.set_id(kOther.value);
  update.add_peerurls("http://elsewhere:2380");
  const auto change = [&](const Metadata& by) {
    return Call<MemberUpdateResponse>("Cluster/MemberUpdate", update, by).status();
  };
  EXPECT_THAT(change(nobody_).message(), HasSubstr("user name is empty"));
  EXPECT_EQ(change(ann_).code(), kDenied);
  Metadata fenced = root_;
  fenced.emplace_back("cairn-fence", "lock/1@1");
  EXPECT_THAT(change(fenced).message(), HasSubstr("cannot have a cairn-fence"));
  EXPECT_TRUE(change(root_).ok());
}

TEST_F(AuthServiceTest, UsersSeeThemselvesAndTheirRoles) {
  Enable();
  AuthUserGetRequest user;
  user.set_name("ann");
  const auto found = Call<AuthUserGetResponse>("Auth/UserGet", user, ann_);
  ASSERT_TRUE(found.ok()) << found.status();
  EXPECT_THAT(found->roles(), ElementsAre("a-keys"));
  user.set_name("root");
  EXPECT_EQ(Call<AuthUserGetResponse>("Auth/UserGet", user, ann_).status().code(), kDenied);

  AuthRoleGetRequest role;
  role.set_role("a-keys");
  const auto permissions = Call<AuthRoleGetResponse>("Auth/RoleGet", role, ann_);
  ASSERT_TRUE(permissions.ok()) << permissions.status();
  ASSERT_EQ(permissions->perm_size(), 1);
  EXPECT_EQ(permissions->perm(0).range_end(), "b");
  role.set_role("root");
  EXPECT_EQ(Call<AuthRoleGetResponse>("Auth/RoleGet", role, ann_).status().code(), kDenied);
}

TEST_F(AuthServiceTest, TokensEndWithTheirUserAndPassword) {
  Enable();
  EXPECT_EQ(Authenticate("ann", "wrong").status().message(),
            "etcdserver: authentication failed, invalid user ID or password");
  AuthUserChangePasswordRequest change;
  change.set_name("ann");
  change.set_password("new");
  ASSERT_TRUE(Call<AuthUserChangePasswordResponse>("Auth/UserChangePassword", change, root_).ok());
  EXPECT_EQ(Get("a1", ann_).code(), StatusCode::kUnauthenticated);
  EXPECT_EQ(Put("a1", ann_).code(), StatusCode::kUnauthenticated);
  ann_ = LogIn("ann", "new");
  EXPECT_TRUE(Get("a1", ann_).ok());

  AuthUserDeleteRequest deletion;
  deletion.set_name("ann");
  ASSERT_TRUE(Call<AuthUserDeleteResponse>("Auth/UserDelete", deletion, root_).ok());
  ASSERT_TRUE(AddUser("ann", "new", root_).ok());
  ASSERT_TRUE(GrantRole("ann", "a-keys", root_).ok());
  EXPECT_EQ(Get("a1", ann_).code(), StatusCode::kUnauthenticated);
}

TEST_F(AuthServiceTest, NoPasswordReachesTheLog) {
  ASSERT_TRUE(AddUser("ann", "very secret").ok());
  bool found = false;
  h_.OnServer([&] {
    h_.store().VisitSystem("", [&](std::string_view, std::string_view record) {
      found = found || record.find("very secret") != std::string_view::npos;
    });
  });
  EXPECT_FALSE(found);
  EXPECT_THAT(h_.replica().last_command, ::testing::Not(HasSubstr("very secret")));
}

// Another member may have acknowledged the permission before this one knows it.
TEST_F(AuthServiceTest, AWatchIsRefusedOnlyAfterTheLeaderWasAsked) {
  AddRole("b-keys", "b", "c");
  Enable();
  h_.replica().read_delay = env::milliseconds(50);
  WatchRequest request;
  request.mutable_create_request()->set_key("b1");
  ApiHarness::Stream stream;
  h_.Open("/etcdserverpb.Watch/Watch", request.SerializeAsString(), &stream, false, ann_);
  h_.Send(request.SerializeAsString(), &stream);
  h_.world().RunFor(env::milliseconds(10));
  EXPECT_EQ(stream.messages.size(), 0u);
  ASSERT_TRUE(GrantRole("ann", "b-keys", root_).ok());
  h_.world().RunFor(env::seconds(1));
  ASSERT_EQ(stream.messages.size(), 2u);
  for (const std::string& message : stream.messages) {
    WatchResponse response;
    ASSERT_TRUE(response.ParseFromString(message));
    EXPECT_TRUE(response.created() && !response.canceled()) << response.cancel_reason();
  }
}

TEST_F(AuthServiceTest, AWatchEndsWhenItsUserMayNoLongerReadIt) {
  Enable();
  ApiHarness::Stream stream;
  h_.Open("/etcdserverpb.Watch/Watch", CreateWatch("a1"), &stream, false, ann_);
  h_.world().RunFor(env::milliseconds(10));
  h_.Send(CreateWatch("b1"), &stream);
  h_.world().RunFor(env::milliseconds(10));
  ASSERT_TRUE(Put("a1", root_).ok());
  h_.world().RunFor(env::milliseconds(10));
  // One entry after another: the events of the second put come after the loss of the role.
  ASSERT_TRUE(RevokeRole("ann", "a-keys", root_).ok());
  ASSERT_TRUE(Put("a1", root_).ok());
  h_.world().RunFor(env::seconds(1));

  const std::vector<WatchResponse> responses = ResponsesOf(stream);
  ASSERT_EQ(responses.size(), 4u);
  EXPECT_TRUE(responses[0].created() && !responses[0].canceled());
  EXPECT_TRUE(responses[1].created() && responses[1].canceled());
  EXPECT_EQ(responses[1].cancel_reason(),
            "rpc error: code = PermissionDenied desc = etcdserver: permission denied");
  EXPECT_EQ(responses[2].events_size(), 1);
  EXPECT_TRUE(responses[3].canceled());
  EXPECT_EQ(responses[3].events_size(), 0);
}

TEST_F(AuthServiceTest, LeasesObeyPermissions) {
  Enable();
  LeaseGrantRequest grant;
  grant.set_id(5);
  grant.set_ttl(100);
  EXPECT_FALSE(Call<LeaseGrantResponse>("Lease/LeaseGrant", grant).ok());
  ASSERT_TRUE(Call<LeaseGrantResponse>("Lease/LeaseGrant", grant, root_).ok());
  PutRequest put;
  put.set_key("b1");
  put.set_lease(5);
  ASSERT_TRUE(Call<PutResponse>("KV/Put", put, root_).ok());
  // ann could not revoke the lease of a key that she may not write.
  put.set_key("a1");
  EXPECT_EQ(Call<PutResponse>("KV/Put", put, ann_).status().code(), kDenied);
  LeaseRevokeRequest revoke;
  revoke.set_id(5);
  EXPECT_EQ(Call<LeaseRevokeResponse>("Lease/LeaseRevoke", revoke, ann_).status().code(), kDenied);
  LeaseTimeToLiveRequest ttl;
  ttl.set_id(5);
  EXPECT_TRUE(Call<LeaseTimeToLiveResponse>("Lease/LeaseTimeToLive", ttl, ann_).ok());
  ttl.set_keys(true);
  EXPECT_EQ(Call<LeaseTimeToLiveResponse>("Lease/LeaseTimeToLive", ttl, ann_).status().code(),
            kDenied);
  EXPECT_EQ(
      Call<LeaseLeasesResponse>("Lease/LeaseLeases", LeaseLeasesRequest(), ann_).status().code(),
      kDenied);
}

class LimitedDeletionTest : public AuthServiceTest {
 protected:
  LimitedDeletionTest() : AuthServiceTest({.max_deleted_keys = 1}) {}
};

TEST_F(LimitedDeletionTest, UsersMustNotDeleteTooManyKeysEither) {
  Enable();
  for (const char* key : {"a1", "a2"}) ASSERT_TRUE(Put(key, ann_).ok());
  h_.world().RunFor(env::seconds(1));
  etcdserverpb::DeleteRangeRequest all;
  all.set_key("a");
  all.set_range_end("b");
  EXPECT_EQ(Call<DeleteRangeResponse>("KV/DeleteRange", all, ann_).status().code(),
            StatusCode::kResourceExhausted);
  TxnRequest txn;
  *txn.add_success()->mutable_request_delete_range() = all;
  EXPECT_EQ(Call<TxnResponse>("KV/Txn", txn, ann_).status().code(), StatusCode::kResourceExhausted);
  // A user who may not delete the keys does not learn how many there are.
  all.set_range_end("c");
  EXPECT_EQ(Call<DeleteRangeResponse>("KV/DeleteRange", all, ann_).status().code(), kDenied);
}

// ---- Streams

// Clients then log in again.
TEST_F(AuthServiceTest, AnInvalidTokenIsTheReasonWhyAWatchIsRefused) {
  Enable();
  ApiHarness::Stream stream;
  h_.Open(kWatch, CreateWatch("a1"), &stream, false, {{"token", "made up"}});
  h_.world().RunFor(env::milliseconds(10));
  const std::vector<WatchResponse> responses = ResponsesOf(stream);
  ASSERT_EQ(responses.size(), 1u);
  EXPECT_TRUE(responses[0].created() && responses[0].canceled());
  EXPECT_EQ(responses[0].cancel_reason(),
            "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token");
  EXPECT_FALSE(stream.done.has_value());
}

TEST_F(AuthServiceTest, OnlyRootGetsABackup) {
  Enable();
  const std::string path = "/etcdserverpb.Maintenance/Snapshot";
  for (const Metadata& by : {root_, ann_, nobody_, Metadata{{"token", "made up"}}}) {
    ApiHarness::Stream stream;
    h_.Open(path, "", &stream, true, by);
    h_.world().RunFor(env::seconds(1));
    ASSERT_TRUE(stream.done.has_value());
    EXPECT_EQ(stream.done->ok(), by == root_) << *stream.done;
    EXPECT_EQ(stream.messages.empty(), by != root_);
  }
}

TEST_F(AuthServiceTest, StreamsCheckTheirTokenForEachRequest) {
  Enable();
  LeaseGrantRequest grant;
  grant.set_id(5);
  grant.set_ttl(10'000);
  ASSERT_TRUE(Call<LeaseGrantResponse>("Lease/LeaseGrant", grant, ann_).ok());
  ApiHarness::Stream watch, leases;
  h_.Open(kWatch, CreateWatch("a1"), &watch, false, ann_);
  h_.Open(kKeepAlive, KeepAliveOf(5), &leases, false, ann_);
  for (int i = 0; i < 3; ++i) {
    h_.world().RunFor(env::seconds(200));
    h_.Send(CreateWatch("a2"), &watch);
  }
  h_.world().RunFor(env::seconds(200));
  EXPECT_FALSE(ResponsesOf(watch).back().canceled()) << "a token lives while it is used";
  h_.world().RunFor(env::seconds(301));
  h_.Send(CreateWatch("a3"), &watch);
  h_.Send(KeepAliveOf(5), &leases);
  h_.world().RunFor(env::seconds(1));
  EXPECT_THAT(ResponsesOf(watch).back().cancel_reason(), HasSubstr("invalid auth token"));
  EXPECT_EQ(leases.messages.size(), 1u);
  ASSERT_TRUE(leases.done.has_value());
  EXPECT_EQ(leases.done->code(), StatusCode::kUnauthenticated);
}

// ---- A member that does not have the latest entries

TEST_F(AuthServiceTest, ANewPermissionCountsOnAMemberThatIsBehind) {
  Enable();
  AddRole("b-keys", "b", "c", root_);
  LeaseGrantRequest grant;
  grant.set_id(5);
  grant.set_ttl(1000);
  ASSERT_TRUE(Call<LeaseGrantResponse>("Lease/LeaseGrant", grant, root_).ok());
  PutRequest put;
  put.set_key("b1");
  put.set_lease(5);
  ASSERT_TRUE(Call<PutResponse>("KV/Put", put, root_).ok());

  h_.OnServer([this] { h_.replica().read_delay = env::milliseconds(100); });
  ApiHarness::Stream watch, leases;
  h_.Open(kWatch, CreateWatch("b1"), &watch, false, ann_);
  h_.Open(kKeepAlive, KeepAliveOf(5), &leases, false, ann_);
  h_.world().RunFor(env::milliseconds(10));
  h_.Send(CreateWatch("a1"), &watch);  // keeps its place
  h_.Send(CreateWatch("z1"), &watch);
  h_.world().RunFor(env::milliseconds(10));
  EXPECT_TRUE(watch.messages.empty());
  h_.Apply([this](mvcc::WriteTxn& txn) {
    ASSERT_TRUE(h_.directory().GrantRole(txn, "ann", "b-keys").ok());
  });
  h_.world().RunFor(env::seconds(1));
  const std::vector<WatchResponse> responses = ResponsesOf(watch);
  ASSERT_EQ(responses.size(), 3u);
  EXPECT_FALSE(responses[0].canceled()) << responses[0].cancel_reason();
  EXPECT_FALSE(responses[1].canceled());
  EXPECT_THAT(responses[2].cancel_reason(), HasSubstr("permission denied"));
  EXPECT_EQ(leases.messages.size(), 1u);
  EXPECT_FALSE(leases.done.has_value());
}

// A member whose directory gets the same entries as that of the other one.
class FollowerTest : public AuthServiceTest {
 protected:
  // Adds root and switches authentication on.
  void Follow(ApiHarness& h) {
    h.Apply([&](mvcc::WriteTxn& txn) {
      auth::Directory& directory = h.directory();
      ASSERT_TRUE(directory.AddUser(txn, "root", "hash", false).ok());
      ASSERT_TRUE(directory.GrantRole(txn, "root", "root").ok());
      ASSERT_TRUE(directory.Enable(txn, h_.directory().token_secret()).ok());
      ASSERT_EQ(directory.FindUser("root")->since, h_.directory().FindUser("root")->since);
    });
  }
};

// After a start, the directory is that of the last flush. The log then brings users and tokens.
TEST_F(FollowerTest, NobodyIsJudgedBeforeAMemberHasCaughtUp) {
  Enable();
  ApiHarness h({}, 1, /*learner=*/false, /*begins=*/true);
  h.OnServer([&h] {
    h.replica().read_error = OkStatus();
    h.replica().read_delay = env::milliseconds(500);
  });
  const auto begin = [&h](const std::string& method, const auto& request, const Metadata& by) {
    return h.Begin("/etcdserverpb." + method, request.SerializeAsString(), by);
  };
  CompactionRequest compaction;
  AlarmRequest alarm;
  alarm.set_action(AlarmRequest::ACTIVATE);
  alarm.set_alarm(NOSPACE);
  PutRequest put;
  put.set_key("a1");
  const uint64_t compacted = begin("KV/Compact", compaction, nobody_);
  const uint64_t alarmed = begin("Maintenance/Alarm", alarm, nobody_);
  const uint64_t written = begin("KV/Put", put, root_);
  ApiHarness::Stream watch, leases;
  h.Open(kWatch, CreateWatch("a1"), &watch, false, root_);
  h.Open(kKeepAlive, KeepAliveOf(5), &leases);
  h.world().RunFor(env::milliseconds(100));
  Follow(h);
  h.world().RunFor(env::seconds(2));
  for (const uint64_t call : {compacted, alarmed, written}) ASSERT_NE(h.Answer(call), nullptr);
  EXPECT_THAT(h.Answer(compacted)->status().message(), HasSubstr("user name is empty"));
  EXPECT_THAT(h.Answer(alarmed)->status().message(), HasSubstr("user name is empty"));
  EXPECT_TRUE(h.Answer(written)->ok()) << h.Answer(written)->status();
  const std::vector<WatchResponse> responses = ResponsesOf(watch);
  ASSERT_FALSE(responses.empty());
  EXPECT_FALSE(responses[0].canceled()) << responses[0].cancel_reason();
  EXPECT_TRUE(leases.messages.empty()) << "nobody kept a lease alive";
  ASSERT_TRUE(leases.done.has_value());
  EXPECT_THAT(leases.done->message(), HasSubstr("user name is empty"));
}

TEST_F(FollowerTest, AnswersAUserThatItDoesNotKnowYet) {
  Enable();
  ApiHarness h;
  Follow(h);
  h.OnServer([&] { h.replica().read_delay = env::milliseconds(500); });
  const uint64_t list = h.Begin("/etcdserverpb.Cluster/MemberList", "", ann_);
  const uint64_t status = h.Begin("/etcdserverpb.Maintenance/Status", "", ann_);
  h.world().RunFor(env::milliseconds(100));
  h.Apply([&](mvcc::WriteTxn& txn) {
    ASSERT_TRUE(h.directory().AddUser(txn, "ann", "hash", false).ok());
    ASSERT_EQ(h.directory().FindUser("ann")->since, h_.directory().FindUser("ann")->since);
  });
  h.world().RunFor(env::seconds(1));
  for (const uint64_t call : {list, status}) {
    ASSERT_NE(h.Answer(call), nullptr);
    EXPECT_TRUE(h.Answer(call)->ok()) << h.Answer(call)->status();
  }
}

TEST_F(FollowerTest, TakesATokenBeforeItKnowsThatUsersAreOn) {
  Enable();
  for (const std::string scheme : {"", "Bearer "}) {
    ApiHarness h;
    h.OnServer([&] { h.replica().read_delay = env::milliseconds(500); });
    RangeRequest range;
    range.set_key("a1");
    const uint64_t call = h.Begin("/etcdserverpb.KV/Range", range.SerializeAsString(),
                                  {{"authorization", scheme + root_[0].second}});
    h.world().RunFor(env::milliseconds(100));
    Follow(h);
    h.world().RunFor(env::seconds(2));
    ASSERT_NE(h.Answer(call), nullptr) << scheme;
    EXPECT_TRUE(h.Answer(call)->ok()) << scheme << h.Answer(call)->status();
  }
}

TEST_F(FollowerTest, ACallThatWaitsForALeaderKeepsItsToken) {
  Enable();
  ApiHarness h;
  h.OnServer([&] {
    h.replica().leader_now = kNobody;
    h.replica().read_delay = h.replica().propose_delay = env::milliseconds(500);
  });
  const auto begin = [&](const std::string& method, const auto& request) {
    return h.Begin("/etcdserverpb.KV/" + method, request.SerializeAsString(), root_);
  };
  PutRequest put;
  put.set_key("a1");
  RangeRequest range;
  range.set_key("a1");
  TxnRequest txn;
  *txn.add_success()->mutable_request_put() = put;
  const auto waiting = {begin("Put", put),
                        begin("Range", range),
                        begin("Txn", txn),
                        h.Begin("/etcdserverpb.Lease/LeaseLeases", "", root_),
                        h.Begin("/etcdserverpb.Auth/UserList", "", root_),
                        h.Begin("/etcdserverpb.Maintenance/Alarm", "", root_)};
  range.set_serializable(true);
  *txn.mutable_success(0)->mutable_request_range() = range;
  const auto at_once = {begin("Range", range), begin("Txn", txn)};
  h.world().RunFor(env::milliseconds(100));
  for (const uint64_t call : at_once) {
    ASSERT_NE(h.Answer(call), nullptr);
    EXPECT_TRUE(h.Answer(call)->ok()) << h.Answer(call)->status();
  }
  Follow(h);
  h.world().RunFor(env::seconds(2));
  for (const uint64_t call : waiting) {
    ASSERT_NE(h.Answer(call), nullptr);
    EXPECT_TRUE(h.Answer(call)->ok()) << h.Answer(call)->status();
  }
}

// People need the status most when there is no leader, so strangers learn at once that they need a
// password.
TEST_F(AuthServiceTest, RefusesStrangersAtOnceIfThereIsNoLeader) {
  Enable();
  h_.OnServer([&] {
    h_.replica().leader_now = kNobody;
    h_.replica().hold = true;
  });
  for (const char* path :
       {"/etcdserverpb.Maintenance/Status", "/etcdserverpb.Cluster/MemberList"}) {
    const uint64_t call = h_.Begin(path, "");
    h_.world().RunFor(env::milliseconds(100));
    ASSERT_NE(h_.Answer(call), nullptr) << path;
    EXPECT_THAT(h_.Answer(call)->status().message(), HasSubstr("user name is empty")) << path;
  }
}

TEST_F(FollowerTest, AClientMayWaitForALockForLongerThanItsTokenLives) {
  Enable();
  ApiHarness h({}, 1, /*learner=*/false, /*begins=*/true);
  h.OnServer([&] {
    h.replica().read_error = OkStatus();
    h.replica().read_delay = env::milliseconds(500);
  });
  v3lockpb::LockRequest request;
  request.set_name("job");
  request.set_lease(5);
  const uint64_t lock = h.Begin("/v3lockpb.Lock/Lock", request.SerializeAsString(), root_);
  h.world().RunFor(env::milliseconds(100));
  Follow(h);
  h.Apply([&](mvcc::WriteTxn& txn) {
    ASSERT_TRUE(h.lessor().Grant(txn, 5, 10'000).ok());
    ASSERT_TRUE(txn.Put("job/0", "", 0).ok());
  });
  h.world().RunFor(env::seconds(400));
  EXPECT_EQ(h.Answer(lock), nullptr);
  h.Apply([](mvcc::WriteTxn& txn) { ASSERT_TRUE(txn.DeleteRange({"job/0", {}}).ok()); });
  h.world().RunFor(env::seconds(2));
  ASSERT_NE(h.Answer(lock), nullptr);
  EXPECT_TRUE(h.Answer(lock)->ok()) << h.Answer(lock)->status();
}

TEST_F(AuthServiceTest, WhatNobodyAsksForDoesNotReachTheLog) {
  Enable();
  const int proposals = h_.replica().proposals;
  LeaseGrantRequest grant;
  grant.set_ttl(10);
  LeaseRevokeRequest revoke;
  revoke.set_id(5);
  TxnRequest txn;
  txn.add_success()->mutable_request_put()->set_key("a1");
  for (const Status& status :
       {Put("a1", nobody_), Call<TxnResponse>("KV/Txn", txn).status(),
        Call<LeaseGrantResponse>("Lease/LeaseGrant", grant).status(),
        Call<LeaseRevokeResponse>("Lease/LeaseRevoke", revoke).status(), AddUser("eve", "e")}) {
    EXPECT_THAT(status.message(), HasSubstr("user name is empty"));
  }
  EXPECT_EQ(h_.replica().proposals, proposals);
}

TEST_F(AuthServiceTest, RequestsThatWaitHaveTheirPartOfTheMemory) {
  Enable();
  h_.OnServer([this] { h_.replica().read_delay = env::seconds(60); });
  AuthenticateRequest request;
  request.set_name(std::string(30'000, 'n'));
  uint64_t last = 0;
  for (int i = 0; i < 2300; ++i) {
    last = h_.Begin("/etcdserverpb.Auth/Authenticate", request.SerializeAsString());
  }
  h_.world().RunFor(env::seconds(5));
  ASSERT_NE(h_.Answer(last), nullptr);
  EXPECT_EQ(h_.Answer(last)->status().code(), StatusCode::kResourceExhausted);
}

TEST_F(AuthServiceTest, KeysOfALeaseAreJudgedInEachSlice) {
  Enable();
  constexpr int kKeys = 50'000;  // more than one slice can list
  LeaseGrantRequest grant;
  grant.set_id(5);
  grant.set_ttl(1000);
  ASSERT_TRUE(Call<LeaseGrantResponse>("Lease/LeaseGrant", grant, root_).ok());
  h_.Apply([](mvcc::WriteTxn& txn) {
    for (int i = 0; i < kKeys; ++i) ASSERT_TRUE(txn.Put("a" + std::to_string(i), "", 5).ok());
  });
  LeaseTimeToLiveRequest ttl;
  ttl.set_id(5);
  ttl.set_keys(true);
  // The first slice runs at once when this member has caught up.
  bool attached = false;
  h_.OnServer([&] {
    h_.replica().after_read = [&] {
      mvcc::WriteTxn& txn = h_.store().Begin({Term(7), h_.store().applied().index.Next()});
      ASSERT_TRUE(txn.Put("b1", "", 5).ok());
      txn.Commit();
      attached = true;
    };
  });
  const uint64_t call =
      h_.Begin("/etcdserverpb.Lease/LeaseTimeToLive", ttl.SerializeAsString(), ann_);
  h_.world().RunFor(env::seconds(1));
  EXPECT_TRUE(attached);
  ASSERT_NE(h_.Answer(call), nullptr);
  EXPECT_EQ(h_.Answer(call)->status().code(), kDenied);
}

TEST_F(AuthServiceTest, ChangesOfPasswordsKeepTheirFence) {
  Enable();
  Metadata fenced = root_;
  fenced.emplace_back("cairn-fence", "lock/1@1");
  EXPECT_THAT(AddUser("bob", "b", fenced).message(), HasSubstr("the lock is lost"));
  AuthUserChangePasswordRequest change;
  change.set_name("ann");
  change.set_password("new");
  EXPECT_THAT(Call<AuthUserChangePasswordResponse>("Auth/UserChangePassword", change, fenced)
                  .status()
                  .message(),
              HasSubstr("the lock is lost"));
}

// As in etcd: whoever waits for a lock reads the keys of those who came before.
TEST_F(AuthServiceTest, ALockNeedsPermissionToReadItsKeys) {
  Enable();
  const auto lock = [this](const std::string& name) {
    v3lockpb::LockRequest request;
    request.set_name(name);
    return h_.Call<v3lockpb::LockResponse>("/v3lockpb.Lock/Lock", request, ann_).status();
  };
  EXPECT_TRUE(lock("a-lock").ok());
  AuthRoleGrantPermissionRequest grant;
  grant.set_name("a-keys");
  grant.mutable_perm()->set_permtype(authpb::Permission::WRITE);
  grant.mutable_perm()->set_key("w/");
  grant.mutable_perm()->set_range_end("w0");
  ASSERT_TRUE(Call<AuthRoleGrantPermissionResponse>("Auth/RoleGrantPermission", grant, root_).ok());
  EXPECT_EQ(lock("w").code(), kDenied);
}

TEST_F(AuthServiceTest, SwitchedOffEverythingIsOpenAgain) {
  Enable();
  EXPECT_EQ(
      Call<AuthDisableResponse>("Auth/AuthDisable", AuthDisableRequest(), ann_).status().code(),
      kDenied);
  ASSERT_TRUE(Call<AuthDisableResponse>("Auth/AuthDisable", AuthDisableRequest(), root_).ok());
  EXPECT_TRUE(Put("b1", nobody_).ok());
  EXPECT_TRUE(Put("b1", ann_).ok());
}

}  // namespace
}  // namespace cairn::etcd::auth_service_test
