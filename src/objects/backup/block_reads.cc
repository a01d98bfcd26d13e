#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <numeric>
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

using BlockRuns = std::map<uint32_t, SharedBytes>;  // by their first block

std::vector<BlockRange> RangesIn(const BlockRuns& runs) {
  std::vector<BlockRange> ranges;
  for (const auto& [first, run] : runs) AppendRange({first, first + BlocksIn(run.size())}, &ranges);
  return ranges;
}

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

// `narrows`: it also finds the good blocks beside bad ones. An error: some copy has not answered.
env::Routine<Status> FetchRuns(Fetcher& fetcher, const Chain& sources,
                               const std::vector<BlockRange>& wanted, bool narrows,
                               BlockRuns* runs) {
  struct Asked {
    BlockRange blocks;
    env::Future<Result<SharedBytes>> bytes;
    std::shared_ptr<Fetcher::Fetch> fetch;
  };
  if (sources.places.empty()) co_return OkStatus();
  const auto chain = std::make_shared<const Chain>(sources);
  std::deque<Asked> asked;
  const auto ask = [&](BlockRange blocks) {
    Asked& one = asked.emplace_back();
    one.blocks = blocks;
    one.fetch = fetcher.Start(chain, blocks, one.bytes.Setter());
  };
  for (const BlockRange range : wanted) {
    for (uint32_t first = range.begin; first < range.end; first += kMaxFrameBlocks)
      ask({first, std::min(range.end, first + kMaxFrameBlocks)});
  }
  Status silence;
  for (; !asked.empty(); asked.pop_front()) {
    const Asked& first = asked.front();
    Result<SharedBytes> bytes = co_await first.bytes;
    const uint32_t middle = std::midpoint(first.blocks.begin, first.blocks.end);
    if (bytes.ok()) {
      runs->emplace(first.blocks.begin, *std::move(bytes));
    } else if (bytes.status().code() != StatusCode::kDataLoss) {
      silence = bytes.status();
    } else if (narrows && middle > first.blocks.begin) {
      ask({first.blocks.begin, middle});
      ask({middle, first.blocks.end});
    }
  }
  co_return silence;
}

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

}  // namespace

// A block with the right checksum is right, however old the records are. Only one that is absent
// needs a fresh look: if it was freed, its references went first.
env::Routine<Result<std::string>> ReadBlocks(ManagerContext& context, Fetcher& fetcher,
                                             const std::string& node,
                                             const blockspb::Blocks& request) {
  Result<std::vector<BlockRange>> missing = RangesOf(request);
  if (!missing.ok()) co_return missing.status();
  const ExtentId id{request.extent(), request.random()};
  context.Observe();
  Result<pb::ExtentRecord> extent = RecordOf(context, id);
  if (!extent.ok()) co_return extent.status();
  BlockRuns runs;
  for (int attempt = 0; attempt < kBlockReadAttempts; ++attempt) {
    const Chain sources{id, PlacesThatAreUp(*extent, context.nodes(), node)};
    const Status answered = co_await FetchRuns(fetcher, sources, *missing, attempt > 0, &runs);
    *missing = BlocksWithout(*missing, RangesIn(runs));
    if (missing->empty()) co_return EncodeReadReply(id, runs, 0);

    const Status fresh = co_await LookAfresh(context);
    if (!fresh.ok()) co_return fresh;
    const Result<std::vector<BlockRange>> live = co_await context.ReadLiveBlocks(id.number);
    if (!live.ok()) co_return live.status();
    extent = RecordOf(context, id);
    if (!extent.ok()) co_return extent.status();
    *missing = CommonBlocks(*missing, *live);
    if (missing->empty() || IsDead(*extent)) co_return EncodeReadReply(id, runs, 0);
    if (attempt == 0 || sources.places != PlacesThatAreUp(*extent, context.nodes(), node)) continue;
    if (!answered.ok() || MayStillAppear(*extent, context.nodes())) break;
    // So the status shows the loss.
    if (GoodCopies(*extent) > 0) (void)co_await Audit(context, id.number, AuditDepth::kAllCopies);
    co_return EncodeReadReply(id, runs, CountBlocks(*missing));
  }
  co_return Status(StatusCode::kUnavailable, "the disks of the extent " +
                                                 std::to_string(id.number) +
                                                 " do not answer; see `cairn disk ls`");
}

}  // namespace cairn::objects
