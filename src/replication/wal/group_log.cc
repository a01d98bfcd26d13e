#include "src/replication/wal/group_log.h"

#include <algorithm>

#include "src/base/check.h"
#include "src/base/checksum.h"
#include "src/base/log.h"
#include "src/replication/wal/format.h"

namespace cairn::wal {
namespace {

// At most this many lost entries get a line in the program's log. The replica logs their total
// number.
constexpr size_t kMostTold = 10;

}  // namespace

void GroupLog::StartFrom(raft::EntryId base, LogIndex last) {
  shape_.base = base;
  shape_.last = last;
}

bool GroupLog::MayAppend(LogIndex first, Term term) const {
  if (first <= shape_.base.index || first > shape_.last.Next()) return false;
  return term >= TermOf(first.Prev());
}

Term GroupLog::TermOf(LogIndex index) const {
  auto run = std::upper_bound(shape_.runs.begin(), shape_.runs.end(), index,
                              [](LogIndex i, const raft::TermRun& r) { return i < r.first; });
  // Before the first run is the base, or an entry that recovery has not read. It will learn that
  // this one is cut.
  return run == shape_.runs.begin() ? shape_.base.term : std::prev(run)->term;
}

void GroupLog::Truncate(LogIndex first) {
  CHECK(first > shape_.base.index && first <= shape_.last.Next());
  while (!shape_.runs.empty() && shape_.runs.back().first >= first) shape_.runs.pop_back();
  shape_.last = first.Prev();
  lost_.erase(lost_.lower_bound(first), lost_.end());
  confs_.erase(confs_.lower_bound(first), confs_.end());
}

void GroupLog::Lose(LogIndex index, const LostData& data) {
  if (!lost_.insert_or_assign(index, data).second || lost_.size() > kMostTold) return;
  log::Warn("the data of an entry in the log is damaged", {{"segment", SegmentName(data.segment)},
                                                           {"offset", data.at},
                                                           {"bytes", data.length},
                                                           {"index", index}});
}

void GroupLog::Regain(raft::EntryId id) {
  const auto it = lost_.find(id.index);
  if (it != lost_.end() && it->second.term == id.term) lost_.erase(it);
}

const LostData* GroupLog::FindLost(const raft::Entry& entry) const {
  const auto it = lost_.find(entry.index);
  if (it == lost_.end()) return nullptr;
  const LostData& lost = it->second;
  const bool same = lost.term == entry.term && lost.type == entry.type &&
                    lost.length == entry.data.size() &&
                    lost.checksum == Checksum(entry.data.view());
  return same ? &lost : nullptr;
}

void GroupLog::Extend(Term term, raft::EntryType type) {
  shape_.last = shape_.last.Next();
  if (type == raft::EntryType::kConfChange) confs_.insert(shape_.last);
  if (shape_.runs.empty() || shape_.runs.back().term != term) {
    shape_.runs.push_back({term, shape_.last});
  }
}

void GroupLog::Place(RecordRef ref, uint64_t bytes) {
  while (!refs_.empty() && refs_.back().first >= ref.first) refs_.pop_back();
  refs_.push_back(ref);
  if (parts_.empty() || parts_.back().segment != ref.segment) parts_.push_back({ref.segment, 0});
  parts_.back().bytes += bytes;
  written_bytes_ += bytes;
  DropUnneeded();
}

bool GroupLog::Holds(raft::EntryId id) const {
  if (id == shape_.base) return true;
  return id.index > shape_.base.index && id.index <= shape_.last && TermOf(id.index) == id.term;
}

void GroupLog::Cut(raft::EntryId upto) {
  CHECK(upto.index >= shape_.base.index && upto.index <= shape_.last);
  shape_.base = upto;
  lost_.erase(lost_.begin(), lost_.upper_bound(upto.index));
  confs_.erase(confs_.begin(), confs_.upper_bound(upto.index));
  std::vector<raft::TermRun>& runs = shape_.runs;
  size_t gone = 0;
  while (gone < runs.size() && (gone + 1 < runs.size() ? runs[gone + 1].first <= upto.index.Next()
                                                       : shape_.last <= upto.index)) {
    ++gone;
  }
  runs.erase(runs.begin(), runs.begin() + static_cast<std::ptrdiff_t>(gone));
  if (!runs.empty()) runs[0].first = std::max(runs[0].first, upto.index.Next());
  DropUnneeded();
}

void GroupLog::Reset(raft::EntryId base) {
  CHECK(MayReset(base), "a snapshot never goes back in time");
  shape_ = {.base = base, .last = base.index, .runs = {}};
  refs_.clear();
  parts_.clear();
  lost_.clear();
  confs_.clear();
}

void GroupLog::DropUnneeded() {
  const LogIndex needed = shape_.base.index.Next();
  while (refs_.size() > 1 && refs_[1].first <= needed) refs_.pop_front();
  if (shape_.last < needed) refs_.clear();
  const auto in_use = std::ranges::find_if(parts_, [this](const Part& part) {
    return !refs_.empty() && part.segment >= refs_.front().segment;
  });
  parts_.erase(parts_.begin(), in_use);
}

uint64_t GroupLog::RetainedBytes() const {
  uint64_t bytes = 0;
  for (const Part& part : parts_) bytes += part.bytes;
  return bytes;
}

std::optional<uint32_t> GroupLog::LowestSegment() const {
  if (refs_.empty()) return std::nullopt;
  // A truncation returns to earlier entries, never to earlier records. So later entries are in
  // later segments.
  return refs_.front().segment;
}

LogIndex GroupLog::LastUpToSegment(uint64_t segment) const {
  const auto behind = std::ranges::upper_bound(refs_, segment, {}, &RecordRef::segment);
  if (behind == refs_.begin()) return {};
  return behind == refs_.end() ? shape_.last : std::min(shape_.last, behind->first.Prev());
}

std::optional<LogIndex> GroupLog::FirstUnplaced() const {
  const LogIndex needed = shape_.base.index.Next();
  if (shape_.last < needed) return std::nullopt;
  if (refs_.empty() || refs_.front().first > needed) return needed;
  return std::nullopt;
}

GroupLog::Found GroupLog::Find(LogIndex index) const {
  auto next = std::upper_bound(refs_.begin(), refs_.end(), index,
                               [](LogIndex i, const RecordRef& r) { return i < r.first; });
  CHECK(next != refs_.begin(), "the requested entry is in no record");
  return {*std::prev(next), next == refs_.end() ? shape_.last : next->first.Prev()};
}

}  // namespace cairn::wal
