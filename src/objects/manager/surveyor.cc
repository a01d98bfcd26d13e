#include <absl/algorithm/container.h>

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "src/base/log.h"
#include "src/objects/chain/node_client.h"
#include "src/objects/ledger/absence.h"
#include "src/objects/ledger/stripes.h"
#include "src/objects/manager/passes.h"

namespace cairn::objects {
namespace {

constexpr size_t kSurveyedAtOnce = 128;
constexpr uint64_t kNoEnd = UINT64_MAX;

// How an extent's record differs from the disk's state, and from its `files` of that extent.
std::optional<pb::LedgerCommand::Survey::Item> CompareCopies(uint64_t number,
                                                             const pb::ExtentRecord& extent,
                                                             const pb::DiskRecord& disk,
                                                             std::span<const CopyId> files,
                                                             const NodeRecords& nodes) {
  const ExtentId id{number, extent.random()};
  // A file begins with its first append.
  const bool needs_file = extent.references() > 0 || extent.blocks() > 0;
  const bool up = disk.state() == pb::DiskRecord::UP;
  pb::LedgerCommand::Survey::Item item;
  bool differs = up && extent.owed();
  // The disk may be in another zone or machine now.
  differs |= extent.has_stripe() && !AreAlike(extent.stripe(), MeasureStripe(extent, nodes));
  differs |= !AreAlike(extent.spread(), MeasureSpread(extent, nodes));
  std::vector<uint32_t> known;
  for (const pb::Copy& copy : extent.copies()) {
    if (copy.disk() != disk.id()) continue;
    known.push_back(copy.generation());
    const bool good = copy.state() == pb::Copy::GOOD, away = copy.state() == pb::Copy::AWAY;
    if (!up) {
      differs |= disk.state() == pb::DiskRecord::REMOVED ||
                 (good && MustRecordAbsence(extent, disk, nodes));
    } else if (needs_file && !absl::c_linear_search(files, CopyId{id, copy.generation()})) {
      if (good || away) item.add_absent(copy.generation());
    } else if (away) {
      item.add_present(copy.generation());
    }
  }
  for (const CopyId& file : files) {
    if (!absl::c_linear_search(known, file.generation)) item.add_present(file.generation);
  }
  if (!differs && item.present().empty() && item.absent().empty()) return std::nullopt;
  item.set_extent(number);
  item.set_random(extent.random());
  return item;
}

// What a disk and the records have of some extents in a row.
struct SurveyPage {
  // The first extent with a file or a record from `from` on, or the end of the page.
  uint64_t NextExtent(uint64_t from) const {
    const auto file = absl::c_lower_bound(files, CopyId{{from, 0}, 0});
    const auto record = absl::c_lower_bound(recorded, from);
    return std::min({end, file != files.end() ? file->extent.number : end,
                     record != recorded.end() ? *record : end});
  }
  std::span<const CopyId> FilesOf(ExtentId extent) const {
    return {absl::c_lower_bound(files, CopyId{extent, 0}),
            absl::c_upper_bound(files, CopyId{extent, UINT32_MAX})};
  }

  // The records are read as they were before the listing. A later copy may well be absent from it.
  int64_t revision = 0;
  std::vector<CopyId> files;
  std::vector<uint64_t> recorded;  // extents with a copy on the disk
  uint64_t end = kNoEnd;
};

// The page ends where the files or the records of a full list end.
env::Routine<Result<SurveyPage>> ReadSurveyPage(ManagerContext& context, const DiskSurvey& survey) {
  constexpr size_t kPage = NodeClient::kListPage;
  const uint64_t disk = survey.disk.id();
  SurveyPage page;
  if (NoRecordNeedsAbsence(survey.disk, context.nodes())) co_return page;
  page.revision = context.parts.store.revision();
  if (survey.disk.state() == pb::DiskRecord::UP) {
    const env::Future<Result<std::vector<CopyId>>> listing;
    const CopyId after{{survey.from - 1, UINT64_MAX}, UINT32_MAX};
    context.parts.nodes.List(survey.node, DiskId(disk), after, listing.Setter());
    Result<std::vector<CopyId>> files = co_await listing;
    if (!files.ok()) co_return files.status();
    page.files = *std::move(files);
  }
  if (page.files.size() >= kPage)
    page.end = std::max(page.files.back().extent.number, survey.from + 1);
  background::Pages records =
      context.Keys(LedgerKey::OnDisk(disk, survey.from), LedgerKey::OnDisk(disk, page.end), kPage);
  co_await records.Next();
  if (!records.status().ok()) co_return records.status();
  for (const auto& record : records) page.recorded.push_back(LedgerKey::LastNumber(record.key));
  if (records.size() == kPage) page.end = page.recorded.back() + 1;
  co_return page;
}

// Returns the extent at which to go on.
Result<uint64_t> CompareSome(const ManagerContext& context, const DiskSurvey& survey,
                             const SurveyPage& page, pb::LedgerCommand::Survey* found) {
  found->set_disk(survey.disk.id());
  found->set_turn(survey.disk.turn());
  pb::ExtentRecord extent;
  uint64_t next = page.NextExtent(survey.from);
  for (size_t i = 0; i < kSurveyedAtOnce && next < page.end;
       ++i, next = page.NextExtent(next + 1)) {
    const Result<bool> known =
        ReadRecord(context.parts.store, LedgerKey::Extent(next), &extent, page.revision);
    if (!known.ok()) return known.status();  // perhaps the revision was compacted
    if (!*known) continue;
    const std::span<const CopyId> files = page.FilesOf({next, extent.random()});
    auto item = CompareCopies(next, extent, survey.disk, files, context.nodes());
    if (item.has_value()) *found->add_items() = *std::move(item);
  }
  found->set_last(next == kNoEnd);
  return next;
}

void LogAbsentFiles(const DiskSurvey& survey, const pb::LedgerCommand::Survey& found) {
  uint64_t absent = 0;
  for (const auto& item : found.items()) absent += item.absent().size();
  if (absent == 0) return;
  log::Warn("copies of extents are missing from a disk, and count as damaged",
            {{"node", survey.node.text}, {"path", survey.disk.path()}, {"copies", absent}});
}

}  // namespace

env::Routine<Status> SurveyDisk(ManagerContext& context, DiskSurvey* survey, background::Job& job) {
  while (survey->from != kNoEnd) {
    const Result<SurveyPage> page = co_await ReadSurveyPage(context, *survey);
    if (!page.ok()) co_return page.status();
    while (survey->from != page->end) {
      pb::LedgerCommand command;
      const Result<uint64_t> next = CompareSome(context, *survey, *page, command.mutable_survey());
      if (!next.ok()) co_return next.status();
      if (command.survey().items().empty() && !command.survey().last()) {
        co_await env::NextTurn(context.parts.executor);
      } else {
        const Status recorded = co_await context.Propose(command);
        if (!recorded.ok()) co_return recorded;
        LogAbsentFiles(*survey, command.survey());
      }
      survey->from = *next;
    }
    job.Advance(page->recorded.size());
  }
  co_return OkStatus();
}

}  // namespace cairn::objects
