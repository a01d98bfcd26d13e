#include "src/base/fixed_words.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace cairn {
namespace {

struct WordsOfReason {
  Reason reason;
  std::string_view words;
  // They count only as the whole text. An error that merely quotes a refusal may have had an effect.
  bool alone = false;
};

constexpr WordsOfReason kFixedWords[] = {
    {Reason::kConfChangeRefused, "the members cannot change now"},
    {Reason::kPeerHasNoData, "the member runs, but has no data"},
    {Reason::kDifferentClusters, "the two members hold data of different clusters"},
    {Reason::kStaleRevision, "the command's revision is no longer valid", true},
    {Reason::kKeyHeld, "a transaction over shards holds a key of the command", true},
    {Reason::kMustYield, "the transaction over shards must begin again", true},
    {Reason::kKeysMoving, "the keys are moving to another shard", true},
    {Reason::kShardGone, "this part of the store has been removed", true},
    {Reason::kBytesLost, "bytes of an object are lost; see `cairn status`", true},
    {Reason::kNotAVolume, "is not a volume; see `cairn volume ls`"},
};

}  // namespace

std::string FixedWords(Reason reason) {
  const auto* const row = std::ranges::find(kFixedWords, reason, &WordsOfReason::reason);
  CHECK(row != std::end(kFixedWords), "this reason has no fixed words");
  return std::string(row->words);
}

Reason ReasonIn(std::string_view text) {
  for (const WordsOfReason& row : kFixedWords) {
    if (row.alone ? text == row.words : text.find(row.words) != text.npos) return row.reason;
  }
  return Reason::kNone;
}

Status WithReason(Status received) {
  const bool has_one = received.reason() != Reason::kNone && received.reason() != Reason::kOther;
  const Reason reason = has_one ? Reason::kNone : ReasonIn(received.message());
  if (reason == Reason::kNone) return received;
  Status decoded(received.code(), reason, received.message());
  return received.outcome_unknown() ? Status::OutcomeUnknown(std::move(decoded)) : decoded;
}

}  // namespace cairn
