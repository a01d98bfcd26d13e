#include "src/etcd/state/member_commands.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "proto/etcd/rpc.pb.h"
#include "src/command/command.h"

namespace cairn::etcd::member_commands_test {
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

}  // namespace
}  // namespace cairn::etcd::member_commands_test
