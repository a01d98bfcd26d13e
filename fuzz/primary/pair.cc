// The target for `cairn pair`. Every parser gets the same input: those of batches, checkpoints,
// messages between copies, executables and scripts.
#include "fuzz/target.h"
#include "src/base/check.h"
#include "src/env/posix/replay/replayable.h"
#include "src/services/primary/pair/memory.h"
#include "src/services/primary/pair/messages.h"

namespace cairn::primary::pair_target {

std::string Encoded(const Batch& batch) {
  if (const Piece* piece = std::get_if<Piece>(&batch)) return EncodePiece(*piece);
  std::string bytes;
  for (const Record& record : std::get<std::vector<Record>>(batch)) AppendRecord(record, &bytes);
  return bytes;
}

void Read(std::string_view input) {
  if (const std::optional<Batch> batch = DecodeBatch(input)) {
    const std::string bytes = Encoded(*batch);
    CHECK(DecodeBatch(bytes) == batch);
  }
  Memory memory, again;
  if (const std::optional<Checkpoint> checkpoint = memory.Load(input)) {
    const std::string bytes = memory.Save(*checkpoint);
    CHECK(again.Save(again.Load(bytes).value()) == bytes);
    again.AdvanceTo(INT64_MAX);
    again.ForgetOldKeys(env::Time(), {.max_remembered_bytes = 0});
  }
  if (const std::optional<Passed> passed = codec::Parse<Passed>(input))
    CHECK(codec::Parse<Passed>(codec::Encode(*passed)));
  if (const std::optional<Reply> reply = codec::Parse<Reply>(input))
    CHECK(codec::Parse<Reply>(codec::Encode(*reply)));
  if (!ObjectionTo(input, "SAVE")) CHECK(input != "SAVE" && input.find('\n') == input.npos);
  CHECK(env::posix::ObstacleIn(input).empty() || env::posix::InterpreterOf(input).empty());
}

std::vector<std::string> Seeds() {
  const Record record{.time = 5, .key = "key", .input = "bid 1", .answer_hash = 7};
  Memory memory;
  memory.Note(record, "ok");
  return {Encoded(std::vector{record, record}),
          EncodePiece({1, true, "piece"}),
          memory.Save({.state = "{}"}),
          codec::Encode(Passed{"auction", 9, "key", "bid 1"}),
          codec::Encode(Reply{Outcome::kAnswered, "ok"}),
          "#!/usr/bin/env -S python3 -u\n",
          "\177ELF\2" + std::string(200, '\0')};
}

const bool kAdded = fuzz::AddTarget("pair", {Read, Seeds});

}  // namespace cairn::primary::pair_target
