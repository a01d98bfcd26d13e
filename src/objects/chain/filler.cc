#include "src/objects/chain/filler.h"

#include <utility>

#include "src/objects/block_ranges.h"
#include "src/objects/disk/blocks.h"

namespace cairn::objects {
namespace {

constexpr size_t kMaxFillings = 32;
// Two callers that took a copy from each other at once would never finish it.
constexpr env::Duration kFillingYieldsAfter = env::seconds(3);
constexpr env::Duration kFillingAbandonedAfter = env::seconds(60);

Status FillingEnded() { return {StatusCode::kAborted, "the disk has given the refill up"}; }
Status FillerIsBusy() { return {StatusCode::kUnavailable, "the disk is busy with a refill"}; }

}  // namespace

Result<Filler::Filling*> Filler::FindOrBegin(const FillCall& call) {
  const auto found = fillings_.find(call.copy);
  if (found != fillings_.end() && found->second.id == call.filling) return &found->second;
  if (call.number != 0 || call.step > FillCall::Step::kAppendLast) return FillingEnded();
  if (found != fillings_.end()) {
    if (executor_.Now() - found->second.heard < kFillingYieldsAfter)
      return Status(StatusCode::kAborted, "another refill is busy with the extent");
    End(call.copy, FillingEnded());
    return FillerIsBusy();  // its writer ends only in a later turn
  }
  if (fillings_.size() >= kMaxFillings) return FillerIsBusy();
  Filling& filling = fillings_.try_emplace(call.copy, executor_).first->second;
  filling.id = call.filling;
  filling.writer = disk_.Receive(
      call.copy, [this, copy = call.copy](const Result<uint32_t>& end) { OnWritten(copy, end); });
  return &filling;
}

void Filler::Fill(const FillCall& call, Answer done) {
  const Result<Filling*> found = FindOrBegin(call);
  if (!found.ok()) return done(found.status());
  Filling& filling = **found;
  if (filling.waiting) return done(FillerIsBusy());
  filling.waiting = std::move(done);
  filling.step = call.step;
  filling.heard = executor_.Now();
  filling.abandoned.After(kFillingAbandonedAfter,
                          [this, copy = call.copy] { End(copy, FillingEnded()); });
  if (call.step == FillCall::Step::kDiscard) return End(call.copy, OkStatus());
  if (call.step == FillCall::Step::kPublish) return filling.writer->Publish();
  if (call.number < filling.appends) return Confirm(filling);
  if (call.number > filling.appends++) return End(call.copy, FillingEnded());
  std::string_view data = call.data;
  for (const BlockRange range : call.blocks) {
    if (range.begin == range.end) continue;
    const size_t bytes = size_t{range.end - range.begin} * kBlockDataBytes;
    BlockBuffer buffer = AllocateBlocks(range.end - range.begin);
    FillBlocks(buffer.memory, 0, data.substr(0, bytes));
    StampBlocks(call.copy.extent, range.begin, buffer.memory);
    filling.writer->Append(range.begin, std::move(buffer.bytes));
    AppendRange(range, &filling.blocks);
    data.remove_prefix(bytes);
  }
  if (call.data.empty()) Confirm(filling);
}

void Filler::OnWritten(CopyId copy, const Result<uint32_t>& end) {
  if (!end.ok() || *end == CopyWriter::kPublished) return End(copy, end.status());
  Filling& filling = fillings_.at(copy);
  if (*end == filling.blocks.back().end) Confirm(filling);
}

void Filler::Confirm(Filling& filling) {
  const bool last = filling.step == FillCall::Step::kAppendLast;
  std::exchange(filling.waiting, nullptr)(last ? filling.blocks : std::vector<BlockRange>());
}

void Filler::End(CopyId copy, const Status& outcome) {
  Answer waiting = std::move(fillings_.extract(copy).mapped().waiting);
  if (waiting) outcome.ok() ? waiting(std::vector<BlockRange>()) : waiting(outcome);
}

}  // namespace cairn::objects
