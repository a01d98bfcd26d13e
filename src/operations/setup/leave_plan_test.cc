#include "src/operations/setup/leave_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/base/log.h"

namespace cairn::setup {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;
using testing::StartsWith;
using First = LeavePlan::First;

class LeavePlanTest : public testing::Test {
 protected:
  Part& Have(pki::Role role, std::vector<std::string> disks) {
    return found_.parts.emplace_back(
        Part{.layout = Layout("", role), .finished = true, .disks = std::move(disks)});
  }

  // It is the first of `count`.
  Part& HaveMember(size_t count, std::vector<std::string> disks = {"/var/lib/cairn/objects"}) {
    datadir::Identity& identity = found_.identity.emplace();
    identity.self = NodeId(1);
    identity.noted_alone = count == 1;
    found_.known_members = count;
    for (size_t id = 1; id <= count; ++id) {
      cairnpb::Member& member = *report_.add_members();
      member.set_id(log::Hex(id));
      member.set_name("m" + std::to_string(id));
      member.add_peer_urls("https://" + member.name() + ":2380");
      member.set_state(cairnpb::Member::OK);
    }
    return Have(pki::Role::kMember, std::move(disks));
  }

  LeavePlan Planned(bool force = false) const { return PlanLeave(found_, force); }

  static std::vector<std::string> Paths(const LeavePlan& plan) {
    std::vector<std::string> paths;
    for (const Removal& removal : plan.removals) {
      for (const Erasure& erasure : removal.erasures) paths.push_back(erasure.path);
    }
    return paths;
  }

  // Its name, or the refusal.
  std::string Removed() const {
    const Result<const cairnpb::Member*> self = MemberToRemove(found_, report_);
    if (!self.ok()) return self.status().message();
    return *self != nullptr ? (*self)->name() : "none";
  }

  Inventory found_;
  cairnpb::Report report_;
};

TEST_F(LeavePlanTest, TheQuestionNamesADiskBesideTheHome) {
  Have(pki::Role::kWorker, {}).has_defaults_file = true;
  HaveMember(3, {"/var/lib/cairn-disk1", "/var/lib/cairn/objects"}).wal_dir = "/fast/log";
  const LeavePlan plan = Planned();
  EXPECT_EQ(QuestionOf(plan),
            "Take out this machine's worker and member, and delete the settings, keys and data in "
            "/var/lib/cairn-worker, /var/lib/cairn, /fast/log, /var/lib/cairn-disk1, /etc/cairn, "
            "/etc/default/cairn-worker and /etc/cairn.yml?");
  for (const Removal& removal : plan.removals) {
    for (const Erasure& each : removal.erasures)
      EXPECT_TRUE(IsBelow(each.path, each.place)) << each.path;
  }
  EXPECT_THAT(Paths(plan), Contains("/var/lib/cairn-disk1/extents"));
  for (const char* stays : {"/var/lib/cairn-disk1", "/etc/cairn", "/etc/cairn/master.key"})
    EXPECT_THAT(Paths(plan), Not(Contains(stays)));
}

TEST_F(LeavePlanTest, TheQuestionNamesWhereALinkLeads) {
  HaveMember(3);
  found_.real_paths["/var/lib/cairn/objects"] = "/mnt/large";
  EXPECT_THAT(QuestionOf(Planned()), HasSubstr("in /var/lib/cairn, /mnt/large, /etc/cairn and"));
}

TEST_F(LeavePlanTest, AKeptDiskKeepsItsFilesAndItsLink) {
  HaveMember(3, {"/mnt/a", "/var/lib/cairn/objects"});
  const std::vector<std::string> kept = DisksInDoubt(found_, Planned(), {"/mnt/a"});
  EXPECT_THAT(kept, ElementsAre("/var/lib/cairn/objects"));
  const std::vector<std::string> paths = Paths(WithoutDisks(Planned(), kept));
  EXPECT_THAT(paths, Contains("/mnt/a/extents"));
  EXPECT_THAT(paths, Not(Contains(StartsWith("/var/lib/cairn/objects"))));
}

TEST_F(LeavePlanTest, AnInterruptedCommandStillFindsThePartAndSkipsTheCluster) {
  HaveMember(3);
  EXPECT_EQ(Planned().first, First::kTakeOut);
  const std::vector<std::string> paths = Paths(Planned());
  EXPECT_THAT(std::vector(paths.end() - 2, paths.end()),
              ElementsAre("/var/lib/cairn/pki", "/etc/cairn.yml"));
  found_.is_out = true;
  EXPECT_EQ(Planned().first, First::kNothing);
  EXPECT_EQ(Planned(/*force=*/true).first, First::kNothing);
  found_.parts.clear();
  EXPECT_EQ(QuestionOf(Planned()), "Finish leaving?");
}

TEST_F(LeavePlanTest, TheLastMemberEndsTheClusterButVouchesOnlyForItsOwnDisks) {
  Have(pki::Role::kDataNode, {"/mnt/node"});
  Part& member = HaveMember(1);
  EXPECT_EQ(Planned().first, First::kCheckUnused);
  EXPECT_THAT(QuestionOf(Planned()), StartsWith("This is the cluster's only member"));
  EXPECT_THAT(DisksInDoubt(found_, Planned(), {}), ElementsAre("/mnt/node"));
  member.finished = false;
  EXPECT_THAT(DisksInDoubt(found_, Planned(), {}), Contains("/var/lib/cairn/objects"));
  EXPECT_THAT(DisksInDoubt(found_, Planned(/*force=*/true), {}), IsEmpty());
  found_.known_members = 2;  // its identity has not noted the new one yet
  EXPECT_EQ(Planned().first, First::kTakeOut);
}

TEST_F(LeavePlanTest, ThePlanIsOutdatedOnceAnInitHasFinished) {
  Part& member = HaveMember(1);
  member.finished = false;
  const LeavePlan asked = Planned();
  EXPECT_TRUE(Planned() == asked);
  member.finished = true;
  EXPECT_FALSE(Planned() == asked);
}

TEST_F(LeavePlanTest, CairnsOwnStoresAreNoContents) {
  HaveMember(1);
  report_.add_stores()->set_kind("files");
  cairnpb::Store& tree = *report_.add_stores();
  tree.set_kind("zookeeper");
  tree.set_keys(6);
  EXPECT_THAT(ContentsOf(report_, /*has_buckets=*/false), IsEmpty());
  tree.set_keys(7);
  report_.add_stores()->set_name("shop");
  EXPECT_THAT(ContentsOf(report_, /*has_buckets=*/true),
              ElementsAre("nodes of ZooKeeper", "the store shop", "buckets"));
}

TEST_F(LeavePlanTest, OnlyAMemberWithoutDataIsKnownByItsAddress) {
  HaveMember(3).peer_url = "https://m1:2380";
  EXPECT_EQ(Removed(), "m1");
  report_.mutable_members(0)->set_id("of its replacement");
  EXPECT_EQ(Removed(), "none");
  found_.identity.reset();
  EXPECT_EQ(Removed(), "m1");
}

TEST_F(LeavePlanTest, TheOthersMustKeepAMajority) {
  HaveMember(3);
  report_.mutable_members(2)->set_state(cairnpb::Member::DOWN);
  EXPECT_THAT(Removed(), HasSubstr("no majority; first start or remove m3"));
  report_.mutable_members()->RemoveLast();
  EXPECT_EQ(Removed(), "m1");
  cairnpb::Store& files = *report_.add_stores();
  files.set_kind("files");
  files.add_copies()->set_member("m1");
  EXPECT_THAT(Removed(), HasSubstr("needs both of the two members"));
}

TEST_F(LeavePlanTest, BytesMoveOnlyFromARunningProcessAndKeepTheirCopies) {
  const Part& node = Have(pki::Role::kDataNode, {"/mnt/a"});
  std::vector<cairnpb::Objects::Disk> disks(1);
  const auto plan = [&](bool runs) { return PlanDrain(node, disks, runs, /*fewer_copies=*/false); };
  ASSERT_TRUE(plan(false).ok());
  EXPECT_FALSE(plan(false)->drains);
  EXPECT_TRUE(plan(true)->drains && plan(true)->allows_fewer_copies);
  disks[0].set_copies(1);
  EXPECT_TRUE(plan(true)->moves_bytes && !plan(true)->allows_fewer_copies);
  EXPECT_THAT(plan(false).status().message(), StartsWith("the data-node does not run"));
  disks[0].set_state(cairnpb::Objects::Disk::DRAINED);
  EXPECT_TRUE(plan(false).ok());
}

}  // namespace
}  // namespace cairn::setup
