#include <gtest/gtest.h>

#include "src/base/hex.h"
#include "src/services/sharding/order/questions.h"
#include "src/services/sharding/reshard/messages.h"
#include "src/services/sharding/state/commands.h"
#include "src/services/sharding/state/feed.h"
#include "src/services/sharding/state/import.h"
#include "src/services/sharding/state/parts.h"

namespace cairn::sharding::formats_test {

TEST(Formats, TheBytesStayTheSame) {
  const std::vector<Shard> shards = {{GroupId(2), {"", "m"}}, {GroupId(300), {"m", ""}}};
  const LeaseNeeds needs{{-1, 7}, true, LogIndex(9)};
  const std::vector<Position> positions = {{GroupId(2), 3}, {GroupId(4), 300}};
  std::string stamped, versions;
  EncodeStamped({Term(2), 900, 80, LogIndex(5), {7, 8}}, "C", &stamped);
  AppendVersion({{"k", "v", 2, 3, 4, 5}, false, {3, 0}}, &versions);
  AppendVersion({{"d", "", 0, 0, 0, 0}, true, {4, 0}}, &versions);
  EXPECT_EQ(stamped, FromHex("41028407b4060502070843").value());
  EXPECT_EQ(versions, FromHex("03016b040205017604016400").value());
  EXPECT_EQ(ReserveCommand(Term(2), 300), FromHex("4702ac02").value());
  EXPECT_EQ(TrimCommand(positions), FromHex("48020304ac02").value());
  EXPECT_EQ(HorizonCommand(300), FromHex("4aac02").value());
  EXPECT_EQ(CreateCommand(shards), FromHex("4b020200016dac02016d00").value());
  EXPECT_EQ(ReplaceCommand(shards, {}), FromHex("4c020200016dac02016d0000").value());
  EXPECT_EQ(StepCommand(GroupId(300), Replacement::Step::kSwitched), FromHex("4dac0202").value());
  EXPECT_EQ(RetireCommand(GroupId(3)), FromHex("4e03").value());
  EXPECT_EQ(ImportCommand({1, 2, 300, 4, "v"}), FromHex("450102ac020476").value());
  EXPECT_EQ(ImportRequestsCommand("r"), FromHex("4672").value());
  EXPECT_EQ(ReleaseCommand({1, 2, 300}), FromHex("4401000000000000000200000000000000ac02").value());
  EXPECT_EQ(
      CommitCommand({{1, 2, 3}, {true, false}, 300, needs, {GroupId(2), GroupId(3)}}),
      FromHex("490100000000000000020000000000000003020100ac0202ffffffffffffffffff010701090203")
          .value());
  EXPECT_EQ(Encode(Vote{300,
                        {Vote::Result::kFails},
                        {{1, Reason::kKeyNotFound}},
                        needs,
                        etcd::Past{5, 6, {true}}}),
            FromHex("ac02010201013002ffffffffffffffffff010701090501010100").value());
  EXPECT_EQ(codec::Encode(ShardList{7, shards}), FromHex("07020200016dac02016d00").value());
  EXPECT_EQ(codec::Encode(Imported{1, 300, 3}), FromHex("01ac0203").value());
  EXPECT_EQ(codec::Encode(Opening{shards, 5, "u", {"a", "b"}}),
            FromHex("020200016dac02016d0005017501610162").value());
  EXPECT_EQ(codec::Encode(TicketQuestion{GroupId(3), 200, 17, {16, 12, 300}, {7}}),
            FromHex("03c80111100cac020107").value());
  EXPECT_EQ(codec::Encode(Ticket{300, 17, LogIndex(9), {7}, {"a", "b"}}),
            FromHex("ac021109010701610162").value());
  EXPECT_EQ(codec::Encode(NowAnswer{300, 5, 4, "l", {17, 3}}),
            FromHex("ac020504016c021103").value());
  EXPECT_EQ(reshard::Pack(reshard::AskVersions{1, 2, 3, 4, 5, 300, true}),
            FromHex("0102030405ac0201").value());
  EXPECT_EQ(reshard::Pack(reshard::AskVersions::Answer{1, 2, "v"}), FromHex("01020176").value());
  EXPECT_EQ(reshard::Pack(reshard::AskRequests{1, 2, shards}),
            FromHex("0102020200016dac02016d00").value());
  EXPECT_EQ(reshard::Pack(reshard::AskRequests::Answer{1, true, {"a", ""}}),
            FromHex("010102016100").value());
  EXPECT_EQ(reshard::Pack(reshard::AskSample::Answer{1, 2, 3, "d", "w"}),
            FromHex("01020301640177").value());
  EXPECT_EQ(reshard::Pack(reshard::AskToStop{1, "w"}), FromHex("010177").value());
}

}  // namespace cairn::sharding::formats_test
