// A refill is a repair whose blocks come from outside. It takes the extent's one pending copy. As in
// a repair, the record calls that partial before a file with holes is published.
//
// Or it makes all fragments of a stripe. These count only together, and only if no block is missing.
#include <absl/algorithm/container.h>

#include <map>
#include <optional>
#include <utility>

#include "src/base/invalid.h"
#include "src/objects/backup/refill_plan.h"
#include "src/objects/backup/steps.h"
#include "src/objects/ledger/stripes.h"
#include "src/objects/manager/audit.h"
#include "src/objects/manager/passes.h"

namespace cairn::objects {
namespace {

constexpr env::Duration kRefillTimeout = env::seconds(4);
constexpr env::Duration kRefillRetry = env::milliseconds(50);
constexpr size_t kMostKeptExtents = 4096;

Status RefillDisturbed() { return {StatusCode::kAborted, "the extent's copies have changed"}; }

class Refill {
 public:
  Refill(ManagerContext& context, BlockTools& tools,
         std::shared_ptr<const blockspb::RefillRequest> request)
      : context_(context), tools_(tools), request_(std::move(request)) {}

  env::Routine<Status> Run();

 private:
  using Recode = pb::LedgerCommand::Recode;

  // Nothing: it needs no refill.
  std::optional<pb::ExtentRecord> FindLacking() const {
    std::optional<pb::ExtentRecord> extent = context_.FindExtent(id_.number);
    if (extent && (extent->random() != id_.random || IsDead(*extent) || GoodCopies(*extent) > 0))
      extent.reset();
    return extent;
  }
  bool codes() const { return !target_.files.empty() && target_.scheme().coded(); }
  void FindFiles();
  env::Routine<Status> Begin();
  env::Routine<Status> BeginCopy(uint64_t disk);
  env::Routine<Status> BeginStripe(const RefillPlan& plan);
  env::Routine<Status> Discard();
  env::Routine<Status> DropStripe();
  env::Routine<Status> Order(FillCall::Step step) {
    return OrderFill(tools_.caller, context_.parts.executor, target_, step);
  }
  env::Routine<Status> Append(const std::shared_ptr<FillPortion>& portion);
  env::Routine<Status> FinishStripe(const std::vector<BlockRange>& given);
  env::Routine<Status> EndStripe(Recode::Step step, uint32_t fragment_blocks);
  env::Routine<Status> Finish(const std::vector<BlockRange>& given);
  env::Routine<Status> Publish(bool whole);
  env::Routine<Status> EndCopy(bool lacks_blocks);
  env::Routine<Status> Merge();

  ManagerContext& context_;
  BlockTools& tools_;
  const std::shared_ptr<const blockspb::RefillRequest> request_;
  const ExtentId id_{request_->blocks().extent(), request_->blocks().random()};
  FillTarget target_{id_, request_->filling()};
};

env::Routine<Status> Refill::Run() {
  const Result<std::vector<BlockRange>> blocks = RangesOf(request_->blocks());
  if (!blocks.ok()) co_return blocks.status();
  const size_t sent_blocks = request_->kept() ? 0 : CountBlocks(*blocks);
  if (request_->data().size() != sent_blocks * kBlockDataBytes)
    co_return Invalid("each block must have 4,088 bytes");
  // In between, old records do no harm: the disks take the blocks only from this attempt.
  context_.Observe();
  FindFiles();
  Status status;
  if (request_->number() == 0 || request_->last() || target_.files.empty())
    status = co_await RefreshContext(context_);
  if (!status.ok()) co_return status;
  if (!FindLacking()) co_return request_->last() ? OkStatus() : RefillDisturbed();
  FindFiles();
  if (request_->number() == 0) status = co_await Begin();
  if (!status.ok()) co_return status;

  const auto portion = std::make_shared<FillPortion>(
      FillPortion{target_, request_->number(), request_->last(), *blocks, request_->data()});
  status = co_await Append(portion);
  if (status.ok() && portion->last && codes()) co_return co_await FinishStripe(portion->given);
  if (status.ok() && portion->last) status = co_await Finish(portion->given);
  if (status.code() != StatusCode::kAlreadyExists) co_return status;
  // An earlier refill or repair has published the file.
  status = co_await EndCopy(/*lacks_blocks=*/false);
  co_return status.ok() && FindLacking() ? RefillDisturbed() : status;
}

// A repair has only one pending file, so several of one serial number are a refill's.
void Refill::FindFiles() {
  target_.files.clear();
  const std::optional<pb::ExtentRecord> extent = FindLacking();
  if (!extent) return;
  std::map<uint32_t, std::vector<Place>> by_serial;
  for (const pb::Copy& copy : extent->copies()) {
    if (copy.state() == pb::Copy::PENDING && !copy.recodes())
      by_serial[SerialOf(copy.generation())].push_back(PlaceOf(copy, context_.nodes()));
  }
  for (const auto& [serial, files] : by_serial) {
    if (files.size() == Fragment::Of(files[0].generation).scheme.width()) target_.files = files;
  }
}

env::Routine<Status> Refill::Begin() {
  Status status;
  if (FindLacking()->session() != 0) status = co_await ReleaseLacking(context_);
  if (status.ok() && codes()) status = co_await DropStripe();
  if (!status.ok()) co_return status;
  Result<std::vector<BlockRange>> live = std::vector<BlockRange>();
  const bool may_code = request_->may_code() && context_.state().coding().on();
  if (may_code) live = co_await context_.ReadLiveBlocks(id_.number);
  if (!live.ok()) co_return live.status();
  const std::optional<pb::ExtentRecord> extent = FindLacking();
  if (!extent) co_return RefillDisturbed();
  const RefillPlanner planner(context_.state(), context_.nodes());
  Result<RefillPlan> plan = may_code ? planner.Plan(*extent, *live) : planner.PlanCopy(*extent);
  if (plan.ok() && plan->scheme.coded()) {
    status = co_await BeginStripe(*plan);
    if (status.code() != StatusCode::kUnimplemented) co_return status;
    plan = planner.PlanCopy(*extent);
  }
  if (!plan.ok()) co_return plan.status();
  co_return co_await BeginCopy(plan->disks[0]);
}

env::Routine<Status> Refill::BeginCopy(uint64_t disk) {
  const std::optional<pb::ExtentRecord> extent = FindLacking();
  FindFiles();
  // Another refill has just begun a stripe, and this command would end that.
  if (!extent || codes()) co_return RefillDisturbed();
  pb::LedgerCommand command;
  command.mutable_begin_copy()->set_extent(id_.number);
  command.mutable_begin_copy()->set_disk(disk);
  pb::LedgerReply reply;
  const Status begun = co_await context_.Propose(command, &reply);
  pb::Copy copy;
  copy.set_disk(disk);
  copy.set_generation(reply.generation());
  target_.files.assign(1, PlaceOf(copy, context_.nodes()));
  co_return begun.code() == StatusCode::kFailedPrecondition ? RefillDisturbed() : begun;
}

// Unimplemented: it must be a copy.
env::Routine<Status> Refill::BeginStripe(const RefillPlan& plan) {
  FindFiles();
  if (codes()) co_return RefillDisturbed();
  Status status = co_await Discard();
  if (!status.ok()) co_return status;
  pb::LedgerCommand command;
  Recode& recode = *command.mutable_recode();
  recode.set_refills(true);
  recode.set_extent(id_.number);
  recode.set_scheme(plan.scheme.code());
  recode.mutable_disks()->Add(plan.disks.begin(), plan.disks.end());
  status = co_await context_.Propose(command);
  if (status.code() == StatusCode::kFailedPrecondition)
    co_return Status(StatusCode::kUnimplemented, status.message());
  if (!status.ok()) co_return status;
  FindFiles();
  if (!codes()) co_return RefillDisturbed();
  co_return co_await Order(FillCall::Step::kAppend);
}

// Ends what is unpublished of the pending files. Aborted: another refill is busy with them.
env::Routine<Status> Refill::Discard() {
  const auto is_away = [this](const Place& file) {
    return !FindDisk(context_.nodes(), file.disk.value).up();
  };
  FillTarget reachable = target_;
  std::erase_if(reachable.files, is_away);
  FillTarget first = reachable;
  first.files.resize(std::min<size_t>(first.files.size(), 1));
  env::Executor& executor = context_.parts.executor;
  const Status taken = co_await OrderFill(tools_.caller, executor, first, FillCall::Step::kAppend);
  if (taken.code() == StatusCode::kAborted) co_return taken;
  const auto discarded =
      co_await OrderFill(tools_.caller, executor, reachable, FillCall::Step::kDiscard);
  background::LogFailure("discard a refill")(discarded);
  co_return OkStatus();
}

// No attempt goes on with the fragments of another, whose fillers may differ.
env::Routine<Status> Refill::DropStripe() {
  const Status discarded = co_await Discard();
  if (!discarded.ok()) co_return discarded;
  co_return co_await EndStripe(Recode::FAIL, 0);
}

env::Routine<Status> Refill::Append(const std::shared_ptr<FillPortion>& portion) {
  const auto is_up = [this](const Place& file) {
    return FindDisk(context_.nodes(), file.disk.value).up();
  };
  if (target_.files.empty() || !absl::c_all_of(target_.files, is_up)) co_return RefillDisturbed();
  if (request_->kept()) {
    // So a failure here does not come again.
    tools_.kept.erase(id_);
    if (const std::optional<pb::ExtentRecord> extent = FindLacking())
      portion->kept_at = PlacesThatAreUp(*extent, context_.nodes(), tools_.node);
    if (portion->kept_at.empty() || codes()) co_return RefillDisturbed();
  }
  // The request has the portion's data.
  BlockMovers::Work work = [portion, request = request_](BlockMover& mover) {
    return mover.Append(*portion);
  };
  const env::Future<Status> appended = tools_.movers.Run(target_.filling, std::move(work));
  co_return co_await appended;
}

env::Routine<Status> Refill::FinishStripe(const std::vector<BlockRange>& given) {
  const Result<std::vector<BlockRange>> live = co_await context_.ReadLiveBlocks(id_.number);
  if (!live.ok()) co_return live.status();
  Status status = RefillDisturbed();
  if (BlocksWithout(*live, given).empty()) status = co_await Order(FillCall::Step::kPublish);
  if (!status.ok()) {
    const auto dropped = co_await DropStripe();
    background::LogFailure("discard a refill")(dropped);
    co_return status.code() == StatusCode::kResourceExhausted ? status : RefillDisturbed();
  }
  status = co_await EndStripe(Recode::END, CountBlocks(ColumnsOf(target_.scheme(), given)));
  tools_.kept.erase(id_);
  co_return status.ok() && FindLacking() ? RefillDisturbed() : status;
}

env::Routine<Status> Refill::EndStripe(Recode::Step step, uint32_t fragment_blocks) {
  pb::LedgerCommand command;
  Recode& recode = *command.mutable_recode();
  recode.set_refills(true);
  recode.set_step(step);
  recode.set_extent(id_.number);
  recode.set_generation(SerialOf(target_.files[0].generation));
  recode.set_fragment_blocks(fragment_blocks);
  co_return co_await context_.Propose(command);
}

env::Routine<Status> Refill::Finish(const std::vector<BlockRange>& given) {
  const Result<std::vector<BlockRange>> live = co_await context_.ReadLiveBlocks(id_.number);
  if (!live.ok()) co_return live.status();
  const bool whole = BlocksWithout(*live, given).empty();
  // Damaged copies may have the other blocks.
  Result<AuditOutcome> before = AuditOutcome();
  if (!whole) before = co_await Audit(context_, id_.number, AuditDepth::kAllCopies);
  if (!before.ok()) co_return before.status();
  const std::vector<BlockRange> lost = BlocksWithout(before->lost, given);
  if (whole || lost != before->lost) {
    const Status published = co_await Publish(whole);
    if (!published.ok()) co_return published;
    tools_.kept.erase(id_);
    const std::optional<pb::ExtentRecord> extent = context_.FindExtent(id_.number);
    if (extent && extent->grows()) {
      // The oldest have probably died.
      if (tools_.kept.size() == kMostKeptExtents) tools_.kept.erase(tools_.kept.begin());
      tools_.kept[id_] = given;
    }
    // So the ledger knows which blocks are still lost.
    if (!lost.empty()) {
      const auto audited = co_await Audit(context_, id_.number, AuditDepth::kAllCopies);
      background::LogFailure("audit an extent")(audited);
    }
  } else {
    // Otherwise each repeated refill would leave another copy.
    const auto discarded = co_await Order(FillCall::Step::kDiscard);
    background::LogFailure("discard a refill")(discarded);
  }
  if (lost.empty()) co_return co_await Merge();
  co_return Status(StatusCode::kDataLoss, "the extent " + std::to_string(id_.number) +
                                              " still lacks " + std::to_string(CountBlocks(lost)) +
                                              " of its blocks");
}

env::Routine<Status> Refill::Publish(bool whole) {
  Status marked;
  if (!whole) marked = co_await EndCopy(/*lacks_blocks=*/true);
  if (!marked.ok()) co_return marked;
  const Status published = co_await Order(FillCall::Step::kPublish);
  if (!published.ok()) co_return published;
  co_return co_await EndCopy(/*lacks_blocks=*/false);
}

env::Routine<Status> Refill::EndCopy(bool lacks_blocks) {
  pb::LedgerCommand command;
  command.mutable_end_copy()->set_extent(id_.number);
  command.mutable_end_copy()->set_disk(target_.files[0].disk.value);
  command.mutable_end_copy()->set_generation(target_.files[0].generation);
  command.mutable_end_copy()->set_lacks_blocks(lacks_blocks);
  co_return co_await context_.Propose(command);
}

// Makes a good copy of damaged ones. The manager may be pausing after its failed repairs.
env::Routine<Status> Refill::Merge() {
  Status copied;
  for (const env::Time deadline = context_.now() + kRefillTimeout;;) {
    const std::optional<pb::ExtentRecord> extent = FindLacking();
    if (!extent) co_return OkStatus();
    const Result<uint64_t> disk = PlanRefill(*extent, context_.nodes());
    if (!disk.ok()) co_return disk.status();
    if (context_.now() >= deadline) {
      // The caller repeats a disturbed refill, which makes no room on a disk.
      if (copied.code() == StatusCode::kResourceExhausted) co_return copied;
      co_return RefillDisturbed();
    }
    copied = co_await CopyExtent(context_, id_.number, *disk, /*replaces=*/0);
    if (!copied.ok()) co_await env::Sleep(context_.parts.executor, kRefillRetry);
  }
}

}  // namespace

env::Routine<Status> RefillExtent(ManagerContext& context, BlockTools& tools,
                                  const std::shared_ptr<const blockspb::RefillRequest>& request) {
  Refill refill(context, tools, request);
  const Status filled = co_await refill.Run();
  if (!filled.ok() || !request->last()) co_return filled;
  co_return co_await ForgetOldDisks(context);
}

}  // namespace cairn::objects
