#include "src/operations/trust/folder.h"

#include <gtest/gtest.h>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/net/tls/keys.h"

namespace cairn::pki::folder_test {
namespace {

using trust::Phase;

constexpr NodeId kSelf{1};
constexpr ClusterId kCluster{7};

class FolderTest : public ::testing::Test {
 protected:
  FolderTest() {
    EXPECT_TRUE(folder_.MakeAuthorities().ok() && Renews());
    old_ = Text("ca.pem");
    next_ = Successors(folder_);
  }

  std::string Text(const std::string& name) { return *folder_.Read(name); }
  bool Renews() { return folder_.Renew(own_.hosts, own_.lifetime).ok(); }
  trust::Replacement Successors(const Folder& maker) {
    return *maker.MakeSuccessors({{kSelf, tls::PublicKeyOf(Text("peer.key"))}}, "next");
  }
  Status Follow(uint64_t edition, Phase phase, const trust::Names& revoked = {}) {
    next_.phase = phase;
    next_.since = edition;
    return folder_.Follow({kCluster, edition, revoked, {}, next_}, std::nullopt, kSelf, own_);
  }
  bool SignsWithNext() {
    return tls::ReadSigned(Text("root.pem"), next_.next.ca) &&
           tls::ReadSigned(Text("peer.pem"), next_.next.peer_ca);
  }

  env::sim::World world_{1};
  env::FileSystem& files_ = world_.AddHost("m").Start([](env::sim::Process&) {}).env().files;
  const Folder folder_{files_, "/pki"};
  const Issuing own_{{"10.0.0.1"}, 3600};
  std::string old_;
  trust::Replacement next_;
};

TEST_F(FolderTest, ThePhasesTrustBothThenSignThenDrop) {
  EXPECT_EQ(codec::Encode(next_).find("PRIVATE"), std::string::npos);
  ASSERT_TRUE(Follow(1, Phase::kTrustBoth).ok());
  EXPECT_EQ(Text("ca.pem"), old_ + next_.next.ca);
  EXPECT_FALSE(SignsWithNext());
  ASSERT_TRUE(Follow(2, Phase::kSignWithNew).ok());
  EXPECT_TRUE(KeysIn(Text("ca.pem")).size() == 2 && SignsWithNext());
  ASSERT_TRUE(Follow(3, Phase::kDropOld, {"key"}).ok());
  EXPECT_TRUE(Text("member.pem").ends_with(next_.chain) && tls::ReadSigned(next_.chain, old_));
  ASSERT_TRUE(Follow(1, Phase::kTrustBoth).ok()) << "as when the log is replayed";
  EXPECT_EQ(Text("ca.pem"), next_.next.ca);
  EXPECT_EQ(Text("ca.pem.revoked"), "key\n");
}

TEST_F(FolderTest, AMemberCanSignAfterAFailureAtAnyFile) {
  uint64_t edition = 0;
  for (const std::string name : {"ca.chain.pem", "ca.pem", "ca.key", "peer-ca.pem", "peer-ca.key",
                                 "member.pem", "root.pem", "state"}) {
    SCOPED_TRACE(name);
    next_ = Successors(folder_);
    const std::string obstacle = folder_.PathOf(name + ".new");
    ASSERT_TRUE(files_.CreateDirectories(obstacle).ok());
    EXPECT_FALSE(Follow(++edition, Phase::kSettled).ok());
    ASSERT_TRUE(env::RemoveTree(files_, obstacle).ok());
    EXPECT_TRUE(Renews());
    EXPECT_TRUE(Follow(edition, Phase::kSettled).ok() && SignsWithNext());
    EXPECT_EQ(Text("peer-ca.pem"), next_.next.peer_ca);
  }
  EXPECT_EQ(KeysIn(Text("ca.chain.pem")).size(), 4U);
}

TEST_F(FolderTest, AMemberThatMissedAReplacementJoinsTheNextAtOnce) {
  const Folder other(files_, "/other");
  ASSERT_TRUE(other.MakeAuthorities().ok());
  next_ = Successors(other);
  EXPECT_TRUE(Follow(9, Phase::kTrustBoth).ok() && SignsWithNext() && Renews());
}

TEST_F(FolderTest, AnotherKeyOpensNothingButStillLearnsWhatIsRevoked) {
  ASSERT_TRUE(folder_.Write("peer.key", tls::MakeKey()).ok());
  EXPECT_EQ(Follow(1, Phase::kTrustBoth, {"key"}).code(), StatusCode::kPermissionDenied);
  EXPECT_EQ(Text("ca.pem"), old_);
  EXPECT_EQ(Text("ca.pem.revoked"), "key\n");
  EXPECT_EQ(folder_.State().edition, 0U);
}

TEST_F(FolderTest, AMemberGetsItsKeysBackWithItsDataButNotWithANewId) {
  const trust::MemberKeys first = folder_.TakeUp(kSelf, own_)->keys;
  ASSERT_TRUE(folder_.ReplaceUsedKeys().ok() && folder_.RestoreKeysOf(kSelf).ok());
  EXPECT_EQ(folder_.TakeUp(kSelf, own_)->keys, first);
  const NodeId next(kSelf.value + 1);
  ASSERT_TRUE(folder_.ReplaceUsedKeys().ok() && folder_.RestoreKeysOf(next).ok());
  const trust::MemberKeys second = folder_.TakeUp(next, own_)->keys;
  EXPECT_NE(second.peer, first.peer);
  ASSERT_TRUE(folder_.RestoreKeysOf(next).ok());
  EXPECT_EQ(folder_.TakeUp(next, own_)->keys, second);
}

TEST_F(FolderTest, AMemberWithoutDataGetsNewKeysButRootsOnlyOnceItIsBack) {
  const std::string admitted = Text("peer.key");
  ASSERT_TRUE(folder_.ReplaceUsedKeys().ok());
  EXPECT_EQ(Text("peer.key"), admitted) << "its first start";
  const trust::MemberKeys first = folder_.TakeUp(kSelf, own_)->keys;
  for (int start = 0; start < 2; ++start) ASSERT_TRUE(folder_.ReplaceUsedKeys().ok());
  EXPECT_EQ(tls::KeyId(Text("root.key")), first.root);
  const Holdings second = *folder_.TakeUp(kSelf, own_);
  EXPECT_EQ(second.state.formerly, first.peer);
  EXPECT_TRUE(second.keys.peer != first.peer && second.keys.member != first.member &&
              second.keys.root != first.root);
  EXPECT_EQ(folder_.TakeUp(kSelf, own_)->keys, second.keys);
  ASSERT_TRUE(folder_.ReplaceUsedKeys().ok());
  EXPECT_EQ(folder_.State().formerly, second.keys.peer);
}

}  // namespace
}  // namespace cairn::pki::folder_test
