#include "src/objects/chain/filler.h"

#include <utility>

#include "src/objects/block_ranges.h"
#include "src/objects/disk/blocks.h"

namespace cairn::objects {
namespace {

constexpr size_t kMaxFillings = 64;
// Each block of a pushed step may come by itself.
constexpr size_t kMaxOpenFills = 2 * kLargeStepBlocks;
// Two callers that took a copy from each other at once would never finish it.
constexpr env::Duration kFillingYieldsAfter = env::seconds(10);
constexpr env::Duration kFillingAbandonedAfter = env::seconds(60);

Status FillingEnded() { return {StatusCode::kAborted, "the disk has given the refill up"}; }
Status FillerIsBusy() { return {StatusCode::kUnavailable, "the disk is busy with a refill"}; }

}  // namespace

std::optional<FillCall> ParseFillCall(FrameType type, std::string_view fields, SharedBytes blocks) {
  FillCall call;
  if (!DecodeFields(fields, &call)) return std::nullopt;
  uint32_t end = 0;
  for (const BlockRange range : call.blocks) {
    if (range.begin < std::exchange(end, range.end) || range.begin > range.end) return std::nullopt;
  }
  const uint32_t count = CountBlocks(call.blocks);
  const bool fits = type == FrameType::kFill
                        ? blocks.empty() && call.data.size() == size_t{count} * kBlockDataBytes
                        : call.data.empty() && blocks.size() == BytesOf(count);
  if (!fits || count > kMaxFillBlocks || end > kExtentBlocks) return std::nullopt;
  call.stored = std::move(blocks);
  return call;
}

Result<Filler::Filling*> Filler::FindOrBegin(const FillCall& call, bool urgent) {
  const auto found = fillings_.find(call.copy);
  if (found != fillings_.end() && found->second.id == call.filling) return &found->second;
  if (call.number != 0 || call.step > FillCall::Step::kAppendLast) return FillingEnded();
  if (found != fillings_.end()) {
    if (found->second.failure.ok() && executor_.Now() - found->second.heard < kFillingYieldsAfter)
      return Status(StatusCode::kAborted, "another refill is busy with the extent");
    End(call.copy, FillingEnded());
    return FillerIsBusy();  // its writer ends only in a later turn
  }
  if (fillings_.size() >= kMaxFillings) return FillerIsBusy();
  Filling& filling = fillings_.try_emplace(call.copy, executor_).first->second;
  filling.id = call.filling;
  filling.writer = disk_.Receive(
      call.copy, urgent,
      [this, copy = call.copy](const Result<uint32_t>& end) { OnWritten(copy, end); });
  return &filling;
}

void Filler::Fill(const FillCall& call, Answer done, bool urgent) {
  const Result<Filling*> found = FindOrBegin(call, urgent);
  if (!found.ok()) return done(found.status());
  Filling& filling = **found;
  if (const Status failure = filling.failure; !failure.ok()) {
    End(call.copy, failure);
    return done(failure);
  }
  if (filling.publishing || filling.waiting.size() >= kMaxOpenFills) return done(FillerIsBusy());
  filling.heard = executor_.Now();
  filling.abandoned.After(kFillingAbandonedAfter,
                          [this, copy = call.copy] { End(copy, FillingEnded()); });
  const bool appends = call.step <= FillCall::Step::kAppendLast;
  const bool discards = call.step == FillCall::Step::kDiscard;
  // After a restart, a repeated first append may have begun this filling anew.
  if (discards || (appends ? call.number > filling.appends : !filling.complete)) {
    End(call.copy, FillingEnded());
    return discards ? done(std::vector<BlockRange>()) : done(FillingEnded());
  }
  if (!appends) {
    filling.publishing = true;
    filling.waiting.push_back({CopyWriter::kPublished, false, std::move(done)});
    return filling.writer->Publish();
  }
  if (call.number == filling.appends) Append(call, filling);
  filling.waiting.push_back({filling.blocks.empty() ? 0 : filling.blocks.back().end,
                             call.step == FillCall::Step::kAppendLast, std::move(done)});
  Confirm(filling);
}

void Filler::Append(const FillCall& call, Filling& filling) {
  ++filling.appends;
  filling.complete = call.step == FillCall::Step::kAppendLast;
  size_t before = 0;  // blocks of this call
  for (const BlockRange range : call.blocks) {
    const uint32_t count = range.end - range.begin;
    if (count == 0) continue;
    if (call.data.empty()) {
      filling.writer->Append(range.begin, call.stored.Slice(before * kBlockBytes, BytesOf(count)));
    } else {
      const std::string_view data = call.data;
      BlockBuffer buffer = AllocateBlocks(count);
      FillBlocks(buffer.memory, 0,
                 data.substr(before * kBlockDataBytes, size_t{count} * kBlockDataBytes));
      StampBlocks(call.copy.extent, range.begin, buffer.memory);
      filling.writer->Append(range.begin, std::move(buffer.bytes));
    }
    AppendRange(range, &filling.blocks);
    before += count;
  }
}

void Filler::OnWritten(CopyId copy, const Result<uint32_t>& end) {
  Filling& filling = fillings_.at(copy);
  if (!end.ok() && filling.waiting.empty()) {
    filling.failure = end.status();
    return;
  }
  if (!end.ok() || *end == CopyWriter::kPublished) return End(copy, end.status());
  filling.written = *end;
  Confirm(filling);
}

void Filler::Confirm(Filling& filling) {
  for (; !filling.waiting.empty() && filling.waiting.front().end <= filling.written;
       filling.waiting.pop_front()) {
    Waiting& first = filling.waiting.front();
    first.done(first.last ? filling.blocks : std::vector<BlockRange>());
  }
}

void Filler::End(CopyId copy, const Status& outcome) {
  std::deque<Waiting> all = std::move(fillings_.extract(copy).mapped().waiting);
  for (Waiting& waiting : all)
    outcome.ok() ? waiting.done(std::vector<BlockRange>()) : waiting.done(outcome);
}

}  // namespace cairn::objects
