// A refill is a repair whose blocks come from outside. It takes the extent's one pending copy. As in
// a repair, the record calls that partial before a file with holes is published.
#include <optional>
#include <utility>

#include "src/base/invalid.h"
#include "src/objects/backup/steps.h"
#include "src/objects/block_ranges.h"
#include "src/objects/chain/filler.h"
#include "src/objects/manager/audit.h"
#include "src/objects/manager/passes.h"
#include "src/objects/stripe.h"

namespace cairn::objects {
namespace {

constexpr env::Duration kRefillPatience = env::seconds(4);
constexpr env::Duration kRefillRetry = env::milliseconds(50);

Status RefillDisturbed() { return {StatusCode::kAborted, "the extent's copies have changed"}; }

class Refill {
 public:
  Refill(ManagerContext& context, Caller& caller, const blockspb::RefillRequest& request)
      : context_(context), caller_(caller), request_(request) {}

  env::Routine<Status> Run();

 private:
  // Nothing: it needs no refill.
  std::optional<pb::ExtentRecord> FindLacking() const {
    std::optional<pb::ExtentRecord> extent = context_.FindExtent(id_.number);
    if (extent && (extent->random() != id_.random || IsDead(*extent) || GoodCopies(*extent) > 0))
      extent.reset();
    return extent;
  }
  env::Routine<Status> Begin(const pb::ExtentRecord& extent);
  env::Routine<Result<std::vector<BlockRange>>> Send(FillCall::Step step);
  env::Routine<Status> Finish(const std::vector<BlockRange>& given);
  env::Routine<Status> Publish(bool whole);
  env::Routine<Status> EndCopy(bool lacks_blocks);
  env::Routine<Status> Merge();

  ManagerContext& context_;
  Caller& caller_;
  const blockspb::RefillRequest& request_;
  const ExtentId id_{request_.blocks().extent(), request_.blocks().random()};
  std::vector<BlockRange> blocks_;
  pb::Copy copy_;
};

env::Routine<Status> Refill::Run() {
  Result<std::vector<BlockRange>> blocks = RangesOf(request_.blocks());
  if (!blocks.ok()) co_return blocks.status();
  blocks_ = *std::move(blocks);
  if (request_.data().size() != size_t{CountBlocks(blocks_)} * kBlockDataBytes)
    co_return Invalid("each block must have 4,088 bytes");
  Status status = co_await LookAfresh(context_);
  const std::optional<pb::ExtentRecord> extent = FindLacking();
  if (!status.ok()) co_return status;
  if (!extent) co_return request_.last() ? OkStatus() : RefillDisturbed();
  for (const pb::Copy& copy : extent->copies()) {
    if (copy.state() == pb::Copy::PENDING && !copy.recodes() && !IsFragment(copy.generation()))
      copy_ = copy;
  }
  if (request_.number() == 0) status = co_await Begin(*extent);
  if (!status.ok()) co_return status;
  if (!FindDisk(context_.nodes(), copy_.disk()).up()) co_return RefillDisturbed();

  const auto step = request_.last() ? FillCall::Step::kAppendLast : FillCall::Step::kAppend;
  const Result<std::vector<BlockRange>> given = co_await Send(step);
  status = given.status();
  if (given.ok() && request_.last()) status = co_await Finish(*given);
  if (status.code() != StatusCode::kAlreadyExists) co_return status;
  // An earlier refill or repair has published the file.
  status = co_await EndCopy(/*lacks_blocks=*/false);
  co_return status.ok() && FindLacking() ? RefillDisturbed() : status;
}

env::Routine<Status> Refill::Begin(const pb::ExtentRecord& extent) {
  // A new cluster agrees on its version within a moment.
  if (!RecordsLosses(context_.state()))
    co_return Status(StatusCode::kAborted, NeedsFifthFormat().message());
  Status status;
  if (extent.session() != 0) status = co_await ReleaseLacking(context_);
  if (!status.ok()) co_return status;
  const Result<uint64_t> disk = PlanRefill(extent, context_.nodes());
  if (!disk.ok()) co_return disk.status();
  pb::LedgerCommand command;
  command.mutable_begin_copy()->set_extent(id_.number);
  command.mutable_begin_copy()->set_disk(*disk);
  pb::LedgerReply reply;
  status = co_await context_.Propose(command, &reply);
  copy_.set_disk(*disk);
  copy_.set_generation(reply.generation());
  co_return status.code() == StatusCode::kFailedPrecondition ? RefillDisturbed() : status;
}

env::Routine<Result<std::vector<BlockRange>>> Refill::Send(FillCall::Step step) {
  const Place place = PlaceOf(copy_, context_.nodes());
  FillCall call{place.disk, {id_, place.generation}, request_.filling(), step, request_.number()};
  if (step <= FillCall::Step::kAppendLast) {
    call.blocks = blocks_;
    call.data = request_.data();
  }
  for (const env::Time deadline = context_.now() + kRefillPatience;;) {
    const env::Future<Result<Caller::Reply>> answer;
    caller_.Call(place.address, {place.disk, /*bulk=*/true}, FrameType::kFill, EncodeFields(call),
                 answer.Setter());
    const Result<Caller::Reply> reply = co_await answer;
    std::vector<BlockRange> given;
    if (reply.ok() && DecodeFields(reply->fields, &given)) co_return given;
    if (reply.ok()) co_return Status(StatusCode::kInternal, "a data node's answer is malformed");
    if (reply.status().code() != StatusCode::kUnavailable || context_.now() >= deadline)
      co_return reply.status();
    co_await env::Sleep(context_.parts.executor, kRefillRetry);
  }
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
    // So the ledger knows which blocks are still lost.
    if (!lost.empty()) (void)co_await Audit(context_, id_.number, AuditDepth::kAllCopies);
  } else {
    // Otherwise each repeated refill would leave another copy.
    (void)co_await Send(FillCall::Step::kDiscard);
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
  const Result<std::vector<BlockRange>> published = co_await Send(FillCall::Step::kPublish);
  if (!published.ok()) co_return published.status();
  co_return co_await EndCopy(/*lacks_blocks=*/false);
}

env::Routine<Status> Refill::EndCopy(bool lacks_blocks) {
  pb::LedgerCommand command;
  command.mutable_end_copy()->set_extent(id_.number);
  command.mutable_end_copy()->set_disk(copy_.disk());
  command.mutable_end_copy()->set_generation(copy_.generation());
  command.mutable_end_copy()->set_lacks_blocks(lacks_blocks);
  co_return co_await context_.Propose(command);
}

// Makes a good copy of damaged ones. The manager may be pausing after its failed repairs.
env::Routine<Status> Refill::Merge() {
  Status copied;
  for (const env::Time deadline = context_.now() + kRefillPatience;;) {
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

env::Routine<Status> RefillExtent(ManagerContext& context, Caller& caller,
                                  const blockspb::RefillRequest& request) {
  Refill refill(context, caller, request);
  const Status filled = co_await refill.Run();
  if (!filled.ok() || !request.last()) co_return filled;
  co_return co_await ForgetOldDisks(context);
}

}  // namespace cairn::objects
