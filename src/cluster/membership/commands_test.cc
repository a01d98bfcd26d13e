#include "src/cluster/membership/commands.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "proto/etcd/rpc.pb.h"
#include "src/store/command/command.h"

namespace cairn::membership::commands_test {
namespace {

TEST(MemberCommands, WhoIsAddedIsReadFromTheCommandThatAddsIt) {
  etcdserverpb::Member member;
  member.set_id(7);
  member.add_peerurls("http://a:2380");
  std::string command;
  command::Encode(command::Kind::kMemberAdd, member.SerializeAsString(), &command);
  const auto added = AddedBy(command);
  ASSERT_TRUE(added.has_value());
  EXPECT_EQ(added->id, NodeId(7));
  EXPECT_THAT(added->peer_urls, ::testing::ElementsAre("http://a:2380"));

  EXPECT_FALSE(AddedBy(RemoveCommand(NodeId(7))).has_value());
  EXPECT_FALSE(AddedBy("").has_value());
  EXPECT_FALSE(AddedBy(command.substr(0, 4)).has_value()) << "cut off";
}

TEST(MemberCommands, HaveTheBytesOfTheGeneratedMessages) {
  const NodeId id(300);
  etcdserverpb::Member member;
  member.set_id(id.value);
  EXPECT_EQ(RemoveCommand(id), "\x12" + member.SerializeAsString());
  EXPECT_EQ(PromoteCommand(id), "\x13" + member.SerializeAsString());
  etcdserverpb::Member added = member;
  added.add_peerurls("a");
  added.add_peerurls("b");
  added.set_islearner(true);
  EXPECT_EQ(AddCommand(id, {"a", "b"}, true), "\x11" + added.SerializeAsString());
  member.set_name("m");
  EXPECT_EQ(WitnessCommand(id, "m"), "\x40" + member.SerializeAsString());
  member.add_clienturls("c");
  EXPECT_EQ(PublishCommand(id, "m", {"c"}), "\x04" + member.SerializeAsString());
  etcdserverpb::MemberUpdateRequest update;
  update.set_id(id.value);
  update.add_peerurls("a");
  EXPECT_EQ(UpdateCommand(id, {"a"}), "\x10" + update.SerializeAsString());
}

TEST(MemberCommands, TextThatIsNotUtf8IsMalformed) {
  EXPECT_FALSE(AddedBy(AddCommand(NodeId(7), {"http://\xff:2380"}, false)).has_value());
}

}  // namespace
}  // namespace cairn::membership::commands_test
