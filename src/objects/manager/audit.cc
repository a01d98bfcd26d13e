#include "src/objects/manager/audit.h"

#include <absl/algorithm/container.h>

#include <optional>
#include <utility>

#include "src/base/log.h"
#include "src/objects/block_ranges.h"
#include "src/objects/chain/node_client.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/stripes.h"

namespace cairn::objects {
namespace {

// New copies may come while the old ones are read.
constexpr int kAuditAttempts = 4;
constexpr uint64_t kEveryDisk = 0;

bool IsSameCopy(const pb::Copy& a, const pb::Copy& b) {
  return a.disk() == b.disk() && a.generation() == b.generation();
}

// Such a copy will never answer. The record keeps it only until the survey of that disk gets there.
bool IsOnRemovedDisk(const pb::Copy& copy, const NodeRecords& nodes) {
  const pb::DiskRecord* const disk = FindDisk(nodes, copy.disk()).disk;
  return disk != nullptr && disk->state() == pb::DiskRecord::REMOVED;
}

struct AskedCopy {
  pb::Copy copy;
  std::optional<FileState> file;  // not set: no answer
};

FileState StateOfFile(const pb::Copy& copy, const std::vector<BlockRange>& answer) {
  FileState file{.generation = copy.generation(), .stray = copy.stray()};
  for (const BlockRange range : answer) {
    range.begin < kExtentBlocks
        ? file.bad.push_back(range)
        : file.fillers.push_back({range.begin - kExtentBlocks, range.end - kExtentBlocks});
  }
  return file;
}

std::vector<BlockRange> LostBlocksOf(const pb::ExtentRecord& extent,
                                     const std::vector<BlockRange>& live,
                                     const std::vector<AskedCopy>& asked) {
  std::vector<FileState> files;
  for (const AskedCopy& one : asked) {
    if (one.file) files.push_back(*one.file);
  }
  return UnreadableBlocks(extent, live, files);
}

env::Routine<std::vector<AskedCopy>> VerifyCopies(const ManagerContext& context, uint64_t number,
                                                  const pb::ExtentRecord& extent,
                                                  const std::vector<BlockRange>& blocks,
                                                  AuditDepth depth, uint64_t disk) {
  std::vector<AskedCopy> asked;
  std::vector<env::Future<Result<std::vector<BlockRange>>>> answers;
  for (const pb::Copy& copy : ReadableCopies(extent)) {
    if (depth == AuditDepth::kGoodCopies && copy.state() != pb::Copy::GOOD) continue;
    if (disk != kEveryDisk && copy.disk() != disk) continue;
    asked.push_back({copy, std::nullopt});
    const auto answer = answers.emplace_back().Setter();
    if (FindDisk(context.nodes(), copy.disk()).up()) {
      context.parts.nodes.Verify({number, extent.random()}, PlaceOf(copy, context.nodes()),
                                 KeptBlocks(extent, copy, blocks), answer);
    } else {
      answer(Status(StatusCode::kUnavailable, "its disk is away"));
    }
  }
  for (size_t i = 0; i < asked.size(); ++i) {
    const Result<std::vector<BlockRange>> bad = co_await answers[i];
    if (bad.ok()) asked[i].file = StateOfFile(asked[i].copy, *bad);
  }
  co_return asked;
}

// Returns a command for each copy that no longer is good.
std::vector<pb::LedgerCommand> FindDamage(uint64_t number, const pb::ExtentRecord& extent,
                                          const std::vector<BlockRange>& live,
                                          const std::vector<AskedCopy>& asked,
                                          AuditOutcome* outcome) {
  std::vector<pb::LedgerCommand> reports;
  outcome->lost = LostBlocksOf(extent, live, asked);
  for (const AskedCopy& one : asked) {
    if (!one.file) continue;
    const std::vector<BlockRange> bad =
        CommonBlocks(one.file->bad, KeptBlocks(extent, one.copy, live));
    const auto counts = [&](const pb::Copy& copy) {
      return IsSameCopy(copy, one.copy) && copy.state() == pb::Copy::GOOD;
    };
    if (bad.empty() || absl::c_none_of(extent.copies(), counts)) continue;
    const CopyId id{{number, extent.random()}, one.copy.generation()};
    reports.push_back(DamageCommand(id, DiskId(one.copy.disk())));
    reports.back().mutable_damage()->set_blocks(CountBlocks(bad));
    ++outcome->bad_copies;
    log::Warn(
        "a copy of an extent has bad blocks",
        {{"extent", number}, {"disk", log::Hex(one.copy.disk())}, {"blocks", CountBlocks(bad)}});
  }
  return reports;
}

bool HasAskedAll(const pb::ExtentRecord& extent, const std::vector<AskedCopy>& asked) {
  return absl::c_all_of(ReadableCopies(extent), [&](const pb::Copy& copy) {
    return absl::c_any_of(asked, [&](const AskedCopy& one) { return IsSameCopy(one.copy, copy); });
  });
}

env::Routine<Result<AuditOutcome>> AuditCopies(ManagerContext& context, uint64_t number,
                                               AuditDepth depth, uint64_t disk) {
  AuditOutcome outcome;
  for (int attempt = 1; attempt <= kAuditAttempts; ++attempt) {
    outcome.unanswered = false;
    outcome.whole.clear();
    outcome.lost.clear();
    Result<std::vector<BlockRange>> live = co_await context.ReadLiveBlocks(number);
    if (!live.ok()) co_return live.status();
    std::optional<pb::ExtentRecord> extent = context.FindExtent(number);
    if (live->empty() || !extent) break;
    if (depth == AuditDepth::kLastBlock && GoodCopies(*extent) == 0) depth = AuditDepth::kAllCopies;
    if (depth == AuditDepth::kLastBlock) *live = {{live->back().end - 1, live->back().end}};

    const std::vector<AskedCopy> asked =
        co_await VerifyCopies(context, number, *extent, *live, depth, disk);
    bool damage = false;
    for (const AskedCopy& one : asked) {
      outcome.unanswered |= !one.file && !IsOnRemovedDisk(one.copy, context.nodes());
      if (one.file) outcome.read_blocks += CountBlocks(KeptBlocks(*extent, one.copy, *live));
      if (one.file && one.file->bad.empty()) outcome.whole.push_back(one.copy);
      damage |= one.file && !one.file->bad.empty();
    }
    if (!damage &&
        (depth == AuditDepth::kGoodCopies || LostBlocksOf(*extent, *live, asked).empty()))
      break;
    if (depth == AuditDepth::kLastBlock) {
      depth = AuditDepth::kAllCopies;
      continue;
    }

    // Blocks may have been freed since they were looked up. Their references went first, so a fresh
    // read shows that, even on a member that has just lost its leadership.
    const Status fresh = co_await context.CatchUp();
    if (!fresh.ok()) co_return fresh;
    live = co_await context.ReadLiveBlocks(number);
    if (!live.ok()) co_return live.status();
    extent = context.FindExtent(number);
    if (!extent) break;
    const std::vector<pb::LedgerCommand> reports =
        FindDamage(number, *extent, *live, asked, &outcome);
    for (const pb::LedgerCommand& report : reports) {
      const Status reported = co_await context.Propose(report);
      if (!reported.ok()) co_return reported;
    }
    if (disk != kEveryDisk) break;
    const bool asked_all = HasAskedAll(*extent, asked);
    outcome.unanswered |= !asked_all;
    if (asked_all || outcome.lost.empty() || depth == AuditDepth::kGoodCopies) break;
  }
  co_return outcome;
}

}  // namespace

env::Routine<Result<AuditOutcome>> Audit(ManagerContext& context, uint64_t number,
                                         AuditDepth depth) {
  Result<AuditOutcome> outcome = co_await AuditCopies(context, number, depth, kEveryDisk);
  if (!outcome.ok() || depth == AuditDepth::kGoodCopies) co_return outcome;
  pb::LedgerCommand command;
  pb::LedgerCommand::Loss& loss = *command.mutable_loss();
  loss.set_extent(number);
  for (const BlockRange range : outcome->lost) {
    if (outcome->unanswered) break;
    loss.add_bounds(range.begin);
    loss.add_bounds(range.end);
  }
  const std::optional<pb::ExtentRecord> extent = context.FindExtent(number);
  if (!extent || absl::c_equal(extent->lost(), loss.bounds())) co_return outcome;
  const Status noted = co_await context.Propose(command);
  if (!noted.ok()) co_return noted;
  co_return outcome;
}

env::Routine<Result<AuditOutcome>> AuditGoodCopyOn(ManagerContext& context, uint64_t number,
                                                   uint64_t disk) {
  return AuditCopies(context, number, AuditDepth::kGoodCopies, disk);
}

env::Routine<Status> CheckGoodCopies(ManagerContext& context, uint64_t number) {
  const Result<AuditOutcome> audit = co_await Audit(context, number, AuditDepth::kGoodCopies);
  if (!audit.ok()) co_return audit.status();
  if (audit->unanswered || audit->bad_copies > 0)
    co_return Status(StatusCode::kUnavailable, "a copy is damaged, or does not answer");
  for (const pb::Copy& copy : audit->whole)
    context.whole.Note(number, copy.disk(), copy.generation(), context.now());
  co_return OkStatus();
}

env::Routine<Result<AuditOutcomes>> AuditAll(ManagerContext& context,
                                             const background::Pages& extents, AuditDepth depth) {
  std::map<uint64_t, env::Routine<Result<AuditOutcome>>> audits;
  for (const auto& record : extents) {
    const uint64_t number = LedgerKey::LastNumber(record.key);
    audits.try_emplace(number, Audit(context, number, depth)).first->second.Start();
  }
  // One that fails must not cancel what the others have to report.
  Status failure;
  AuditOutcomes outcomes;
  for (const auto& audit : audits) {
    Result<AuditOutcome> outcome = co_await audit.second;
    if (failure.ok()) failure = outcome.status();
    if (outcome.ok()) outcomes[audit.first] = *std::move(outcome);
  }
  if (!failure.ok()) co_return failure;
  co_return outcomes;
}

}  // namespace cairn::objects
