#include "src/store/auth/directory.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <set>
#include <string>
#include <type_traits>
#include <vector>

#include "src/store/auth/cluster_copy.h"
#include "src/store/auth/ranges_harness.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::auth::directory_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

const std::string kOpen(1, '\0');
const std::string kSecret(kSecretBytes, 's');

class DirectoryTest : public ::testing::Test {
 protected:
  template <class Change>
  auto In(Change change) {
    mvcc::WriteTxn& txn = h_.store().Begin(h_.next());
    if constexpr (std::is_void_v<decltype(change(txn))>) {
      change(txn);
      txn.Commit();
    } else {
      const Status status = change(txn);
      txn.Commit();
      return status;
    }
  }
  Reason Enable() {
    return In([&](mvcc::WriteTxn& txn) { return d().Enable(txn, kSecret); }).reason();
  }
  void Disable() {
    In([&](mvcc::WriteTxn& txn) { d().Disable(txn); });
  }
  Reason AddUser(std::string_view name, std::string_view hash = "hash") {
    return In([&](mvcc::WriteTxn& txn) { return d().AddUser(txn, name, hash, false); }).reason();
  }
  Reason DeleteUser(std::string_view name) {
    return In([&](mvcc::WriteTxn& txn) { return d().DeleteUser(txn, name); }).reason();
  }
  Reason ChangePassword(std::string_view name, std::string_view hash) {
    return In([&](mvcc::WriteTxn& txn) { return d().ChangePassword(txn, name, hash); }).reason();
  }
  Reason GrantRole(std::string_view user, std::string_view role) {
    return In([&](mvcc::WriteTxn& txn) { return d().GrantRole(txn, user, role); }).reason();
  }
  Reason RevokeRole(std::string_view user, std::string_view role) {
    return In([&](mvcc::WriteTxn& txn) { return d().RevokeRole(txn, user, role); }).reason();
  }
  Reason AddRole(std::string_view name) {
    return In([&](mvcc::WriteTxn& txn) { return d().AddRole(txn, name); }).reason();
  }
  Reason DeleteRole(std::string_view name) {
    return In([&](mvcc::WriteTxn& txn) { return d().DeleteRole(txn, name); }).reason();
  }
  Reason Permit(std::string_view role, Access access, std::string key, std::string end = "") {
    return In([&](mvcc::WriteTxn& txn) {
             return d().GrantPermission(txn, role, {access, key, end});
           })
        .reason();
  }
  Reason Forbid(std::string_view role, std::string_view key, std::string_view end = "") {
    return In([&](mvcc::WriteTxn& txn) {
             return d().RevokePermission(txn, role, {key, end});
           })
        .reason();
  }
  void EnableWithRoot() {
    ASSERT_EQ(AddUser("root"), Reason::kNone);
    ASSERT_EQ(GrantRole("root", "root"), Reason::kNone);
    ASSERT_EQ(Enable(), Reason::kNone);
  }
  Reason MayRead(const Caller& caller, std::string_view key, std::string_view end = "") {
    return d().MayRead(caller, {key, end}).reason();
  }
  Reason MayWrite(const Caller& caller, std::string_view key, std::string_view end = "") {
    return d().MayWrite(caller, {key, end}).reason();
  }

  Directory& d() { return *directory_; }
  void Restart() {
    h_.FlushAll();
    directory_.reset();
    h_.Restart();
    directory_ = std::make_unique<Directory>(h_.store());
  }
  mvcc::StoreHarness h_{1};
  std::unique_ptr<Directory> directory_ = std::make_unique<Directory>(h_.store());
};

TEST_F(DirectoryTest, AStoreJudgesByItsPartOfTheClustersPermissions) {
  EnableWithRoot();
  ASSERT_TRUE(In([&](mvcc::WriteTxn& txn) { return d().SetClosed(txn, true); }).ok());
  ASSERT_EQ(AddUser("ann"), Reason::kNone);
  const Directory::Scope scope{Directory::Scope::Kind::kPrefix, "/cairn/a"};
  mvcc::StoreHarness other{2};
  Directory store(other.store(), /*named=*/true);
  const auto take = [&](const std::string& copy) {
    mvcc::WriteTxn& txn = other.store().Begin(other.next());
    EXPECT_TRUE(store.TakeCopy(txn, copy));
    txn.Commit();
  };
  const std::string first = d().CopyFor(7, scope, kSecret);
  take(first);
  Random random(1);
  for (int round = 0; round < 200; ++round) {
    DeleteRole("r");
    AddRole("r");
    GrantRole("ann", "r");
    const PlainRange range = PlainRange::Any(random);
    const bool bounded = !range.end.empty() && range.end != kOpen;
    Permit("r", Access::kRead, "/cairn/" + range.key, (bounded ? "/cairn/" : "") + range.end);
    Permit("r", Access::kWrite, "/", kOpen);
    take(d().CopyFor(7, scope, std::string(kSecretBytes, 'n')));
    take(first);
    for (const std::string& key : AllPlainKeys()) {
      ASSERT_EQ(store.MayRead({"cluster:ann"}, {key, {}}).ok(),
                MayRead({"ann"}, scope.key + key) == Reason::kNone);
      ASSERT_FALSE(store.MayWrite({"cluster:ann"}, {key, {}}).ok());
    }
  }
  EXPECT_FALSE(store.MayAdminister({"root"}).ok());
  EXPECT_EQ(store.token_secret(), kSecret);
  EXPECT_EQ(Directory(other.store()).Export(), store.Export());
}

// A store with a copy of the cluster's users.
struct CopyingStore {
  bool Take(const std::string& copy) {
    mvcc::WriteTxn& txn = h.store().Begin(h.next());
    const bool taken = users.TakeCopy(txn, copy);
    txn.Commit();
    return taken;
  }

  mvcc::StoreHarness h{2};
  Directory users{h.store(), /*named=*/true};
};

class ChangedUsersTest : public DirectoryTest {
 protected:
  void SetUp() override {
    EnableWithRoot();
    SetClosed(true);
  }
  void SetClosed(bool closed) {
    ASSERT_TRUE(In([&](mvcc::WriteTxn& txn) { return d().SetClosed(txn, closed); }).ok());
  }
  std::string Changes(uint64_t origin = 7) {
    return OnlyChangesOf(d().CopyFor(origin, scope_, kSecret), store_.users);
  }
  void ChangeSomething(Random& random) {
    const std::string user = "u" + std::to_string(random.Below(3)),
                      role = "r" + std::to_string(random.Below(3)),
                      key = random.Below(2) == 0 ? "/cairn/a/k" : "/cairn/b/k";
    const uint64_t draw = random.Below(100);
    if (draw < 15) AddUser(user);
    if (draw >= 15 && draw < 30) AddRole(role);
    if (draw >= 30 && draw < 50) GrantRole(user, role);
    if (draw >= 50 && draw < 70) Permit(role, Access::kRead, key);
    if (draw >= 70 && draw < 76) Forbid(role, key);
    if (draw >= 76 && draw < 82) RevokeRole(user, role);
    if (draw >= 82 && draw < 87) ChangePassword(user, std::to_string(random.Next()));
    if (draw >= 87 && draw < 92) DeleteUser(user);
    if (draw >= 92 && draw < 96) DeleteRole(role);
    if (draw == 96) SetClosed(false);
    if (draw == 97) {
      const std::string secret(2 * kSecretBytes, static_cast<char>(random.Next()));
      In([&](mvcc::WriteTxn& txn) { d().RenewSecret(txn, secret); });
    }
    if (draw < 30) SetClosed(true);
  }

  Directory::Scope scope_;
  CopyingStore store_;
};

TEST_F(ChangedUsersTest, AChangeOfOneUserSendsOnlyThatUser) {
  for (int i = 0; i < 300; ++i) AddUser("user" + std::to_string(i));
  ASSERT_TRUE(store_.Take(Changes()));
  ChangePassword("user7", "other");
  EXPECT_LT(Changes().size(), 100u);
  EXPECT_FALSE(store_.Take(Changes() + "x"));
  ASSERT_TRUE(store_.Take(Changes()));
  EXPECT_EQ(store_.users.cluster()->users(), d().users());
}

// Entries are lost, late and repeated, and some have the whole copy, as older members send it.
TEST_F(ChangedUsersTest, AStoreAlwaysHasExactlyTheUsersOfItsMark) {
  Random random(1);
  CopyingStore twin;                                      // it takes only whole copies
  std::vector<std::pair<std::string, std::string>> sent;  // with its whole copy
  scope_ = {Directory::Scope::Kind::kPrefix, "/cairn/a"};
  for (int round = 0; round < 3000; ++round) {
    ChangeSomething(random);
    const std::string whole = d().CopyFor(7, scope_, kSecret);
    sent.emplace_back(random.Below(8) == 0 ? whole : Changes(), whole);
    if (random.Below(2) == 0) continue;
    const size_t delay = random.Below(std::min<size_t>(sent.size(), 4));
    const auto& [entry, its_whole] = sent[sent.size() - 1 - delay];
    const uint64_t before = store_.users.copy_mark().revision;
    ASSERT_TRUE(store_.Take(entry));
    if (delay == 0) {
      ASSERT_EQ(store_.users.copy_mark().revision, d().revision());
    }
    if (store_.users.copy_mark().revision != before) twin.Take(its_whole);
    ASSERT_EQ(store_.users.Export(), twin.users.Export()) << round;
    for (const char* name : {"cluster:u0", "cluster:u1", "cluster:u2"}) {
      ASSERT_EQ(store_.users.MayRead({name}, {"/k", {}}).ok(),
                twin.users.MayRead({name}, {"/k", {}}).ok());
    }
  }
  EXPECT_EQ(Directory(store_.h.store()).Export(), twin.users.Export());
}

TEST_F(ChangedUsersTest, ARestoredClusterSendsAllAndIgnoresChangesOfTheOldOne) {
  ASSERT_TRUE(store_.Take(Changes()));
  const std::string restored = Changes(/*origin=*/8);
  EXPECT_EQ(restored, d().CopyFor(8, scope_, kSecret));
  AddUser("lost");
  const std::string old = Changes();
  ASSERT_TRUE(store_.Take(restored));
  ASSERT_TRUE(store_.Take(old));
  EXPECT_EQ(store_.users.FindUser("cluster:lost"), nullptr);
}

TEST_F(DirectoryTest, RootMustBeThereBeforeAuthenticationIsOn) {
  EXPECT_EQ(d().revision(), 1u);
  EXPECT_EQ(Enable(), Reason::kNoRootUser);
  EXPECT_EQ(AddUser("root"), Reason::kNone);
  EXPECT_EQ(Enable(), Reason::kNoRootRole);
  EXPECT_EQ(GrantRole("root", "root"), Reason::kNone) << "the role root needs no record";
  EXPECT_FALSE(d().enabled());
  EXPECT_EQ(d().revision(), 3u);
  const uint64_t generation = d().generation();
  EXPECT_EQ(Enable(), Reason::kNone);
  EXPECT_TRUE(d().enabled());
  EXPECT_EQ(d().revision(), 3u) << "as in etcd";
  EXPECT_GT(d().generation(), generation);
  EXPECT_EQ(d().token_secret(), kSecret);
  Disable();
  EXPECT_EQ(d().revision(), 4u);
  Disable();
  EXPECT_EQ(d().revision(), 4u);
}

TEST_F(DirectoryTest, RootStaysWhileAuthenticationIsOn) {
  EnableWithRoot();
  ASSERT_EQ(AddRole("root"), Reason::kNone);
  EXPECT_EQ(DeleteUser("root"), Reason::kInvalidAuthManagement);
  EXPECT_EQ(RevokeRole("root", "root"), Reason::kInvalidAuthManagement);
  EXPECT_EQ(DeleteRole("root"), Reason::kInvalidAuthManagement);
  Disable();
  EXPECT_EQ(RevokeRole("root", "root"), Reason::kNone);
  EXPECT_EQ(DeleteRole("root"), Reason::kNone);
  EXPECT_EQ(DeleteUser("root"), Reason::kNone);
}

TEST_F(DirectoryTest, WhatEtcdRefusesIsRefusedAndChangesNothing) {
  ASSERT_EQ(AddUser("u"), Reason::kNone);
  ASSERT_EQ(AddRole("r"), Reason::kNone);
  const uint64_t revision = d().revision();
  EXPECT_EQ(AddUser(""), Reason::kUserEmpty);
  EXPECT_EQ(AddUser("u"), Reason::kUserExists);
  EXPECT_EQ(DeleteUser("x"), Reason::kUserNotFound);
  EXPECT_EQ(ChangePassword("x", "h"), Reason::kUserNotFound);
  EXPECT_EQ(GrantRole("x", "r"), Reason::kUserNotFound);
  EXPECT_EQ(GrantRole("u", "x"), Reason::kRoleNotFound);
  EXPECT_EQ(RevokeRole("x", "r"), Reason::kUserNotFound);
  EXPECT_EQ(RevokeRole("u", "r"), Reason::kRoleNotGranted);
  EXPECT_EQ(AddRole(""), Reason::kRoleEmpty);
  EXPECT_EQ(AddRole("r"), Reason::kRoleExists);
  EXPECT_EQ(DeleteRole("x"), Reason::kRoleNotFound);
  EXPECT_EQ(Permit("x", Access::kRead, "k"), Reason::kRoleNotFound);
  EXPECT_EQ(Permit("r", Access::kRead, ""), Reason::kInvalidAuthManagement);
  EXPECT_EQ(Permit("r", Access::kRead, "b", "a"), Reason::kInvalidAuthManagement);
  EXPECT_EQ(Permit("r", Access::kRead, "b", "b"), Reason::kInvalidAuthManagement);
  EXPECT_EQ(Forbid("x", "k"), Reason::kRoleNotFound);
  EXPECT_EQ(Forbid("r", "k"), Reason::kPermissionNotGranted);
  EXPECT_EQ(d().revision(), revision);
  EXPECT_EQ(GrantRole("u", "r"), Reason::kNone);
  EXPECT_EQ(d().revision(), revision + 1);
  EXPECT_EQ(GrantRole("u", "r"), Reason::kNone) << "the user has it already";
  EXPECT_EQ(d().revision(), revision + 1);
}

TEST_F(DirectoryTest, APermissionIsRevokedByItsExactRange) {
  ASSERT_EQ(AddRole("r"), Reason::kNone);
  ASSERT_EQ(Permit("r", Access::kRead, "b", "d"), Reason::kNone);
  ASSERT_EQ(Permit("r", Access::kRead, "b"), Reason::kNone);
  ASSERT_EQ(Permit("r", Access::kWrite, "a", kOpen), Reason::kNone);
  ASSERT_EQ(Permit("r", Access::kReadWrite, "b", "d"), Reason::kNone) << "replaces the first";
  EXPECT_THAT(d().FindRole("r")->permissions, ElementsAre(Permission{Access::kWrite, "a", kOpen},
                                                          Permission{Access::kReadWrite, "b", "d"},
                                                          Permission{Access::kRead, "b", ""}));
  EXPECT_EQ(Forbid("r", "b", "c"), Reason::kPermissionNotGranted);
  EXPECT_EQ(Forbid("r", "b", "d"), Reason::kNone);
  EXPECT_EQ(Forbid("r", "a", kOpen), Reason::kNone);
  EXPECT_THAT(d().FindRole("r")->permissions, ElementsAre(Permission{Access::kRead, "b", ""}));
}

TEST_F(DirectoryTest, ADeletedRoleIsTakenFromItsUsers) {
  for (const char* const user : {"u", "v"}) ASSERT_EQ(AddUser(user), Reason::kNone);
  for (const char* const role : {"s", "r"}) ASSERT_EQ(AddRole(role), Reason::kNone);
  for (const char* const role : {"s", "r"}) ASSERT_EQ(GrantRole("u", role), Reason::kNone);
  ASSERT_EQ(GrantRole("v", "r"), Reason::kNone);
  EXPECT_THAT(d().FindUser("u")->roles, ElementsAre("r", "s"));
  const uint64_t revision = d().revision();
  EXPECT_EQ(DeleteRole("r"), Reason::kNone);
  EXPECT_EQ(d().revision(), revision + 1);
  // It does not come back with another role of that name.
  EXPECT_EQ(AddRole("r"), Reason::kNone);
  Restart();
  EXPECT_THAT(d().FindUser("u")->roles, ElementsAre("s"));
  EXPECT_THAT(d().FindUser("v")->roles, IsEmpty());
}

TEST_F(DirectoryTest, ACallerIsAUserWithAPassword) {
  ASSERT_EQ(AddUser("u", "old"), Reason::kNone);
  ASSERT_EQ(AddRole("r"), Reason::kNone);
  ASSERT_EQ(GrantRole("u", "r"), Reason::kNone);
  ASSERT_EQ(Permit("r", Access::kRead, "k"), Reason::kNone);
  EXPECT_EQ(MayWrite({}, "x"), Reason::kNone) << "authentication is off";
  EnableWithRoot();
  const Caller token{"u", d().FindUser("u")->since};
  const Caller certificate{"u", 0};
  EXPECT_EQ(MayRead({}, "k"), Reason::kUserEmpty);
  EXPECT_EQ(MayRead({"x", 0}, "k"), Reason::kPermissionDenied);
  EXPECT_EQ(d().MayAdminister({"x", 0}).reason(), Reason::kUserNotFound);
  EXPECT_EQ(d().MayAdminister(token).reason(), Reason::kPermissionDenied);
  EXPECT_EQ(d().MayAdminister({"root", 0}).reason(), Reason::kNone);
  EXPECT_EQ(MayWrite({"root", 0}, "a", kOpen), Reason::kNone);
  EXPECT_EQ(d().CheckCaller({}).reason(), Reason::kUserEmpty);
  for (const Caller& caller : {token, certificate}) {
    EXPECT_EQ(d().CheckCaller(caller).reason(), Reason::kNone);
    EXPECT_EQ(MayRead(caller, "k"), Reason::kNone);
    EXPECT_EQ(MayRead(caller, "k", "l"), Reason::kPermissionDenied);
    EXPECT_EQ(MayWrite(caller, "k"), Reason::kPermissionDenied);
  }
  ASSERT_EQ(ChangePassword("u", "new"), Reason::kNone);
  EXPECT_EQ(MayRead(token, "k"), Reason::kInvalidAuthToken);
  EXPECT_EQ(d().CheckCaller(token).reason(), Reason::kInvalidAuthToken);
  EXPECT_EQ(MayRead(certificate, "k"), Reason::kNone);
  const Caller renewed{"u", d().FindUser("u")->since};
  ASSERT_EQ(DeleteUser("u"), Reason::kNone);
  EXPECT_EQ(MayRead(renewed, "k"), Reason::kInvalidAuthToken);
  EXPECT_EQ(MayRead(certificate, "k"), Reason::kPermissionDenied);
  ASSERT_EQ(AddUser("u", "new"), Reason::kNone);
  EXPECT_EQ(MayRead(renewed, "k"), Reason::kInvalidAuthToken) << "another user of that name";
}

TEST_F(DirectoryTest, AnUnknownUserIsNobody) {
  EnableWithRoot();
  EXPECT_EQ(d().CheckCaller({"x", 0}).reason(), Reason::kPermissionDenied);
  EXPECT_EQ(d().CheckCaller({"x", 1}).reason(), Reason::kInvalidAuthToken);
  EXPECT_EQ(d().CheckCaller({"root", 0}).reason(), Reason::kNone);
}

// Otherwise it would judge the old state, and what it learned would count until the next change.
TEST_F(DirectoryTest, TheObserverSeesTheChange) {
  EnableWithRoot();
  Caller caller{"u", 0};
  Reason seen = Reason::kNone;
  d().observers().Add(this, [&] { seen = d().CheckCaller(caller).reason(); });
  ASSERT_EQ(AddUser("u", "old"), Reason::kNone);
  EXPECT_EQ(seen, Reason::kNone);
  caller.since = d().FindUser("u")->since;
  EXPECT_EQ(caller.since, d().revision());
  ASSERT_EQ(ChangePassword("u", "new"), Reason::kNone);
  EXPECT_EQ(seen, Reason::kInvalidAuthToken);
  EXPECT_EQ(d().CheckCaller(caller).reason(), Reason::kInvalidAuthToken);
  EXPECT_EQ(d().FindUser("u")->since, d().revision());
  d().observers().Remove(this);
}

TEST_F(DirectoryTest, TheRoleRootHasOnePermissionForEverything) {
  EXPECT_EQ(d().FindRole("root"), nullptr);
  ASSERT_EQ(AddRole("root"), Reason::kNone);
  const auto all = ElementsAre(Permission{Access::kReadWrite, "", kOpen});
  EXPECT_THAT(d().FindRole("root")->permissions, all);
  EXPECT_EQ(Forbid("root", "", kOpen), Reason::kPermissionNotGranted) << "as in etcd";
  ASSERT_EQ(Permit("root", Access::kRead, "k"), Reason::kNone);
  EXPECT_THAT(d().FindRole("root")->permissions, all);
  EXPECT_EQ(Forbid("root", "k"), Reason::kNone);
}

TEST_F(DirectoryTest, AUserWithoutAPasswordNeverGetsOne) {
  ASSERT_TRUE(In([&](mvcc::WriteTxn& txn) { return d().AddUser(txn, "u", "", true); }).ok());
  EXPECT_EQ(ChangePassword("u", "hash"), Reason::kNone);
  EXPECT_EQ(d().FindUser("u")->password_hash, "");
  EXPECT_TRUE(d().FindUser("u")->no_password);
}

TEST_F(DirectoryTest, AnUnknownAccessPermitsNothing) {
  ASSERT_EQ(AddUser("u"), Reason::kNone);
  ASSERT_EQ(AddRole("r"), Reason::kNone);
  ASSERT_EQ(GrantRole("u", "r"), Reason::kNone);
  ASSERT_EQ(Permit("r", Access{-7}, "k"), Reason::kNone);
  EnableWithRoot();
  Restart();
  EXPECT_THAT(d().FindRole("r")->permissions, ElementsAre(Permission{Access{-7}, "k", ""}));
  EXPECT_EQ(MayRead({"u", 0}, "k"), Reason::kPermissionDenied);
  EXPECT_EQ(MayWrite({"u", 0}, "k"), Reason::kPermissionDenied);
}

// Users, roles and permissions as plain lists.
struct Twin {
  struct Grant {
    Access access;
    PlainRange range;
  };
  std::map<std::string, std::set<std::string>> users;
  std::map<std::string, std::vector<Grant>> roles;

  bool May(const std::string& user, Access access, const PlainRange& asked) const {
    const auto found = users.find(user);
    if (found == users.end()) return false;
    std::vector<PlainRange> list;
    for (const std::string& role : found->second) {
      for (const Grant& grant : roles.at(role)) {
        if (grant.access == access || grant.access == Access::kReadWrite) {
          list.push_back(grant.range);
        }
      }
    }
    return ListContains(list, asked);
  }
};

TEST_F(DirectoryTest, JudgesAsPlainListsDoAfterAnyChangesAndRestarts) {
  EnableWithRoot();
  Random random(7);
  Twin twin;
  const std::vector<std::string> users = {"u1", "u2", "u3"}, roles = {"r1", "r2", "r3"};
  for (int step = 0; step < 3000; ++step) {
    const std::string& user = users[random.Below(3)];
    const std::string& role = roles[random.Below(3)];
    const bool has_user = twin.users.contains(user), has_role = twin.roles.contains(role);
    const uint64_t revision = d().revision();
    Reason reason = Reason::kNone;
    switch (random.Below(40)) {
      case 0:
        reason = DeleteUser(user);
        twin.users.erase(user);
        break;
      case 1:
        reason = DeleteRole(role);
        twin.roles.erase(role);
        for (auto& [name, its] : twin.users) its.erase(role);
        break;
      case 2:
        Restart();
        break;
      case 3:
      case 4:
        reason = RevokeRole(user, role);
        if (has_user) twin.users[user].erase(role);
        break;
      case 5:
      case 6:
      case 7:
        if (AddUser(user) == Reason::kNone) twin.users[user];
        break;
      case 8:
      case 9:
      case 10:
        if (AddRole(role) == Reason::kNone) twin.roles[role];
        break;
      case 11:
      case 12:
      case 13:
      case 14:
        reason = GrantRole(user, role);
        EXPECT_EQ(reason == Reason::kNone, has_user && has_role);
        if (has_user && has_role) twin.users[user].insert(role);
        break;
      default: {
        const PlainRange range = PlainRange::Any(random);
        const auto same = [&](const Twin::Grant& grant) {
          return grant.range.key == range.key && grant.range.end == range.end;
        };
        if (random.Chance(0.6)) {
          const Access access{static_cast<int32_t>(random.Below(3))};
          reason = Permit(role, access, range.key, range.end);
          if (reason != Reason::kNone) break;
          std::erase_if(twin.roles[role], same);
          twin.roles[role].push_back({access, range});
        } else {
          reason = Forbid(role, range.key, range.end);
          EXPECT_EQ(reason == Reason::kNone, has_role && std::erase_if(twin.roles[role], same) > 0);
        }
      }
    }
    EXPECT_TRUE(reason == Reason::kNone || d().revision() == revision);
    for (int i = 0; i < 5; ++i) {
      const PlainRange asked = PlainRange::Any(random);
      const std::string& who = users[random.Below(3)];
      const Reason denied = Reason::kPermissionDenied;
      ASSERT_EQ(MayRead({who, 0}, asked.key, asked.end) != denied,
                twin.May(who, Access::kRead, asked));
      ASSERT_EQ(MayWrite({who, 0}, asked.key, asked.end) != denied,
                twin.May(who, Access::kWrite, asked));
    }
  }
}

TEST_F(DirectoryTest, OutlivesTheProcessAndSpendsNoRevisionOfTheStore) {
  EnableWithRoot();
  ASSERT_EQ(AddUser("\xc3\xa4/b", "h"), Reason::kNone);
  ASSERT_EQ(AddRole("r"), Reason::kNone);
  ASSERT_EQ(GrantRole("\xc3\xa4/b", "r"), Reason::kNone);
  ASSERT_EQ(Permit("r", Access::kReadWrite, "k", kOpen), Reason::kNone);
  const Directory::Users users = d().users();
  const Directory::Roles roles = d().roles();
  const uint64_t revision = d().revision();
  Restart();
  EXPECT_EQ(d().users(), users);
  EXPECT_EQ(d().roles(), roles);
  EXPECT_EQ(d().revision(), revision);
  EXPECT_EQ(d().token_secret(), kSecret);
  EXPECT_TRUE(d().enabled());
  EXPECT_EQ(h_.store().revision(), 1);
}

}  // namespace
}  // namespace cairn::auth::directory_test
