// The target volume_messages: what programs send to members, and what members answer.
#include "src/services/volumes/format/messages.h"

#include <array>

#include "fuzz/target.h"
#include "src/base/check.h"

namespace cairn::volumes::messages_target {

// Joined patches must do what each does in turn.
void CheckPatches(const std::vector<Block>& blocks) {
  std::array<char, kBlockBytes> in_turn{}, at_once{};
  std::string joined;
  for (const Block& block : blocks) {
    if (block.form != Block::Form::kPatch) continue;
    ApplyPatch(block.bytes, in_turn);
    const std::string before = std::move(joined);
    joined = {};
    JoinPatches(before, block.bytes, &joined);
    CHECK(IsPatch(joined));
  }
  ApplyPatch(joined, at_once);
  CHECK(in_turn == at_once);
}

template <class Message>
bool ReadsAndReturns(std::string_view input, Message* message) {
  if (!Decode(input, message)) return false;
  std::string bytes;
  Encode(*message, &bytes);
  Message again;
  CHECK(Decode(bytes, &again) && again == *message);
  return true;
}

void ReadInput(std::string_view input) {
  Request request;
  ReadsAndReturns(input, &request);
  if (Reply reply; ReadsAndReturns(input, &reply)) CheckPatches(reply.blocks);
}

std::vector<std::string> Seeds() {
  using std::string_view_literals::operator""sv;
  const std::string whole(kBlockBytes, 'w');
  const std::vector<Block> blocks = {{0, Block::Form::kPatch, 1, "\1\0\3\0abc\x08\0\2\0de"sv},
                                     {1, Block::Form::kPatch, 2, "\2\0\7\0fghijkl"sv},
                                     {300, Block::Form::kDrop}};
  std::vector<std::string> seeds(6);
  Encode(Request{1, 1, Begin{{2, 3}, Begin::Lock::kYes, 4, 5, true, {6, 7}}}, &seeds[0]);
  Encode(Request{1, 2, Read{{2, 3}, 4, 5}}, &seeds[1]);
  Encode(Request{1, 3, Write{4, {2, 3}, 1, true, 1 << 30, blocks}}, &seeds[2]);
  Encode(Request{1, 4, Abort{4, {2, 3}}}, &seeds[3]);
  Encode(
      Reply{1, Outcome::kGone, "text", {{2, 3}, 4, 5}, 6, true, blocks, true, {{3, 4}, 5}, blocks},
      &seeds[4]);
  Encode(Reply{.blocks = {{7, Block::Form::kWhole, 8, whole}}}, &seeds[5]);
  return seeds;
}

const bool kAdded = fuzz::AddTarget("volume_messages", {ReadInput, Seeds});

}  // namespace cairn::volumes::messages_target
