#include "src/services/sharding/reshard/history_reader.h"

#include <algorithm>
#include <utility>

#include "src/cluster/background/report.h"
#include "src/services/sharding/state/import.h"

namespace cairn::sharding::reshard {

void HistoryReader::Aim(int64_t goal, std::span<const Position> shards, bool near) {
  goal_ = goal;
  near_ = near;
  std::erase_if(sources_, [&](const auto& each) {
    return std::ranges::count(shards, each.first, &Position::group) == 0;
  });
  for (const Position& shard : shards) {
    Source& source = sources_[shard.group];
    source.item = shard.item;
    if (source.reader != 0) continue;
    source.reader = executor_.random().Next() | 1;
    source.next = {source.first = through_ + 1, 0};
  }
}

void HistoryReader::Next(Done done) {
  done_ = std::move(done);
  Deliver();
}

// A shard whose next versions are recent is not asked until the others have got that far.
void HistoryReader::KeepHistory() {
  if (reached()) return;
  for (const auto& [group, source] : sources_) {
    Call(calls_, group, Place::kCopy, AskToKeep{source.reader}, executor_.Now() + options_.timeout,
         background::LogFailure("keep a shard's history"));
  }
}

void HistoryReader::AskAll() {
  for (auto& [group, source] : sources_) {
    const bool has_enough = source.versions.size() - source.taken >= options_.piece_bytes &&
                            source.first < source.next.main;
    if (source.asked || source.next.main > goal_ || has_enough || !error_.ok()) continue;
    source.asked = true;
    const AskVersions ask{source.reader, options_.base, source.next.main, source.next.sub, goal_,
                          source.item,   near_,         options_.changes};
    Call(calls_, group, Place::kCopy, ask, executor_.Now() + options_.timeout,
         lifetime_.Guard([this, id = group, reader = source.reader](const auto& answer) {
           OnAnswer(id, reader, answer);
         }));
  }
}

void HistoryReader::OnAnswer(GroupId group, uint64_t reader,
                             const Result<AskVersions::Answer>& answer) {
  const auto found = sources_.find(group);
  if (found == sources_.end() || found->second.reader != reader) return;
  Source& source = found->second;
  source.asked = false;
  if (answer.ok()) {
    ++work_;
    source.versions.erase(0, std::exchange(source.taken, 0));
    source.versions += answer->versions;
    source.next = {answer->main, answer->sub};
    if (!Take(source, 0, nullptr)) error_ = Malformed();
  } else {
    error_ = answer.status();
  }
  done_ ? Deliver() : AskAll();
}

void HistoryReader::Deliver() {
  Result<Piece> piece = Merge();
  const bool has_some = piece.ok() && (!piece->versions.empty() || reached());
  if (piece.ok() && !has_some && !error_.ok()) {
    piece = std::exchange(error_, OkStatus());
  } else {
    AskAll();
  }
  if (has_some || !piece.ok()) std::exchange(done_, nullptr)(std::move(piece));
}

Result<HistoryReader::Piece> HistoryReader::Merge() {
  int64_t complete = goal_;
  for (const auto& [group, source] : sources_) complete = std::min(complete, source.next.main - 1);
  Piece piece;
  while (true) {
    int64_t revision = complete + 1;
    for (const auto& [group, source] : sources_) revision = std::min(revision, source.first);
    if (revision > complete || piece.versions.size() >= options_.piece_bytes) {
      piece.through = through_ = std::max(through_, revision - 1);
      return piece;
    }
    for (auto& [group, source] : sources_) {
      if (source.first == revision && !Take(source, revision, &piece.versions)) return Malformed();
    }
  }
}

bool HistoryReader::Take(Source& source, int64_t revision, std::string* to) {
  WireReader from(std::string_view(source.versions).substr(source.taken));
  while (!from.rest().empty()) {
    source.first = ReadVersion(from).revision.main;
    if (!from.ok() || source.first <= 0) return false;
    if (source.first > revision) return true;
    const size_t end = source.versions.size() - from.rest().size();
    to->append(source.versions, source.taken, end - source.taken);
    source.taken = end;
  }
  source.first = source.next.main;
  return true;
}

}  // namespace cairn::sharding::reshard
