#include "src/base/fixed_words.h"

#include <gtest/gtest.h>

namespace cairn::fixed_words_test {
namespace {

TEST(FixedWords, TheTextsOfRelease050KeepTheirMeaning) {
  const std::pair<const char*, Reason> sent[] = {
      {"etcdserver: the members cannot change now: another change is under way",
       Reason::kConfChangeRefused},
      {"refused: the member runs, but has no data", Reason::kPeerHasNoData},
      {"the two members hold data of different clusters (identities 1 and 2)",
       Reason::kDifferentClusters},
      {"the command's revision is no longer valid", Reason::kStaleRevision},
      {"a transaction over shards holds a key of the command", Reason::kKeyHeld},
      {"the transaction over shards must begin again", Reason::kMustYield},
      {"the keys are moving to another shard", Reason::kKeysMoving},
      {"this part of the store has been removed", Reason::kShardGone},
      {"bytes of an object are lost; see `cairn status`", Reason::kBytesLost},
      {"the store \"a\" is not a volume; see `cairn volume ls`", Reason::kNotAVolume},
      {"this member has no data yet, and asks the others", Reason::kNone}};
  for (const auto& [text, reason] : sent) EXPECT_EQ(ReasonIn(text), reason) << text;
}

TEST(FixedWords, AQuotedRefusalOfAShardIsNoRefusal) {
  EXPECT_EQ(ReasonIn("gave up: " + FixedWords(Reason::kKeysMoving)), Reason::kNone);
}

TEST(FixedWords, OnlyAMissingReasonChanges) {
  const auto unknown = [](Reason reason) {
    return Status::OutcomeUnknown({StatusCode::kUnavailable, reason, FixedWords(Reason::kKeyHeld)});
  };
  EXPECT_EQ(WithReason(unknown(Reason::kNone)), unknown(Reason::kKeyHeld));
  EXPECT_EQ(WithReason(unknown(Reason::kOther)), unknown(Reason::kKeyHeld));
  EXPECT_EQ(WithReason(unknown(Reason::kTimedOut)), unknown(Reason::kTimedOut));
  const Status other(StatusCode::kAborted, Reason::kOther, "no room");
  EXPECT_EQ(WithReason(other), other);
  EXPECT_EQ(WithReason(OkStatus()), OkStatus());
}

}  // namespace
}  // namespace cairn::fixed_words_test
