#include <optional>
#include <string>
#include <vector>

#include "src/objects/block_ranges.h"
#include "src/objects/chain/node_client.h"
#include "src/objects/ledger/stripes.h"
#include "src/objects/manager/audit.h"
#include "src/objects/manager/passes.h"

namespace cairn::objects {
namespace {

constexpr size_t kOldCopiesInACommand = 16;

// The old cluster may have finished a copy that the backup calls pending, and then punched it. A
// repair or a refill would find the file, and count it as good without reading it.
env::Routine<Status> ReadPendingCopies(ManagerContext& context, uint64_t number, uint64_t disk) {
  const std::optional<pb::ExtentRecord> extent = context.FindExtent(number);
  if (!extent) co_return OkStatus();
  for (const pb::Copy& copy : extent->copies()) {
    if (copy.disk() != disk || copy.state() != pb::Copy::PENDING || copy.recodes()) continue;
    const Result<std::vector<BlockRange>> live = co_await context.ReadLiveBlocks(number);
    if (!live.ok()) co_return live.status();
    if (!FindDisk(context.nodes(), disk).up()) break;
    const std::vector<BlockRange> wanted = KeptBlocks(*extent, copy, *live);
    const env::Future<Result<std::vector<BlockRange>>> answer;
    context.parts.nodes.Verify({number, extent->random()}, PlaceOf(copy, context.nodes()), wanted,
                               answer.Setter());
    Result<std::vector<BlockRange>> bad = co_await answer;
    if (!bad.ok()) co_return bad.status();
    const auto has_fillers = [](BlockRange range) { return range.begin >= kExtentBlocks; };
    std::erase_if(*bad, has_fillers);
    // A file that is not published yet lacks all blocks.
    if (bad->empty() || CountBlocks(*bad) == CountBlocks(wanted)) continue;
    pb::LedgerCommand command;
    command.mutable_end_copy()->set_extent(number);
    command.mutable_end_copy()->set_disk(disk);
    command.mutable_end_copy()->set_generation(copy.generation());
    command.mutable_end_copy()->set_lacks_blocks(true);
    const Status marked = co_await context.Propose(command);
    if (!marked.ok()) co_return marked;
  }
  co_return OkStatus();
}

// The pending copies come first, because they may become good meanwhile.
env::Routine<Status> ReadOldCopies(ManagerContext& context, uint64_t number, uint64_t disk) {
  const Status pending = co_await ReadPendingCopies(context, number, disk);
  if (!pending.ok()) co_return pending;
  const Result<AuditOutcome> audit = co_await AuditGoodCopyOn(context, number, disk);
  if (!audit.ok()) co_return audit.status();
  if (audit->unanswered) co_return Status(StatusCode::kUnavailable, "an old copy cannot be read");
  co_return OkStatus();
}

// If the disk goes away meanwhile, its copies are passed over. But then it is in another turn, and
// the ledger ignores the command.
env::Routine<Status> ReadPartOfOldDisk(ManagerContext& context, std::string node,
                                       pb::DiskRecord disk, background::Job& job) {
  background::Pages copies = context.Keys(
      LedgerKey::OnDisk(disk.id(), disk.unread_from()),
      LedgerKey::OnDisk(disk.id(), context.state().old_extents_end()), kOldCopiesInACommand);
  co_await copies.Next();
  if (!copies.status().ok()) co_return copies.status();
  pb::LedgerCommand command;
  pb::LedgerCommand::OldDiskRead& done = *command.mutable_old_disk_read();
  done.set_disk(disk.id());
  done.set_turn(disk.turn());
  done.set_from(disk.unread_from());
  for (const auto& record : copies) {
    const uint64_t number = LedgerKey::LastNumber(record.key);
    const Status read = co_await ReadOldCopies(context, number, disk.id());
    if (!read.ok())
      co_return Status(read.code(),
                       disk.path() + " of " + node + ", " + OfExtent(number, read).message());
    done.set_next(number + 1);
    job.Advance();
  }
  co_return co_await context.Propose(command);
}

}  // namespace

env::Routine<Status> ReadOldDisks(ManagerContext& context, background::Job& job) {
  // One disk that fails must not end the pass for the others.
  for (bool advances = true; advances;) {
    std::vector<env::Routine<Status>> parts;
    for (const pb::NodeRecord& node : context.nodes()) {
      for (const pb::DiskRecord& disk : node.disks()) {
        if (disk.unread_from() != 0 && FoundDisk{&node, &disk}.surveyed())
          parts.push_back(ReadPartOfOldDisk(context, node.name(), disk, job));
      }
    }
    for (env::Routine<Status>& part : parts) part.Start();
    advances = false;
    for (const env::Routine<Status>& part : parts) {
      const Status read = co_await part;
      job.Note(read);
      advances |= read.ok();
    }
  }
  co_return OkStatus();
}

}  // namespace cairn::objects
