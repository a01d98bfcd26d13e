#include "src/cluster/monitor/logs.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <set>
#include <vector>

#include "src/cluster/monitor/screen.h"
#include "src/cluster/monitor/words.h"

namespace cairn::monitor {
namespace {

using LogCell = cairnpb::Log::Cell;

void SetLogCell(const cairnpb::Log& log, uint64_t index, LogCell* cell) {
  if (index > log.last_index()) return;
  if (index <= log.snapshot_index()) return cell->set_state(LogCell::SNAPSHOT);
  cell->set_state(index <= log.commit_index() ? LogCell::COMMITTED : LogCell::UNCOMMITTED);
  for (const cairnpb::Log::Run& run : log.runs()) {
    if (run.first() <= index) cell->set_term(run.term());
  }
}

std::string LogCellText(const LogCell& cell) {
  if (cell.state() == LogCell::COMMITTED) return absl::StrCat(cell.term());
  if (cell.state() == LogCell::UNCOMMITTED) return absl::StrCat("(", cell.term(), ")");
  return cell.state() == LogCell::SNAPSHOT ? "S" : "-";
}

}  // namespace

void MergeLogs(const cairnpb::Logs& more, cairnpb::Logs* logs) {
  if (more.cluster_id() != logs->cluster_id()) return;
  auto& members = *logs->mutable_members();
  for (const cairnpb::Log& log : more.members()) {
    const auto known = std::find_if(members.begin(), members.end(),
                                    [&](const cairnpb::Log& l) { return l.id() == log.id(); });
    if (known == members.end()) {
      *members.Add() = log;
    } else if (known->has_error() && !log.has_error()) {
      *known = log;
    }
  }
}

void AlignLogs(cairnpb::Logs* logs) {
  auto& members = *logs->mutable_members();
  std::sort(members.pointer_begin(), members.pointer_end(),
            [](const cairnpb::Log* a, const cairnpb::Log* b) { return a->name() < b->name(); });
  std::set<uint64_t> ends = {0};
  for (cairnpb::Log& log : members) {
    ends.insert({log.snapshot_index(), log.commit_index(), log.last_index()});
    for (const cairnpb::Log::Run& run : log.runs()) ends.insert(run.first() - 1);
    log.clear_cells();
  }
  while (ends.size() > kLogColumns + 1) ends.erase(ends.begin());
  logs->clear_columns();
  for (auto end = std::next(ends.begin()); end != ends.end(); ++end) {
    cairnpb::Logs::Column* const column = logs->add_columns();
    column->set_first(*std::prev(end) + 1);
    column->set_last(*end);
    for (cairnpb::Log& log : members) SetLogCell(log, *end, log.add_cells());
  }
}

std::string LogsScreen(const cairnpb::Logs& logs) {
  using Rows = std::vector<std::vector<std::string>>;
  using absl::StrCat;
  Rows states = {
      {"MEMBER", "ROLE", "TERM", "VOTE", "SNAPSHOT", "APPLIED", "COMMIT", "LAST", "VOTERS"}};
  Rows terms = {{"FROM INDEX"}, {"TO INDEX"}};
  for (const cairnpb::Logs::Column& column : logs.columns()) {
    terms[0].push_back(StrCat(column.first()));
    terms[1].push_back(StrCat(column.last()));
  }
  std::string notes;
  for (const cairnpb::Log& log : logs.members()) {
    if (log.has_error()) {
      notes += Printable(log.name() + ": " + log.error()) + "\n";
      continue;
    }
    const std::string old = absl::StrJoin(log.old_voters(), ",");
    states.push_back({log.name(), log.role(), StrCat(log.term()), log.has_vote() ? log.vote() : "-",
                      StrCat(log.snapshot_index()), StrCat(log.applied_index()),
                      StrCat(log.commit_index()), StrCat(log.last_index()),
                      absl::StrJoin(log.voters(), ",") + (old.empty() ? "" : " and " + old)});
    terms.push_back({log.name()});
    for (const LogCell& cell : log.cells()) terms.back().push_back(LogCellText(cell));
    for (const cairnpb::Log::Follower& to : log.followers()) {
      notes += Printable(StrCat(log.name(), " to ", to.name(), ": ", to.state(), ", match ",
                                to.match_index(), ", next ", to.next_index()));
      notes += '\n';
    }
  }
  return Table(states) + notes + "\n" + Table(terms) +
         "Cells are terms. In brackets: not known as committed. S: in the snapshot.\n";
}

}  // namespace cairn::monitor
