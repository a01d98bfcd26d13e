#include <memory>
#include <utility>

#include "src/base/wire.h"
#include "src/objects/backup/steps.h"
#include "src/objects/block_ranges.h"
#include "src/objects/ledger/losses.h"
#include "src/objects/manager/audit.h"

namespace cairn::objects {
namespace {

// Copies may move while they are read.
constexpr int kBlockReadAttempts = 4;

// The field `data` is written in place, which saves a copy of all bytes.
std::string EncodeReadReply(ExtentId extent, const BlockRuns& runs, uint32_t lost) {
  constexpr uint32_t kDataTag = blockspb::ReadReply::kDataFieldNumber << 3 | 2;
  const std::vector<BlockRange> found = RangesIn(runs);
  const size_t size = size_t{CountBlocks(found)} * kBlockDataBytes;
  blockspb::ReadReply reply;
  SetBlocks(extent, found, reply.mutable_found());
  reply.set_lost(lost);
  std::string bytes = reply.SerializeAsString() + codec::Encode(kDataTag, size);
  bytes.reserve(bytes.size() + size);
  for (const auto& [first, run] : runs) {
    for (size_t at = 0; at < run.size(); at += kBlockBytes)
      bytes.append(run.view().substr(at, kBlockDataBytes));
  }
  return bytes;
}

// The record is empty if the extent was freed.
Result<pb::ExtentRecord> RecordOf(const ManagerContext& context, ExtentId id) {
  pb::ExtentRecord extent;
  const Result<bool> found = ReadRecord(context.parts.store, LedgerKey::Extent(id.number), &extent);
  if (!found.ok()) return found.status();
  return *found && extent.random() == id.random ? extent : pb::ExtentRecord();
}

// A mover has it while the store's loop waits.
struct BlockRead {
  Chain sources;
  std::vector<BlockRange> missing;
  bool narrows = false;
  bool final = false;  // fetch no more
  uint32_t lost = 0;
  BlockRuns runs = {};
  std::string reply = {};  // once it is final, or nothing is missing
};

env::Routine<Status> AdvanceRead(BlockMover& mover, BlockRead& read) {
  Status answered;
  if (!read.final)
    answered = co_await mover.Fetch(read.sources, read.missing, read.narrows, &read.runs);
  read.missing = BlocksWithout(read.missing, RangesIn(read.runs));
  if (read.final || read.missing.empty())
    read.reply = EncodeReadReply(read.sources.extent, read.runs, read.lost);
  co_return answered;
}

env::Future<Status> AdvanceAside(BlockTools& tools, const std::shared_ptr<BlockRead>& read) {
  return tools.movers.Run(++tools.reads,
                          [read](BlockMover& mover) { return AdvanceRead(mover, *read); });
}

}  // namespace

std::vector<Place> PlacesThatAreUp(const pb::ExtentRecord& extent, const NodeRecords& nodes,
                                   const std::string& own) {
  std::vector<Place> places;
  for (const pb::Copy& copy : ReadableCopies(extent)) {
    const FoundDisk found = FindDisk(nodes, copy.disk());
    if (!found.up()) continue;
    const bool first = found.node->name() == own && copy.state() == pb::Copy::GOOD;
    places.insert(first ? places.begin() : places.end(), PlaceOf(copy, nodes));
  }
  return places;
}

// A block with the right checksum is right, however old the records are. Only one that is absent
// needs a fresh read: if it was freed, its references went first.
env::Routine<Result<std::string>> ReadBlocks(ManagerContext& context, BlockTools& tools,
                                             const blockspb::Blocks& request) {
  const Result<std::vector<BlockRange>> wanted = RangesOf(request);
  if (!wanted.ok()) co_return wanted.status();
  const ExtentId id{request.extent(), request.random()};
  context.Observe();
  Result<pb::ExtentRecord> extent = RecordOf(context, id);
  if (!extent.ok()) co_return extent.status();
  const auto read = std::make_shared<BlockRead>();
  read->sources.extent = id;
  read->missing = *wanted;
  for (int attempt = 0; attempt < kBlockReadAttempts && !read->final; ++attempt) {
    read->sources.places = PlacesThatAreUp(*extent, context.nodes(), tools.node);
    read->narrows = attempt > 0;
    const Status answered = co_await AdvanceAside(tools, read);
    if (!read->reply.empty()) co_return std::move(read->reply);

    const Status fresh = co_await RefreshContext(context);
    if (!fresh.ok()) co_return fresh;
    const Result<std::vector<BlockRange>> live = co_await context.ReadLiveBlocks(id.number);
    if (!live.ok()) co_return live.status();
    extent = RecordOf(context, id);
    if (!extent.ok()) co_return extent.status();
    read->missing = CommonBlocks(read->missing, *live);
    read->final = read->missing.empty() || IsDead(*extent);
    if (read->final || attempt == 0 ||
        read->sources.places != PlacesThatAreUp(*extent, context.nodes(), tools.node))
      continue;
    if (!answered.ok() || MayStillAppear(*extent, context.nodes())) break;
    // So the status shows the loss.
    if (GoodCopies(*extent) > 0) {
      const auto audited = co_await Audit(context, id.number, AuditDepth::kAllCopies);
      background::LogFailure("audit an extent")(audited);
    }
    read->lost = CountBlocks(read->missing);
    read->final = true;
  }
  if (!read->final) {
    co_return Status(StatusCode::kUnavailable, "the disks of the extent " +
                                                   std::to_string(id.number) +
                                                   " do not answer; see `cairn disk ls`");
  }
  const Status encoded = co_await AdvanceAside(tools, read);
  if (!encoded.ok()) co_return encoded;
  co_return std::move(read->reply);
}

}  // namespace cairn::objects
