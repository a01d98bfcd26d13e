// The target shard_commands: the commands of a root and its shards, and the parts of a transaction.
#include "src/services/sharding/state/commands.h"

#include "fuzz/target.h"
#include "src/base/check.h"
#include "src/services/sharding/state/conversion.h"
#include "src/services/sharding/state/feed.h"
#include "src/services/sharding/state/footprint.h"
#include "src/services/sharding/state/import.h"
#include "src/services/sharding/state/parts.h"

namespace cairn::sharding::commands_target {

const ShardList kList{1, {{GroupId(3), {"", "m"}}, {GroupId(4), {"m", ""}}}};

template <class Decode>
void RoundTrip(std::string_view input, Decode decode) {
  const auto message = decode(input);
  if (!message) return;
  const std::string bytes = codec::Encode(*message);
  CHECK(codec::Encode(decode(bytes).value()) == bytes);
}

// Each shard must accept its part.
void Divide(const etcd::TxnRequest& txn) {
  const std::vector<Shard> shards = ShardsOf(kList, txn, {});
  for (const Shard& shard : shards) {
    const std::string prepare = PrepareCommand({}, {}, txn, shard.bounds);
    Footprint part;
    CHECK(ReadFootprint(prepare, &part));
    for (const auto* ranges : {&part.compares, &part.writes, &part.reads}) {
      for (const mvcc::KeyRange& range : *ranges) CHECK(shard.bounds.HasAll(range));
    }
  }
}

void ReadInput(std::string_view input) {
  if (const auto vote = DecodeVote(input))
    CHECK(Encode(DecodeVote(Encode(*vote)).value()) == Encode(*vote));
  RoundTrip(input, codec::Parse<ShardList>);
  RoundTrip(input, codec::Parse<Opening>);
  RoundTrip(input, codec::Parse<Adoption>);
  RoundTrip(input, codec::Parse<Imported>);
  if (const auto commit = DecodeCommit(input))
    CHECK(DecodeCommit(CommitCommand(*commit).substr(1)));
  if (const auto piece = codec::Parse<Import>(input)) {
    for (WireReader reader(piece->versions); !reader.rest().empty();) ReadVersion(reader);
  }
  codec::Parse<Item>(input);
  if (const auto stamped = DecodeStamped(input)) {
    Footprint footprint;
    std::vector<int64_t> leases;
    ReadFootprint(stamped->command, &footprint);
    LeasesOf(stamped->command, &leases);
  }
  if (etcd::TxnRequest txn; Parse(input, 128, &txn) == etcd::ParseOutcome::kOk) Divide(txn);
}

std::vector<std::string> Seeds() {
  const std::string erase = AsTxn("\x0a\x01k\x12\x01z");
  etcd::TxnRequest txn;
  CHECK(Parse(erase, 128, &txn) == etcd::ParseOutcome::kOk);
  txn.compare.push_back({.key = "a", .range_end = "n", .value = {}});
  txn.failure.emplace_back(etcd::PutRequest{"b", "value", 7});
  std::string stamped;
  EncodeStamped({Term(2), 90, 80, LogIndex(5), {7}},
                PrepareCommand({1, 2, 3}, {"user", 1, "a", 9, "0123456789abcdef"}, txn, {}),
                &stamped);
  return {
      ClipTxn(txn, {}), stamped.substr(1), codec::Encode(kList),
      Encode(Vote{90, {Vote::Result::kHolds}, {{1, Reason::kKeyNotFound}}, {{7}, false, {}}, {}}),
      codec::Encode(Opening{kList.shards, 5, "users", {"alarm"}})};
}

const bool kAdded = fuzz::AddTarget("shard_commands", {ReadInput, Seeds});

}  // namespace cairn::sharding::commands_target
