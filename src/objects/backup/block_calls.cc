#include "src/objects/backup/block_calls.h"

#include <map>
#include <optional>
#include <utility>

#include "src/base/invalid.h"
#include "src/cluster/membership/majority_clock.h"
#include "src/objects/backup/steps.h"
#include "src/objects/block_ranges.h"
#include "src/objects/catalog/reads.h"
#include "src/objects/chain/filler.h"

namespace cairn::objects {
namespace {

constexpr size_t kMaxBlockCalls = 32;  // each has up to 3 MiB
// Beyond 64, the ledger merges holds, and their backups could no longer renew them.
constexpr int kMaxSeparateHolds = 62;
constexpr size_t kListedExtents = 256;
constexpr uint64_t kListedReferences = 32768;

Status MalformedBlockCall() { return Invalid("the request is malformed"); }

std::optional<pb::BackupHold> FindHold(const pb::LedgerState& state, uint64_t id) {
  for (const pb::BackupHold& hold : state.holds()) {
    if (hold.id() == id) return hold;
  }
  return std::nullopt;
}

// Its backup was probably killed, and otherwise fails at its next renewal. The holds of
// `cairn backup FILE` have small ids. They must stay, because nobody would notice their end.
uint64_t StalestHold(const pb::LedgerState& state) {
  const pb::BackupHold* stalest = nullptr;
  for (const pb::BackupHold& hold : state.holds()) {
    if (hold.id() > UINT32_MAX && (stalest == nullptr || hold.until_ms() < stalest->until_ms()))
      stalest = &hold;
  }
  return stalest != nullptr ? stalest->id() : 0;
}

env::Routine<Status> HoldBlocks(ManagerContext& context, const blockspb::HoldRequest& request) {
  if (request.seconds() == 0) co_return co_await SetHold(context, request.id(), 0);
  const Status fresh = co_await LookAfresh(context);
  if (!fresh.ok()) co_return fresh;
  const Status ended(StatusCode::kFailedPrecondition,
                     "the backup's hold has run out, or `cairn objects release` has ended it");
  const std::optional<pb::BackupHold> before = FindHold(context.state(), request.id());
  if (request.renews() && (!before || before->until_ms() <= context.parts.clock.NowMs()))
    co_return ended;
  if (!before && context.state().holds_size() >= kMaxSeparateHolds) {
    const Status made_room = co_await SetHold(context, StalestHold(context.state()), 0);
    if (!made_room.ok()) co_return made_room;
  }
  const Status held = co_await SetHold(context, request.id(), request.seconds());
  if (!held.ok()) co_return held;
  // If the hold has ended just now, the command has begun another one.
  const std::optional<pb::BackupHold> after = FindHold(context.state(), request.id());
  if (after && (!request.renews() || after->trash_from() == before->trash_from()))
    co_return OkStatus();
  (void)co_await SetHold(context, request.id(), 0);
  co_return ended;
}

Result<std::string> AnswerHold(mvcc::Store& store, const blockspb::HoldRequest& request) {
  if (request.bucket().empty()) return std::string();
  catalogpb::Read read;
  read.mutable_caller()->set_is_operator(true);
  read.set_bucket(request.bucket());
  read.set_key(request.key());
  read.mutable_get()->set_head(true);
  const Result<catalogpb::ReadReply> found = ReadAtOnce(store, read);
  if (!found.ok()) return found.status();
  blockspb::HoldReply reply;
  reply.set_has_object(found->outcome() == catalogpb::OK);
  return reply.SerializeAsString();
}

// The collector has counted its live blocks since it last lost a reference.
bool IsFullyLive(const pb::ExtentRecord& extent) {
  return extent.session() == 0 && !extent.waiting() && extent.blocks() > 0 &&
         extent.live_blocks() == extent.blocks();
}

env::Routine<Result<std::string>> ListBlocks(ManagerContext& context,
                                             const blockspb::ListRequest& request,
                                             const Status& reclaimed) {
  Status status = co_await LookAfresh(context);
  if (status.ok() && request.lacking() && request.from() <= 1)
    status = co_await SettleLacking(context, reclaimed);
  if (!status.ok()) co_return status;
  blockspb::ListReply reply;
  reply.set_last_extent(context.state().last_id());
  reply.set_named_bytes(context.state().named_bytes());
  const auto key = [&](uint64_t number) {
    return request.lacking() ? LedgerKey::Weak(0, number) : LedgerKey::Extent(number);
  };
  background::Pages page = context.Keys(key(request.from()), key(UINT64_MAX), kListedExtents);
  co_await page.Next();
  if (!page.status().ok()) co_return page.status();
  if (page.size() == kListedExtents) reply.set_next(LedgerKey::LastNumber(page.back().key) + 1);
  uint64_t references = 0;
  pb::ExtentRecord extent;
  for (const auto& record : page) {
    const uint64_t number = LedgerKey::LastNumber(record.key);
    if (references >= kListedReferences) {
      reply.set_next(number);
      break;
    }
    const Result<bool> found = ReadRecord(context.parts.store, LedgerKey::Extent(number), &extent);
    if (!found.ok()) co_return found.status();
    if (!*found) continue;
    Result<std::vector<BlockRange>> live = std::vector(1, BlockRange{0, extent.blocks()});
    if (!IsFullyLive(extent)) {
      references += extent.references();
      live = co_await context.ReadLiveBlocks(number);
    }
    if (!live.ok()) co_return live.status();
    if (!live->empty()) SetBlocks({number, extent.random()}, *live, reply.add_extents());
  }
  co_return reply.SerializeAsString();
}

}  // namespace

Result<std::vector<BlockRange>> RangesOf(const blockspb::Blocks& blocks) {
  const auto& bounds = blocks.bounds();
  const bool rise = bounds.size() % 2 == 0 && std::is_sorted(bounds.begin(), bounds.end());
  std::vector<BlockRange> ranges;
  for (int i = 0; rise && i < bounds.size(); i += 2)
    AppendRange({bounds[i], bounds[i + 1]}, &ranges);
  const bool inside = ranges.empty() || ranges.back().end <= kExtentBlocks;
  if (rise && inside && CountBlocks(ranges) <= kMaxFillBlocks) return ranges;
  return Invalid("a call takes at most 256 blocks of an extent, in order");
}

void SetBlocks(ExtentId extent, const std::vector<BlockRange>& ranges, blockspb::Blocks* to) {
  to->set_extent(extent.number);
  to->set_random(extent.random);
  for (const BlockRange range : ranges) {
    to->add_bounds(range.begin);
    to->add_bounds(range.end);
  }
}

env::Routine<Status> LookAfresh(ManagerContext& context) {
  const Status fresh = co_await context.CatchUp();
  context.Observe();
  co_return fresh.ok() ? fresh : Status(StatusCode::kUnavailable, fresh.message());
}

env::Routine<Status> SetHold(ManagerContext& context, uint64_t id, uint32_t seconds) {
  pb::LedgerCommand command;
  command.mutable_hold()->set_id(id);
  if (seconds > 0)
    command.mutable_hold()->set_until_ms(context.parts.clock.NowMs() + int64_t{seconds} * 1000);
  co_return co_await context.Propose(command);
}

struct BlockCalls::State {
  State(Manager::Parts given, Port& port, std::string name)
      : parts(std::move(given)), node(std::move(name)), fetcher(port, nullptr), caller(port) {}

  // `bytes` are valid until the first wait.
  env::Routine<Result<std::string>> Handle(Kind kind, std::string_view bytes,
                                           const Status& reclaimed) {
    ManagerContext context(parts, {});
    blockspb::ListRequest list;
    if (kind == Kind::kList && ParseRecord(bytes, &list))
      co_return co_await ListBlocks(context, list, reclaimed);
    blockspb::Blocks blocks;
    if (kind == Kind::kRead && ParseRecord(bytes, &blocks))
      co_return co_await ReadBlocks(context, fetcher, node, blocks);
    Status status = MalformedBlockCall();
    blockspb::HoldRequest hold;
    if (kind == Kind::kHold && ParseRecord(bytes, &hold)) {
      status = co_await HoldBlocks(context, hold);
      if (status.ok()) co_return AnswerHold(parts.store, hold);
    }
    blockspb::RefillRequest refill;
    if (kind == Kind::kRefill && ParseRecord(bytes, &refill))
      status = co_await RefillExtent(context, caller, refill);
    if (!status.ok()) co_return status;
    co_return std::string();
  }

  env::Routine<> Run(uint64_t call, Kind kind, std::string_view bytes, Status reclaimed) {
    Result<std::string> reply = co_await Handle(kind, bytes, reclaimed);
    answers.extract(call).mapped()(std::move(reply));
  }

  const Manager::Parts parts;
  const std::string node;
  Fetcher fetcher;  // that of repairs: it reports no damage, and yields to clients
  Caller caller;
  uint64_t last_call = 0;
  std::map<uint64_t, Answer> answers;
  env::RoutineSet<uint64_t> calls;
};

BlockCalls::BlockCalls(Manager::Parts parts, Port& port, std::string node)
    : state_(std::make_unique<State>(std::move(parts), port, std::move(node))) {}

BlockCalls::~BlockCalls() {
  for (auto& [call, answer] : state_->answers) {
    // The process may be ending, and its port may be gone.
    state_->parts.executor.Post([refuse = std::move(answer)] {
      refuse(Status(StatusCode::kUnavailable, "its replica of the store `files` has closed"));
    });
  }
}

void BlockCalls::Serve(Kind kind, std::string_view request, const Status& reclaimed,
                       Answer answer) {
  if (state_->calls.size() >= kMaxBlockCalls)
    return answer(Status(StatusCode::kUnavailable, "too many backups and restores run"));
  const uint64_t call = ++state_->last_call;
  state_->answers[call] = std::move(answer);
  state_->calls.Start(call, state_->Run(call, kind, request, reclaimed));
}

}  // namespace cairn::objects
