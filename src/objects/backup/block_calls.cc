#include "src/objects/backup/block_calls.h"

#include <absl/algorithm/container.h>

#include <map>
#include <optional>
#include <utility>

#include "src/base/invalid.h"
#include "src/cluster/membership/majority_clock.h"
#include "src/objects/backup/refill_plan.h"
#include "src/objects/backup/steps.h"
#include "src/objects/block_ranges.h"
#include "src/objects/catalog/reads.h"
#include "src/objects/ledger/ledger.h"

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
  const Status fresh = co_await RefreshContext(context);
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
  const auto released = co_await SetHold(context, request.id(), 0);
  background::LogFailure("end a backup's hold")(released);
  co_return ended;
}

Result<std::string> AnswerHold(mvcc::Store& store, const blockspb::HoldRequest& request,
                               blockspb::HoldReply reply) {
  reply.set_last_extent(ReadLedgerState(store).last_id());
  if (request.bucket().empty()) return reply.SerializeAsString();
  catalogpb::Read read;
  read.mutable_caller()->set_is_operator(true);
  read.set_bucket(request.bucket());
  read.set_key(request.key());
  read.mutable_get()->set_head(true);
  const Result<catalogpb::ReadReply> found = ReadAtOnce(store, read);
  if (!found.ok()) return found.status();
  reply.set_has_object(found->outcome() == catalogpb::OK);
  return reply.SerializeAsString();
}

// The collector has counted its live blocks since it last lost a reference.
bool IsFullyLive(const pb::ExtentRecord& extent) {
  return extent.session() == 0 && !extent.waiting() && extent.blocks() > 0 &&
         extent.live_blocks() == extent.blocks() && extent.removed_bytes() == extent.swept_bytes();
}

void AddNear(uint64_t disk, const NodeRecords& nodes, blockspb::Blocks* to) {
  const FoundDisk found = FindDisk(nodes, disk);
  if (found.up() && !absl::c_linear_search(to->near(), found.node->name()))
    to->add_near(found.node->name());
}

void DescribeLacking(const pb::ExtentRecord& extent, const std::vector<BlockRange>& live,
                     const RefillPlanner& planner, const NodeRecords& nodes,
                     const BlockTools& tools, blockspb::Blocks* to) {
  if (const Result<RefillPlan> plan = planner.Plan(extent, live); plan.ok()) {
    for (const uint64_t disk : plan->disks) AddNear(disk, nodes, to);
  }
  const auto kept = tools.kept.find({to->extent(), to->random()});
  if (kept == tools.kept.end() || PlacesThatAreUp(extent, nodes, tools.node).empty()) return;
  for (const BlockRange range : CommonBlocks(kept->second, live)) {
    to->add_kept(range.begin);
    to->add_kept(range.end);
  }
}

// At most one more than a page takes.
env::Routine<Result<std::vector<uint64_t>>> ExtentsToList(ManagerContext& context,
                                                          const blockspb::ListRequest& request) {
  std::vector<uint64_t> numbers(request.only().begin(), request.only().end());
  if (!numbers.empty()) {
    if (request.lacking() || !absl::c_is_sorted(numbers)) co_return MalformedBlockCall();
    numbers.resize(std::min(numbers.size(), kListedExtents + 1));
    co_return numbers;
  }
  const auto key = [&](uint64_t number) {
    return request.lacking() ? LedgerKey::Weak(0, number) : LedgerKey::Extent(number);
  };
  background::Pages page = context.Keys(key(request.from()), key(UINT64_MAX), kListedExtents + 1);
  co_await page.Next();
  if (!page.status().ok()) co_return page.status();
  for (const auto& record : page) numbers.push_back(LedgerKey::LastNumber(record.key));
  co_return numbers;
}

// Without the blocks that only the trash names. If that names any, `reply` calls the extent trimmed.
env::Routine<Result<std::vector<BlockRange>>> ReadBlocksOutside(ManagerContext& context,
                                                                uint64_t extent,
                                                                const TrashedLists& trash,
                                                                const blockspb::OldTrash& old,
                                                                blockspb::ListReply* reply) {
  bool trimmed = false;
  const ManagerContext::SkipsList skips = [&](uint64_t list) {
    const bool is_old =
        absl::c_binary_search(trash.lists, list) && !absl::c_binary_search(old.pinned(), list);
    trimmed |= is_old;
    return is_old;
  };
  Result<std::vector<BlockRange>> live = co_await context.ReadLiveBlocks(extent, &skips);
  if (trimmed) reply->add_trimmed(extent);
  co_return live;
}

env::Routine<Result<std::string>> ListBlocks(ManagerContext& context, BlockTools& tools,
                                             const blockspb::ListRequest& request,
                                             const Status& reclaimed) {
  Status status = co_await RefreshContext(context);
  if (status.ok() && request.lacking() && request.from() <= 1)
    status = co_await SettleLacking(context, reclaimed);
  if (!status.ok()) co_return status;
  blockspb::ListReply reply;
  if (request.lacking() && request.old_disks() != blockspb::ListRequest::IGNORE) {
    const bool restored = request.old_disks() == blockspb::ListRequest::READ || context.frozen();
    const Result<uint32_t> unread = co_await HaveOldDisksRead(context, restored, reclaimed);
    if (!unread.ok()) co_return unread.status();
    reply.set_unread_disks(*unread);
  }
  reply.set_last_extent(context.state().last_id());
  const pb::LedgerState& state = context.state();
  const uint64_t trashed =
      request.without().end() > 0 ? state.dropped_bytes() - state.purged_bytes() : 0;
  reply.set_named_bytes(state.named_bytes() - std::min(trashed, state.named_bytes()));
  reply.set_filtered(!request.only().empty());
  const Result<std::vector<uint64_t>> numbers = co_await ExtentsToList(context, request);
  if (!numbers.ok()) co_return numbers.status();
  Result<std::shared_ptr<const TrashedLists>> trash = std::make_shared<const TrashedLists>();
  if (!request.lacking() && request.without().end() > 0)
    trash = co_await ReadTrashedLists(context, tools, request.without().end());
  if (!trash.ok()) co_return trash.status();
  std::optional<RefillPlanner> planner;
  if (request.lacking() && !numbers->empty()) planner.emplace(context.state(), context.nodes());
  uint64_t references = 0;
  pb::ExtentRecord extent;
  for (size_t i = 0; i < numbers->size(); ++i) {
    const uint64_t number = (*numbers)[i];
    if (references >= kListedReferences || i == kListedExtents) {
      reply.set_next(number);
      break;
    }
    const Result<bool> found = ReadRecord(context.parts.store, LedgerKey::Extent(number), &extent);
    if (!found.ok()) co_return found.status();
    if (!*found) continue;
    Result<std::vector<BlockRange>> live = std::vector(1, BlockRange{0, extent.blocks()});
    if (!IsFullyLive(extent) || absl::c_binary_search((*trash)->extents, number)) {
      references += extent.references();
      live = co_await ReadBlocksOutside(context, number, **trash, request.without(), &reply);
    }
    if (!live.ok()) co_return live.status();
    if (live->empty()) continue;
    blockspb::Blocks* const listed = reply.add_extents();
    SetBlocks({number, extent.random()}, *live, listed);
    if (planner) {
      DescribeLacking(extent, *live, *planner, context.nodes(), tools, listed);
    } else {
      for (const pb::Copy& copy : ReadableCopies(extent))
        AddNear(copy.disk(), context.nodes(), listed);
    }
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

env::Routine<Status> RefreshContext(ManagerContext& context) {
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
  using Reply = env::Routine<Result<std::string>>;

  State(Manager::Parts given, Port& port, std::string name, BackupLoops loops)
      : parts(std::move(given)),
        tools{std::move(name), Caller(port), BlockMovers(port, std::move(loops))} {}

  // NOLINTBEGIN(performance-unnecessary-value-param): these routines outlast their callers
  // `bytes` are valid until the first wait.
  Reply Handle(Kind kind, std::string_view bytes, Status reclaimed) {
    ManagerContext context(parts, {});
    blockspb::ListRequest list;
    if (kind == Kind::kList && ParseRecord(bytes, &list))
      co_return co_await ListBlocks(context, tools, list, reclaimed);
    blockspb::Blocks blocks;
    if (kind == Kind::kRead && ParseRecord(bytes, &blocks))
      co_return co_await ReadBlocks(context, tools, blocks);
    blockspb::HoldRequest hold;
    if (kind != Kind::kHold || !ParseRecord(bytes, &hold)) co_return MalformedBlockCall();
    Status status = co_await HoldBlocks(context, hold);
    blockspb::HoldReply reply;
    if (hold.seconds() == 0) {
      tools.trash.reset();
    } else if (status.ok()) {
      status = co_await DescribeOldTrash(context, reply.mutable_old_trash());
    }
    if (!status.ok()) co_return status;
    co_return AnswerHold(parts.store, hold, std::move(reply));
  }

  Reply HandleRefill(std::shared_ptr<const blockspb::RefillRequest> request) {
    ManagerContext context(parts, {});
    const Status filled = co_await RefillExtent(context, tools, request);
    if (!filled.ok()) co_return filled;
    co_return std::string();
  }
  // NOLINTEND(performance-unnecessary-value-param)

  void Begin(Reply reply, Answer answer) {
    if (calls.size() >= kMaxBlockCalls)
      return answer(Status(StatusCode::kUnavailable, "too many backups and restores run"));
    const uint64_t call = ++last_call;
    answers[call] = std::move(answer);
    calls.Start(call, Run(call, std::move(reply)));
  }

  env::Routine<> Run(uint64_t call, Reply reply) {
    Result<std::string> bytes = co_await reply;
    answers.extract(call).mapped()(std::move(bytes));
  }

  const Manager::Parts parts;
  BlockTools tools;
  uint64_t last_call = 0;
  std::map<uint64_t, Answer> answers;
  env::RoutineSet<uint64_t> calls;
};

BlockCalls::BlockCalls(Manager::Parts parts, Port& port, std::string node, BackupLoops loops)
    : state_(std::make_unique<State>(std::move(parts), port, std::move(node), std::move(loops))) {}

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
  if (kind != Kind::kRefill)
    return state_->Begin(state_->Handle(kind, request, reclaimed), std::move(answer));
  auto refill = std::make_shared<blockspb::RefillRequest>();
  if (!ParseRecord(request, refill.get())) return answer(MalformedBlockCall());
  Refill(std::move(refill), std::move(answer));
}

void BlockCalls::Refill(std::shared_ptr<const blockspb::RefillRequest> request, Answer answer) {
  state_->Begin(state_->HandleRefill(std::move(request)), std::move(answer));
}

}  // namespace cairn::objects
