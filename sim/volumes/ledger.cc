#include "sim/volumes/ledger.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

namespace cairn::sim::volume {
namespace {

bool AreEqual(const File& a, const File& b) {
  for (size_t i = 0; a.size == b.size && i < a.blocks.size(); ++i) {
    if (a.Block(i) != b.Block(i)) return false;
  }
  return a.size == b.size;
}

}  // namespace

std::string_view File::Block(size_t index) const {
  static const std::string kZeros(volumes::kBlockBytes, '\0');
  return index < blocks.size() && blocks[index] != nullptr ? *blocks[index] : kZeros;
}

Ledger::Ledger(Violations& violations) : violations_(violations) {
  chain_[1] = {{.commit = {.revision = 1}}, &nothing_};
  acknowledged_[env::Time()] = 1;
}

void Ledger::OnHead(const volumes::Snapshot& head, env::Time now) {
  const int64_t revision = head.commit.revision;
  const Version last = chain_.rbegin()->second;
  const int64_t before = last.head.commit.revision;
  if (revision <= before) {
    const auto known = chain_.find(revision);
    if (known == chain_.end() || known->second.head != head)
      violations_.Report("chain", fmt::format("members differ at revision {}", revision));
    return;
  }
  const File* file = last.file;
  if (const auto found = attempts_.find(head.commit.id); found == attempts_.end()) {
    ++empty_commits_;
  } else if (Attempt& attempt = found->second; attempt.applied != 0) {
    violations_.Report("outcomes", fmt::format("the commit at revision {} is applied again at {}",
                                               attempt.applied, revision));
  } else if (attempt.base != before) {
    violations_.Report(
        "chain", fmt::format("the commit at revision {} builds on {}, but follows {}", revision,
                             attempt.base, before));
  } else if (attempt.barred) {
    violations_.Report("outcomes",
                       fmt::format("the commit at revision {} was given up for good", revision));
  } else {
    attempt.applied = revision;
    file = &attempt.file;
  }
  if (file->size != head.size)
    violations_.Report("chain", fmt::format("the size at revision {} is wrong", revision));
  chain_[revision] = {head, file, now};
}

void Ledger::OnCompacted(int64_t revision, env::Time reach) {
  if (revision > 1 && std::prev(chain_.upper_bound(revision))->second.applied > reach)
    violations_.Report("history", fmt::format("revision {} is compacted too early", revision));
}

void Ledger::OnAttempt(uint64_t id, int64_t base, File file) {
  attempts_.emplace(id, Attempt{base, std::move(file)});
}

void Ledger::Bar(uint64_t id, const std::string& because) {
  Attempt& attempt = attempts_.at(id);
  attempt.barred = true;
  if (attempt.applied == 0) return;
  violations_.Report("outcomes", fmt::format("the commit at revision {} is applied, although {}",
                                             attempt.applied, because));
}

void Ledger::OnOutcome(uint64_t id, const Status& status, int64_t revision, env::Time now) {
  if (status.outcome_unknown()) return;
  if (!status.ok()) return Bar(id, "it was refused: " + status.ToString());
  const Attempt& attempt = attempts_.at(id);
  if (revision == attempt.base && AreEqual(attempt.file, *chain_.at(revision).file))
    return Bar(id, "it had nothing to send");
  if (attempt.applied != revision) {
    violations_.Report("outcomes",
                       fmt::format("a commit has succeeded, but is not at revision {}", revision));
  }
  const int64_t highest = std::max(revision, acknowledged_.rbegin()->second);
  acknowledged_[now] = highest;
}

void Ledger::OnLooked(uint64_t id, int64_t revision) {
  const int64_t applied = attempts_.at(id).applied;
  if (applied == 0 || applied > revision) Bar(id, "its program has looked, and not seen it");
}

const File* Ledger::OnProvisional(const volumes::Commit& commit, uint64_t size) {
  const auto found = attempts_.find(commit.id);
  if (found != attempts_.end() && found->second.base + 1 == commit.revision &&
      found->second.file.size == size)
    return &found->second.file;
  violations_.Report("chain", fmt::format("nobody has proposed the turn at {}", commit.revision));
  return nullptr;
}

const File* Ledger::OnSnapshot(const volumes::Commit& commit, uint64_t size, env::Time since) {
  const auto version = chain_.find(commit.revision);
  if (version == chain_.end() || version->second.head.commit != commit ||
      version->second.head.size != size) {
    violations_.Report("chain", fmt::format("the snapshot at {} is no commit", commit.revision));
    return nullptr;
  }
  const auto later = acknowledged_.lower_bound(since);
  const int64_t least = later == acknowledged_.begin() ? 1 : std::prev(later)->second;
  if (commit.revision >= least) return version->second.file;
  violations_.Report(
      "freshness",
      fmt::format("a snapshot is at revision {}, but {} was acknowledged", commit.revision, least));
  return nullptr;
}

}  // namespace cairn::sim::volume
