#include "src/cluster/trust/change.h"

#include <gtest/gtest.h>

#include "src/cluster/apply/trust_applier.h"
#include "src/cluster/trust/logins.h"
#include "src/cluster/trust/promotion.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::trust::change_test {
namespace {

constexpr NodeId kA{0xa}, kB{0xb}, kC{0xc};
constexpr int64_t kNow = 1'000'000;

Member Holder(NodeId id, const std::string& name, uint64_t edition = 0) {
  return {id, name, {name + "-peer", name + "-member", name + "-root", "pem"}, {"ca1"}, edition};
}

// Stands for the appliers behind that of the record.
class Others final : public apply::CommandApplier {
 public:
  Result<std::string> Apply(apply::Context& context, command::Kind, std::string_view) override {
    return apply::EmptyReply(change(context.txn()));
  }
  std::function<Status(mvcc::WriteTxn&)> change;
};

class TrustTest : public ::testing::Test {
 protected:
  TrustTest() {
    Entry([&](mvcc::WriteTxn& txn) {
      for (const char* name : {"root", "boss", "anna", "ben"})
        EXPECT_TRUE(users_.AddUser(txn, name, "hash", false).ok());
      for (const char* name : {"root", "boss"})
        EXPECT_TRUE(users_.GrantRole(txn, name, "root").ok());
      return users_.SetClosed(txn, true);
    });
    for (const auto& [id, name] : {std::pair(kA, "a"), std::pair(kB, "b")}) {
      Add(id);
      EXPECT_TRUE(Do(Publish{Holder(id, name)}).ok());
    }
  }

  Record record() { return DecodeRecord(h_.store().System(kRecordName)); }
  Bulletin bulletin() { return BulletinOf(record()); }

  // Also checks the rules that hold for every entry.
  Status Run(command::Kind kind, const std::string& body) {
    const Record before = record();
    apply::Stats stats;
    apply::Context context(h_.store(), h_.next(), ClusterId(99), kA, true, 1, 1, stats);
    Status outcome = applier_.Apply(context, kind, body).status();
    context.txn().Commit();
    const Bulletin old = BulletinOf(before), now = bulletin();
    EXPECT_TRUE(outcome.ok() || codec::Encode(before) == codec::Encode(record()));
    EXPECT_GE(now.edition, old.edition);
    EXPECT_TRUE(now.edition > old.edition ||
                (now.revoked == old.revoked && now.peer_revoked == old.peer_revoked &&
                 now.peer_kept() == old.peer_kept() && before.phase() == record().phase()));
    return outcome;
  }
  // Each change is made twice, because each may be repeated.
  Status Do(const Change& change, const std::string& user = "") {
    const std::string body = codec::Encode(Command{id_, reached_, {user}, change});
    Status outcome = Run(command::Kind::kTrust, body);
    const std::string once = codec::Encode(record());
    EXPECT_EQ(Run(command::Kind::kTrust, body).code(), outcome.code());
    EXPECT_EQ(codec::Encode(record()), once);
    return outcome;
  }
  void Entry(std::function<Status(mvcc::WriteTxn&)> change) {
    others_->change = std::move(change);
    EXPECT_TRUE(Run(command::Kind::kUserAdd, "").ok());
  }
  void Add(NodeId id, const std::string& name = "") {
    Entry([&](mvcc::WriteTxn& txn) {
      cluster_.Save(txn, {id, name, {"https://host"}, {}});
      return OkStatus();
    });
  }
  void Remove(NodeId id) {
    Entry([&](mvcc::WriteTxn& txn) {
      cluster_.Remove(txn, id);
      return OkStatus();
    });
    EXPECT_TRUE(Do(Tidy()).ok());
  }
  void RestoreAsC() {
    Entry([&](mvcc::WriteTxn& txn) {
      for (const char* id : {"a", "b"}) txn.EraseSystem(std::string("member/000000000000000") + id);
      return OkStatus();
    });
    id_ = ClusterId(2);
    Add(kC);
  }
  Status Invites(const std::string& user, const std::string& hash,
                 std::vector<NodeId> origins = {}) {
    return Do(Invite{hash, {"", std::move(origins), "", kNow, 60}}, user);
  }
  bool Claims(const std::string& hash, const std::string& claimant = "machine",
              int64_t now = kNow) {
    return Do(Claim{hash, claimant, "name", now}).ok();
  }
  Status Certifies(const std::string& caller, const std::string& key, const std::string& user,
                   const std::string& authority = "ca1") {
    return Do(Certify{key, {user, authority, kNow}}, caller);
  }
  Status LogsIn(const std::string& user, const std::string& key) {
    return Do(CertifyLogin{{key, {user, "ca1", kNow}}}, user);
  }
  Begin Beginning() {
    Begin begin{0, {{}, {}, "ca2", ""}};
    for (const Member& member : record().members) begin.replacement.sealed[member.id] = "sealed";
    return begin;
  }
  Status Begins(const std::string& user = "root") { return Do(Beginning(), user); }
  void Confirm(NodeId id, const std::string& name) {
    EXPECT_TRUE(Do(Publish{Holder(id, name, record().replacement->since)}).ok());
    EXPECT_TRUE(Do(Advance()).ok());
  }

  mvcc::StoreHarness h_{1};
  membership::Cluster cluster_{ClusterId(99), h_.store(), {}};
  auth::Directory users_{h_.store()};
  Others* const others_ = new Others;
  apply::TrustApplier applier_{cluster_, users_, std::unique_ptr<Others>(others_)};
  ClusterId id_{1};
  int64_t reached_ = 0;
};

TEST_F(TrustTest, AMalformedCommandIsRefused) {
  EXPECT_EQ(Run(command::Kind::kTrust, "\x01").code(), StatusCode::kInvalidArgument);
}

TEST_F(TrustTest, AnInvitationAdmitsOneMachineInItsTime) {
  EXPECT_FALSE(Invites("anna", "h").ok());
  ASSERT_TRUE(Invites("boss", "h").ok());
  EXPECT_FALSE(Claims("other"));
  EXPECT_FALSE(Claims("h", "machine", kNow + 60));
  EXPECT_FALSE(Claims("h", "machine", kNow - 60));
  Add(kC);
  EXPECT_FALSE(Do(AdmitMember{"h", Holder(kC, "c")}).ok()) << "it is not claimed";
  EXPECT_TRUE(Claims("h"));
  EXPECT_FALSE(Claims("h", "second"));
  EXPECT_FALSE(Do(AdmitMember{"h", Holder(NodeId(0xd), "d")}).ok()) << "the cluster lacks it";
  EXPECT_TRUE(Do(AdmitMember{"h", Holder(kC, "c")}).ok());
  Remove(kC);
  Add(NodeId(0xd));
  EXPECT_FALSE(Do(AdmitMember{"h", Holder(kC, "c")}).ok());
  EXPECT_FALSE(Do(AdmitMember{"h", Holder(NodeId(0xd), "c")}).ok());
  reached_ = kNow + 60;
  EXPECT_TRUE(Do(Tidy()).ok() && record().invitations.empty());
}

TEST_F(TrustTest, ARepeatedAdmissionDoesNotBringARemovedNodeBack) {
  ASSERT_TRUE(Invites("boss", "h").ok() && Claims("h"));
  ASSERT_TRUE(Do(AdmitNode{"h", "first", {"node:1", "n", "key", "host"}}).ok());
  EXPECT_FALSE(Do(NoteNode{{"node:1", "n", "forged", "host"}}).ok());
  ASSERT_TRUE(Do(EndNode{"node:1"}).ok());
  EXPECT_TRUE(Do(AdmitNode{"h", "second", {"node:2", "n", "key", "host"}}).ok());
  EXPECT_EQ(record().invitations.at("h").node_token, "first");
  EXPECT_EQ(bulletin().peer_revoked, Names{"key"});
  EXPECT_TRUE(Do(NoteNode{{"node:3", "n", "key", "host"}}).ok());
  EXPECT_EQ(bulletin().peer_revoked, Names{});
}

TEST_F(TrustTest, AnInvitationEndsWithItsMakerOrItsRoleForGood) {
  ASSERT_TRUE(Invites("boss", "role").ok() && Invites("root", "stays").ok());
  Entry([&](auto& txn) { return users_.ChangePassword(txn, "boss", "other"); });
  EXPECT_TRUE(Claims("role"));
  Entry([&](auto& txn) { return users_.RevokeRole(txn, "boss", "root"); });
  Entry([&](auto& txn) { return users_.GrantRole(txn, "boss", "root"); });
  EXPECT_FALSE(Claims("role"));
  ASSERT_TRUE(Invites("boss", "user").ok());
  Entry([&](auto& txn) { return users_.DeleteUser(txn, "boss"); });
  Entry([&](auto& txn) { return users_.AddUser(txn, "boss", "hash", false); });
  Entry([&](auto& txn) { return users_.GrantRole(txn, "boss", "root"); });
  EXPECT_FALSE(Claims("user"));
  EXPECT_TRUE(Claims("stays"));
  EXPECT_FALSE(Do(EndInvitation{"stays"}, "anna").ok());
  EXPECT_TRUE(Do(EndInvitation{"stays"}, "boss").ok());
  EXPECT_FALSE(Claims("stays"));
}

TEST_F(TrustTest, TheInvitationOfAStrangerEndsWhenAuthenticationBegins) {
  Entry([&](auto& txn) {
    Status opened = users_.SetClosed(txn, false);
    users_.Disable(txn);
    return opened;
  });
  ASSERT_TRUE(Invites("", "h").ok() && Claims("h"));
  Entry([&](auto& txn) { return users_.SetClosed(txn, true); });
  EXPECT_FALSE(Claims("h"));
}

TEST_F(TrustTest, ARemovalRevokesTheKeysAndEndsTheInvitationsOfThatMachine) {
  ASSERT_TRUE(Invites("root", "of a", {kA}).ok() && Invites("root", "of either", {kA, kB}).ok());
  Remove(kB);
  EXPECT_TRUE(Claims("of a"));
  EXPECT_FALSE(Claims("of either"));
  EXPECT_EQ(bulletin().revoked, (Names{"b-member", "b-root"}));
  EXPECT_EQ(bulletin().peer_revoked, Names{"b-peer"});
  EXPECT_EQ(Exposed(record(), {"ca1"}), Names{"b"});
  EXPECT_EQ(Exposed(record(), {"by hand"}), Names{});
  EXPECT_FALSE(Do(Publish{Holder(kB, "b")}).ok());
}

TEST_F(TrustTest, AMemberThatWasNeverRecordedCountsAsExposed) {
  Add(kC);
  Remove(kC);
  EXPECT_EQ(Exposed(record(), {"ca1"}), Names{"c"});
  EXPECT_EQ(bulletin().revoked, Names{});
}

TEST_F(TrustTest, AMachineThatIsAMemberAgainIsNotExposed) {
  Remove(kB);
  Add(kC);
  ASSERT_TRUE(Do(Publish{Holder(kC, "new"), "b-peer"}).ok());
  EXPECT_EQ(Exposed(record(), {"ca1"}), Names{});
  EXPECT_EQ(bulletin().peer_revoked, Names{"b-peer"});
  Remove(kC);
  EXPECT_EQ(Exposed(record(), {"ca1"}), Names{"new"});
  Add(NodeId(0xd));
  ASSERT_TRUE(Do(Publish{Holder(NodeId(0xd), "new")}).ok());  // it has kept its keys
  EXPECT_EQ(Exposed(record(), {"ca1"}), Names{});
  EXPECT_EQ(bulletin().peer_revoked, Names{"b-peer"});
}

TEST_F(TrustTest, AReplacedKeyIsRevoked) {
  Member a = Holder(kA, "a");
  a.keys.root = "fresh";
  ASSERT_TRUE(Do(Publish{a}).ok());
  EXPECT_EQ(bulletin().revoked, Names{"a-root"});
  EXPECT_EQ(Exposed(record(), {"ca1"}), Names{});
}

TEST_F(TrustTest, ARestoreEndsInvitationsAndRevokesOnlyAfterAllHavePublished) {
  ASSERT_TRUE(Invites("boss", "h").ok());
  RestoreAsC();
  EXPECT_FALSE(Claims("h"));
  ASSERT_TRUE(Do(Tidy()).ok());
  EXPECT_EQ(bulletin().peer_revoked, Names{});
  ASSERT_TRUE(Do(Publish{Holder(kC, "a")}).ok());
  EXPECT_EQ(bulletin().peer_revoked, Names{"b-peer"});
  EXPECT_EQ(Exposed(record(), {"ca1"}), Names{"b"});
}

TEST_F(TrustTest, TheMembersFromBeforeARestoreGetNothingOfAReplacement) {
  RestoreAsC();
  Add(NodeId(0xd));  // it never publishes its keys, so a and b stay in the record
  ASSERT_TRUE(Do(Publish{Holder(kC, "c")}).ok());
  ASSERT_EQ(record().members.size(), 3);
  EXPECT_FALSE(Begins().ok());
  ASSERT_TRUE(Do(Begin{0, {{}, {}, "ca2", "", {{kC, "sealed"}}}}, "root").ok());
  EXPECT_EQ(bulletin().peer_kept(), Names{"c-peer"});
  EXPECT_EQ(record().Find(kA)->authorities, Names{"ca1"});
}

TEST_F(TrustTest, AUserCertifiesAndRevokesOnlyItsOwnKeys) {
  ASSERT_TRUE(Certifies("anna", "hers", "anna").ok() && Certifies("boss", "his", "ben").ok());
  EXPECT_FALSE(Certifies("anna", "k", "ben").ok());
  EXPECT_FALSE(Certifies("", "k", "").ok());
  EXPECT_FALSE(Certifies("boss", "k", "nobody").ok());
  for (const char* taken : {"his", "a-root", "b-member"})
    EXPECT_FALSE(Certifies("anna", taken, "anna").ok()) << taken;
  EXPECT_FALSE(Do(Revoke{"his"}, "anna").ok());
  EXPECT_TRUE(Do(Revoke{"hers"}, "anna").ok());
  EXPECT_FALSE(Certifies("anna", "hers", "anna").ok());
  Entry([&](auto& txn) { return users_.DeleteUser(txn, "ben"); });
  Entry([&](auto& txn) { return users_.AddUser(txn, "ben", "hash", false); });
  EXPECT_EQ(bulletin().revoked, (Names{"hers", "his"}));
  reached_ = kNow + 3600;
  EXPECT_TRUE(Do(Tidy()).ok() && bulletin().revoked.size() == 2) << "a clock may be late";
  reached_ = kNow + 86'400;
  EXPECT_TRUE(Do(Tidy()).ok() && record().certificates.empty());
}

TEST_F(TrustTest, AUserCannotFillTheRecord) {
  for (size_t n = 0; n < kMostOwnCertificates; ++n) {
    ASSERT_TRUE(Certifies("anna", std::to_string(n), "anna").ok());
    ASSERT_TRUE(Do(Revoke{std::to_string(n)}, "anna").ok());
  }
  EXPECT_FALSE(Certifies("anna", "more", "anna").ok());
  EXPECT_TRUE(Certifies("boss", "more", "anna").ok());
}

TEST_F(TrustTest, EachPhaseWaitsForEveryMachine) {
  ASSERT_TRUE(Do(NoteNode{{"node:1", "n", "key", "host"}}).ok() && Invites("boss", "h").ok());
  ASSERT_TRUE(Certifies("anna", "old", "anna").ok());
  Add(kC);
  Remove(kC);
  EXPECT_FALSE(Begins("anna").ok());
  EXPECT_FALSE(Do(Begin{0, {{}, {}, "ca2", "", {{kA, "only"}}}}, "root").ok());
  ASSERT_TRUE(Begins().ok());
  EXPECT_FALSE(Claims("h") || Invites("boss", "later").ok());
  ASSERT_TRUE(Certifies("anna", "new", "anna", "ca2").ok());
  ASSERT_TRUE(Certifies("anna", "new", "anna", "ca1").ok()) << "by a member that is behind";
  for (const Phase phase : {Phase::kTrustBoth, Phase::kSignWithNew, Phase::kDropOld}) {
    EXPECT_EQ(Awaited(record(), cluster_), (Names{"a", "b", "n"}));
    Confirm(kA, "a");
    Confirm(kB, "b");
    EXPECT_EQ(record().phase(), phase);
    ASSERT_TRUE(Do(NoteNode{{"node:1", "n", "key", "host", record().edition}}).ok());
    ASSERT_TRUE(Do(Advance()).ok());
  }
  EXPECT_EQ(record().phase(), Phase::kSettled);
  EXPECT_EQ(Exposed(record(), {"ca2"}), Names{});
  EXPECT_TRUE(record().certificates.size() == 1 && record().certificates.contains("new"));
  EXPECT_TRUE(record().replacement->sealed.empty());
  EXPECT_TRUE(Begins().ok() && record().generation == 1) << "a late repetition begins nothing";
}

TEST_F(TrustTest, OnlyTheKeysThatAwaitedMembersHadAtTheStartKeepTheirConnections) {
  const std::string a = Holder(kA, "a").keys.peer, b = Holder(kB, "b").keys.peer;
  EXPECT_EQ(bulletin().peer_kept(), Names());
  ASSERT_TRUE(Begins().ok());
  Add(kC);
  ASSERT_TRUE(Do(Publish{Holder(kC, "late")}).ok());
  EXPECT_EQ(bulletin().peer_kept(), (Names{a, b}));
  ASSERT_TRUE(Do(Exempt{1, {"b", "late"}}, "boss").ok());
  for (int phase = 0; phase < 3; ++phase) Confirm(kA, "a");
  EXPECT_EQ(record().phase(), Phase::kSettled);
  EXPECT_EQ(bulletin().peer_kept(), Names{a});
}

TEST_F(TrustTest, TheEditionFollowsTheRecordedKeysOnlyOnceTheyCount) {
  const uint64_t before = record().edition;
  ASSERT_TRUE(Certifies("anna", "first", "anna").ok());
  EXPECT_EQ(record().edition, before) << "as in format 6";
  ASSERT_TRUE(Do(AdmitOnlyRecorded()).ok() && Certifies("anna", "second", "anna").ok());
  EXPECT_EQ(record().edition, before + 2);
  EXPECT_TRUE(ClientsOf(record()).contains({"second", "anna"}));
  EXPECT_FALSE(Do(NoteHandMade{"own", {"gateway", true}}, "anna").ok());
  EXPECT_FALSE(Do(NoteHandMade{"second", {"root", false}}, "boss").ok());
  ASSERT_TRUE(Do(NoteHandMade{"own", {"gateway", true}}, "boss").ok());
  EXPECT_TRUE(PeersOf(record()).contains({"own", "gateway"}));
  ASSERT_TRUE(Do(Revoke{"own"}, "boss").ok());
  EXPECT_EQ(bulletin().peer_revoked, Names{"own"});
}

TEST_F(TrustTest, APromotedStandbyAdmitsTheClientsOfItsSiteUnderASharedCa) {
  ASSERT_TRUE(Certifies("anna", "ended here", "anna").ok());
  Record site = record();
  site.certificates["good"] = {"ben", "ca1", kNow};
  site.certificates["ended there"] = {"ben", "ca1", kNow, /*revoked=*/true};
  site.certificates["foreign"] = {"ben", "other ca", kNow};
  site.hand_made = {{"app", {"balancer", false}}, {"machine", {"gateway", true}}};
  ASSERT_TRUE(Do(Revoke{"ended here"}, "anna").ok());
  EXPECT_EQ(codec::Encode(WithClientsOf(record(), site)), codec::Encode(record())) << "format 6";
  ASSERT_TRUE(Do(AdmitOnlyRecorded()).ok());
  Holders clients = ClientsOf(record());
  clients.emplace("good", "ben");
  clients.emplace("app", "balancer");
  const Record promoted = WithClientsOf(record(), site);
  EXPECT_EQ(ClientsOf(promoted), clients);
  EXPECT_EQ(PeersOf(promoted), PeersOf(record()));
  EXPECT_GT(promoted.edition, record().edition);
}

TEST_F(TrustTest, OnlyLoginsRenewAndOnlyUntilTheyAreRevoked) {
  ASSERT_TRUE(LogsIn("anna", "laptop").ok() && LogsIn("ben", "server").ok());
  ASSERT_TRUE(Certifies("anna", "created", "anna").ok());
  EXPECT_FALSE(Do(ExtendLogin{"created", kNow + 9}).ok() || Do(ExtendLogin{"none", kNow}).ok());
  ASSERT_TRUE(Do(ExtendLogin{"laptop", kNow + 9}).ok() && Do(ExtendLogin{"laptop", kNow}).ok());
  EXPECT_EQ(record().certificates.at("laptop").until, kNow + 9);
  ASSERT_TRUE(Do(Revoke{"laptop"}, "anna").ok());
  Entry([&](mvcc::WriteTxn& txn) { return users_.DeleteUser(txn, "ben"); });
  for (const char* key : {"laptop", "server"}) EXPECT_FALSE(Do(ExtendLogin{key, kNow + 99}).ok());
  EXPECT_FALSE(LogsIn("anna", "laptop").ok());
  reached_ = kNow + 9 + 86'400;
  EXPECT_TRUE(Do(Tidy()).ok() && record().logins.empty());
}

TEST_F(TrustTest, AReplacementWaitsAWhileForLoginsAndKeepsTheLateOnes) {
  reached_ = kNow - 100;
  ASSERT_TRUE(LogsIn("anna", "runs").ok() && LogsIn("ben", "off").ok());
  ASSERT_TRUE(LogsIn("boss", "stolen").ok() && Do(Revoke{"stolen"}, "boss").ok());
  EXPECT_FALSE(Do(WaitForLogins{0}, "anna").ok());
  ASSERT_TRUE(Do(WaitForLogins{60}, "root").ok() && Begins().ok());
  const auto confirm = [this] {
    Confirm(kA, "a");
    Confirm(kB, "b");
    return record().phase();
  };
  confirm();
  ASSERT_TRUE(Do(ExtendLogin{"runs", 0, "ca2"}).ok());
  reached_ += 59;
  EXPECT_EQ(confirm(), Phase::kSignWithNew);
  EXPECT_EQ(LateUsers(record(), reached_), Names{"ben"});
  EXPECT_EQ(SecondsToWait(record(), reached_), 1);
  reached_ += 1;
  ASSERT_TRUE(Do(Advance()).ok());
  EXPECT_EQ(confirm(), Phase::kSettled);
  EXPECT_TRUE(Do(ExtendLogin{"off", kNow + 1}).ok());
  EXPECT_TRUE(bulletin().revoked.contains("stolen"));
}

TEST_F(TrustTest, ARemovalBeginsAReplacementOnlyIfThatLocksNobodyOut) {
  const auto begins = [this] {
    return Do(BeginUnasked{Beginning()}).ok() && record().phase() != Phase::kSettled;
  };
  ASSERT_TRUE(Do(AdmitOnlyRecorded()).ok() && LogsIn("anna", "laptop").ok());
  for (const auto& [id, name] : {std::pair(kA, "a"), std::pair(kB, "b")}) {
    Add(id, name);
    ASSERT_TRUE(Do(Publish{Holder(id, name)}).ok());
  }
  EXPECT_FALSE(begins());
  ASSERT_TRUE(Do(NoteNode{{"node:1", "b", "its worker", "host"}}).ok());
  ASSERT_TRUE(Certifies("ben", "created", "ben").ok());
  Remove(kB);
  EXPECT_FALSE(begins());
  ASSERT_TRUE(Do(Revoke{"created"}, "ben").ok() && Invites("boss", "h").ok());
  EXPECT_FALSE(begins());
  ASSERT_TRUE(Do(EndInvitation{"h"}, "boss").ok());
  ASSERT_TRUE(Do(NoteNode{{"node:2", "n", "key", "host"}}).ok());
  EXPECT_FALSE(begins());
  ASSERT_TRUE(Do(NoteNode{{"node:2", "n", "key", "host", record().edition}}).ok());
  Record often = record();
  often.unasked = kLongestChain;
  EXPECT_NE(HarmOfUnasked(often, cluster_, 0), "");
  Record leaves = record();
  leaves.leaving[kB] = "hash";
  EXPECT_NE(HarmOfUnasked(leaves, cluster_, 0), "");
  ASSERT_TRUE(begins());
  EXPECT_EQ(Awaited(record(), cluster_), (Names{"a", "n"}));
}

TEST_F(TrustTest, LoginsAndTheirRevocationsReachAnotherSite) {
  ASSERT_TRUE(Do(AdmitOnlyRecorded()).ok() && LogsIn("anna", "from here").ok());
  Record site = record();
  site.certificates["from here"].revoked = true;
  site.certificates["login"] = site.certificates["created"] = {"ben", "other ca", kNow};
  site.logins.insert("login");
  Holders clients = ClientsOf(record());
  clients.erase({"from here", "anna"});
  const Names revoked = RevokedThere(record(), site);
  const Record promoted = WithClientsOf(record(), site);
  ASSERT_TRUE(Do(RevokeAsFollowed{revoked}).ok());
  EXPECT_EQ(ClientsOf(record()), clients);
  clients.emplace("login", "ben");
  EXPECT_EQ(ClientsOf(promoted), clients);
  EXPECT_TRUE(promoted.logins.contains("login"));
}

TEST_F(TrustTest, OnlyAMemberThatHasAnnouncedItsLeaveCanSayThatItsKeysAreErased) {
  ASSERT_TRUE(Do(AnnounceLeave{kB, "hash"}, "boss").ok() && Do(NoteErased{"hash"}).ok());
  Remove(kB);
  EXPECT_FALSE(Do(AnnounceLeave{kB, "late"}, "boss").ok());
  ASSERT_TRUE(Do(NoteErased{"late"}).ok());
  EXPECT_EQ(Exposed(record(), {"ca1"}), Names{"b"});
  ASSERT_TRUE(Do(NoteErased{"hash"}).ok());
  EXPECT_EQ(Exposed(record(), {"ca1"}), Names{});
}

TEST_F(TrustTest, EachRemovalRenewsTheSecretOfLoginTokensOnce) {
  const std::string first(2 * auth::kSecretBytes, '1'), second(first.size(), '2');
  ASSERT_TRUE(Do(RenewLogins{first}).ok());
  EXPECT_NE(users_.token_secret(), first);
  Remove(kB);
  ASSERT_TRUE(Do(RenewLogins{first}).ok() && Do(RenewLogins{second}).ok());
  EXPECT_EQ(users_.token_secret(), first);
}

TEST_F(TrustTest, AnExemptedMemberCanFetchTheKeysLater) {
  ASSERT_TRUE(Begins().ok());
  EXPECT_FALSE(Do(Exempt{1, {"b"}}, "anna").ok());
  ASSERT_TRUE(Do(Exempt{1, {"b"}}, "boss").ok());
  for (int phase = 0; phase < 3; ++phase) Confirm(kA, "a");
  EXPECT_EQ(record().phase(), Phase::kSettled);
  EXPECT_TRUE(record().replacement->sealed.contains(kB));
  Remove(kB);
  EXPECT_EQ(Exposed(record(), {"ca2"}), Names{"b"}) << "it may have done so";
}

}  // namespace
}  // namespace cairn::trust::change_test
